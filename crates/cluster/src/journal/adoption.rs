//! A node *adopts* a session if it resumes it without its client. The target of a migration does so, and the standby of a dead node.
//!
//! A client may need minutes to notice a power loss, and the rings cannot keep its stanzas for that long. An adopted session has its
//! own queue and a new standby, and is parked for the time that its client was promised.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_meta::Incarnation;
use conclave_xmpp::Session;
use conclave_xmpp::backlog::Excerpt;

use super::fetch::{NotResumed, Wanted};
use super::{SessionSnapshot, SnapshotHeader};
use crate::delivery::answer::BoundAt;

/// How long a node that was declared dead has to come back, before it loses the sessions without push. An adoption disconnects the
/// client, which a short stall must not do. A process that has exited cannot come back, and gets no delay.
const DELAY_MAX: Duration = Duration::from_secs(5);

/// The delay takes at most one of this many parts of the grace period, because all moves must end within that period.
const DELAY_PARTS: u32 = 6;

/// The bounds of the interval between two looks for orphans. An idle node wakes once a second anyway.
const LOOK_EVERY_MIN: Duration = Duration::from_millis(100);
const LOOK_EVERY_MAX: Duration = Duration::from_secs(1);

/// How often an idle holder calls [`Contact::renew`], while it reaches a majority and the home of any shard.
pub const CONTACT_EVERY: Duration = Duration::from_secs(1);

/// A session in the journal of a dead node.
#[derive(Clone, Copy, Debug)]
pub struct Orphan<'a> {
    /// The holder's incarnation.
    pub holder: Incarnation,
    /// What the standby knows of the holder's end.
    pub end: HolderEnd,
    /// The session's id.
    pub id: u64,
    /// The session's header, as of the last batch.
    pub header: &'a SnapshotHeader,
}

/// What a standby knows of a holder's end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HolderEnd {
    /// Meta has ended the incarnation. The process may only have stalled, or be cut off.
    Suspected,
    /// The process has exited, and meta has yet to end the incarnation. Until then, the homes detach no session.
    Unrecorded,
    /// The process has exited, and meta has ended the incarnation.
    Certain,
}

/// The newest process of another node that the standby has met.
#[derive(Clone, Copy, Debug)]
pub struct PeerProcess {
    /// How many times that node had started then.
    pub start: u64,
    /// Whether the process has closed its connection, and its port refuses new ones.
    pub is_proven_dead: bool,
}

/// An orphan that the standby must adopt now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Due {
    /// The session.
    pub wanted: Wanted,
    /// What the standby knows of the holder's end.
    pub end: HolderEnd,
}

/// The sessions of dead holders that other standbys have too, as after a change of the standby. Their copies may be newer.
///
/// One call to each node for a whole journal replaces the calls of a [fetch](super::fetch) for each session.
#[derive(Debug, Default)]
pub struct OtherCopies {
    /// The ids of the sessions, by the holder's node. A holder is missing unless all other nodes have answered.
    sessions: BTreeMap<u32, BTreeSet<u64>>,
}

/// Decides when a standby adopts which orphans.
#[derive(Debug, Default)]
pub struct Adoptions {
    /// When the standby first saw the orphans of each dead holder.
    dead_since: BTreeMap<Incarnation, Duration>,
    /// The orphans that need no further attempt, by id and count of moves.
    settled: BTreeSet<(u64, u32)>,
    /// Whether the last look has found an unsettled orphan of a process that has exited.
    is_urgent: bool,
}

/// Detects a freeze or partition of the holder that has outlasted the standby's delay before an adoption.
#[derive(Debug, Default)]
pub struct Contact {
    /// The grace period.
    pub grace: Duration,
    last: Option<Duration>,
}

/// The adoption of one session.
#[derive(Clone, Copy, Debug)]
pub struct Adopted {
    since: Duration,
    /// The session's resumption time.
    promised: Duration,
}

/// A session as its holder had it at the end of an absence, before any edge caught up.
///
/// A holder that is cut off writes stanzas that no standby has, so the adopter would have to refuse the client's count. The holder
/// then *reclaims* the session: an ordinary move, but from this copy. The shards replay what the adopter has queued.
#[derive(Debug)]
pub struct FormerCopy {
    /// The session's state.
    pub snapshot: SessionSnapshot,
    /// How many stanzas the holder has written to the client.
    pub written: u64,
}

/// Why an adopted session ends before its client has resumed it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// The client has bound a new session.
    Replaced,
    /// An administrator has ended the session, or its account.
    Removed,
    /// The session has expired, or cannot be resumed.
    Lost,
}

