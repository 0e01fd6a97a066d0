//! Asks the other nodes for their rooms before a home of this node creates one. [`conclave_cluster::room_quota`] has the rules.

use std::time::Duration;

use conclave_cluster::home::JobResult;
use conclave_cluster::room_quota::{CountQuery, ReplicaCount, RoomCount, RoomQuota, Ticket};
use conclave_xmpp::BareJid;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use tokio::sync::mpsc;
use tracing::warn;

use super::wire::{CountReply, CountRequest, DomainRooms, ShardRooms};
use super::{ProbeClient, Probes};
use crate::locks::Locked;
use crate::membership::Cluster;
use crate::peer_calls::{CallError, call};
use crate::shards::shard_task::PendingCount;
use crate::vital;

/// How long a creation waits for a node. It is just above the longest round trip at which a cluster works.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// The maximum number of counts in flight. It bounds the calls on the connections that Raft uses too.
const IN_FLIGHT_MAX: usize = 128;

/// The maximum number of counts that wait for their turn: about a second's work. A further creation asks no other node.
const WAITING_MAX: usize = 4096;

impl Probes {
    /// Starts the task that counts, and returns its queue. The task answers in order, so the first who asks for a room creates it.
    pub fn start_counting(&self, cluster: Cluster) -> mpsc::Sender<PendingCount> {
        let ((queue, mut waiting), probes) = (mpsc::channel(WAITING_MAX), self.clone());
        vital::spawn("the task that counts rooms", async move {
            let waiting = stream::poll_fn(|context| waiting.poll_recv(context));
            let mut counts = waiting.map(|pending| probes.count(&cluster, pending)).buffered(IN_FLIGHT_MAX);
            while let Some((shard, counted)) = counts.next().await {
                probes.0.replicas.job_finished(shard, counted);
            }
        });
        queue
    }

    async fn count(&self, cluster: &Cluster, PendingCount { shard, asked, rooms_max }: PendingCount) -> (u16, JobResult) {
        let peers = cluster.peers().into_iter().filter(|node| !self.0.silent.locked().contains(node));
        let replies = join_all(peers.map(|node| self.ask(cluster, node, &asked.query))).await;
        let answers = replies.into_iter().flatten().flat_map(|reply| reply.shards).filter_map(from_wire).collect();
        (shard, JobResult::Count { asked, answers, rooms_max })
    }

    async fn ask(&self, cluster: &Cluster, node: u32, query: &CountQuery) -> Option<CountReply> {
        let CountQuery { ticket, creator, by_domain } = query;
        let request =
            CountRequest { clock: ticket.clock, node: ticket.node, creator: creator.to_string(), by_domain: *by_domain };
        let send = async move |channel| ProbeClient::new(channel).count_rooms(request).await;
        let reply = call(cluster.raft(), node, ANSWER_MAX, send).await;

        if matches!(reply, Err(CallError::TimedOut)) && self.0.silent.locked().insert(node) {
            warn!(node, "a count of rooms timed out; until the node answers again, creations can exceed a limit");
        }
        reply.ok()
    }
}

pub(super) fn answer(quota: &RoomQuota, CountRequest { clock, node, creator, by_domain }: CountRequest) -> CountReply {
    let query = CountQuery { ticket: Ticket { clock, node }, creator: BareJid::from_stored(&creator), by_domain };
    CountReply { shards: quota.answer(&query).into_iter().map(to_wire).collect() }
}

fn to_wire(ReplicaCount { shard, index, has_pending, rooms }: ReplicaCount) -> ShardRooms {
    let domains = rooms.by_domain.into_iter().map(|(domain, rooms)| DomainRooms { domain: domain.to_string(), rooms }).collect();
    ShardRooms { shard: shard.into(), rooms: rooms.all, domains, of_creator: rooms.of_creator, index, has_pending }
}

fn from_wire(ShardRooms { shard, rooms, domains, of_creator, index, has_pending }: ShardRooms) -> Option<ReplicaCount> {
    let by_domain = domains.iter().map(|of| (BareJid::from_stored(&of.domain), of.rooms)).collect();
    Some(ReplicaCount {
        shard: shard.try_into().ok()?,
        index,
        has_pending,
        rooms: RoomCount { all: rooms, of_creator, by_domain },
    })
}
