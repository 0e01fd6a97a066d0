//! The tasks that keep archives whole. One per shard repairs damage and fills the gap. Another then compares the archive with
//! those of all voters.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use conclave_archive::SegmentInfo;
use conclave_meta::Meta;
use conclave_raft::NodeId;
use conclave_raft::fatal::{Cause, explained};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use super::gaps::Repair;
use super::replica::{Replica, why};
use super::{Archives, Lack};
use crate::locks::Locked;
use crate::membership::{Cluster, raft_id};
use crate::storage::scrub;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::vital;

/// How often the node checks its archives for gaps and damage.
const LOOK: Duration = Duration::from_secs(1);

/// The maximum backoff between fetch attempts. The node keeps retrying, because a peer may have repaired its own copy.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// A damaged segment raises the alarm after this many failed attempts.
const DAMAGE_ATTEMPTS: u32 = 3;

/// A gap raises the alarm after this many, which take half a minute. Gaps are normal on a new replica, whose peers may be starting.
const GAP_ATTEMPTS: u32 = 6;

/// The archives of a shard's other voters, and of its former ones if none of those is complete.
#[derive(Default)]
struct Sources {
    /// Those that leave the least of the gap come first, and among them those with the lowest floors.
    peers: Vec<Replica>,
    /// Why a voter may have more than these.
    failure: Option<String>,
}

/// What one node lists in the range of a damaged segment. While no node's list changes, another merge would gain nothing.
#[derive(PartialEq, Eq)]
struct Copies {
    node: NodeId,
    segments: Vec<SegmentInfo>,
    missing: Option<u64>,
    floor: u64,
}

impl Copies {
    fn of(here: &Replica, damaged: &SegmentInfo, peers: &[Replica]) -> Vec<Copies> {
        let copies = |Replica { node, has, .. }: &Replica| Copies {
            node: *node,
            segments: has.overlapping(&(damaged.first..=damaged.last)).to_vec(),
            missing: has.missing,
            floor: has.floor,
        };
        peers.iter().chain([here]).map(copies).collect()
    }
}

impl Archives {
    /// Starts a repair for each archive that lacks a part, for as long as the node runs.
    pub async fn fetch_missing(self, cluster: Cluster, alarms: Alarms) {
        loop {
            sleep(LOOK).await;

            for shard in self.gaps.shards().into_iter().filter(|shard| self.gaps.lack(*shard).is_some()) {
                if let Entry::Vacant(entry) = self.gaps.repairs.locked().entry(shard) {
                    entry.insert(Repair::default());
                    vital::spawn("the repair of an archive", self.clone().repair(cluster.clone(), shard));
                }
            }
            for shard in self.gaps.shards() {
                if self.gaps.uncompared(shard) > 0 && self.gaps.comparing.locked().insert(shard) {
                    vital::spawn("the comparison of an archive", self.clone().compare_with_voters(cluster.clone(), shard));
                }
            }

            let meta = cluster.meta().borrow().clone();
            alarms.set(Alarm::ArchiveConflict, self.conflict_alarm());
            alarms.set(Alarm::ArchiveDamaged, self.alarm(&meta));
        }
    }

    /// If the archive has a gap, waits for one attempt to fill it. What the last attempt has found may be a minute old.
    pub(crate) async fn retry_gap(&self, shard: u16) {
        let has_gap = || self.gaps.lack(shard).is_some_and(|lack| lack.upto.is_some());
        if has_gap() {
            self.gaps.update(shard, |repair| repair.is_paused = false);
        }

        // A pause lasts at least `LOOK`, so this misses none.
        while has_gap() && !self.gaps.is_paused(shard) {
            sleep(LOOK / 4).await;
        }
    }

    /// The text of the alarm `archive_damaged`, if repeated attempts to repair an archive have failed.
    fn alarm(&self, meta: &Meta) -> Option<String> {
        let replaced = meta.topology().nodes().keys().find(|node| meta.topology().is_replaced(**node));
        let way_out = match (self.fetch_failure(), replaced) {
            (Some(why), _) => format!("({why}). Start all nodes, and check their free disk space"),
            (None, Some(node)) => format!("(no replica has it). Start node {node}, which may have it, before you accept a loss"),
            (None, None) => "(no replica has it). Restore a backup, or stop any node with this alarm and run `conclave \
                     cluster accept-loss --archives` there"
                .to_owned(),
        };

        let repairs = self.gaps.repairs.locked();
        let stuck: Vec<String> =
            repairs.iter().filter(|(_, repair)| repair.is_stuck).map(|(shard, _)| shard.to_string()).collect();
        let shards = stuck.join(", ");
        (!stuck.is_empty()).then(|| {
            format!(
                "a part of the archive of shard {shards} is damaged or missing, and cannot be fetched from another node {way_out}"
            )
        })
    }

