//! Finds gray nodes: those that run, but have a bad link or disk.
//!
//! A node's *score* is the number of peers to which it has a steady link, or 0 while its disk stalls. Each node computes its own,
//! and sends it in its replies to probes. Only differences count: a dead node, or a fault of all disks or links, lowers all scores
//! alike. Meta decides nothing here, because its leader may be the gray node. A wrong score costs a handover.
//!
//! All times are those of the node's monotonic clock.

mod hold_down;
mod lateness;
mod link;
mod saturation;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hold_down::HoldDown;
use lateness::Lateness;
pub use link::LinkReport;
use link::{Link, SILENT_MAX};
use saturation::Saturation;
pub use saturation::Usage;
pub use verdict::ScoreVerdict;

/// A disk stalls once a sync has taken this long. A busy disk needs a second at worst.
pub const SYNC_MAX: Duration = Duration::from_secs(5);

/// A node with a sync of this age takes no homes from a gray node, because its disk may be about to stall too.
const SYNC_SLOW: Duration = Duration::from_secs(2);

/// A stall ends after this time without a slow sync. It spans the start of the next sync, which may be as slow.
const STALL_ENDS_AFTER: Duration = Duration::from_secs(4);

/// How long a difference of scores, or a cut, must last. Nodes notice a death or a start up to three seconds apart.
const CONFIRM_AFTER: Duration = Duration::from_secs(5);

/// How long a peer's last report is used. Over a bad link, reports come seldom.
const REPORT_KEPT: Duration = Duration::from_secs(15);

/// The most time that one round adds to a timer. A node has observed nothing while it was suspended.
const ROUND_MAX: Duration = Duration::from_millis(1500);

/// While some link is in doubt, a peer gets as many probes as pulses.
const EXTRA_PROBES: u32 = 4;

/// What a node says about itself in its reply to a probe.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ScoreReport {
    /// The node's score.
    pub score: u32,
    /// See [`ScoreVerdict::is_low`].
    pub is_low: bool,
    /// The age of its oldest unfinished sync.
    pub sync_age: Duration,
    /// Its links, by the node at the other end.
    pub links: BTreeMap<u32, LinkReport>,
}

/// What one node knows of its links, its disk and the scores of its peers.
#[derive(Debug, Default)]
pub struct Scores {
    me: u32,
    peers: BTreeMap<u32, Peer>,
    first_round: Option<Duration>,
    last_round: Duration,
    sync_age: Duration,
    stalls_until: Duration,
    lateness: Lateness,
    saturation: Saturation,
    verdict: ScoreVerdict,
}

#[derive(Debug, Default)]
struct Peer {
    /// The number of the peer's process among all its starts.
    start: u64,
    link: Link,
    report: Option<ScoreReport>,
    reported_at: Duration,
    /// For how long its score has been higher than this node's.
    higher_for: Duration,
    /// For how long it has been running without a link to this node.
    cut_for: Duration,
    hold_down: HoldDown,
}

impl Scores {
    /// The scores as the node `me` sees them.
    pub fn new(me: u32) -> Scores {
        Scores { me, ..Scores::default() }
    }

    /// Sets the other nodes, each with a number that changes when it restarts.
    pub fn set_peers(&mut self, starts: &BTreeMap<u32, u64>, now: Duration) {
        debug_assert!(!starts.contains_key(&self.me), "a node is no peer of itself");
        self.peers.retain(|node, _| starts.contains_key(node));

        for (node, start) in starts {
            let peer = self.peers.entry(*node).or_default();
            if peer.start != *start {
                peer.start = *start;
                peer.link.forget_probes();
                peer.hold_down.restarted(now);
            }
        }
    }

