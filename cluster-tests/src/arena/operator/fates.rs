//! Every item has one fate. Users put marked text into every kind of holder, and only a decision may end it.
//!
//! The run checks three rules against its [`Model`], and goes on after a violation:
//!
//! - Kept items are readable. Waiting ones are not, and return after an undo.
//! - Erased ones are in no reader, export, new backup, bucket or compacted data directory.
//! - An export or a backup that exits with 0 has every kept item.

mod ageing;
mod audit;
mod bucket;
mod clients;
mod copies;
mod deletions;
mod generator;
mod limits;
mod model;
mod readers;
mod retractions;
mod steps;
mod upgrade;
mod verdicts;
mod writing;

use std::collections::BTreeSet;

pub(super) use bucket::with_bucket;
use copies::WholeBackup;
use model::Model;
pub(super) use steps::FateStep;
use verdicts::Reported;

use super::Finding;
use super::console::COMMAND_MAX;
use super::site::Site;

/// The account that owns the persistent rooms and reads all rooms. No step deletes it.
const CLERK: &str = "clerk";

#[derive(Default)]
pub(super) struct Fates {
    model: Model,
    backup: Option<WholeBackup>,
    reported: BTreeSet<Reported>,
    /// The accounts whose login the cluster has refused. More attempts would lock their names out.
    refused: BTreeSet<String>,
}

impl Site {
    pub fn begin_fates(&mut self) -> Result<(), Finding> {
        self.add_user(CLERK)?;
        if self.has_released_nodes() {
            self.adopt_settings_of_release()?;
        }
        Ok(())
    }

    pub fn take_fate_step(&mut self, step: FateStep) -> Result<(), Finding> {
        if self.fates.model.awaits_upgrade && step.needs_upgrade() {
            return self.skip("the cluster has the feature level of the release");
        }

        match step {
            FateStep::Fill { keeps_archive } => self.add_holders(keeps_archive),
            FateStep::Talk => self.add_items(),
            FateStep::Meet { drops_connection } => self.meet(drops_connection),
            FateStep::Flood => self.flood(),
            FateStep::Fetch { pick } => self.fetch_picked(pick),
            FateStep::Delete { kind, pick, manner } => self.delete(kind, pick, manner),
            FateStep::Undo { pick } => self.undo_picked(pick),
            FateStep::Erase { pick } => self.erase_from_trash(pick),
            FateStep::AddAgain { pick } => self.add_again(pick),
            FateStep::Retract { message, pick } => self.retract_picked(message, pick),
            FateStep::Purge { pick } => self.purge(pick),
            FateStep::LimitRoom { pick, limit } => self.limit_picked_room(pick, limit),
            FateStep::LimitService { setting, days, now } => self.limit_service(setting, days, now),
            FateStep::Age { hours } => self.age(hours),
            FateStep::Restart(target) => self.restart_in_order(target),
            FateStep::Upgrade => self.upgrade(),
            FateStep::Export => self.check_export(),
            FateStep::BackUp => self.check_backup(),
            FateStep::BackUpWithoutSpace => self.check_backup_without_space(),
            FateStep::Restore => self.restore_fates(),
        }
    }

    /// The checks after each step.
    pub fn check_fates(&mut self) -> Result<(), Finding> {
        self.check_readers()?;
        self.check_archives_and_uploads()
    }

    /// Starts the nodes that are down, for a step that needs all of them.
    fn start_all(&mut self) -> Result<(), Finding> {
        if self.troubles.impaired.is_empty() {
            return Ok(());
        }
        self.end_faults()?;
        self.await_healthy()
    }

    fn await_healthy(&mut self) -> Result<(), Finding> {
        self.run_for(COMMAND_MAX, "cluster wait", &[])?.demand()
    }

    /// Runs a command that decides on a fate. Returns false if the program has refused it, which is no decision.
    fn decide(&mut self, command: &str, arguments: &[&str]) -> Result<bool, Finding> {
        let outcome = self.run_for(COMMAND_MAX, command, arguments)?;
        if outcome.code.is_none() {
            return Err(format!("`{command}` has not ended, so its effect is unknown").into());
        }
        Ok(outcome.is_ok())
    }
}
