//! Executes the outputs of the replica's driver.

use conclave_accounts::features::reports::Report;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::home::Notice;
use conclave_cluster::replica::driver::ReplicaDriverOutput;
use conclave_cluster::wire::delivery::Announcement;
use conclave_meta::{Actor, AuditOutcome};
use conclave_muc::{OwnerAction, PrivilegeUse};
use tokio::sync::mpsc::error::TrySendError;
use tokio::time::Instant;
use tracing::info;

use super::{Dispatch, ShardTask, group};
use crate::membership::AuditText;
use crate::shards::delivery::announcements;
use crate::shards::letters;

impl ShardTask {
    pub(super) fn carry_out(&mut self) {
        self.note_leadership();
        while let Some(output) = self.driver.next_output() {
            match output {
                ReplicaDriverOutput::Propose { leadership, entry } => {
                    // This only queues the entry. `run` polls `submit_until_refused`, which submits it to Raft.
                    self.proposals.push(leadership, entry.into(), self.driver.replica().in_flight());
                    self.proposed_at.push_back(Instant::now());
                }
                ReplicaDriverOutput::Barrier(round) => {
                    self.shared.metrics.barriers.inc();
                    let group = self.group.clone();
                    self.barrier = Some(Box::pin(async move { (round, group::barrier(group).await) }));
                }
                ReplicaDriverOutput::Say { stream_id, said } => {
                    if !self.streams.say(stream_id, said) {
                        self.driver.left(stream_id);
                    }
                }
                ReplicaDriverOutput::Close(stream_id) => self.streams.close(stream_id),
                ReplicaDriverOutput::Job(job) => self.start_job(job),
                ReplicaDriverOutput::Notice(notice) => self.pass_on(notice),
            }
        }
        self.announce();
        self.give_back();
    }

    fn pass_on(&mut self, notice: Notice) {
        match notice {
            Notice::Bounce(bounce) => self.bounced.push_back(bounce),
            Notice::Letter(letter) => letters::post(&self.shared.letters, *letter),
            Notice::Copies(copies) => {
                if let Err(refused) = self.shared.offline_copies.try_send(*copies) {
                    self.shared.metrics.offline_copies_dropped.inc_by(refused.into_inner().to.len() as u64);
                }
            }
            Notice::Push(to, request) => self.send_to_shard(to, Box::new(RequestKind::Push(request))),
            // If the queue is full, the home repeats the report later.
            Notice::Cleared(account, number) => _ = self.shared.cleared.try_send((account, number, self.shard)),
            Notice::AskMeta(request) => self.ask_meta(*request),
            Notice::AbuseReported(report) => {
                self.shared.metrics.reports.inc();
                log_report(&report);
            }
            Notice::PrivilegeUsed(used) => self.audit(*used),
            Notice::OwnerActed(action) => log_owner_action(&action),
        }
    }

    fn audit(&self, PrivilegeUse { admin, room, action, sentence, mut details, .. }: PrivilegeUse) {
        details.insert(0, format!("room={:?}", room.local().unwrap_or_default()));

        let text = AuditText { call: Some(action), sentence: &sentence, arguments: &details.join(" ") };
        self.shared.cluster.audit_afterwards(&Actor::Admin(admin), text).finish(AuditOutcome::Done { link: None });
    }

    pub(super) fn send_to_shard(&self, to: u16, batch: Box<RequestKind>) {
        // The send fails only if the process is exiting.
        let _ = self.shared.envelopes.send(Dispatch { from: self.shard, to, batch });
    }

    /// Tells the edges of all nodes if this replica has begun to serve as the home.
    fn announce(&mut self) {
        let Some(epoch) = self.driver.replica().serves().filter(|epoch| *epoch != self.announced) else { return };
        self.announced = epoch;

        let announcement = Announcement { shard: self.shard, epoch };
        let me = self.shared.me.borrow().node;
        let meta = self.shared.meta.borrow().clone();
        self.shared.replicas.announced.note(me, announcement);
        announcements::announce(
            &self.shared.raft,
            meta.topology().nodes().keys().copied().filter(|node| *node != me),
            announcement,
        );
    }

    /// Passes undelivered stanzas to the task that bounces them, until that task's queue is full. The next tick retries the rest.
    fn give_back(&mut self) {
        while let Some(bounce) = self.bounced.pop_front() {
            if let Err(TrySendError::Full(bounce)) = self.shared.bounces.try_send(bounce) {
                return self.bounced.push_front(bounce);
            }
        }
    }
}

/// Any user can own rooms, so rows in the audit trail would let one user displace all others.
fn log_owner_action(OwnerAction { owner, room, sentence }: &OwnerAction) {
    info!(name: "room_changed_by_owner", %owner, %room, "an owner has changed a room: {sentence}");
}

/// Omits the reporter's text, which is a private message.
fn log_report(Report { reporter, jid, reason, .. }: &Report) {
    info!(name: "abuse_reported", %reporter, jid = jid.as_str(), reason, "a user has reported an address");
}