    /// Notes a probe from `node`.
    pub fn probed_by(&mut self, node: u32, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.link.probed(now);
        }
    }

    /// Notes the reply to a probe. A node that starts has no `report` yet.
    pub fn answered(&mut self, node: u32, round_trip: Duration, report: Option<ScoreReport>, now: Duration) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        peer.link.answered(round_trip, now);
        peer.hold_down.answered(round_trip, now);

        match &report {
            Some(report) => peer.hold_down.scored(report.is_low, now),
            // A start keeps a node busy, which says nothing about its links.
            None => peer.link.forget_probes(),
        }
        peer.report = report;
        peer.reported_at = now;
    }

    /// Notes a probe that has failed or timed out.
    pub fn unanswered(&mut self, node: u32, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.link.unanswered(now);
            peer.hold_down.fell_silent(now);
        }
    }

    /// Notes that a group has replaced its leader `node`, because that was silent.
    pub fn failed_over_from(&mut self, node: u32, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.hold_down.failed_over(now);
        }
    }

    /// Renews the verdict; call it about once a second. `sync_age` is the age of this node's oldest unfinished sync.
    pub fn judge(&mut self, sync_age: Duration, usage: Usage, now: Duration) -> &ScoreVerdict {
        debug_assert!(now >= self.last_round, "the clock is monotonic");
        let elapsed = now.saturating_sub(self.last_round).min(ROUND_MAX);
        self.last_round = now;
        self.saturation.update(usage, now);
        let is_disk_stalled = self.judge_disk(sync_age, now);

        // Until every sound peer has had the time to probe this node, its score would be too low.
        let has_started = !self.peers.is_empty() && now >= *self.first_round.get_or_insert(now) + SILENT_MAX;
        if !has_started {
            self.verdict = ScoreVerdict { is_disk_stalled, ..ScoreVerdict::default() };
            return &self.verdict;
        }

        self.judge_links(elapsed, now);
        let steady = self.peers_where(|peer| peer.has_steady_link(self.me, now));
        let score = if is_disk_stalled { 0 } else { u32::try_from(steady.len()).unwrap_or(u32::MAX) };

        // The end of a stall must not confirm it, or one slow sync would cost all homes.
        let observed = if is_disk_stalled && sync_age < SYNC_SLOW { Duration::ZERO } else { elapsed };
        self.peers.values_mut().for_each(|peer| peer.compare(score, observed, now));

        self.verdict = self.conclude(score, is_disk_stalled, now);
        &self.verdict
    }

    /// This node's part of a reply to a probe; `None` while it has no score.
    pub fn report(&self, now: Duration) -> Option<ScoreReport> {
        Some(ScoreReport {
            score: self.verdict.score?,
            is_low: self.verdict.is_low,
            sync_age: self.sync_age,
            links: self.links(now),
        })
    }

    /// Whether a peer reports that its link to `node` has worked `within` this time.
    pub fn is_reached_by_others(&self, node: u32, within: Duration, now: Duration) -> bool {
        self.peers.values().any(|witness| {
            let link = witness.report.as_ref().and_then(|report| report.links.get(&node));
            link.is_some_and(|link| link.silent_for.saturating_add(now.saturating_sub(witness.reported_at)) < within)
        })
    }

    /// How many probes each peer should get in this round, besides the usual one.
    pub fn extra_probes(&self) -> u32 {
        if self.lateness.is_anywhere() { EXTRA_PROBES } else { 0 }
    }

    /// Whether this node should sync without need. If shared storage stalls, an idle node would otherwise keep its score.
    pub fn should_try_disk(&self, now: Duration) -> bool {
        self.peers.values().filter_map(|peer| peer.report_within(SILENT_MAX, now)).any(|report| report.sync_age >= SYNC_SLOW)
    }

    /// Returns whether the disk stalls.
    fn judge_disk(&mut self, sync_age: Duration, now: Duration) -> bool {
        self.sync_age = sync_age;
        let limit = if now < self.stalls_until { SYNC_SLOW } else { SYNC_MAX };
        if sync_age >= limit {
            self.stalls_until = now + STALL_ENDS_AFTER;
        }
        now < self.stalls_until
    }

    fn judge_links(&mut self, elapsed: Duration, now: Duration) {
        let own = self.links(now);
        let of_peers = self.peers.iter().filter_map(|(node, peer)| Some((*node, &peer.report_within(REPORT_KEPT, now)?.links)));
        self.lateness.update(&of_peers.chain([(self.me, &own)]).collect(), now);

        let witnessed: BTreeSet<u32> =
            self.peers.keys().copied().filter(|node| self.is_reached_by_others(*node, CONFIRM_AFTER, now)).collect();
        for (node, peer) in &mut self.peers {
            let is_unsteady = self.lateness.is_unsteady(self.me, *node, peer.link.is_unsteady());
            peer.link.set_unsteady(is_unsteady, now);

            let runs = witnessed.contains(node) || peer.link.is_probed(now) || peer.report_within(SILENT_MAX, now).is_some();
            peer.cut_for = if runs && !peer.link.is_up(now) { peer.cut_for + elapsed } else { Duration::ZERO };
        }
    }

    fn conclude(&self, score: u32, is_disk_stalled: bool, now: Duration) -> ScoreVerdict {
        let members = self.peers.len() + 1;
        let lacks_majority = (score as usize + 1) * 2 <= members;
        let reached = self.peers_where(|peer| peer.link.is_up(now));
        let cut = self.peers_where(|peer| peer.cut_for >= CONFIRM_AFTER);

        // A saturated node keeps its homes and its clients, because they would saturate the next node too.
        let is_only_late = !is_disk_stalled && cut.is_empty();
        let is_saturated = is_only_late && self.saturation.explains_late_probes();
        let higher = self.peers_where(|peer| !is_saturated && peer.higher_for >= CONFIRM_AFTER);

        // A load that fills the links of every home would otherwise drive the homes from node to node without end.
        let is_successor = |peer: &Peer| !(is_only_late && peer.hold_down.is_chronic(now));
        let successors = self.peers.iter().filter(|(node, peer)| higher.contains(node) && is_successor(peer));

        ScoreVerdict {
            score: Some(score),
            is_low: !higher.is_empty(),
            is_unfit: lacks_majority && higher.len() * 2 > members,
            is_cut_off: (reached.len() + 1) * 2 <= members,
            successors: successors.filter_map(|(node, peer)| Some((*node, peer.report.as_ref()?.score))).collect(),
            lower: self.peers_where(|peer| peer.report_within(REPORT_KEPT, now).is_some_and(|report| report.score < score)),
            held_down: self.peers_where(|peer| peer.hold_down.holds(now)),
            cut,
            unsteady: self.peers_where(|peer| peer.link.stays_unsteady(now)),
            is_disk_stalled,
            are_all_links_late: self.lateness.is_everywhere(),
        }
    }

    fn links(&self, now: Duration) -> BTreeMap<u32, LinkReport> {
        self.peers.iter().filter_map(|(node, peer)| Some((*node, peer.link.report(now)?))).collect()
    }

    fn peers_where(&self, matches: impl Fn(&Peer) -> bool) -> BTreeSet<u32> {
        self.peers.iter().filter(|(_, peer)| matches(peer)).map(|(node, _)| *node).collect()
    }
}

impl Peer {
    /// Both ends must agree, because a gray node hears too little to judge well.
    fn has_steady_link(&self, me: u32, now: Duration) -> bool {
        let other_end = self.report.as_ref().and_then(|report| report.links.get(&me));
        self.link.is_up(now) && !self.link.is_unsteady() && !other_end.is_some_and(|link| link.is_unsteady)
    }

    fn report_within(&self, age: Duration, now: Duration) -> Option<&ScoreReport> {
        self.report.as_ref().filter(|_| now <= self.reported_at + age)
    }

    /// The timer pauses while the report is old, because the peer may have died with its high score.
    fn compare(&mut self, own_score: u32, elapsed: Duration, now: Duration) {
        let report = self.report_within(REPORT_KEPT, now);
        let is_higher = report.is_some_and(|report| report.score > own_score && report.sync_age < SYNC_SLOW);

        if !is_higher {
            self.higher_for = Duration::ZERO;
        } else if self.report_within(SILENT_MAX, now).is_some() {
            self.higher_for += elapsed;
        }
    }
}
