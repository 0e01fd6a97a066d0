//! `conclave cluster repair-time`: takes back the time of shards that is ahead, or accepts wall clocks that have jumped.

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_cluster::clocks::{self, REWINDS_SINCE_LEVEL};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::wire::{RepairReply, RepairRequest};
use super::{ANSWER_MAX, Probes, client, peers};
use crate::shard_task::ToShard;
use crate::{Node, ticks};

/// The pause before the nodes are asked whether the shards have followed.
const RETRY: Duration = Duration::from_millis(200);

impl Probes {
    pub(super) fn shards_ahead(&self) -> Vec<u16> {
        let now = ticks::wall_clock();
        self.0.replicas.figures().into_iter().filter(|(_, of)| clocks::is_ahead(of.time, now)).map(|(shard, _)| shard).collect()
    }

    pub(super) fn repair(&self, RepairRequest { accept_clock }: RepairRequest) -> RepairReply {
        let (has_jumped, ahead) = (self.0.time.review(accept_clock), self.shards_ahead());
        // A node that has no better time than its own count must not date shards back by it.
        if !has_jumped && !accept_clock {
            ahead.iter().filter_map(|shard| self.0.replicas.get(*shard)).for_each(|inbox| drop(inbox.send(ToShard::RewindTime)));
        }
        RepairReply { shards_ahead: ahead.into_iter().map(u32::from).collect(), has_jumped }
    }
}

/// Returns what was done. It retries until no shard is ahead, so the caller sets a timeout.
///
/// # Errors
/// The feature level is too low, or a clock has jumped.
pub async fn repair_time(node: &Node, accept_clocks: bool) -> Result<String, String> {
    let request = RepairRequest { accept_clock: accept_clocks };
    let mut repaired = BTreeSet::new();
    loop {
        let replies = ask_all(node, request).await;
        let jumped: Vec<String> =
            replies.iter().filter(|(_, reply)| reply.has_jumped).map(|(node, _)| node.to_string()).collect();
        let ahead: Vec<u32> = replies.into_iter().flat_map(|(_, reply)| reply.shards_ahead).collect();
        match (accept_clocks, jumped.join(", ")) {
            (true, none) if none.is_empty() => return Ok("no clock of a running node has jumped".to_owned()),
            (true, nodes) => return Ok(format!("accepted the system clock of node {nodes}")),
            (false, none) if none.is_empty() => {}
            (false, nodes) => {
                return Err(format!(
                    "the system clock of node {nodes} has jumped; correct it, or use --accept-clocks if it is right"
                ));
            }
        }
        if ahead.is_empty() {
            return Ok(match repaired.len() {
                0 => "the time of no shard is ahead".to_owned(),
                shards => format!("took the time of {shards} shards back to {}", ticks::wall_clock()),
            });
        }
        if node.cluster.meta().borrow().feature_level() < REWINDS_SINCE_LEVEL {
            return Err("the cluster's feature level is too low for this; `conclave cluster upgrade` raises it".to_owned());
        }
        repaired.extend(ahead);
        sleep(RETRY).await;
    }
}

/// The replies of this node and of the others that answer.
async fn ask_all(node: &Node, request: RepairRequest) -> Vec<(u32, RepairReply)> {
    let ask = |peer: u32| async move {
        let reply = timeout(ANSWER_MAX, client(&node.cluster, peer)?.repair_time(request)).await;
        Some((peer, reply.ok()?.ok()?.into_inner()))
    };
    let own = (node.cluster.me().borrow().node, node.probes.repair(request));
    [own].into_iter().chain(join_all(peers(&node.cluster).into_iter().map(ask)).await.into_iter().flatten()).collect()
}
