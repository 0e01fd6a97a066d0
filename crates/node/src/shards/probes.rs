//! Each node asks all others once a second for their time, disks and scores: see `proto/probe.proto`.

mod addresses;
mod room_counts;
mod scoring;
mod time;
mod time_repair;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::copy_pace::COMMIT_SLOW;
use conclave_muc::ClockGaps;
use conclave_raft::Caller;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{sleep_until, timeout_at};
use tonic::{Request, Response, Status};
use tracing::trace;

use crate::locks::Locked;
use crate::membership::{Cluster, WeakCluster, number_of, raft_id};
use crate::peer_calls::call;
use crate::shards::shard_task::Replicas;
use crate::start_gate::{StartGate, shutting_down};
use crate::storage::archives::Archives;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::telemetry::metrics::{Histogram, Totals};
use crate::ticks;
pub use time::FILE as TIME_FILE;
use time::{PeerOffsets, Time};

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.probe.v1");
}

use wire::probe_client::ProbeClient;
pub use wire::probe_server::ProbeServer;

const INTERVAL: Duration = Duration::from_secs(1);

/// Rounds are shifted by multiples of this time, in the order of `SHIFTS`. Evenly spaced probes could all miss a periodic stall. The
/// node's other timers have this period, so the shifts add no wake-up.
const SHIFT: Duration = Duration::from_millis(200);
const SHIFTS: [u32; 4] = [0, 1, 2, 1];

/// The timeout of a probe. It also bounds the measurement error of a peer's clock.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// How long a peer's reply to a probe stays valid. Within this time, the next probe is answered or times out.
pub const REPORT_AGE_MAX: Duration = INTERVAL.saturating_add(SHIFT).saturating_add(ANSWER_MAX);

/// A round trip to a peer is slow if it takes longer than this, in milliseconds. Repeated slow round trips raise an alarm. With
/// round trips above 400 ms, leases would expire before they are renewed.
const ROUND_TRIP_MAX_MS: i64 = 350;

/// After this many slow probes in a row, the link to the peer counts as slow, not just briefly busy.
const SLOW_PROBES: u32 = 10;

#[derive(Clone)]
pub struct Probes(Arc<Probing>);

struct Probing {
    /// Set once the node has registered.
    cluster: StartGate<WeakCluster>,
    alarms: Alarms,
    replicas: Arc<Replicas>,
    time: Time,
    /// The other nodes whose disks are full.
    full: watch::Sender<BTreeSet<u32>>,
    /// Whether this node's disk is low, and the other nodes whose disks are.
    is_low: AtomicBool,
    low: Mutex<BTreeSet<u32>>,
    /// Whether the homes on this node committed slowly during the last round of probes.
    commits_slowly: AtomicBool,
    /// The nodes at which a count of rooms has timed out. No count waits for them until they answer a probe quickly.
    silent: Mutex<BTreeSet<u32>>,
    /// Whether the node has compared its clock with those of the reachable peers at least once.
    compared: watch::Sender<bool>,
}

#[derive(Default)]
struct Report {
    offset: i64,
    has_new_clock: bool,
    disk_full: bool,
    disk_low: bool,
    commits_slowly: bool,
    /// How many of the latest probes of this peer in a row took longer than `ROUND_TRIP_MAX_MS`.
    slow: u32,
}

#[derive(Default)]
struct Replies {
    reports: BTreeMap<u32, Report>,
    in_flight: BTreeSet<u32>,
    /// The peers whose probes must end before the clocks are compared without a majority that agrees.
    awaited: BTreeSet<u32>,
}

impl Replies {
    /// Returns the peers to probe now.
    fn begin_round(&mut self, peers: &[u32]) -> Vec<u32> {
        self.reports.retain(|node, _| peers.contains(node));
        if self.awaited.is_empty() {
            self.awaited.extend(peers);
        }
        peers.iter().copied().filter(|node| self.in_flight.insert(*node)).collect()
    }
}

impl Probes {
    /// Creates the state for probes. Also checks the system clock against the last time that the node saved in `dir`.
    pub fn new(dir: &Path, alarms: Alarms, replicas: Arc<Replicas>) -> Probes {
        let (full, compared) = (watch::Sender::default(), watch::Sender::default());
        Probes(Arc::new(Probing {
            cluster: StartGate::default(),
            alarms,
            replicas,
            time: Time::start(dir),
            full,
            is_low: AtomicBool::new(false),
            low: Mutex::default(),
            commits_slowly: AtomicBool::new(false),
            silent: Mutex::default(),
            compared,
        }))
    }

