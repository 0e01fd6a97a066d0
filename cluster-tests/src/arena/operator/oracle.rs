//! The checker of I38. It compares the cluster's disks and answers with the ledger.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_meta::REPLICAS;

use super::SHARDS;
use super::console::poll;
use super::ledger::{Duty, Item, Kind};
use super::site::{Site, voters};
use crate::arena::queries;
use crate::arena::wait::LIMIT;
use crate::traffic::client::SERVER;

/// A group that takes no write for this long has stopped. Homes leave a hung disk within 15 s.
pub(super) const OUTAGE_MAX: Duration = Duration::from_secs(40);

/// The time that a replica gets to write what it has acknowledged from its log into its archive.
const APPLY_MAX: Duration = Duration::from_secs(8);

/// The start of a warning that says nothing about the nodes.
const NO_BACKUP: &str = "the cluster has no backup";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Violation {
    /// Acknowledged data is gone, although the faults have left a copy.
    Loss,
    /// A room or meta has stopped, although the faults have left a majority.
    Outage,
    /// The cluster is healthy, but its replicas differ.
    Divergence,
    /// The program's advice does not lead to a healthy cluster.
    DeadEnd,
    /// A node has exited by itself, or a command has crashed.
    Exit,
    /// A client or the operator was told something false.
    WrongAnswer,
    /// The trash does not give back what should wait there.
    NoUndo,
    /// What waits in the trash has reached a reader or an export.
    Exposure,
    /// What is erased is still in some place.
    Remnant,
    /// An export or a backup has claimed success, but lacks an item.
    Omission,
}

/// Why a run has not passed.
#[derive(Debug)]
pub struct Finding {
    /// `None` if the run could not go on for a reason of its own.
    pub violation: Option<Violation>,
    pub text: String,
}

/// All findings of a run, the earliest first. There is at least one.
#[derive(Debug)]
pub struct Findings(pub Vec<Finding>);

impl Findings {
    pub fn violations(&self) -> impl Iterator<Item = Violation> {
        self.0.iter().filter_map(|finding| finding.violation)
    }
}

impl Violation {
    pub(super) fn found(self, text: String) -> Finding {
        Finding { violation: Some(self), text }
    }
}

impl From<String> for Finding {
    fn from(text: String) -> Finding {
        Finding { violation: None, text }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.violation {
            Some(violation) => write!(f, "FAIL ({violation:?}): {}", self.text),
            None => write!(f, "inconclusive: {}", self.text),
        }
    }
}

/// Several findings get a line each, sorted by their kinds.
impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [only] = &self.0[..] {
            return only.fmt(f);
        }

        let mut sorted = Vec::from_iter(&self.0);
        sorted.sort_by_key(|finding| finding.violation);
        write!(f, "{} findings", sorted.len())?;
        sorted.iter().try_for_each(|finding| write!(f, "\n  {finding}"))
    }
}

/// As [`poll`], but the error does not read like a timeout, after which CI would repeat the test.
fn once_applied<T>(mut check: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    poll(APPLY_MAX, "", &mut check).or_else(|_| check())
}

impl Site {
    /// Records a finding of the present step. The run may go on.
    pub fn report(&mut self, finding: Finding) {
        self.note(&finding.to_string());
        self.findings.push(Finding { text: format!("{}: {}", self.step, finding.text), ..finding });
    }

    pub fn check_lives(&self) -> Result<(), Finding> {
        match self.arena.deaths().first() {
            Some(death) => Err(Violation::Exit.found(format!("node {} ended by itself: {}", death.node, death.how))),
            None => Ok(()),
        }
    }

    /// Each room must take a message, and meta an account.
    pub fn check_service(&mut self) -> Result<(), Finding> {
        let mut silent: BTreeSet<u16> = (0..SHARDS).collect();
        let served = poll(OUTAGE_MAX, "service", || {
            if let Err(death) = self.check_lives() {
                return Ok(Err(death));
            }
            if !silent.is_empty() {
                self.talk(&mut silent)?;
            }

            let node = self.next_node()?;
            let name = format!("new{}", self.turn);
            self.arena.add_account(node, &name)?;
            self.ledger.accounts.insert(name);
            Ok(Ok(()))
        });
        served.map_err(|why| Violation::Outage.found(why))?
    }

    /// Some disk must have each item.
    pub fn check_last_copies(&self) -> Result<(), Finding> {
        let kept = once_applied(|| self.ledger.check_kept(&self.holders().into_keys().collect(), |_| true));
        kept.map_err(|why| Violation::Loss.found(format!("on all disks together, {why}")))
    }

