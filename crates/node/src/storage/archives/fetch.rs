//! Repairs archives from other replicas, while the node keeps serving. A replica that started from a snapshot fetches the
//! messages from before that snapshot. Damaged segments are fetched in the same way.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_cluster::meta::Meta;
use conclave_raft::NodeId;
use conclave_raft::fatal::{Cause, explained};
use futures_util::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{debug, info, warn};

use super::gaps::Repair;
use super::transfer::{Destination, PeerArchive, wire};
use super::{Archives, Lack};
use crate::locks::Locked;
use crate::membership::{Cluster, raft_id};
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

const STOPPED: &str = "the replica has stopped";

/// The archives of a shard's other voters, and of its former ones if none of those is complete.
struct Sources {
    /// Complete archives come first, and then those with the oldest gaps.
    peers: Vec<PeerArchive>,
    /// Why a voter is not among them.
    failure: Option<String>,
    /// The former voters whose archives end early, but have no gap.
    outdated: BTreeSet<NodeId>,
}

impl Archives {
    /// Starts a repair for each archive that lacks a part, for as long as the node runs.
    pub async fn fetch_missing(self, cluster: Cluster, alarms: Alarms) {
        loop {
            sleep(LOOK).await;

            for shard in self.gaps.lacking_shards() {
                if let Entry::Vacant(entry) = self.gaps.repairs.locked().entry(shard) {
                    entry.insert(Repair::default());
                    vital::spawn("the repair of an archive", self.clone().repair(cluster.clone(), shard));
                }
            }
            let meta = cluster.meta().borrow().clone();
            alarms.set(Alarm::ArchiveDamaged, self.alarm(&meta));
        }
    }

    /// The text of the alarm `archive_damaged`, if repeated attempts to repair an archive have failed.
    fn alarm(&self, meta: &Meta) -> Option<String> {
        let replaced = meta.nodes().keys().find(|node| meta.is_replaced(**node));
        let way_out = match (self.fetch_failure(), replaced) {
            (Some(why), _) => format!("({why}). Start all nodes, and check their free disk space"),
            (None, Some(node)) => format!("(no replica has it). Start node {node}, which may have it, before you accept a loss"),
            (None, None) => "(no replica has it). Restore a backup, or stop the oldest node with this alarm and run `conclave \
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

        while let Some(lack) = self.gaps.lack(shard) {
            let outcome = self.attempt(&cluster, shard, lack).await;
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
                match outcome {
                    Ok(lost) => repair.lost = Some(lost),
                    Err(why) => repair.failure = Some(why),
                }
            });

            sleep(pause).await;
            pause = PAUSE_MAX.min(2 * pause);
        }
        self.gaps.repairs.locked().remove(&shard);
    }

    /// Fetches what the other voters have of `lack`, and returns the rest. Fails if a voter may have more.
    async fn attempt(&self, cluster: &Cluster, shard: u16, mut lack: Lack) -> Result<Lack, String> {
        // The status needs the size now. The turn may come hours later, when this list is out of date.
        if let Some(peer) = sources(cluster, shard, &lack).await.peers.first() {
            self.plan(peer, &lack).await?;
        }
        let _turn = self.fetching.lock().await;

        let Sources { peers, mut failure, outdated } = sources(cluster, shard, &lack).await;
        let mut intact = BTreeSet::new();
        for peer in peers {
            // An archive with a gap has other boundaries between its segments, so it is the last resort.
            let has_gap = peer.has.missing.is_some() && !outdated.contains(&peer.node);
            if has_gap && failure.is_some() {
                continue;
            }

            match self.fetch(&peer, &mut lack, &mut intact).await {
                Ok(()) if lack.is_empty() => {
                    info!(name: "archive_fetched", shard, "the archive is complete again; fetched from node {}", peer.node);
                    return Ok(lack);
                }
                Ok(()) => {}
                Err(why) => {
                    if Cause::of(&why) == Cause::Refused {
                        warn!(shard, node = peer.node.0, "cannot fetch the archive: {}", explained(&why));
                    } else {
                        debug!(shard, node = peer.node.0, "cannot fetch the archive: {why}");
                    }
                    failure = Some(format!("copying from node {}: {why}", peer.node));
                }
            }
        }
        failure.map_or(Ok(lack), Err)
    }

    /// Lists the segments to fetch from `peer`, and publishes their size.
    async fn plan<'a>(&self, peer: &'a PeerArchive, lack: &Lack) -> Result<Vec<&'a wire::Segment>, String> {
        let reader = self.gaps.reader(peer.shard).ok_or(STOPPED)?;
        let forgotten = reader.forgotten();
        let here = spawn_blocking(move || reader.segments()).await.map_err(|_| STOPPED)?;

        let mut wanted = peer.has.wanted(lack, &here);
        wanted.retain(|segment| segment.last > forgotten);
        self.gaps.update(peer.shard, |repair| {
            repair.bytes_left = wanted.iter().map(|segment| segment.bytes).sum();
            if !wanted.is_empty() {
                repair.lost = None;
            }
        });
        Ok(wanted)
    }

    /// Fetches what one peer has of `lack`, and takes that off `lack`. `intact` collects the segments of all peers so far.
    async fn fetch(&self, peer: &PeerArchive, lack: &mut Lack, intact: &mut BTreeSet<String>) -> Result<(), String> {
        let shard = peer.shard;
        let reader = self.gaps.reader(shard).ok_or(STOPPED)?;

        for segment in self.plan(peer, lack).await? {
            // Each adoption may evict the oldest records, which need no fetch then.
            if segment.last > reader.forgotten() {
                self.fetch_segment(peer, segment).await?;
            }
        }
        let damaged = reader.damaged_segments();
        lack.damaged.retain(|name| damaged.contains(name));

        let after_gap = peer.has.segments.iter().filter(|segment| Some(segment.first) > peer.has.missing);
        intact.extend(after_gap.map(|segment| segment.name.clone()));
        let rest = peer.has.missing;
        if let Some(upto) = lack.upto
            && rest < lack.upto
            && !peer.has.withholds(lack, intact)
        {
            self.ask(move |files| files.narrow_gap(shard, upto, rest)).await.ok_or(STOPPED)?;
            lack.upto = rest;
        }
        Ok(())
    }

    async fn fetch_segment(&self, peer: &PeerArchive, segment: &wire::Segment) -> Result<(), String> {
        let shard = peer.shard;
        // The file is on the archives' file system, so that it can be moved into the shard's directory.
        let path = self.dir.join(format!("{shard}.fetched"));
        let to = Destination { path: path.clone(), keep_free: self.disk_reserve.load(Ordering::Relaxed) / 2 };
        let count = |bytes| {
            self.refill.count_received(bytes);
            self.gaps.update(shard, |repair| repair.bytes_left = repair.bytes_left.saturating_sub(bytes));
        };
        peer.receive(segment, to, &self.refill, count).await.map_err(|unreceived| unreceived.why)?;

        let name = segment.name.clone();
        self.ask(move |files| files.adopt(shard, &name, &path)).await.ok_or(STOPPED)??;

        self.refill.count_kept(segment.bytes);
        self.gaps.update(shard, |repair| {
            repair.failure = None;
            repair.is_stuck = false;
        });
        Ok(())
    }
}

