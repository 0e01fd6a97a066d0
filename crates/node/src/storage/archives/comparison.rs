//! Compares a local archive with those of other nodes, and merges in what it lacks. A node only ever changes its own archive,
//! so the replicas agree once each has compared.
//!
//! Segments with equal hashes cost no read. For any other segment, both nodes compute a digest of its range.

use std::ops::RangeInclusive;

use conclave_archive::SegmentInfo;
use conclave_raft::{NodeId, RaftNode};
use futures_util::future::join_all;
use tonic::Code;
use tracing::info;

use super::listing::Listing;
use super::merging::Merged;
use super::replica::{Replica, changed, why};
use super::{ArchiveState, Archives};
use crate::planted::{self, Bug};

/// The outcome of [`Archives::compare`].
#[derive(Debug, Default)]
pub struct Comparison {
    /// How many local segments were repaired, or gained records.
    pub repaired: u64,
    /// What is still wrong with the local archive, each with its remedy.
    pub unrepaired: Vec<String>,
    pub unchecked: Vec<Unchecked>,
    /// The peers that have no intact record above both floors which this node lacks.
    pub held: Vec<NodeId>,
}

/// A node whose archive was not compared in full.
#[derive(Debug)]
pub struct Unchecked {
    pub node: NodeId,
    pub why: String,
}

impl Archives {
    /// Repairs the known damage of a shard's archive from the other `nodes`, and merges in all records that only they have.
    /// Call [`Archives::check`] first to find all damage.
    pub async fn compare(&self, raft: &RaftNode, shard: u16, nodes: &[NodeId]) -> Comparison {
        let mut outcome = Comparison::default();
        let mut here = match self.own_replica(shard, raft.id()).await {
            Ok(here) => here,
            Err(status) => return Comparison { unchecked: vec![Unchecked { node: raft.id(), why: why(status) }], ..outcome },
        };

        let others: Vec<NodeId> = nodes.iter().copied().filter(|node| *node != raft.id()).collect();
        let lists = join_all(others.iter().map(|node| self.replica(raft, shard, *node))).await;
        let mut peers = Vec::new();
        for (node, list) in others.into_iter().zip(lists) {
            match list {
                Ok(peer) => peers.push(peer),
                Err(status) => {
                    outcome.held.extend((status.code() == Code::NotFound).then_some(node));
                    outcome.unchecked.push(Unchecked { node, why: why(status) });
                }
            }
        }

        self.review_conflict(raft, &here, &peers).await;
        self.compare_replicas(&mut here, &mut peers, &mut outcome).await;
        outcome
    }

    pub(super) async fn compare_replicas(&self, here: &mut Replica, peers: &mut [Replica], outcome: &mut Comparison) {
        let shard = here.shard;
        let mut failure = outcome.unchecked.first().map(|peer| format!("asking node {}: {}", peer.node, peer.why));
        for damaged in Vec::from_iter(here.has.damaged()) {
            match self.repair_segment(here, damaged, peers).await {
                Ok(has_ended) => outcome.repaired += u64::from(has_ended),
                Err(why) => failure = Some(why),
            }
        }

        for peer in peers {
            let mut is_held = self.pull(here, peer, &mut outcome.repaired).await;
            // A segment can change during its copy, or turn out to be damaged. The next list shows that.
            if is_held.is_err() && peer.refresh().await.is_ok() {
                is_held = self.pull(here, peer, &mut outcome.repaired).await;
            }

            outcome.held.extend((is_held == Ok(true)).then_some(peer.node));
            if let Err(why) = is_held {
                outcome.unchecked.push(Unchecked { node: peer.node, why });
            }
        }

        outcome.unrepaired.extend(self.check_no_conflict(shard).err().or_else(|| self.describe_lack(shard, failure)));
        if outcome.repaired > 0 {
            info!(name: "archive_merged", shard, segments = outcome.repaired, "a comparison of replicas has repaired the archive");
        }
    }

