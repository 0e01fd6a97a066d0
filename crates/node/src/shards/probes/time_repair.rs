//! `conclave cluster repair-time`. It sets a shard's time back if that time lies in the future. It can also make nodes trust
//! their system clocks again after a clock jump.

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_cluster::clocks;
use tokio::time::{Instant, sleep};

use super::wire::{RepairReply, RepairRequest};
use super::{ANSWER_MAX, ProbeClient, Probes};
use crate::membership::Cluster;
use crate::peer_calls::call_all;
use crate::shards::shard_task::ToShard;
use crate::telemetry::alarms::Alarm;
use crate::ticks;

/// How long `repair-time` pauses before it asks the nodes again whether their time is repaired.
const RETRY: Duration = Duration::from_millis(200);

/// How long `accept` waits for all nodes to use their system clocks. Each node must first compare clocks with its peers again.
/// The timeout allows for that even if a peer does not answer.
const COMPARED_MAX: Duration = Duration::from_secs(5);

impl Probes {
    pub(super) fn shards_ahead(&self) -> Vec<u16> {
        let now = ticks::wall_clock();
        self.0.replicas.figures().into_iter().filter(|(_, of)| clocks::is_ahead(of.time, now)).map(|(shard, _)| shard).collect()
    }

    pub(super) fn repair(&self, RepairRequest { accept_clock }: RepairRequest) -> RepairReply {
        let has_jumped = if accept_clock { self.0.time.accept() } else { self.0.time.has_jumped() };
        let ahead = self.shards_ahead();
        // If the system clock has jumped, this node's time is only an estimate. Shards must not be rewound to an estimate.
        if !has_jumped && !accept_clock {
            ahead.iter().filter_map(|shard| self.0.replicas.get(*shard)).for_each(|inbox| drop(inbox.send(ToShard::RewindTime)));
        }
        RepairReply {
            shards_ahead: ahead.into_iter().map(u32::from).collect(),
            has_jumped,
            ignores_clock: self.0.alarms.is_raised(Alarm::ClockWrong),
        }
    }

    /// Repairs the time on all nodes, and returns a summary for the operator. It retries until no shard's time lies in the
    /// future, so the caller must set a timeout.
    ///
    /// # Errors
    /// A clock has jumped.
    pub async fn repair_time(&self, cluster: &Cluster, accept_clocks: bool) -> Result<String, String> {
        if accept_clocks {
            return self.accept(cluster).await;
        }
        let mut repaired = BTreeSet::new();
        loop {
            let replies = self.ask_all(cluster, RepairRequest { accept_clock: false }).await;
            if let Some(nodes) = nodes(&replies, |reply| reply.has_jumped) {
                return Err(format!("the system clock has jumped on {nodes}; correct it, or use --accept-clocks if it is right"));
            }
            let ahead: Vec<u32> = replies.into_iter().flat_map(|(_, reply)| reply.shards_ahead).collect();
            if ahead.is_empty() {
                return Ok(match repaired.len() {
                    0 => "the time of no shard is ahead".to_owned(),
                    count => format!("took the time of {} back to {}", shards(count), ticks::wall_clock()),
                });
            }
            repaired.extend(ahead);
            sleep(RETRY).await;
        }
    }

    /// Makes the nodes trust their system clocks again after a clock jump. Returns only when every node uses its system clock, so
    /// the operator can rewind the shards right afterwards.
    async fn accept(&self, cluster: &Cluster) -> Result<String, String> {
        let request = RepairRequest { accept_clock: true };
        let Some(jumped) = nodes(&self.ask_all(cluster, request).await, |reply| reply.has_jumped) else {
            return Ok("no clock of a running node has jumped".to_owned());
        };
        let until = Instant::now() + COMPARED_MAX;
        while let Some(outvoted) = nodes(&self.ask_all(cluster, request).await, |reply| reply.ignores_clock) {
            if Instant::now() >= until {
                return Err(format!(
                    "no majority agrees with the system clock on {outvoted}; synchronise the clocks of all nodes"
                ));
            }
            sleep(RETRY).await;
        }
        Ok(format!("accepted the system clock on {jumped}"))
    }

    /// The replies of this node and of the others that answer.
    async fn ask_all(&self, cluster: &Cluster, request: RepairRequest) -> Vec<(u32, RepairReply)> {
        let own = (cluster.me().borrow().node, self.repair(request));

        let send = async move |channel| ProbeClient::new(channel).repair_time(request).await;
        let replies = call_all(cluster.raft(), &cluster.peers(), ANSWER_MAX, send).await;
        let others = replies.into_iter().filter_map(|(node, reply)| Some((node, reply.ok()?)));
        [own].into_iter().chain(others).collect()
    }
}

/// Lists the nodes whose reply satisfies `is`, such as "nodes 1, 3"; `None` if no reply does.
fn nodes(replies: &[(u32, RepairReply)], is: fn(&RepairReply) -> bool) -> Option<String> {
    let numbers: Vec<String> = replies.iter().filter(|(_, reply)| is(reply)).map(|(node, _)| node.to_string()).collect();
    (!numbers.is_empty()).then(|| format!("node{} {}", if numbers.len() > 1 { "s" } else { "" }, numbers.join(", ")))
}

pub(super) fn shards(count: usize) -> String {
    format!("{count} shard{}", if count == 1 { "" } else { "s" })
}