    async fn repair(self, cluster: Cluster, shard: u16) {
        let mut pause = LOOK;
        let mut attempts = 0;
        let mut fruitless = BTreeMap::new();

        while self.gaps.lack(shard).is_some() {
            let outcome = self.attempt(&cluster, shard, &mut fruitless).await;
            let Some(left) = self.gaps.lack(shard) else { break };

            attempts += 1;
            if pause == PAUSE_MAX {
                let why = outcome.as_ref().err().map_or("no replica has it", String::as_str);
                warn!(
                    name: "archive_unhealed", shard, damaged = ?left.damaged, missing_upto = left.upto,
                    "cannot fetch the missing or damaged part of the archive: {why}"
                );
            }
            self.gaps.update(shard, |repair| {
                repair.is_stuck = attempts >= if left.damaged.is_empty() { GAP_ATTEMPTS } else { DAMAGE_ATTEMPTS };
                repair.is_paused = true;
                match outcome {
                    Ok(lost) => repair.lost = Some(lost),
                    Err(why) => repair.failure = Some(why),
                }
            });

            pause_while(pause, || self.gaps.is_paused(shard) && self.gaps.lack(shard).as_ref() == Some(&left)).await;
            self.gaps.update(shard, |repair| repair.is_paused = false);
            pause = PAUSE_MAX.min(2 * pause);
        }

        if self.gaps.reader(shard).is_some() {
            info!(name: "archive_fetched", shard, "the archive is complete again");
        }
        self.gaps.repairs.locked().remove(&shard);
    }

    /// Takes from the other nodes what the archive lacks, and returns what they lack too. Fails if a voter may have more.
    /// `fruitless` has, by segment, the copies that an earlier attempt has merged in vain.
    async fn attempt(
        &self,
        cluster: &Cluster,
        shard: u16,
        fruitless: &mut BTreeMap<String, Vec<Copies>>,
    ) -> Result<Lack, String> {
        let mut here = self.own_replica(shard, cluster.raft().id()).await.map_err(why)?;
        let Sources { mut peers, mut failure } = self.sources(cluster, &here).await;
        self.review_conflict(cluster.raft(), &here, &peers).await;

        let mut lost = Lack::default();
        for damaged in Vec::from_iter(here.has.damaged()) {
            let copies = Copies::of(&here, damaged, &peers);
            let is_known = fruitless.get(&damaged.name) == Some(&copies);
            let has_ended = if is_known { Ok(false) } else { self.repair_segment(&here, damaged, &mut peers).await };

            match has_ended {
                Ok(true) => self.gaps.update(shard, Repair::note_progress),
                Ok(false) => {
                    lost.damaged.push(damaged.name.clone());
                    fruitless.insert(damaged.name.clone(), copies);
                }
                Err(why) => failure = Some(logged(shard, why)),
            }
        }

        if here.has.missing.is_some() {
            // The status needs the size now. The turn may come hours later, when this list is out of date.
            if let Some(peer) = peers.first() {
                self.plan(&here, peer);
            }
            lost.upto = self.fill_from_all(cluster, &mut here).await?;
        }
        failure.map_or(Ok(lost), Err)
    }

    /// Returns where the gap ends afterwards.
    async fn fill_from_all(&self, cluster: &Cluster, here: &mut Replica) -> Result<Option<u64>, String> {
        let _turn = self.fetching.lock().await;
        here.refresh().await.map_err(why)?;
        let upto = here.has.missing;

        let Sources { peers, mut failure } = self.sources(cluster, here).await;
        let lowest_floor = peers.iter().map(|peer| peer.has.floor).min().filter(|_| failure.is_none()).unwrap_or(0);
        for peer in &peers {
            if let Err(why) = self.fill_gap(here, peer, lowest_floor).await {
                failure = Some(logged(here.shard, format!("copying from node {}: {why}", peer.node)));
            }
        }

        // A snapshot may have widened the gap meanwhile. No peer has been asked for that part.
        here.refresh().await.map_err(why)?;
        failure.map_or(Ok(here.has.missing.min(upto)), Err)
    }

