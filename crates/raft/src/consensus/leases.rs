//! Leases replace a group's heartbeats. A follower answers a pulse with a lease: it will vote for no other node for the longest
//! election timeout. While pulses arrive, openraft's timer is off on the leader and on its followers.
//!
//! No commit and no barrier depends on a lease. Leases only delay elections, and tell a node that it still leads.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::types::{LogId, Vote};
use crate::{NodeId, Timing, planted};

/// The leases that one replica has granted as a follower, or received as a leader.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    timing: Timing,
    heard: Option<Heard>,
    got: BTreeMap<NodeId, Got>,
    /// The leader's `Vote` and the send time of the last pulse that won leases from a majority.
    supported: Option<(Vote, Instant)>,
    /// When the leader last skipped a heartbeat and faked the follower's reply. openraft takes such a reply for a real one.
    excused: Option<Instant>,
    /// Whether a barrier is in progress. A barrier needs real replies, so the leader must not skip heartbeats, even with leases.
    pub is_proving: bool,
    /// When this replica sent the pending liveness check to openraft's core task; `None` if no check is pending.
    pub core_asked: Option<Instant>,
    /// The voters to which a leader without a majority sends nothing, so that their leases expire.
    pub released: BTreeSet<NodeId>,
}

/// What a follower knows of its leader.
#[derive(Debug)]
struct Heard {
    vote: Vote,
    /// When the follower last accepted an append or granted a lease.
    at: Instant,
    /// The last entry that openraft knows to be committed.
    committed: Option<LogId>,
    granted_at: Option<Instant>,
    /// Whether the follower may grant a lease. Cleared when the follower is allowed to vote for another node. Set again when
    /// openraft accepts an append from the leader.
    may_grant_lease: bool,
    is_missed: bool,
}

#[derive(Debug)]
struct Got {
    vote: Vote,
    asked: Instant,
    excused: Option<Instant>,
}

impl Leases {
    pub fn new(timing: Timing) -> Leases {
        Leases { timing, ..Leases::default() }
    }

    /// Records that openraft accepted an append that arrived at time `at`. Returns true if the append came from a new leader.
    pub fn appended(&mut self, vote: Vote, committed: Option<LogId>, at: Instant) -> bool {
        match &mut self.heard {
            Some(heard) if heard.vote == vote => {
                (heard.at, heard.committed) = (heard.at.max(at), heard.committed.max(committed));
                (heard.may_grant_lease, heard.is_missed) = (true, false);
                false
            }
            Some(heard) if heard.vote > vote => false,
            heard => {
                *heard = Some(Heard { vote, at, committed, granted_at: None, may_grant_lease: true, is_missed: false });
                true
            }
        }
    }

    /// Grants a lease in reply to a pulse. Returns whether the pulse's commit position, `committed`, is new to openraft.
    ///
    /// Returns `None` if the lease is refused. For example, after a long silence this replica may have voted for another node.
    pub fn grant(&mut self, vote: Vote, committed: Option<LogId>, now: Instant) -> Option<bool> {
        let lease = self.timing.lease();
        let heard = self.heard.as_mut().filter(|heard| heard.vote == vote && heard.may_grant_lease && now < heard.at + lease)?;
        let is_news = committed > heard.committed;
        (heard.at, heard.granted_at, heard.committed) = (now, Some(now), heard.committed.max(committed));
        Some(is_news)
    }

    /// Whether leases forbid this replica to vote. A follower must not vote until its lease to the leader expires. A leader must
    /// not vote while it holds leases from a majority.
    pub fn binds(&self, vote: Vote, now: Instant) -> bool {
        let granted_at = self.heard.as_ref().and_then(|heard| heard.granted_at);
        granted_at.is_some_and(|at| now < at + trusted(self.timing.election_max)) || self.is_supported(vote, now)
    }

    /// Cancels the lease that this follower has granted. Call it before the follower votes, or on a leadership transfer.
    pub fn withdraw(&mut self) {
        if let Some(heard) = &mut self.heard {
            (heard.granted_at, heard.may_grant_lease) = (None, false);
        }
    }

    /// Whether the follower monitors its leader by pulses instead of by openraft's timer. `vote` identifies the leader.
    pub fn follows(&self, vote: Vote) -> bool {
        self.heard.as_ref().is_some_and(|heard| heard.vote == vote)
    }

    /// Detects that the leader has been silent for the longest election timeout. Returns the leader's `Vote` and the time of the
    /// last contact. Each silence is reported once; all other calls return `None`.
    pub fn begins_to_miss(&mut self, now: Instant) -> Option<(Vote, Instant)> {
        let silence = trusted(self.timing.election_max);
        let heard = self.heard.as_mut().filter(|heard| !heard.is_missed && now >= heard.at + silence)?;
        heard.is_missed = true;
        Some((heard.vote, heard.at))
    }

    /// Whether `since` is still the last time at which this follower heard from its leader.
    pub fn misses(&self, since: Instant) -> bool {
        self.heard.as_ref().is_some_and(|heard| heard.at == since)
    }