    /// `failure` says why a peer has not supplied its copy of a damaged segment.
    fn describe_lack(&self, shard: u16, failure: Option<String>) -> Option<String> {
        let lack = self.gaps.lack(shard)?;
        let what = match lack.upto {
            Some(upto) => format!("the archive of shard {shard} lacks messages up to log entry {upto}"),
            None => format!("the archive of shard {shard} is damaged in {}", lack.damaged.join(", ")),
        };

        Some(match failure {
            Some(why) => format!("{what}, and its repair failed at {why}"),
            None if self.is_filling_gap(shard) => format!("{what}; `conclave cluster wait` waits for their fetch"),
            None => format!(
                "{what}, and no replica has that part; restore a backup, or stop the node and run `conclave cluster accept-loss \
                 --archives` there"
            ),
        })
    }

    fn is_filling_gap(&self, shard: u16) -> bool {
        self.gaps.lack(shard).is_some_and(|lack| lack.upto.is_some()) && self.state(shard) != Some(ArchiveState::Lost)
    }

    /// Merges in what only `peer` has, and counts the changed segments. Returns whether this node now has all of it.
    async fn pull(&self, here: &mut Replica, peer: &mut Replica, repaired: &mut u64) -> Result<bool, String> {
        if planted::is(Bug::DamagedCopiesIgnored) {
            return Ok(true);
        }

        // Records must come from the log first. Otherwise the archive would take the log's earlier ones for duplicates.
        here.refresh().await.map_err(why)?;
        if !here.await_index(peer.has.segments.last().map_or(0, |segment| segment.last)).await? {
            return Err(format!("node {} has not caught up with it", here.node));
        }

        // The repair task fills the gap. It needs a complete peer to close it, so such a peer must not go yet.
        let is_filling_gap = self.is_filling_gap(here.shard);
        if is_filling_gap && peer.has.missing.is_none() {
            return Ok(false);
        }

        let mut is_held = true;
        for segment in peer.has.segments.iter().rev() {
            let Some(indexes) = shared_indexes(&here.has, &peer.has, segment) else { continue };
            if self.has_same(here, peer, segment, &indexes).await? {
                continue;
            }
            if is_filling_gap {
                return Ok(false);
            }

            let merged = self.merge_segment(peer, segment, indexes).await?;
            *repaired += u64::from(merged == Merged::Changed);
            is_held &= merged != Merged::Blocked;
        }

        check_still_damaged(peer).await?;
        Ok(is_held)
    }

    /// Whether this node is known to have the same records as the peer's `segment` has with these log indexes.
    pub(super) async fn has_same(
        &self,
        here: &Replica,
        peer: &Replica,
        segment: &SegmentInfo,
        indexes: &RangeInclusive<u64>,
    ) -> Result<bool, String> {
        if here.has.intact(segment.first).is_some_and(|own| peer.has.matches(segment, own)) {
            return Ok(true);
        }
        if here.has.overlapping(indexes).is_empty() {
            return Ok(false);
        }

        // One digest at a time, or those of all shards would wait at the peer until they time out.
        let _turn = self.merging.lock().await;
        let (own, other) = tokio::try_join!(here.digest(indexes), peer.digest(indexes))?;
        Ok(own == other)
    }
}

/// The log indexes of a peer's segment that lie above both floors, and that this node will not get from its log.
pub(super) fn shared_indexes(here: &Listing, peer: &Listing, segment: &SegmentInfo) -> Option<RangeInclusive<u64>> {
    let above_floors = here.floor.max(peer.floor).saturating_add(1);
    Some(segment.first.max(above_floors)..=segment.last.min(here.reach())).filter(|indexes| !indexes.is_empty())
}

/// Fails if the peer has repaired a segment since its list. The copy of a damaged segment does not show what that has cut off.
async fn check_still_damaged(peer: &mut Replica) -> Result<(), String> {
    let damaged: Vec<SegmentInfo> = peer.has.damaged().cloned().collect();
    if !damaged.is_empty() {
        peer.refresh().await.map_err(why)?;
    }

    let repaired = damaged.iter().find(|before| peer.has.damaged().all(|now| now.name != before.name));
    repaired.map_or(Ok(()), |segment| Err(changed(segment)))
}
