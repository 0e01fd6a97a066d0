//! Delays purging the log while a replica catches up.
//!
//! A replica that installs a snapshot needs all later entries. If the leader kept purging during the transfer, those entries
//! would be gone, and the replica would need another snapshot. Under load, that would repeat forever.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use openraft::async_runtime::watch::WatchReceiver as _;

use super::snapshot::LastOutgoing;
use super::types::{Metrics, SnapshotMeta};
use crate::node::held;

/// The maximum number of entries retained for a lagging replica, so that the log cannot grow without bound.
const CATCH_UP_ENTRIES_MAX: u64 = 200_000;

/// Chooses which checkpoint to report to openraft. openraft purges the log only up to the reported checkpoint.
pub(crate) struct Retention {
    pub keep_entries: u64,
    pub outgoing: LastOutgoing,
    /// openraft's metrics, which show how far each replica has caught up. They are set once the group runs.
    pub metrics: OnceLock<Metrics>,
    told: Mutex<Told>,
}

#[derive(Default)]
struct Told {
    checkpoint: SnapshotMeta,
    /// Each replica's matched index at the previous checkpoint.
    matched: BTreeMap<u64, Option<u64>>,
}

impl Retention {
    pub fn new(keep_entries: u64, outgoing: LastOutgoing) -> Self {
        Self { keep_entries, outgoing, metrics: OnceLock::new(), told: Mutex::default() }
    }

    /// Chooses the checkpoint to report to openraft, normally `checkpoint`. While a replica is catching up, this repeats the
    /// previous report, so that openraft purges no further entries.
    pub fn tell(&self, checkpoint: &SnapshotMeta) -> SnapshotMeta {
        let mut told = held(&self.told);
        let matched = self.matched();
        let index = |meta: &SnapshotMeta| meta.last_log_id.as_ref().map_or(0, |id| id.index);
        let catching_up = |(node, at): (&u64, &Option<u64>)| {
            let behind = index(checkpoint).saturating_sub(at.unwrap_or(0)) > self.keep_entries;
            behind && told.matched.get(node).is_some_and(|before| at > before)
        };
        let needed = self.outgoing.is_being_sent() || matched.iter().any(catching_up);
        let kept = index(checkpoint).saturating_sub(index(&told.checkpoint));
        if needed && kept < CATCH_UP_ENTRIES_MAX {
            told.matched = matched;
        } else {
            *told = Told { checkpoint: checkpoint.clone(), matched };
        }
        told.checkpoint.clone()
    }

    /// The index of the last entry that each replica has, by node id. Only the leader knows these indexes.
    fn matched(&self) -> BTreeMap<u64, Option<u64>> {
        let Some(metrics) = self.metrics.get() else { return BTreeMap::new() };
        let metrics = metrics.borrow_watched();
        metrics.replication.iter().flatten().map(|(node, id)| (*node, id.as_ref().map(|id| id.index))).collect()
    }
}
