//! Once the faults have ended, the operator does what the status and the refusals say. That must lead to a healthy cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::{ClusterStatus, RaftGroupRow};

use super::console::{COMMAND_MAX, PATIENCE, POLL_PAUSE};
use super::ledger::{Duty, Kind};
use super::plan::Impairment;
use super::site::Site;
use super::space::ROOMY;
use super::{Finding, Violation};
use crate::traffic::phones::http::ORIGIN;

/// A cluster that is not healthy after this time is at a dead end. A failed fetch alone can pause for a minute.
const RECOVERY_MAX: Duration = Duration::from_secs(150);

/// The time that a remedy gets to work before the operator applies it again.
const REMEDY_PAUSE: Duration = Duration::from_secs(8);

/// The operator has no more machines than this.
const MACHINES_MAX: usize = 9;

/// In the order in which the operator tries them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Remedy {
    Undrain(u32),
    EnlargeVolumes,
    RaiseArchiveLimit,
    FewerReplicas,
    AddNode,
    BackUp,
    DeleteLostFiles,
    AcceptLoss(u32),
}

/// The remedies that a text of the program names.
pub(super) fn remedies(text: &str) -> BTreeSet<Remedy> {
    let text = text.to_lowercase();
    let phrases = [
        ("cluster undrain", number_after(&text, "cluster undrain").map(Remedy::Undrain)),
        ("enlarge", Some(Remedy::EnlargeVolumes)),
        ("disk space", Some(Remedy::EnlargeVolumes)),
        ("free some space", Some(Remedy::EnlargeVolumes)),
        ("archive_bytes_max", Some(Remedy::RaiseArchiveLimit)),
        ("shard_replicas", Some(Remedy::FewerReplicas)),
        ("add a node", Some(Remedy::AddNode)),
        ("add a third node", Some(Remedy::AddNode)),
        ("back up again", Some(Remedy::BackUp)),
        ("file delete", Some(Remedy::DeleteLostFiles)),
        ("accept-loss --archives", number_after(&text, "node").map(Remedy::AcceptLoss)),
    ];
    phrases.into_iter().filter(|(phrase, _)| text.contains(phrase)).filter_map(|(_, remedy)| remedy).collect()
}

fn number_after(text: &str, phrase: &str) -> Option<u32> {
    let (_, rest) = text.split_once(phrase)?;
    rest.split(|letter: char| !letter.is_ascii_digit()).find_map(|digits| digits.parse().ok())
}

impl Site {
    pub fn recover(&mut self) -> Result<(), Finding> {
        self.check_service()?;
        self.end_faults()?;
        while self.predecessor().is_some() {
            self.add(false)?;
        }
        self.follow_advice(|_| Ok(Vec::new()))
    }

    /// Applies remedies until neither the status nor `last_check` has a complaint.
    pub fn follow_advice(&mut self, last_check: impl Fn(&mut Site) -> Result<Vec<String>, Finding>) -> Result<(), Finding> {
        let start = Instant::now();
        let mut applied: BTreeMap<Remedy, Instant> = BTreeMap::new();
        let mut noted = Vec::new();
        loop {
            self.check_lives()?;
            self.retire_removed()?;
            let mut complaints = self.remove_lost_nodes()?;
            complaints.extend(self.complaints(&self.status()?));
            if complaints.is_empty() {
                complaints = last_check(self)?;
            }
            if complaints.is_empty() {
                return Ok(());
            }

            if start.elapsed() > RECOVERY_MAX {
                let text = format!("not healthy within {} s: {}", RECOVERY_MAX.as_secs(), complaints.join("; "));
                return Err(Violation::DeadEnd.found(text));
            }
            if complaints != noted {
                self.note(&format!("waiting: {}", complaints.join("; ")));
            }

            let is_due = |text: &&String| !text.contains("if that lasts") || start.elapsed() > PATIENCE;
            let named: BTreeSet<Remedy> = complaints.iter().filter(is_due).flat_map(|text| remedies(text)).collect();

            // One remedy at a time, so that a later one does not hide the harm of an earlier one.
            let is_working = named.iter().filter_map(|remedy| applied.get(remedy)).any(|at| at.elapsed() < REMEDY_PAUSE);
            if let Some(remedy) = named.into_iter().min_by_key(|remedy| applied.get(remedy).copied()).filter(|_| !is_working) {
                self.apply(remedy)?;
                applied.insert(remedy, Instant::now());
            }
            noted = complaints;
            std::thread::sleep(POLL_PAUSE);
        }
    }

