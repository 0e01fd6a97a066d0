//! The call `Scrub` of `proto/inventory.proto`, at both ends.
//!
//! A pass can take hours, so the caller polls. Its ticket keeps it from taking the result of a pass from before its first call.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tonic::Status;

use super::{Pass, Problems, Scrubber, is_down, local_shards};
use crate::membership::{Cluster, raft_id};
use crate::peer_calls::call;
use crate::storage::archives::ArchiveState;
use crate::storage::files::{Files, MissingFiles};
use crate::storage::inventory_wire::inventory_client::InventoryClient;
use crate::storage::inventory_wire::{ReplicaScrub, ScrubReply, ScrubRequest};
use crate::storage::refill::ScrubPace;
use crate::vital;

/// How long a reply waits for its passes. A small shard then needs only one call.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The timeout for a reply, for which a node may have to compare the records of its files with its disk.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Why a node has not replied.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unscrubbed {
    /// Meta has recorded that the node is down.
    Down,
    /// The node is starting, hangs, or cannot be reached.
    Silent,
}

#[derive(Default)]
pub(super) struct RequestedPasses {
    /// How many passes this process has begun on request. A ticket is a value of this count.
    count: u64,
    /// The numbers of shards and nodes bound this map.
    newest: BTreeMap<Pass, RequestedPass>,
}

#[derive(Clone)]
struct RequestedPass {
    number: u64,
    pace: ScrubPace,
    /// `None` while the pass waits or runs.
    outcome: Option<Problems>,
}

impl RequestedPasses {
    /// A ticket from an earlier process may be higher than the count.
    fn ticket(&self, presented: Option<u64>) -> u64 {
        presented.map_or(self.count, |ticket| ticket.min(self.count))
    }

    /// Returns whether the caller has to run the pass. It need not if the same pass runs, or has begun after the ticket.
    fn begin(&mut self, pass: Pass, ticket: u64, pace: &ScrubPace) -> bool {
        if self.is_running(pass) || self.outcome(pass, ticket).is_some() {
            return false;
        }

        self.count += 1;
        self.newest.insert(pass, RequestedPass { number: self.count, pace: pace.clone(), outcome: None });
        true
    }

    fn end(&mut self, pass: Pass, outcome: Problems) {
        self.newest.entry(pass).and_modify(|requested| requested.outcome = Some(outcome));
    }

    fn is_running(&self, pass: Pass) -> bool {
        self.newest.get(&pass).is_some_and(|requested| requested.outcome.is_none())
    }

    fn outcome(&self, pass: Pass, ticket: u64) -> Option<&Problems> {
        self.newest.get(&pass).filter(|requested| requested.number > ticket)?.outcome.as_ref()
    }

    fn report(&self, pass: Pass, ticket: u64) -> ReplicaScrub {
        let pace = self.newest.get(&pass).map(|requested| &requested.pace);
        let outcome = self.outcome(pass, ticket);
        let Problems { failures } = outcome.cloned().unwrap_or_default();
        ReplicaScrub {
            shard: pass.shard.into(),
            done: outcome.is_some(),
            read_bytes: pace.map_or(0, ScrubPace::read_bytes),
            damaged: pace.map_or(0, ScrubPace::damaged),
            failures,
            ..ReplicaScrub::default()
        }
    }
}

impl Scrubber {
    /// Makes any node scrub, or asks how far it has come.
    pub async fn ask(self: &Arc<Self>, cluster: &Cluster, node: u32, request: ScrubRequest) -> Result<ScrubReply, Unscrubbed> {
        if is_down(cluster, node) {
            return Err(Unscrubbed::Down);
        }

        if raft_id(node) == cluster.raft().id() {
            let reply = timeout(ANSWER_MAX, self.answer(request)).await;
            return reply.ok().and_then(Result::ok).ok_or(Unscrubbed::Silent);
        }

        let send = async move |channel| InventoryClient::new(channel).scrub(request).await;
        call(cluster.raft(), node, ANSWER_MAX, send).await.map_err(|_| Unscrubbed::Silent)
    }

