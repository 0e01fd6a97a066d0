//! How the replica applies the entries that the log commits.

use conclave_raft::{Applied, Step};
use tokio::task::JoinHandle;
use tracing::{error, info};

use super::{EVENTS_AT_ONCE, Replay, ShardTask};
use crate::planted::{self, Bug};
use crate::{tasks, vital};

/// What the task has to do after a batch of steps, before it takes its next event.
pub(super) enum AfterBatch {
    /// Let other tasks run, because more steps are queued.
    Yield,
    /// Execute this [`Step::State`].
    Restore(Step),
}

impl ShardTask {
    /// Applies the Raft group's step `first`, and those that are already queued in `applied`. Stops after `EVENTS_AT_ONCE` steps,
    /// or before a step that replaces the state.
    pub(super) fn apply_committed(&mut self, first: Step, applied: &mut Applied) -> Option<AfterBatch> {
        let queued = std::iter::from_fn(|| applied.try_next());
        let mut count = 0;
        for step in std::iter::once(first).chain(queued).take(EVENTS_AT_ONCE) {
            if matches!(step, Step::State { .. }) {
                return Some(AfterBatch::Restore(step));
            }
            self.step(step);
            count += 1;
        }

        self.archive();
        (count == EVENTS_AT_ONCE).then_some(AfterBatch::Yield)
    }

    /// Replaces the state on another thread, because decoding a large one takes seconds. The published figures stay those of the
    /// old state until then.
    pub(super) async fn restore(mut self, state: Step) -> Self {
        vital::compute(move || {
            self.step(state);
            self.carry_out();
            self
        })
        .await
    }

    /// Passes the records of all applied entries to the archive in one job. It must precede each read and each checkpoint.
    fn archive(&mut self) {
        let archived = self.driver.replica_mut().take_archived();
        match self.replay {
            _ if archived.is_empty() => {}
            Replay::Over => self.shared.archives.keep(self.shard, &archived),
            Replay::Joining(_) | Replay::UpTo(_) => self.shared.archives.keep_copied(self.shard, &archived),
        }
        self.advance_replay();
    }

    fn step(&mut self, step: Step) {
        if !matches!(step, Step::Entry { .. }) {
            self.archive();
            self.carry_out();
        }
        match step {
            Step::State { index, pairs } => {
                self.driver.restore(index, &pairs).unwrap_or_else(|undecodable| self.stop(index.unwrap_or(0), &undecodable));
                self.shared.archives.begin(self.shard, self.driver.replica().shard().archived());
                self.shared.archives.name_rooms(self.shard, self.driver.replica().shard(), &pairs);
                self.begin_replay(index);
            }
            Step::Entry { index, proposal } => {
                let committed = self.driver.committed(index, proposal.as_deref(), self.moment());
                committed.unwrap_or_else(|undecodable| self.stop(index, &undecodable));
                self.count_commits();
            }
            Step::Changes(answer) => {
                // A replica that is catching up may not get to its tick.
                self.release_saved();
                let changes = self.driver.replica_mut().changes().into_iter();
                let changes = changes.map(|(key, value)| (key.into(), value.map(Into::into))).collect();
                if planted::is(Bug::CheckpointAhead) {
                    return answer.give(changes);
                }
                // After a crash, unsynced archive records can be restored only from the log. A checkpoint lets Raft purge that
                // log. So sync the archive before the checkpoint is written.
                self.shared.archives.synced(self.shard, || answer.give(changes));
            }
            Step::Freeze(answer) => {
                let records = self.driver.replica().shard().freeze();
                answer.give(Box::new(records.map(|(key, value)| (key.into(), value.into()))));
            }
        }
    }

    pub(super) fn release_saved(&mut self) {
        if let Some(index) = self.group.checkpoint_index() {
            self.driver.replica_mut().release_values(index);
            self.driver.replica_mut().release_writes(index);
        }
    }

    /// Begins a checkpoint if the replica needs one. Otherwise writers would wait for the periodic one while the store is idle.
    pub(super) fn checkpoint_early(&mut self) {
        if self.driver.replica().needs_checkpoint() && self.early_checkpoint.as_ref().is_none_or(JoinHandle::is_finished) {
            let group = self.group.clone();
            self.early_checkpoint = Some(tasks::spawn(async move { group.checkpoint().await }));
        }
    }

    /// A shard that is packed at once logs nothing.
    pub(super) fn log_packing(&mut self) {
        let was_packing = self.is_packing;
        self.is_packing = self.driver.replica().shard().pack_cursor().jid().is_some();

        if self.is_packing && !was_packing {
            info!(name: "packing_began", shard = self.shard, "packing the shard's lists into fewer records");
        } else if was_packing && !self.is_packing {
            info!(name: "packing_ended", shard = self.shard, "the shard's lists are packed");
        }
    }

    /// Exits the process because a log entry cannot be decoded. Continuing would skip a change that the other replicas apply.
    fn stop(&self, index: u64, undecodable: &dyn std::fmt::Display) -> ! {
        error!(
            shard = self.shard,
            index,
            "cannot decode a shard's log: {undecodable}; exiting. Check whether this node runs an older version than the others"
        );
        std::process::exit(1)
    }

    fn count_commits(&mut self) {
        let metrics = &self.shared.metrics;
        while self.proposed_at.len() > self.driver.replica().in_flight() {
            let Some(at) = self.proposed_at.pop_front() else { break };
            metrics.commits.inc();
            metrics.commit_seconds.observe(at.elapsed());
        }
    }
}