/// Checks that the account's shard agrees that `orphan` has no holder. `at` is where that shard has the session.
pub fn confirm(orphan: &Wanted, at: Option<BoundAt>) -> Result<BoundAt, NotResumed> {
    let at = at.filter(|at| at.node == orphan.holder && at.moves == Some(orphan.moves)).ok_or(NotResumed::Lost)?;

    // Otherwise the home has yet to hear of the crash, or the holder was wrongly declared dead and is back.
    if at.is_detached { Ok(at) } else { Err(NotResumed::NotNow) }
}

/// Whether an adopter with this backlog gives the session back to a former holder that has `written` so many stanzas. Once the
/// client has sent data to the adopter, the former holder's copy is stale.
pub fn gives_back(adopted: &Excerpt, written: u64) -> bool {
    adopted.proven.is_some() && adopted.writable() < written
}

fn delay(grace: Duration) -> Duration {
    DELAY_MAX.min(grace / DELAY_PARTS)
}

impl HolderEnd {
    /// `None` while nothing says that the holder has ended.
    pub fn of(has_incarnation_ended: bool, has_exited: bool) -> Option<HolderEnd> {
        match (has_incarnation_ended, has_exited) {
            (false, false) => None,
            (true, false) => Some(HolderEnd::Suspected),
            (false, true) => Some(HolderEnd::Unrecorded),
            (true, true) => Some(HolderEnd::Certain),
        }
    }
}

impl PeerProcess {
    /// Whether the process of the node's start number `start` has exited. A data directory admits one process at a time.
    pub fn proves_exit_of(self, start: u64) -> bool {
        self.start > start || (self.start == start && self.is_proven_dead)
    }
}

impl OtherCopies {
    /// The nodes about whose journals the standby asks. The journal of a process that has exited no longer changes.
    pub fn holders(due: &[Due]) -> BTreeSet<u32> {
        due.iter().filter(|due| due.end == HolderEnd::Certain).map(|due| due.wanted.holder).collect()
    }

    /// Takes the answer of each living node but the standby and `holder`: the ids of its copies, or `None` if it is unreachable.
    pub fn note(&mut self, holder: u32, answers: Vec<Option<Vec<u64>>>) {
        if let Some(answers) = answers.into_iter().collect::<Option<Vec<_>>>() {
            self.sessions.insert(holder, answers.into_iter().flatten().collect());
        }
    }

    /// Whether a fetch could only return the standby's own copy.
    pub fn is_own_copy_alone(&self, Due { wanted, end }: &Due) -> bool {
        let others = self.sessions.get(&wanted.holder);
        *end == HolderEnd::Certain && others.is_some_and(|others| !others.contains(&wanted.session.id))
    }
}

impl Adoptions {
    /// The interval at which a standby calls [`Adoptions::due`].
    pub fn look_every(&self, grace: Duration) -> Duration {
        if self.is_urgent { LOOK_EVERY_MIN } else { delay(grace).clamp(LOOK_EVERY_MIN, LOOK_EVERY_MAX) }
    }

    /// The orphans to adopt now. Those with push come first and without a delay, because they get no pushes until then.
    ///
    /// An orphan waits while one of its shards has no home. Its move could not end, and would hold up the others.
    pub fn due(&mut self, orphans: &[Orphan], has_home: impl Fn(u16) -> bool, grace: Duration, now: Duration) -> Vec<Due> {
        let former = std::mem::take(self);
        let mut due = Vec::new();

        for orphan @ Orphan { holder, end, id, header } in orphans {
            let dead_since = former.dead_since.get(holder).copied().unwrap_or(now);
            debug_assert!(dead_since <= now, "the clock is monotonic");
            self.dead_since.insert(*holder, dead_since);

            if former.settled.contains(&(*id, header.moves)) {
                self.settled.insert((*id, header.moves));
                continue;
            }

            self.is_urgent |= *end != HolderEnd::Suspected;
            let has_waited = match end {
                HolderEnd::Suspected => header.has_push || now >= dead_since + delay(grace),
                HolderEnd::Unrecorded => false,
                HolderEnd::Certain => true,
            };
            if has_waited && header.shards.keys().all(|shard| has_home(*shard)) {
                due.push(orphan);
            }
        }

        due.sort_by_key(|orphan| !orphan.header.has_push);
        due.into_iter().map(|orphan| Due { wanted: orphan.wanted(), end: orphan.end }).collect()
    }

    /// How many of `orphans` need a further attempt. Until then, the standby has the only copy of those sessions.
    pub fn pending(&self, orphans: &[Orphan]) -> usize {
        orphans.iter().filter(|orphan| !self.settled.contains(&(orphan.id, orphan.header.moves))).count()
    }