    /// Waits for the first comparison of the clocks. Only then may [`ticks::wall_clock`] be used for the timestamps of log
    /// entries.
    pub async fn compared(&self) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.0.compared.subscribe().wait_for(|compared| *compared).await;
    }

    /// The forward steps of this node's clock that neither a peer nor the operator has confirmed.
    pub fn clock_gaps(&self) -> watch::Receiver<ClockGaps> {
        self.0.time.gaps.subscribe()
    }

    /// Whether the disk is full on this node, or on a peer for which `has_replica` is true.
    pub fn is_disk_full(&self, has_replica: impl Fn(u32) -> bool) -> bool {
        self.0.alarms.is_raised(Alarm::DiskFull) || self.0.full.borrow().iter().copied().any(has_replica)
    }

    /// Tells the other nodes whether this one's disk is low. Returns those that have said so of theirs.
    pub fn exchange_low_disks(&self, is_low: bool) -> BTreeSet<u32> {
        self.0.is_low.store(is_low, Ordering::Relaxed);
        self.0.low.locked().clone()
    }

    /// Probes the other nodes for as long as the process runs. Slows the refill of `archives` down while the `commits` here, or
    /// those of a peer, take long.
    pub async fn run(self, cluster: Cluster, commits: Histogram, archives: Archives) {
        self.0.cluster.open(WeakCluster::of(&cluster));
        tokio::join!(biased; self.save_time(&cluster), self.probe_peers(&cluster, commits, &archives));
    }

    /// Runs beside the probes, which must go on while the disk hangs.
    async fn save_time(&self, cluster: &Cluster) {
        let mut compared = self.0.compared.subscribe();
        while compared.changed().await.is_ok() {
            self.0.time.save_if_due(cluster.peers().is_empty()).await;
        }
    }

    /// A probe may outlast its round, so that a silent peer does not delay the probes of the others.
    async fn probe_peers(&self, cluster: &Cluster, commits: Histogram, archives: &Archives) {
        let mut commits_before = Totals::default();
        let mut replies = Replies::default();
        let mut in_flight = FuturesUnordered::new();

        for shift in SHIFTS.into_iter().cycle() {
            let peers = cluster.peers();
            let fork = forked_peer(cluster, &peers);
            // The advice to replace a refused node does not hold after a fork.
            self.0.alarms.set(Alarm::PeerRefused, refused_peer(cluster, &peers).filter(|_| fork.is_none()));
            self.0.alarms.set(Alarm::TwoHistories, fork);
            self.judge_scores(cluster, &peers, archives);

            let commits_slowly = commits.take_mean(&mut commits_before) > COMMIT_SLOW;
            self.0.commits_slowly.store(commits_slowly, Ordering::Relaxed);
            archives.refill.adjust_pace(commits_slowly || replies.reports.values().any(|report| report.commits_slowly));

            in_flight.extend(replies.begin_round(&peers).into_iter().map(|node| probe(cluster, node)));
            if peers.is_empty() {
                self.judge(&replies.reports, 1);
            }

            let next_round = ticks::next(INTERVAL) + SHIFT * shift;
            while let Ok(Some((node, report))) = timeout_at(next_round, in_flight.next()).await {
                self.hear(&mut replies, node, report.filter(|_| peers.contains(&node)), peers.len() + 1);
            }
            sleep_until(next_round).await;
        }
    }

    fn hear(&self, replies: &mut Replies, node: u32, report: Option<Report>, members: usize) {
        if report.as_ref().is_some_and(|report| report.slow == 0) {
            self.0.silent.locked().remove(&node);
        }
        record(&mut replies.reports, node, report);
        replies.in_flight.remove(&node);
        let is_last = replies.awaited.remove(&node) && replies.awaited.is_empty();

        // Do not wait for all replies if a majority already agrees with this node's clock. Startup waits for the first call of
        // `judge`, so a frozen peer would otherwise delay it.
        if is_last || self.0.time.is_confirmed(&offsets(&replies.reports), members) {
            self.judge(&replies.reports, members);
        }
    }

    fn cluster(&self) -> Option<Cluster> {
        self.0.cluster.get().ok()?.upgrade()
    }

    fn judge(&self, reports: &BTreeMap<u32, Report>, members: usize) {
        let Probing { alarms, time, full, compared, .. } = &*self.0;
        alarms.set(Alarm::ClockWrong, time.compare(&offsets(reports), members));
        compared.send_replace(true);
        full.send_replace(reports.iter().filter(|(_, report)| report.disk_full).map(|(node, _)| *node).collect());
        *self.0.low.locked() = reports.iter().filter(|(_, report)| report.disk_low).map(|(node, _)| *node).collect();
        let ahead = self.shards_ahead().len();
        let repair =
            "so messages get wrong dates and archives expire early; if `date` is right, run `conclave cluster repair-time`";
        alarms.set(
            Alarm::TimeAhead,
            (ahead > 0).then(|| format!("the time of {} is in the future, {repair}", time_repair::shards(ahead))),
        );
        let slow = slow_peer(reports).map(|node| {
            format!(
                "the round trip to node {node} is over {ROUND_TRIP_MAX_MS} ms, so shards may lose their homes; check the network"
            )
        });
        alarms.set(Alarm::PeerSlow, slow);
    }
}

/// Replaces a peer's report, and counts its consecutive slow answers. `None` means that the probe failed.
fn record(reports: &mut BTreeMap<u32, Report>, node: u32, report: Option<Report>) {
    let slow = reports.remove(&node).map_or(0, |last| last.slow);
    reports.extend(report.map(|report| (node, Report { slow: report.slow * (slow + 1), ..report })));
}