    /// Compares the archive with that of each other voter, and retries until all have answered.
    async fn compare_with_voters(self, cluster: Cluster, shard: u16) {
        let requests = self.gaps.uncompared(shard);
        let mut compared = Vec::new();
        let mut pause = LOOK;

        // A further request ends this task, and starts the next.
        while requests > 0 && self.gaps.uncompared(shard) == requests {
            let mut voters = other_voters(&cluster, shard);
            voters.retain(|node| !compared.contains(node));

            let outcome = self.compare(cluster.raft(), shard, &voters).await;
            let has_failed = |node: &NodeId| outcome.unchecked.iter().any(|peer| peer.node == *node);
            compared.extend(outcome.held.iter().copied().filter(|node| !has_failed(node)));

            if voters.iter().all(|node| compared.contains(node)) && self.check_no_conflict(shard).is_ok() {
                let cleared = self.ask(move |files| files.shards.get(&shard).map(|archive| archive.clear_uncompared(requests)));
                let Some(Err(cause)) = cleared.await.flatten() else { break };
                warn!(shard, "could not record the comparison of an archive: {cause}");
            }

            debug!(shard, unchecked = ?outcome.unchecked, "the comparison of the archive will be retried");
            pause_while(pause, || self.gaps.uncompared(shard) == requests).await;
            pause = PAUSE_MAX.min(2 * pause);
        }
        self.gaps.comparing.locked().remove(&shard);
    }

    async fn sources(&self, cluster: &Cluster, here: &Replica) -> Sources {
        let voters = other_voters(cluster, here.shard);
        let lists = join_all(voters.iter().map(|node| self.replica(cluster.raft(), here.shard, *node))).await;

        let upto = here.has.missing.unwrap_or(0);
        let mut sources = Sources::default();
        for (node, list) in voters.iter().zip(lists) {
            match list {
                Ok(peer) if peer.has.reach() < upto => sources.failure = Some(format!("node {node} has not caught up")),
                Ok(peer) => sources.peers.push(peer),
                Err(status) => sources.failure = Some(format!("asking node {node}: {}", why(status))),
            }
        }

        if !sources.peers.iter().any(|peer| peer.has.missing.is_none() && peer.has.damaged().next().is_none()) {
            sources.peers.extend(self.former_voters(cluster, here.shard).await);
        }
        sources.peers.sort_by_key(|peer| (peer.has.leaves_missing(upto, here.has.floor), peer.has.missing, peer.has.floor));
        sources
    }

    /// The archives that replaced voters have kept.
    async fn former_voters(&self, cluster: &Cluster, shard: u16) -> Vec<Replica> {
        let meta = cluster.meta().borrow().clone();
        let Some(placement) = meta.topology().placement(shard) else { return Vec::new() };
        let others = meta.topology().nodes().iter().filter(|(node, entry)| entry.runs() && !placement.has(**node));
        let others: Vec<NodeId> = others.map(|(node, _)| raft_id(*node)).filter(|node| *node != cluster.raft().id()).collect();

        let lists = join_all(others.into_iter().map(|node| self.replica(cluster.raft(), shard, node))).await;
        let mut former: Vec<Replica> = lists.into_iter().flatten().collect();
        former.iter_mut().for_each(|replica| replica.is_former = true);
        former
    }
}

fn other_voters(cluster: &Cluster, shard: u16) -> Vec<NodeId> {
    scrub::other_voters(cluster, shard).into_iter().map(raft_id).collect()
}

/// Sleeps for `pause`, or until the state that a retry would meet has changed.
async fn pause_while(pause: Duration, is_unchanged: impl Fn() -> bool) {
    let end = Instant::now() + pause;
    sleep(LOOK).await;
    while Instant::now() < end && is_unchanged() {
        sleep(LOOK).await;
    }
}

/// Logs why an attempt has failed. Only a refusal by the operating system needs the operator at once.
fn logged(shard: u16, why: String) -> String {
    if Cause::of(&why) == Cause::Refused {
        warn!(shard, "cannot fetch the archive: {}", explained(&why));
    } else {
        debug!(shard, "cannot fetch the archive: {why}");
    }
    why
}
