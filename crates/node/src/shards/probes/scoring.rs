//! Feeds [`conclave_meta::scores`] once a round, and raises the alarms of its verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_meta::scores::{LinkReport, SYNC_MAX, ScoreReport, ScoreVerdict, Usage};
use futures_util::future::join_all;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until, timeout};

use super::{INTERVAL, ProbeClient, Probes, probe, wire};
use crate::locks::Locked;
use crate::membership::{Cluster, number_of};
use crate::peer_calls::{CallError, call};
use crate::storage::archives::Archives;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::telemetry::metrics::cpu_time;
use crate::{tasks, ticks};

impl Probes {
    pub(super) fn judge_scores(&self, cluster: &Cluster, peers: &[u32], archives: &Archives) {
        let raft = cluster.raft();
        let starts = starts(cluster, peers);
        let sync_age = raft.sync_age().max(archives.sync_age());
        let usage = usage();

        let mut scores = cluster.scoreboard().scores.locked();
        let now = ticks::elapsed();
        scores.set_peers(&starts, now);
        for node in raft.take_silent_leaders().into_iter().filter_map(number_of) {
            scores.failed_over_from(node, now);
        }
        let verdict = scores.judge(sync_age, usage, now).clone();
        let should_try_disk = scores.should_try_disk(now);
        let extra_probes = scores.extra_probes();
        drop(scores);

        if extra_probes > 0 {
            for node in starts.into_keys() {
                tasks::spawn(probe_again(cluster.clone(), node, extra_probes));
            }
        }
        if should_try_disk && sync_age.is_zero() {
            // The next rounds see how long it takes.
            let raft = raft.clone();
            tasks::spawn(async move { raft.trial_sync().await });
        }
        raise_alarms(&self.0.alarms, &verdict);
        cluster.scoreboard().publish(verdict);
    }

    /// Notes a probe from `caller`, and returns the score for the reply.
    pub(super) fn score_for(&self, caller: u32) -> Option<wire::Score> {
        let cluster = self.cluster()?;
        let mut scores = cluster.scoreboard().scores.locked();
        let now = ticks::elapsed();
        scores.probed_by(caller, now);
        scores.report(now).map(to_wire)
    }

    /// Makes `nodes` sync their logs, and returns those that take too long. An idle node does not notice a hung disk otherwise.
    pub async fn try_disks(cluster: &Cluster, nodes: &[u32]) -> Vec<u32> {
        if conclave_raft::planted::are_voters_unproven() {
            return Vec::new();
        }

        let me = cluster.me().borrow().node;
        let hangs = |node: u32| async move {
            if node == me {
                return timeout(SYNC_MAX, cluster.raft().trial_sync()).await.is_err();
            }

            // Other errors are ignored, because the status shows a node that is away.
            let send = async |channel| ProbeClient::new(channel).try_disk(wire::TryDiskRequest {}).await;
            matches!(call(cluster.raft(), node, SYNC_MAX, send).await, Err(CallError::TimedOut))
        };

        let outcomes = join_all(nodes.iter().map(|node| hangs(*node))).await;
        nodes.iter().zip(outcomes).filter(|(_, hangs)| *hangs).map(|(node, _)| *node).collect()
    }
}

fn usage() -> Usage {
    let runtime = Handle::current().metrics();
    let busy: Duration = (0..runtime.num_workers()).map(|worker| runtime.worker_total_busy_duration(worker)).sum();
    let workers = u32::try_from(runtime.num_workers()).unwrap_or(u32::MAX);

    Usage { busy: busy / workers, cpu: cpu_time().unwrap_or_default() / workers }
}

/// Spreads up to `count` further probes over the round, one at a time. Only the scores use their replies.
async fn probe_again(cluster: Cluster, node: u32, count: u32) {
    let began = Instant::now();
    for number in 1..=count {
        let due = began + INTERVAL * number / (count + 1);
        if Instant::now() < due {
            sleep_until(due).await;
            probe(&cluster, node).await;
        }
    }
}

/// The peers that count for scores, with the numbers of their starts.
fn starts(cluster: &Cluster, peers: &[u32]) -> BTreeMap<u32, u64> {
    let known = cluster.raft().peers().into_iter();
    let starts = known.filter_map(|peer| Some((number_of(peer.node)?, peer.incarnation.unwrap_or(0))));
    starts.filter(|(node, _)| peers.contains(node)).collect()
}

fn raise_alarms(alarms: &Alarms, verdict: &ScoreVerdict) {
    let stalled = verdict.is_disk_stalled.then(|| {
        format!("the disk stalls: a sync has taken over {} s; check the volume of the data directory", SYNC_MAX.as_secs())
    });
    alarms.set(Alarm::DiskStalled, stalled);

    let cut = links_to(&verdict.cut)
        .map(|links| format!("{links} down, although both ends run; check the network and the firewalls, in both directions"));
    alarms.set(Alarm::LinkDown, cut);

    let unsteady = links_to(&verdict.unsteady)
        .map(|links| format!("{links} losing or delaying packets; check the network, and the CPU at both ends"));
    alarms.set(Alarm::LinkUnsteady, unsteady);
}

/// The subject and verb of a sentence about links; `None` if there are no `nodes`.
fn links_to(nodes: &BTreeSet<u32>) -> Option<String> {
    let numbers: Vec<String> = nodes.iter().map(u32::to_string).collect();
    match numbers.as_slice() {
        [] => None,
        [one] => Some(format!("the link to node {one} is")),
        several => Some(format!("the links to nodes {} are", several.join(", "))),
    }
}

fn to_wire(ScoreReport { score, is_low, sync_age, links }: ScoreReport) -> wire::Score {
    let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
    let link = |(node, LinkReport { silent_for, late, is_unsteady })| wire::Link {
        node,
        silent_ms: millis(silent_for),
        late,
        is_unsteady,
    };
    wire::Score { score, is_low, sync_age_ms: millis(sync_age), links: links.into_iter().map(link).collect() }
}

pub(super) fn from_wire(wire::Score { score, is_low, sync_age_ms, links }: wire::Score) -> ScoreReport {
    let time = |millis: u32| Duration::from_millis(millis.into());
    let link =
        |wire::Link { node, silent_ms, late, is_unsteady }| (node, LinkReport { silent_for: time(silent_ms), late, is_unsteady });
    ScoreReport { score, is_low, sync_age: time(sync_age_ms), links: links.into_iter().map(link).collect() }
}