    /// Records the outcome of an attempt to adopt `orphan`.
    pub fn tried(&mut self, orphan: &Wanted, outcome: Result<(), NotResumed>) {
        if outcome != Err(NotResumed::NotNow) {
            self.settled.insert((orphan.session.id, orphan.moves));
        }
    }
}

impl Contact {
    /// Notes that the holder runs, and hears from a shard. Returns whether that ends such an absence.
    pub fn renew(&mut self, now: Duration) -> bool {
        let absence_min = delay(self.grace).max(2 * CONTACT_EVERY);
        self.last.replace(now).is_some_and(|last| now > last + absence_min)
    }
}

impl FormerCopy {
    /// The request to the adopter. Fails after a second move, because the client may have used the copy in between.
    pub fn wanted(&self, at: Option<BoundAt>) -> Result<Wanted, NotResumed> {
        let at = at.filter(|at| at.moves.is_some_and(|moves| self.precedes(moves)));
        Wanted::of(at.ok_or(NotResumed::Lost)?, None)
    }

    /// The snapshot to move in place of the one that the adopter gave; `None` if this copy is stale or needless.
    pub fn replacing(&self, adopted: &SessionSnapshot) -> Option<SessionSnapshot> {
        if !self.precedes(adopted.header.moves) || !gives_back(&adopted.backlog, self.written) {
            return None;
        }

        let mut snapshot = self.snapshot.clone();
        snapshot.header.moves = adopted.header.moves;
        snapshot.header.revocations = snapshot.header.revocations.max(adopted.header.revocations);
        Some(snapshot)
    }

    fn precedes(&self, moves: u32) -> bool {
        self.snapshot.header.moves.checked_add(1) == Some(moves)
    }
}

impl Orphan<'_> {
    fn wanted(&self) -> Wanted {
        let session = Session { jid: self.header.jid.clone(), id: self.id };
        Wanted { session, holder: self.holder.node, moves: self.header.moves, has: None }
    }
}

impl Adopted {
    /// `None` if a client has asked for the move, or if the session is the gateway's.
    pub fn of(wanted: &Wanted, header: &SnapshotHeader, now: Duration) -> Option<Adopted> {
        let promised = Duration::from_secs(header.seconds.into());
        (wanted.has.is_none() && header.has_client()).then_some(Adopted { since: now, promised })
    }

