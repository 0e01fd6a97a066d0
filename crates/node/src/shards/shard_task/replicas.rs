use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use conclave_cluster::home::JobResult;
use conclave_cluster::ledger::Ledger;
use conclave_cluster::room_quota::RoomQuota;
use conclave_cluster::shard::idle_data::SharedGenerations;
use conclave_cluster::unsaved::UnsavedWrites;
use conclave_meta::wholeness::AppliedHistory;
use tokio::sync::mpsc;

use super::ToShard;
use crate::locks::Locked;
use crate::shards::delivery::announcements::AnnouncedHomes;
use crate::ticks;

/// The inboxes and latest statistics of the shard replicas on this node. Edges subscribe through the inboxes.
#[derive(Debug, Default)]
pub struct Replicas {
    inboxes: RwLock<BTreeMap<u16, mpsc::UnboundedSender<ToShard>>>,
    figures: Mutex<BTreeMap<u16, ReplicaFigures>>,
    applied: Mutex<BTreeMap<u16, AppliedHistory>>,
    pub(crate) announced: AnnouncedHomes,
    pub(crate) quota: Arc<RoomQuota>,
    /// Counts the rooms, seats and affiliations of each account in these replicas, to enforce the limits per account.
    pub(crate) ledger: Arc<Ledger>,
    pub unsaved: Arc<UnsavedWrites>,
    pub(crate) generations: SharedGenerations,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ReplicaFigures {
    pub epoch: u64,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The timestamp of the last applied entry.
    pub time: conclave_xmpp::Timestamp,
    /// Whether this replica is the home and serves requests.
    pub serves: bool,
    pub rooms: usize,
    /// The number of occupied nicks in all rooms of the shard.
    pub occupants: usize,
    /// The rooms and files in the trash.
    pub trashed: usize,
    /// The age of the oldest envelope in the shard's outbox, in seconds; 0 if there is none.
    pub outbox_seconds: u64,
}

impl Replicas {
    pub fn get(&self, shard: u16) -> Option<mpsc::UnboundedSender<ToShard>> {
        let inboxes = self.inboxes.read().unwrap_or_else(PoisonError::into_inner);
        inboxes.get(&shard).filter(|inbox| !inbox.is_closed()).cloned()
    }

    /// Sends the result of a job to the task of `shard`. If the replica has stopped, the result is dropped: the next home starts
    /// the job again, by itself or when the edge retries.
    pub(crate) fn job_finished(&self, shard: u16, result: JobResult) {
        if let Some(inbox) = self.get(shard) {
            let _ = inbox.send(ToShard::JobFinished(Box::new(result)));
        }
    }

    pub fn figures(&self) -> BTreeMap<u16, ReplicaFigures> {
        self.figures.locked().clone()
    }

    /// See [`AppliedHistory::earlier`].
    pub(crate) fn applied_earlier(&self, shard: u16) -> u64 {
        self.applied.locked().get(&shard).map_or(0, |history| history.earlier(ticks::now()))
    }

    pub(super) fn put(&self, shard: u16, inbox: mpsc::UnboundedSender<ToShard>) {
        self.inboxes.write().unwrap_or_else(PoisonError::into_inner).insert(shard, inbox);
    }

    /// Stores the statistics of a shard's replica, or removes them if `figures` is `None`. Returns the previous statistics.
    pub(super) fn note(&self, shard: u16, figures: Option<ReplicaFigures>) -> Option<ReplicaFigures> {
        let mut all = self.figures.locked();
        match figures {
            Some(figures) => {
                self.applied.locked().entry(shard).or_default().note(figures.applied, ticks::now());
                all.insert(shard, figures)
            }
            None => {
                self.applied.locked().remove(&shard);
                all.remove(&shard)
            }
        }
    }
}
