//! What a group has in place of heartbeats. A follower answers a pulse with the promise to vote for nobody else for the longest
//! election timeout. While the leader is heard, the clock of the group stands still on both sides.
//!
//! No entry and no barrier rests on a promise. Only elections do, and the watch of who leads.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::types::{LogId, Vote};
use crate::{NodeId, Timing, planted};

/// The promises that one replica has given and got.
#[derive(Debug)]
pub(crate) struct Promises {
    timing: Timing,
    heard: Option<Heard>,
    got: BTreeMap<NodeId, Got>,
    /// The office for which a majority has promised, and when it was asked.
    supported: Option<(Vote, Instant)>,
    /// When a heartbeat was last answered here. openraft takes such an answer for a new one.
    excused: Option<Instant>,
    /// A barrier is under way. Its heartbeats have to reach the followers.
    pub is_proving: bool,
    /// Since when the core has not answered whether it runs.
    pub core_asked: Option<Instant>,
}

/// The leader, as a follower has heard it.
#[derive(Debug)]
struct Heard {
    vote: Vote,
    /// The last append or promise.
    at: Instant,
    /// The last entry that the core knows to be committed.
    committed: Option<LogId>,
    promised: Option<Instant>,
    /// False after the follower was free to vote, until the core accepts the leader again.
    may_promise: bool,
    is_missed: bool,
}

#[derive(Debug)]
struct Got {
    vote: Vote,
    asked: Instant,
    excused: Option<Instant>,
}

impl Promises {
    pub fn new(timing: Timing) -> Promises {
        Promises {
            timing,
            heard: None,
            got: BTreeMap::new(),
            supported: None,
            excused: None,
            is_proving: false,
            core_asked: None,
        }
    }

    /// The core has accepted an append that came `at` that time. Returns whether the leader is news.
    pub fn appended(&mut self, vote: Vote, committed: Option<LogId>, at: Instant) -> bool {
        match &mut self.heard {
            Some(heard) if heard.vote == vote => {
                (heard.at, heard.committed) = (heard.at.max(at), heard.committed.max(committed));
                (heard.may_promise, heard.is_missed) = (true, false);
                false
            }
            Some(heard) if heard.vote > vote => false,
            heard => {
                *heard = Some(Heard { vote, at, committed, promised: None, may_promise: true, is_missed: false });
                true
            }
        }
    }

    /// Answers a pulse. A follower promises only while its last promise or append holds, because afterwards it may have voted.
    /// Returns whether the core has yet to hear of `committed`; `None` if the follower does not promise.
    pub fn promise(&mut self, vote: Vote, committed: Option<LogId>, now: Instant) -> Option<bool> {
        let lease = self.timing.lease();
        let heard = self.heard.as_mut().filter(|heard| heard.vote == vote && heard.may_promise && now < heard.at + lease)?;
        let is_news = committed > heard.committed;
        (heard.at, heard.promised, heard.committed) = (now, Some(now), heard.committed.max(committed));
        Some(is_news)
    }

    /// Whether a promise keeps this replica from voting: its own, or those of its followers.
    pub fn binds(&self, vote: Vote, now: Instant) -> bool {
        let promised = self.heard.as_ref().and_then(|heard| heard.promised);
        promised.is_some_and(|at| now < at + trusted(self.timing.election_max)) || self.is_supported(vote, now)
    }

    /// The follower is about to vote, or its leader hands over.
    pub fn withdraw(&mut self) {
        if let Some(heard) = &mut self.heard {
            (heard.promised, heard.may_promise) = (None, false);
        }
    }

    /// Whether this is the leader that the follower watches by its pulses, and not by openraft's clock.
    pub fn follows(&self, vote: Vote) -> bool {
        self.heard.as_ref().is_some_and(|heard| heard.vote == vote)
    }

    /// When the leader was last heard, if no promise holds any more. Says so once for each silence.
    pub fn begins_to_miss(&mut self, now: Instant) -> Option<(Vote, Instant)> {
        let silence = trusted(self.timing.election_max);
        let heard = self.heard.as_mut().filter(|heard| !heard.is_missed && now >= heard.at + silence)?;
        heard.is_missed = true;
        Some((heard.vote, heard.at))
    }

    /// Whether the silence that began then goes on.
    pub fn misses(&self, since: Instant) -> bool {
        self.heard.as_ref().is_some_and(|heard| heard.at == since)
    }

    /// Leaves the silence that began then to openraft's clock.
    pub fn give_up(&mut self, since: Instant) {
        self.heard.take_if(|heard| heard.at == since);
    }

    /// A follower has promised, in answer to a pulse that left at `asked`. Each set of `voters` has to have a majority.
    pub fn got(&mut self, from: NodeId, vote: Vote, asked: Instant, voters: &[BTreeSet<u64>]) {
        let got = self.got.entry(from).or_insert(Got { vote, asked, excused: None });
        (got.vote, got.asked) = (vote, asked);
        let promised = |node: &u64| match self.got.get(&NodeId(*node)) {
            _ if *node == vote.leader_id.node_id => Some(asked),
            got => got.filter(|got| got.vote == vote).map(|got| got.asked),
        };
        let by_majority = |voters: &BTreeSet<u64>| {
            let mut times: Vec<_> = voters.iter().map(promised).collect();
            times.sort_unstable();
            times.get(times.len().saturating_sub(1) / 2).copied().flatten()
        };
        if let Some(at) = voters.iter().map(by_majority).min().flatten().max(self.supported_at(vote)) {
            self.supported = Some((vote, at));
        }
    }