    /// What the operator has yet to act on, or to wait for.
    pub fn complaints(&self, status: &ClusterStatus) -> Vec<String> {
        let mut complaints = status.reasons.clone();
        complaints.extend(status.warnings.iter().filter(|warning| warning.contains("accept-loss")).cloned());
        complaints.extend(self.troubles.leaving.iter().map(|node| format!("the status still lists node {node}")));
        if status.groups.iter().any(RaftGroupRow::is_moving) {
            complaints.push("replicas are moving".to_owned());
        }
        complaints
    }

    /// Returns the refusals.
    fn remove_lost_nodes(&mut self) -> Result<Vec<String>, Finding> {
        let mut refusals = Vec::new();
        for node in self.staying() {
            if self.impairment(node) != Some(Impairment::LostDisk) {
                continue;
            }

            let mut outcome = self.ask_to_remove(node, &[])?;
            if !outcome.is_ok() && outcome.output.contains("--accept-loss") && outcome.output.contains("is lost") {
                outcome = self.ask_to_remove(node, &["--accept-loss"])?;
            }
            if !outcome.is_ok() {
                refusals.push(outcome.output);
            }
        }
        Ok(refusals)
    }

    fn apply(&mut self, remedy: Remedy) -> Result<(), Finding> {
        self.note(&format!("remedy: {remedy:?}"));
        match remedy {
            Remedy::Undrain(node) => self.undrain(node),
            Remedy::EnlargeVolumes => {
                // The remedy must not hide that a move has filled a disk.
                self.check_service()?;
                Ok(self.enlarge_volumes()?)
            }
            Remedy::RaiseArchiveLimit => self.set("archive_bytes_max", ROOMY.size / 2),
            Remedy::FewerReplicas => self.set("shard_replicas", 3),
            Remedy::AddNode if self.staying().len() >= MACHINES_MAX => self.skip("no machine is left"),
            Remedy::AddNode => self.add(false),
            Remedy::BackUp => self.back_up(),
            Remedy::DeleteLostFiles => self.delete_lost_files(),
            Remedy::AcceptLoss(node) if !self.sound().contains(&node) => self.skip("the node does not run"),
            Remedy::AcceptLoss(node) => {
                self.shut_down(node)?;
                self.accept_loss(node)?;
                self.start(&[node])
            }
        }
    }

    pub fn undrain_all(&mut self) -> Result<(), Finding> {
        for remedy in self.status()?.reasons.iter().flat_map(|text| remedies(text)) {
            if let Remedy::Undrain(node) = remedy {
                self.undrain(node)?;
            }
        }
        Ok(())
    }

    /// The status also offers a restart, which works where `undrain` refuses to pause the shards.
    fn undrain(&mut self, node: u32) -> Result<(), Finding> {
        if self.run("cluster undrain", &[&node.to_string()])?.is_ok() || !self.sound().contains(&node) {
            return Ok(());
        }
        self.shut_down(node)?;
        self.start(&[node])
    }

    fn delete_lost_files(&mut self) -> Result<(), Finding> {
        for item in self.ledger.items.clone().into_values().filter(|item| item.duty == Duty::MayLose) {
            if let Kind::File(slot) = item.kind {
                self.run("file delete", &[&format!("{ORIGIN}{}", slot.get_path), "--now"])?;
            }
        }
        Ok(())
    }

    /// Runs `cluster verify`, and returns its complaints.
    pub fn verify(&mut self) -> Result<Vec<String>, Finding> {
        let limit = if self.troubles.impaired.is_empty() { COMMAND_MAX } else { PATIENCE };
        Ok(self.run_for(limit, "cluster verify", &[])?.complaints())
    }
}