    pub(crate) async fn answer(self: &Arc<Self>, request: ScrubRequest) -> Result<ScrubReply, Status> {
        let files = self.files.files()?;
        let mut shards = local_shards(&files.cluster);
        shards.retain(|shard| request.shard.is_none_or(|asked| asked == u32::from(*shard)));
        let passes: Vec<Pass> =
            shards.into_iter().map(|shard| Pass { shard, leaving: request.leaving, is_slow: request.slow }).collect();

        let ticket = self.requested.borrow().ticket(request.ticket);
        for pass in passes.iter().filter(|pass| self.archives.state(pass.shard).is_some()) {
            self.begin(files, *pass, ticket);
        }

        let have_ended = |requested: &RequestedPasses| !passes.iter().any(|pass| requested.is_running(*pass));
        drop(timeout(WAIT_MAX, self.requested.subscribe().wait_for(have_ended)).await);

        // Read the outcomes first. The gaps then include all damage that those passes have found.
        let mut replicas: Vec<ReplicaScrub> = passes.iter().map(|pass| self.requested.borrow().report(*pass, ticket)).collect();
        let missing = self.files.missing().await;
        for (replica, pass) in replicas.iter_mut().zip(passes) {
            add_gaps(replica, self.archives.state(pass.shard), missing.get(&pass.shard));
            if replica.done && replica.files_lost > 0 {
                replica.lost_file = files.first_lost(pass.shard).await.map(|id| id.to_string());
            }
        }

        let steps = self.archives.refill.scrubbed_bytes() + self.archives.refill.kept_bytes();
        Ok(ScrubReply { ticket, replicas, steps, began_ms: self.began.0 })
    }

    fn begin(self: &Arc<Self>, files: &Arc<Files>, pass: Pass, ticket: u64) {
        let pace = ScrubPace::new(&self.archives.refill, pass.is_slow);
        if !self.requested.send_if_modified(|requested| requested.begin(pass, ticket, &pace)) {
            return;
        }

        let scrubber = self.clone();
        let files = files.clone();
        vital::spawn("the scrub of a replica", async move {
            let outcome = scrubber.run(&files, pass, &pace).await;
            scrubber.requested.send_modify(|requested| requested.end(pass, outcome));
        });
    }
}

fn add_gaps(replica: &mut ReplicaScrub, archive: Option<ArchiveState>, files: Option<&MissingFiles>) {
    let (Some(archive), Some(files)) = (archive, files) else {
        // The replica is loading, so it cannot tell what it lacks.
        replica.done = false;
        return;
    };

    replica.repairing = matches!(archive, ArchiveState::Missing { .. }) || files.count > 0;
    replica.files_lost = files.lost;
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASS: Pass = Pass { shard: 7, leaving: None, is_slow: false };

    #[test]
    fn a_caller_gets_only_a_pass_that_began_after_its_first_call() {
        let mut passes = RequestedPasses::default();
        let pace = ScrubPace::default();
        let early = passes.ticket(None);
        assert!(passes.begin(PASS, early, &pace));

        let late = passes.ticket(None);
        assert!(!passes.begin(PASS, late, &pace));
        passes.end(PASS, Problems::default());
        assert_eq!([early, late].map(|ticket| passes.report(PASS, ticket).done), [true, false]);

        assert_eq!([early, late].map(|ticket| passes.begin(PASS, ticket, &pace)), [false, true]);
        passes.end(PASS, Problems::default());
        assert!(passes.report(PASS, late).done);
    }

    #[test]
    fn a_ticket_from_before_a_restart_costs_one_pass() {
        let mut passes = RequestedPasses::default();
        let ticket = passes.ticket(Some(900));
        assert!(passes.begin(PASS, ticket, &ScrubPace::default()));

        passes.end(PASS, Problems::default());
        assert!(passes.report(PASS, passes.ticket(Some(ticket))).done);
    }
}