fn slow_peer(reports: &BTreeMap<u32, Report>) -> Option<u32> {
    reports.iter().find(|(_, report)| report.slow >= SLOW_PROBES).map(|(node, _)| *node)
}

/// The text of [`Alarm::PeerRefused`], if it is due. Only `members` count: the transport keeps a removed node for a while.
fn refused_peer(cluster: &Cluster, members: &[u32]) -> Option<String> {
    let refused = cluster.raft().refused_peers();
    let node = members.iter().find(|node| refused.contains(&raft_id(**node)))?;
    Some(format!(
        "node {node} was refused, because its data directory lacks what it had acknowledged; start it on its current volume, or \
         run `conclave cluster remove {node}` and add a new node"
    ))
}

/// The text of [`Alarm::TwoHistories`], if it is due.
fn forked_peer(cluster: &Cluster, members: &[u32]) -> Option<String> {
    let node = members.iter().find(|node| cluster.raft().has_forked(raft_id(**node)))?;
    Some(format!(
        "the cluster has two histories, and node {node} may have the only copy of acknowledged data; keep all data directories, \
         and follow \"Two histories\" in docs/operations/recovery.md"
    ))
}

fn offsets(reports: &BTreeMap<u32, Report>) -> PeerOffsets {
    let of = |is_new| reports.values().filter(|report| report.has_new_clock == is_new).map(|report| report.offset).collect();
    PeerOffsets { settled: of(false), new: of(true) }
}

async fn probe(cluster: &Cluster, node: u32) -> (u32, Option<Report>) {
    let request = wire::ReportRequest { unreached: addresses::unreached(cluster.raft()) };
    let sent = ticks::monotonic_ms();
    let reply =
        call(cluster.raft(), node, ANSWER_MAX, async move |channel| ProbeClient::new(channel).report(request).await).await;
    let round_trip = ticks::monotonic_ms() - sent;
    trace!(peer = node, round_trip_ms = round_trip, "a probe has ended");
    // Discard a reply that took longer than `ANSWER_MAX`. The timeout alone is not enough: after this process was suspended, the
    // call can return a late reply.
    let reply = reply.ok().filter(|_| u128::from(round_trip.unsigned_abs()) <= ANSWER_MAX.as_millis());

    let mut scores = cluster.scoreboard().scores.locked();
    let Some(wire::ReportReply { time_ms, has_new_clock, disk_full, disk_low, commits_slowly, score, addresses }) = reply else {
        scores.unanswered(node, ticks::elapsed());
        return (node, None);
    };
    scores.answered(node, Duration::from_millis(round_trip.unsigned_abs()), score.map(scoring::from_wire), ticks::elapsed());
    addresses::suggest(cluster.raft(), addresses);

    let offset = time_ms.saturating_sub(sent + round_trip / 2);
    let slow = u32::from(round_trip > ROUND_TRIP_MAX_MS);
    (node, Some(Report { offset, has_new_clock, disk_full, disk_low, commits_slowly, slow }))
}

#[tonic::async_trait]
impl wire::probe_server::Probe for Probes {
    async fn report(&self, request: Request<wire::ReportRequest>) -> Result<Response<wire::ReportReply>, Status> {
        let score = request.extensions().get::<Caller>().and_then(|caller| self.score_for(number_of(caller.node)?));
        let disk_full = self.0.alarms.is_raised(Alarm::DiskFull);
        let disk_low = self.0.is_low.load(Ordering::Relaxed);
        let commits_slowly = self.0.commits_slowly.load(Ordering::Relaxed);
        let addresses =
            self.cluster().map(|cluster| addresses::of(cluster.raft(), &request.get_ref().unreached)).unwrap_or_default();
        Ok(Response::new(wire::ReportReply {
            // In this order, because the clock can settle between the two.
            has_new_clock: self.0.time.is_new(),
            time_ms: self.0.time.opinion_ms(),
            disk_full,
            disk_low,
            commits_slowly,
            score,
            addresses,
        }))
    }

    async fn try_disk(&self, _: Request<wire::TryDiskRequest>) -> Result<Response<wire::TryDiskReply>, Status> {
        let cluster = self.0.cluster.get()?.upgrade().ok_or_else(shutting_down)?;
        cluster.raft().trial_sync().await;
        Ok(Response::new(wire::TryDiskReply {}))
    }

    async fn count_rooms(&self, request: Request<wire::CountRequest>) -> Result<Response<wire::CountReply>, Status> {
        Ok(Response::new(room_counts::answer(&self.0.replicas.quota, request.into_inner())))
    }

    async fn repair_time(&self, request: Request<wire::RepairRequest>) -> Result<Response<wire::RepairReply>, Status> {
        Ok(Response::new(self.repair(request.into_inner())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_slow_after_ten_slow_answers_in_a_row() {
        let mut reports = BTreeMap::new();
        for (answers, slow, found) in [(9, 1, None), (1, 0, None), (9, 1, None), (1, 1, Some(2)), (1, 0, None)] {
            (0..answers).for_each(|_| record(&mut reports, 2, Some(Report { slow, ..Report::default() })));
            assert_eq!(slow_peer(&reports), found);
        }
    }
}