async fn sources(cluster: &Cluster, shard: u16, lack: &Lack) -> Sources {
    let mut voters = cluster.meta().borrow().placement(shard).map(|placement| placement.voters.clone()).unwrap_or_default();
    voters.retain(|node| *node != cluster.me().borrow().node);
    let lists = join_all(voters.iter().map(|node| PeerArchive::list(cluster.raft(), raft_id(*node), shard))).await;

    let mut sources = Sources { peers: Vec::new(), failure: None, outdated: BTreeSet::new() };
    for (node, list) in voters.iter().zip(lists) {
        match list {
            Ok(peer) if peer.has.lags(lack) => sources.failure = Some(format!("node {node} has not caught up")),
            Ok(peer) => sources.peers.push(peer),
            Err(why) => sources.failure = Some(format!("asking node {node}: {why}")),
        }
    }
    if !sources.peers.iter().any(|peer| peer.has.missing.is_none() && peer.has.damaged.is_empty()) {
        for mut peer in former_voters(cluster, shard).await {
            if peer.has.missing.is_none() {
                sources.outdated.insert(peer.node);
            }
            peer.has.mark_outdated(lack);
            sources.peers.push(peer);
        }
    }
    sources.peers.sort_by_key(|peer| peer.has.missing);
    sources
}

/// The archives that replaced voters have kept.
async fn former_voters(cluster: &Cluster, shard: u16) -> Vec<PeerArchive> {
    let meta = cluster.meta().borrow().clone();
    let Some(placement) = meta.placement(shard) else { return Vec::new() };
    let others = meta.nodes().iter().filter(|(node, entry)| entry.runs() && !placement.has(**node));
    let others: Vec<u32> = others.map(|(node, _)| *node).collect();

    let lists = join_all(others.into_iter().map(|node| PeerArchive::list(cluster.raft(), raft_id(node), shard))).await;
    lists.into_iter().flatten().collect()
}