    /// How long the ended session keeps its seats. Without the adoption they would be detached, and the client could rejoin unseen
    /// within the grace period. It must not fare worse now.
    pub fn leave_delay(&self, ending: Ending, grace: Duration, now: Duration) -> Duration {
        let waited = now.saturating_sub(self.since);
        match ending {
            Ending::Removed => Duration::ZERO,
            Ending::Lost if waited >= self.promised => grace.saturating_sub(waited),
            Ending::Lost | Ending::Replaced => grace,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::tests::snapshot;

    const GRACE: Duration = Duration::from_secs(30);
    const HOLDER: Incarnation = Incarnation { node: 1, number: 1 };

    fn due(adoptions: &mut Adoptions, orphans: &[Orphan], second: u64) -> Vec<u64> {
        let due = adoptions.due(orphans, |shard| shard != 9, GRACE, Duration::from_secs(second));
        due.iter().map(|due| due.wanted.session.id).collect()
    }

    #[test]
    fn phones_are_adopted_at_once_and_the_others_after_the_delay_until_an_attempt_is_final() {
        let phone = snapshot(0).header;
        let desk = SnapshotHeader { has_push: false, ..phone.clone() };
        let without_home = SnapshotHeader { shards: [(1, None), (9, None)].into(), ..phone.clone() };
        let suspected = |(id, header)| Orphan { holder: HOLDER, end: HolderEnd::Suspected, id, header };
        let orphans = [(1, &desk), (2, &phone), (3, &without_home)].map(suspected);
        let mut adoptions = Adoptions::default();

        assert_eq!([10, 14, 15].map(|second| due(&mut adoptions, &orphans, second)), [vec![2], vec![2], vec![2, 1]]);

        adoptions.tried(&orphans[0].wanted(), Err(NotResumed::NotNow));
        adoptions.tried(&orphans[1].wanted(), Ok(()));
        assert_eq!([16, 17].map(|second| due(&mut adoptions, &orphans, second)), [[1], [1]]);
        assert_eq!([&orphans[..2], &orphans[1..2]].map(|orphans| adoptions.pending(orphans)), [1, 0]);

        let next_death = [Orphan { holder: Incarnation { number: 2, ..HOLDER }, ..orphans[0] }];
        assert_eq!([18, 23].map(|second| due(&mut adoptions, &next_death, second)), [vec![], vec![1]]);
        assert!(adoptions.settled.is_empty() && adoptions.dead_since.len() == 1, "{adoptions:?}");
    }

    #[test]
    fn the_orphans_of_an_exited_process_wait_only_for_meta() {
        let desk = SnapshotHeader { has_push: false, ..snapshot(0).header };
        let orphan = |end| [Orphan { holder: HOLDER, end, id: 1, header: &desk }];
        let mut adoptions = Adoptions::default();

        for (end, expected, look_every) in [
            (HolderEnd::Suspected, vec![], LOOK_EVERY_MAX),
            (HolderEnd::Unrecorded, vec![], LOOK_EVERY_MIN),
            (HolderEnd::Certain, vec![1], LOOK_EVERY_MIN),
        ] {
            assert_eq!(due(&mut adoptions, &orphan(end), 10), expected, "{end:?}");
            assert_eq!(adoptions.look_every(GRACE), look_every, "{end:?}");
            assert_eq!(adoptions.pending(&orphan(end)), 1, "{end:?}");
        }

        let certain = orphan(HolderEnd::Certain);
        adoptions.tried(&certain[0].wanted(), Ok(()));
        assert!(due(&mut adoptions, &certain, 10).is_empty());
        assert_eq!(adoptions.look_every(GRACE), LOOK_EVERY_MAX);
    }

    #[test]
    fn a_standby_skips_the_fetch_only_if_the_holder_has_exited_and_all_nodes_deny_a_copy() {
        let header = snapshot(0).header;
        let due = |end| Due { wanted: Orphan { holder: HOLDER, end, id: 7, header: &header }.wanted(), end };

        for (end, answers, is_alone) in [
            (HolderEnd::Certain, vec![Some(vec![8]), Some(vec![])], true),
            (HolderEnd::Certain, vec![Some(vec![8]), Some(vec![7])], false),
            (HolderEnd::Certain, vec![Some(vec![8]), None], false),
            (HolderEnd::Suspected, vec![Some(vec![8]), Some(vec![])], false),
        ] {
            let mut copies = OtherCopies::default();
            copies.note(HOLDER.node, answers.clone());
            assert_eq!(copies.is_own_copy_alone(&due(end)), is_alone, "{end:?}, {answers:?}");
        }

        assert_eq!(OtherCopies::holders(&[due(HolderEnd::Certain)]), [HOLDER.node].into());
        assert!(OtherCopies::holders(&[due(HolderEnd::Suspected)]).is_empty());
    }

    #[test]
    fn only_its_own_death_or_a_later_start_proves_the_exit_of_a_process() {
        for (start, is_proven_dead, has_exited) in [(4, true, false), (5, false, false), (5, true, true), (6, false, true)] {
            assert_eq!(PeerProcess { start, is_proven_dead }.proves_exit_of(5), has_exited, "start {start}");
        }
    }

    #[test]
    fn a_holder_notices_each_absence_beyond_the_delay_once() {
        let mut contact = Contact { grace: GRACE, ..Contact::default() };
        let noticed = [100, 105, 111, 111].map(|second| contact.renew(Duration::from_secs(second)));
        assert_eq!(noticed, [false, false, true, false]);
    }

    #[test]
    fn a_former_copy_replaces_only_an_unused_successor_that_lacks_written_stanzas() {
        let copy = FormerCopy { snapshot: snapshot(7), written: 5 };

        for (later_moves, proven, replaces) in [(1, Some(4), true), (1, Some(5), false), (1, None, false), (2, Some(4), false)] {
            let mut adopted = snapshot(6);
            adopted.header.moves += later_moves;
            adopted.header.revocations += 1;
            adopted.backlog = Excerpt { end: if proven.is_some() { 9 } else { 4 }, proven, ..Excerpt::default() };

            let expected = replaces.then(|| SessionSnapshot { header: adopted.header.clone(), ..snapshot(7) });
            assert_eq!(copy.replacing(&adopted), expected, "{later_moves} moves later, proven: {proven:?}");
        }
    }

    #[test]
    fn seats_outlast_an_adopted_session_unless_its_client_had_its_time_or_was_removed() {
        for (ending, promised, waited, expected) in [
            (Ending::Replaced, 300, 290, 30),
            (Ending::Replaced, 300, 90_000, 30),
            (Ending::Lost, 300, 100, 30),
            (Ending::Lost, 300, 300, 0),
            (Ending::Lost, 10, 10, 20),
            (Ending::Removed, 300, 1, 0),
        ] {
            let adopted = Adopted { since: Duration::from_secs(7), promised: Duration::from_secs(promised) };
            let delay = adopted.leave_delay(ending, GRACE, Duration::from_secs(7 + waited));
            assert_eq!(delay.as_secs(), expected, "{ending:?} after {waited} of {promised} s");
        }
    }
}
