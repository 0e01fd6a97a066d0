//! A generated operator, which checks I38: no unforced command loses acknowledged data or stops a serving room.
//!
//! A seed gives a [`Plan`] of commands, mistakes and faults. A fault comes only if the cluster should survive it, but a command
//! comes whether it is safe or not. So the program is to blame whenever a room stops.
//!
//! Other plans follow the fates of marked items through deletions, retractions, limits and time.

mod advice;
mod backups;
mod belongings;
mod command_lines;
mod console;
mod damage;
mod disks;
mod fates;
mod faults;
mod generator;
mod ledger;
mod members;
mod mistakes;
mod oracle;
mod plan;
mod remote_calls;
mod restarts;
mod search;
mod site;
mod space;
#[cfg(test)]
mod tests;
mod typos;
mod user;

use std::fs;
use std::path::{Path, PathBuf};

pub use oracle::{Finding, Findings, Violation};
pub use plan::Plan;
pub use search::shrink;

use self::plan::Step;
use self::site::Site;
use super::runner::Programs;

/// The fewest shards with which each of four nodes lacks one.
const SHARDS: u16 = 4;

/// Plays plans on real nodes.
#[derive(Clone)]
pub struct Operator {
    pub programs: Programs,
    /// The name of a planted bug.
    pub planted: Option<String>,
    /// Each run gets a subdirectory with its plan, its transcript and the logs of its nodes.
    pub dir: PathBuf,
}

impl Operator {
    /// Plays a plan, ends all faults, follows the advice of the status, and audits the cluster.
    pub fn play(&self, name: &str, plan: &Plan) -> Result<(), Findings> {
        let mut site = self.prepare(name, plan).map_err(|finding| Findings(vec![finding]))?;

        for (number, step) in (1..).zip(plan.steps.iter().chain([&Step::Audit])) {
            site.step = format!("step {number}, {step:?}");
            site.note(&site.step);

            let outcome = site.take(*step);
            // A node's exit explains whatever else has gone wrong.
            if let Err(finding) = site.check_lives().and(outcome) {
                site.report(finding);
                site.note(&format!("{:#?}", site.arena.status()));
                break;
            }
        }

        if !site.findings.is_empty() {
            return Err(Findings(site.findings));
        }
        site.note("passed");
        Ok(())
    }

    fn prepare(&self, name: &str, plan: &Plan) -> Result<Site, Finding> {
        let dir = self.dir.join(name);
        empty_dir(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        plan.write(&dir.join("plan.json"))?;
        Site::create(self, plan.setup, &dir)
    }
}

fn empty_dir(dir: &Path) -> std::io::Result<()> {
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    fs::create_dir_all(dir)
}

impl Site {
    fn take(&mut self, step: Step) -> Result<(), Finding> {
        self.retire_removed()?;

        match step {
            Step::Impair(target, impairment) => self.impair(target, impairment),
            Step::Crash(target) => self.crash(target),
            Step::Blackout => self.blackout(),
            Step::DelayDownloads(download) => self.delay_downloads(Some(download)),
            Step::Damage(damage) => self.damage(damage),
            Step::FillDisks { seed } => self.fill_disks(seed),
            Step::LimitArchives { evicts } => self.limit_archives(evicts),
            Step::SetReplicas(count) => self.set("shard_replicas", count.into()),
            Step::Add { small_disk } => self.add(small_disk),
            Step::Remove { target, waits } => self.remove(target, waits),
            Step::CancelRemoval => self.cancel_removal(),
            Step::Drain(target) => self.drain(target),
            Step::Stop(target, check, purpose) => self.stop(target, check, purpose),
            Step::Roll => self.roll(),
            Step::Upgrade => self.run("cluster upgrade", &[]).map(drop),
            Step::Verify => self.verify().map(drop),
            Step::BackUp => self.back_up(),
            Step::Restore => self.restore(),
            Step::Salvage => self.salvage(),
            Step::StartClones => self.start_clones(),
            Step::Mistake(mistake) => self.make_mistake(mistake),
            Step::Typo(typo) => self.make_typo(typo),
            Step::WrongClocks { adds_node } => self.set_clocks_wrong(adds_node),
            Step::Retract { shard } => self.retract(shard),
            Step::Upload { shard } => self.upload(shard).or_else(|why| self.skip(&why)),
            Step::Fate(step) => self.take_fate_step(step),
            Step::Recover => self.recover(),
            Step::Audit if self.setup.has_fates => return self.audit_fates(),
            Step::Audit => return self.audit(),
        }?;

        if self.setup.has_fates {
            return self.check_fates();
        }

        // The next command may come before the cluster has noticed a fault.
        if step.is_fault() {
            return Ok(());
        }
        self.check_service()?;
        self.check_last_copies()
    }
}