    /// A follower has answered a pulse without a promise.
    pub fn declined(&mut self, by: NodeId) {
        self.got.remove(&by);
    }

    /// Whether the promise of a follower holds, so that it needs no heartbeat.
    pub fn holds(&self, of: NodeId, vote: Vote, now: Instant) -> bool {
        self.got.get(&of).is_some_and(|got| got.vote == vote && now < got.asked + trusted(self.timing.lease()))
    }

    /// Whether the promises of a majority hold.
    pub fn is_supported(&self, vote: Vote, now: Instant) -> bool {
        self.supported_at(vote).is_some_and(|at| now < at + trusted(self.timing.lease()))
    }

    /// Whether a heartbeat to a follower is answered here, by its promise.
    pub fn excuse(&mut self, to: NodeId, vote: Vote, now: Instant) -> bool {
        let is_excused = !self.is_proving && self.holds(to, vote, now) && self.is_supported(vote, now);
        if let Some(got) = self.got.get_mut(&to).filter(|_| is_excused) {
            (got.excused, self.excused) = (Some(now), Some(now));
        }
        is_excused
    }

    /// When a majority last confirmed the leader. `acknowledged` is that time as openraft believes it.
    pub fn confirmed(&self, vote: Vote, acknowledged: Option<Instant>) -> Option<Instant> {
        acknowledged.filter(|at| Some(*at) > self.excused).max(self.supported_at(vote))
    }

    /// The same for one follower.
    pub fn confirmed_by(&self, follower: NodeId, acknowledged: Option<Instant>) -> Option<Instant> {
        let Some(got) = self.got.get(&follower) else { return acknowledged };
        acknowledged.filter(|at| Some(*at) > got.excused).max(Some(got.asked))
    }

    fn supported_at(&self, vote: Vote) -> Option<Instant> {
        self.supported.filter(|(supported, _)| *supported == vote).map(|(_, at)| at)
    }
}

fn trusted(time: Duration) -> Duration {
    if planted::is_pulse_trusted() { 100 * time } else { time }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::types::LeaderId;

    /// The promises of a replica, the vote of node 1, and the time so many milliseconds after the start.
    fn begun() -> (Promises, Vote, impl Fn(u64) -> Instant) {
        let start = Instant::now();
        (Promises::new(Timing::default()), Vote::new_committed(5, 1), move |ms| start + Duration::from_millis(ms))
    }

    #[test]
    fn a_follower_promises_only_as_long_as_it_cannot_have_voted() {
        let (mut follower, vote, at) = begun();
        assert_eq!(follower.promise(vote, None, at(0)), None, "its core has not heard the leader");
        assert!(follower.appended(vote, None, at(0)));
        assert_eq!(follower.promise(Vote::new_committed(4, 1), None, at(100)), None);
        assert_eq!([600, 1200].map(|ms| follower.promise(vote, None, at(ms))), [Some(false); 2]);
        assert_eq!([1899, 1900].map(|ms| follower.binds(vote, at(ms))), [true, false]);
        assert_eq!([1899, 1900, 1901].map(|ms| follower.begins_to_miss(at(ms))), [None, Some((vote, at(1200))), None]);
        assert_eq!(follower.promise(vote, None, at(1950)), None);
        assert!(!follower.appended(vote, None, at(2000)) && !follower.misses(at(1200)));
        follower.withdraw();
        assert_eq!(follower.promise(vote, None, at(2001)), None);
    }

    #[test]
    fn a_pulse_brings_a_commit_once() {
        let (mut follower, vote, at) = begun();
        let entry = |index| Some(LogId::new(LeaderId { term: 5, node_id: 1 }, index));
        follower.appended(vote, entry(7), at(0));
        assert_eq!([7, 8, 8].map(|index| follower.promise(vote, entry(index), at(1))), [false, true, false].map(Some));
    }

    #[test]
    fn a_leader_needs_a_majority_of_each_set_of_voters() {
        let (mut leader, vote, at) = begun();
        let voters = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4, 5])];
        for (node, ms, confirmed) in [(2, 0, None), (4, 10, None), (5, 20, Some(0)), (3, 30, Some(20))] {
            leader.got(NodeId(node), vote, at(ms), &voters);
            assert_eq!(leader.confirmed(vote, None), confirmed.map(&at), "node {node}");
        }
        assert_eq!([649, 650].map(|ms| leader.is_supported(vote, at(ms))), [true, false]);
        assert!(!leader.is_supported(Vote::new_committed(6, 1), at(30)));
    }

    #[test]
    fn a_heartbeat_that_is_answered_here_proves_nothing() {
        let (mut leader, vote, at) = begun();
        leader.got(NodeId(2), vote, at(0), &[BTreeSet::from([1, 2, 3])]);
        assert_eq!([2, 3].map(|node| leader.excuse(NodeId(node), vote, at(600))), [true, false]);
        assert_eq!([600, 601].map(|ms| leader.confirmed(vote, Some(at(ms)))), [0, 601].map(|ms| Some(at(ms))));
        leader.is_proving = true;
        assert!(!leader.excuse(NodeId(2), vote, at(600)), "a barrier asks the follower itself");
    }
}