    pub fn audit(&mut self) -> Result<(), Finding> {
        self.recover()?;
        self.follow_advice(|site| {
            for check in [Site::await_moves, Site::verify, Site::check_archives, Site::check_replicas] {
                let complaints = check(site)?;
                if !complaints.is_empty() {
                    return Ok(complaints);
                }
            }
            Ok(Vec::new())
        })?;

        self.check_service()?;
        self.check_last_copies()?;
        self.check_files()?;
        self.check_belongings()?;
        self.check_accounts()
    }

    fn await_moves(&mut self) -> Result<Vec<String>, Finding> {
        // After a fault, a node may get no homes for minutes. The status warns of that.
        let has_no_warning = self.status()?.warnings.iter().all(|warning| warning.starts_with(NO_BACKUP));
        let balanced = has_no_warning.then_some("--balanced");
        Ok(self.run("cluster wait", balanced.as_slice())?.complaints())
    }

    /// Reads each room's archive as a client. A query that fails is a complaint: it may have just found damage.
    fn check_archives(&mut self) -> Result<Vec<String>, Finding> {
        for shard in 0..SHARDS {
            let found = match self.read_archive(shard, None) {
                Ok(found) => found,
                Err(why) => return Ok(vec![format!("the archive of shard {shard} cannot be read: {why}")]),
            };

            let place = |why| format!("in the answer to a query, {why}");
            let kept = self.ledger.check_kept(&found, |item| item.shard == shard && !item.is_file());
            kept.map_err(|why| Violation::Loss.found(place(why)))?;
            self.ledger.check_erased(&found).map_err(|why| Violation::WrongAnswer.found(place(why)))?;
        }
        Ok(Vec::new())
    }

    /// Compares the disks, unless the status has a complaint again.
    fn check_replicas(&mut self) -> Result<Vec<String>, Finding> {
        let compared = once_applied(|| {
            let status = self.status()?;
            let complaints = self.complaints(&status);
            if complaints.is_empty() {
                (0..SHARDS).try_for_each(|shard| self.compare_replicas(&status, shard))?;
            }
            Ok(complaints)
        });
        compared.map_err(|why| Violation::Divergence.found(format!("the status is healthy, but {why}")))
    }

    fn compare_replicas(&self, status: &ClusterStatus, shard: u16) -> Result<(), String> {
        let voters = voters(status, shard);
        if voters.len() < REPLICAS.min(self.staying().len()) {
            return Err(format!("shard {shard} has only the replicas {voters:?}"));
        }

        let is_compared = |item: &Item| item.shard == shard;
        let optional = self.ledger.ids(|item| is_compared(item) && item.duty == Duty::MayLose);

        let mut variants = BTreeSet::new();
        for node in voters {
            let stored = self.stored_in(*node, shard);
            let checked = self.ledger.check_kept(&stored, is_compared).and_then(|()| self.ledger.check_erased(&stored));
            checked.map_err(|why| format!("on the disk of node {node}, {why}"))?;
            variants.insert(&stored & &optional);
        }

        if variants.len() > 1 {
            return Err(format!("the replicas of shard {shard} have saved different items: {variants:?}"));
        }
        Ok(())
    }

    fn check_files(&mut self) -> Result<(), Finding> {
        for (id, item) in self.ledger.items.clone() {
            let (Kind::File(slot), Duty::Keep) = (&item.kind, item.duty) else { continue };
            let body = poll(LIMIT, &format!("the download of file {}", id.number), || {
                let response = self.download(slot)?;
                if response.status == 200 { Ok(response.body) } else { Err(format!("status {}", response.status)) }
            });

            if body.map_err(|why| Violation::Loss.found(why))? != id.text().as_bytes() {
                return Err(Violation::WrongAnswer.found(format!("the download of file {} has other bytes", id.number)));
            }
        }
        Ok(())
    }

    fn check_accounts(&self) -> Result<(), Finding> {
        let check = |node: u32| {
            let known = queries::accounts(&self.arena.node_dir(node))?;
            let missing = self.ledger.accounts.iter().find(|name| !known.contains(&format!("{name}@{SERVER}")));
            missing.map_or(Ok(()), |name| Err(format!("node {node} lacks the account {name}")))
        };
        once_applied(|| self.sound().into_iter().try_for_each(check)).map_err(|why| Violation::Loss.found(why))
    }
}