    /// Stops monitoring the leader's pulses, unless the leader was heard after `since`. openraft's election timer takes over.
    pub fn give_up(&mut self, since: Instant) {
        self.heard.take_if(|heard| heard.at == since);
    }

    /// Records a lease from the peer `from`, in reply to the pulse sent at `asked`. Then recomputes the time of the last pulse
    /// that won leases from a majority. In joint consensus, each of the two sets in `voters` needs its own majority.
    pub fn got(&mut self, from: NodeId, vote: Vote, asked: Instant, voters: &[BTreeSet<u64>]) {
        let got = self.got.entry(from).or_insert(Got { vote, asked, excused: None });
        (got.vote, got.asked) = (vote, asked);
        let granted_at = |node: &u64| match self.got.get(&NodeId(*node)) {
            _ if *node == vote.leader_id.node_id => Some(asked),
            got => got.filter(|got| got.vote == vote).map(|got| got.asked),
        };
        let by_majority = |voters: &BTreeSet<u64>| {
            let mut times: Vec<_> = voters.iter().map(granted_at).collect();
            times.sort_unstable();
            times.get(times.len().saturating_sub(1) / 2).copied().flatten()
        };
        if let Some(at) = voters.iter().map(by_majority).min().flatten().max(self.supported_at(vote)) {
            self.supported = Some((vote, at));
        }
    }

    /// Records that a follower answered a pulse without a lease.
    pub fn declined(&mut self, by: NodeId) {
        self.got.remove(&by);
    }

    /// Whether the lease from the follower `of` is still valid. If so, that follower needs no heartbeat.
    pub fn holds(&self, of: NodeId, vote: Vote, now: Instant) -> bool {
        self.got.get(&of).is_some_and(|got| got.vote == vote && now < got.asked + trusted(self.timing.lease()))
    }

    /// Whether this leader still holds valid leases from a majority of the voters.
    pub fn is_supported(&self, vote: Vote, now: Instant) -> bool {
        self.supported_at(vote).is_some_and(|at| now < at + trusted(self.timing.lease()))
    }

    /// Whether the leader may skip a heartbeat to the follower `to` and fake the reply. The leader needs valid leases from that
    /// follower and from a majority. If the result is true, records `now` as the time of the skip.
    pub fn excuse(&mut self, to: NodeId, vote: Vote, now: Instant) -> bool {
        let is_excused = !self.is_proving && self.holds(to, vote, now) && self.is_supported(vote, now);
        if let Some(got) = self.got.get_mut(&to).filter(|_| is_excused) {
            (got.excused, self.excused) = (Some(now), Some(now));
        }
        is_excused
    }

    /// When a majority last confirmed the leader, by leases or by Raft replies. `acknowledged` is openraft's time for those
    /// replies.
    ///
    /// The leader fakes a reply when it skips a heartbeat. So `acknowledged` counts only if it is after the last skipped
    /// heartbeat.
    pub fn confirmed(&self, vote: Vote, acknowledged: Option<Instant>) -> Option<Instant> {
        acknowledged.filter(|at| Some(*at) > self.excused).max(self.supported_at(vote))
    }

    /// When `follower` last confirmed the leader, by a lease or a Raft reply. `acknowledged` is openraft's time of the last
    /// reply. It is ignored if the leader may have faked that reply for a skipped heartbeat.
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

    /// Returns empty leases, a vote for node 1, and a function from milliseconds since the start to an `Instant`.
    fn begun() -> (Leases, Vote, impl Fn(u64) -> Instant) {
        let start = Instant::now();
        (Leases::new(Timing::default()), Vote::new_committed(5, 1), move |ms| start + Duration::from_millis(ms))
    }

    #[test]
    fn a_follower_grants_leases_only_as_long_as_it_cannot_have_voted() {
        let (mut follower, vote, at) = begun();
        assert_eq!(follower.grant(vote, None, at(0)), None, "its core has not heard the leader");
        assert!(follower.appended(vote, None, at(0)));
        assert_eq!(follower.grant(Vote::new_committed(4, 1), None, at(100)), None);
        assert_eq!([600, 1200].map(|ms| follower.grant(vote, None, at(ms))), [Some(false); 2]);
        assert_eq!([1899, 1900].map(|ms| follower.binds(vote, at(ms))), [true, false]);
        assert_eq!([1899, 1900, 1901].map(|ms| follower.begins_to_miss(at(ms))), [None, Some((vote, at(1200))), None]);
        assert_eq!(follower.grant(vote, None, at(1950)), None);
        assert!(!follower.appended(vote, None, at(2000)) && !follower.misses(at(1200)));
        follower.withdraw();
        assert_eq!(follower.grant(vote, None, at(2001)), None);
    }

    #[test]
    fn a_pulse_brings_a_commit_once() {
        let (mut follower, vote, at) = begun();
        let entry = |index| Some(LogId::new(LeaderId { term: 5, node_id: 1 }, index));
        follower.appended(vote, entry(7), at(0));
        assert_eq!([7, 8, 8].map(|index| follower.grant(vote, entry(index), at(1))), [false, true, false].map(Some));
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
