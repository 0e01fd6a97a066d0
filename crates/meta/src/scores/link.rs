//! One end of the link between two nodes: whether probes pass in both directions, and how many are late.

use std::collections::VecDeque;
use std::time::Duration;

/// A link is down if no probe has passed for this long in one direction. Two probes in a row have then failed to arrive.
pub(super) const SILENT_MAX: Duration = Duration::from_millis(3300);

/// The time over which late probes are counted. It is as long as a handover within 30 s allows.
pub(super) const WINDOW: Duration = Duration::from_secs(20);

/// A probe is late if it takes this much longer than the fastest. That is above the 100 ms for which a CPU quota pauses a
/// process, and below the 200 ms after which TCP resends a packet.
const JITTER_MAX: Duration = Duration::from_millis(150);

/// A probe is also late above the longest round trip at which a cluster works.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(400);

/// A reply that takes as long as a lease shows a silence that could have cost a failover.
pub(super) const SILENCE: Duration = Duration::from_millis(700);

/// A silence of any length counts as this many late probes. A link that flaps is then unsteady, but one pause changes nothing.
pub(super) const SILENCE_WEIGHT: u32 = 3;

/// The fastest probe is forgotten after one or two such periods, because the route may have changed.
const FASTEST_KEPT: Duration = Duration::from_secs(300);

/// What a node tells its peers about one of its links.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkReport {
    /// The time since the last probe passed, in the worse direction.
    pub silent_for: Duration,
    /// How many of the node's recent probes were late.
    pub late: u32,
    /// Whether the link has far more late probes than the cluster's better links.
    pub is_unsteady: bool,
}

#[derive(Debug, Default)]
pub(super) struct Link {
    probed_at: Option<Duration>,
    answered_at: Option<Duration>,
    /// This node's late probes within `WINDOW`, oldest first.
    late: VecDeque<LateProbe>,
    fastest: Fastest,
    is_failing: bool,
    unsteady_since: Option<Duration>,
}

#[derive(Debug)]
struct LateProbe {
    ended: Duration,
    weight: u32,
}

/// The shortest round trips of the present period and of the one before.
#[derive(Debug, Default)]
struct Fastest {
    period_ends: Duration,
    present: Option<Duration>,
    former: Option<Duration>,
}

impl Fastest {
    /// Notes a round trip, and returns the shortest.
    fn with(&mut self, round_trip: Duration, now: Duration) -> Duration {
        if now >= self.period_ends {
            self.period_ends = now + FASTEST_KEPT;
            self.former = self.present.take();
        }

        let present = round_trip.min(self.present.unwrap_or(round_trip));
        self.present = Some(present);
        present.min(self.former.unwrap_or(present))
    }
}

impl Link {
    pub fn probed(&mut self, now: Duration) {
        self.probed_at = Some(now);
    }

    pub fn answered(&mut self, round_trip: Duration, now: Duration) {
        self.record(round_trip, now);
        self.answered_at = Some(now);
        self.is_failing = false;
    }

    pub fn unanswered(&mut self, now: Duration) {
        self.record(SILENCE, now);
        self.is_failing = true;
    }

    pub fn forget_probes(&mut self) {
        self.late.clear();
        self.fastest = Fastest::default();
    }

    pub fn set_unsteady(&mut self, is_unsteady: bool, now: Duration) {
        self.unsteady_since = is_unsteady.then(|| self.unsteady_since.unwrap_or(now));
    }

    pub fn is_unsteady(&self) -> bool {
        self.unsteady_since.is_some()
    }

    /// Whether the link has been unsteady for longer than one burst of late probes can explain.
    pub fn stays_unsteady(&self, now: Duration) -> bool {
        self.unsteady_since.is_some_and(|since| now >= since + WINDOW)
    }

    /// Whether the peer's probes arrive.
    pub fn is_probed(&self, now: Duration) -> bool {
        self.probed_at.is_some_and(|at| now <= at + SILENT_MAX)
    }

    pub fn is_up(&self, now: Duration) -> bool {
        self.silent_for(now).is_some_and(|silent| silent <= SILENT_MAX)
    }

    /// `None` if the link has never worked.
    pub fn report(&self, now: Duration) -> Option<LinkReport> {
        Some(LinkReport { silent_for: self.silent_for(now)?, late: self.late(), is_unsteady: self.is_unsteady() })
    }

    fn silent_for(&self, now: Duration) -> Option<Duration> {
        Some(now.saturating_sub(self.probed_at?.min(self.answered_at?)))
    }

    fn late(&self) -> u32 {
        self.late.iter().map(|probe| probe.weight).sum()
    }

    fn record(&mut self, round_trip: Duration, now: Duration) {
        while self.late.front().is_some_and(|probe| now >= probe.ended + WINDOW) {
            self.late.pop_front();
        }

        let limit = (self.fastest.with(round_trip, now) + JITTER_MAX).min(ROUND_TRIP_MAX);
        let overlaps_last = self.late.back().is_some_and(|last| now < last.ended + round_trip);
        if round_trip <= limit || self.is_failing {
            return;
        }

        // Probes that wait for the same stall count once.
        let weight = if round_trip >= SILENCE { SILENCE_WEIGHT } else { 1 };
        match self.late.back_mut() {
            Some(last) if overlaps_last => last.weight = last.weight.max(weight),
            _ => self.late.push_back(LateProbe { ended: now, weight }),
        }
    }
}
