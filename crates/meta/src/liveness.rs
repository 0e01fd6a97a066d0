//! The failure detector. The meta leader receives heartbeats, and ends the incarnations of silent nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::Incarnation;

/// The longest normal gap between two liveness checks. A longer gap means that meta's leader itself was paused or starved. The
/// heartbeats that it missed meanwhile prove nothing about the other nodes.
const LOOK_MAX: Duration = Duration::from_secs(1);

/// When the meta leader last heard from each node. A new leader restarts the timers, because it cannot know what the previous one
/// heard. Times are the leader's monotonic time.
#[derive(Debug, Default)]
pub struct Liveness {
    term: Option<u64>,
    looked: Option<Duration>,
    /// The timeouts that applied when the leader last checked the nodes.
    limits: LivenessLimits,
    nodes: BTreeMap<Incarnation, Heard>,
}

/// How long the leader waits before it ends an incarnation.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct LivenessLimits {
    /// How long a node may send no heartbeat before the meta leader declares it dead.
    pub silent: Duration,
    /// The timeout for a node whose process is proven dead. The wait gives the process time to restart. A restart ends the old
    /// incarnation anyway.
    pub dead: Duration,
}

#[derive(Debug)]
struct Heard {
    last: Duration,
    /// When the leader first had proof that the node's process is dead; `None` without such proof.
    dead: Option<Duration>,
}

/// Why the meta leader declares a node dead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeathCause {
    /// The node's process has exited.
    Dead,
    /// The node has sent no heartbeat for this long.
    Silent(Duration),
}

impl Liveness {
    /// Records a heartbeat.
    pub fn heard(&mut self, from: Incarnation, now: Duration) {
        if let Some(heard) = self.nodes.get_mut(&from) {
            heard.last = now;
        }
    }

    /// Returns the nodes that meta's leader should declare dead, each as its incarnation and the cause. `living` holds the
    /// incarnations that meta lists as live. `dead` holds the nodes whose process is proven dead.
    pub fn look(
        &mut self,
        term: u64,
        now: Duration,
        living: &[Incarnation],
        dead: &[u32],
        limits: LivenessLimits,
    ) -> Vec<(Incarnation, DeathCause)> {
        let slept = self.looked.is_none_or(|looked| now.saturating_sub(looked) > LOOK_MAX);
        // Restart all timers if the leader is new or was paused. Also restart them if the timeout has changed, because the nodes
        // need time to adjust their heartbeat interval.
        if self.term != Some(term) || slept || self.limits.silent != limits.silent {
            self.nodes.clear();
        }
        (self.term, self.looked, self.limits) = (Some(term), Some(now), limits);
        self.nodes.retain(|incarnation, _| living.contains(incarnation));
        let over = |incarnation: &Incarnation| {
            Some((*incarnation, self.death_cause(*incarnation, now, dead.contains(&incarnation.node))?))
        };
        living.iter().filter_map(over).collect()
    }

    fn death_cause(&mut self, of: Incarnation, now: Duration, dead: bool) -> Option<DeathCause> {
        let heard = self.nodes.entry(of).or_insert(Heard { last: now, dead: None });
        heard.dead = dead.then(|| heard.dead.unwrap_or(now));
        let silent = now.saturating_sub(heard.last);
        if heard.dead.is_some_and(|dead| now.saturating_sub(dead) >= self.limits.dead) {
            return Some(DeathCause::Dead);
        }
        (silent >= self.limits.silent).then_some(DeathCause::Silent(silent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: LivenessLimits = LivenessLimits { silent: Duration::from_secs(5), dead: Duration::from_secs(1) };

    const TWO: Incarnation = Incarnation { node: 2, number: 7 };

    /// A leader that checks nodes 2 and 3 every half second.
    #[derive(Default)]
    struct Leader {
        liveness: Liveness,
        term: u64,
        /// Milliseconds.
        now: u64,
        dead: Vec<u32>,
        limits: Option<LivenessLimits>,
    }

    impl Leader {
        fn look(&mut self) -> Vec<(u32, DeathCause)> {
            let living = [TWO, Incarnation { node: 3, number: 1 }];
            let now = Duration::from_millis(self.now);
            self.liveness.heard(living[1], now);
            let over = self.liveness.look(self.term, now, &living, &self.dead, self.limits.unwrap_or(LIMITS));
            over.into_iter().map(|(incarnation, why)| (incarnation.node, why)).collect()
        }

        /// Runs checks for `ms` milliseconds, and returns the last result. Asserts that all earlier results are empty.
        #[track_caller]
        fn look_for(&mut self, ms: u64) -> Vec<(u32, DeathCause)> {
            for _ in 0..ms / 500 {
                assert_eq!(self.look(), [], "at {} ms", self.now);
                self.now += 500;
            }
            self.look()
        }
    }

    fn over(seconds: u64) -> Vec<(u32, DeathCause)> {
        vec![(2, DeathCause::Silent(Duration::from_secs(seconds)))]
    }

    #[test]
    fn the_silent_are_over_and_nobody_else() {
        let mut leader = Leader::default();
        assert_eq!(leader.look_for(5000), over(5));
        // The incarnation is reported until its end is committed.
        assert_eq!(leader.look(), over(5));
    }

    #[test]
    fn a_sign_of_life_counts_for_the_incarnation_that_gave_it() {
        let mut leader = Leader::default();
        assert_eq!(leader.look_for(4000), []);
        leader.liveness.heard(TWO, Duration::from_secs(4));
        assert_eq!(leader.look_for(4500), []);
        leader.liveness.heard(Incarnation { number: 6, ..TWO }, Duration::from_millis(8500));
        assert_eq!(leader.look_for(500), over(5));
    }

    #[test]
    fn a_process_that_is_gone_is_waited_for_only_for_a_moment() {
        let mut leader = Leader { dead: vec![2], ..Leader::default() };
        assert_eq!(leader.look_for(1000), [(2, DeathCause::Dead)]);
        // The process is back.
        leader.dead.clear();
        assert_eq!(leader.look_for(500), []);
        leader.dead.push(2);
        assert_eq!(leader.look_for(1000), [(2, DeathCause::Dead)]);
    }

    #[test]
    fn whoever_cannot_know_begins_anew() {
        let almost = || {
            let mut leader = Leader::default();
            assert_eq!(leader.look_for(4500), []);
            leader
        };
        let mut other = Leader { term: 1, ..almost() };
        other.now += 500;
        assert_eq!(other.look_for(5000), over(5));
        let mut slept = almost();
        slept.now += 1001;
        assert_eq!(slept.look_for(5000), over(5));
        let mut told = Leader { limits: Some(LivenessLimits { silent: Duration::from_secs(2), ..LIMITS }), ..almost() };
        told.now += 500;
        assert_eq!(told.look_for(2000), over(2));
    }

    #[test]
    fn the_next_incarnation_is_another_life() {
        let mut leader = Leader::default();
        assert_eq!(leader.look_for(4500), []);
        let next = Incarnation { number: 8, ..TWO };
        assert_eq!(leader.liveness.look(0, Duration::from_secs(5), &[next], &[], LIMITS), []);
        assert_eq!(leader.liveness.look(0, Duration::from_millis(5500), &[TWO], &[], LIMITS), []);
    }
}
