//! A node's journal: the state that another node needs to resume this node's sessions (XEP-0198). The node sends the journal to
//! its *standby* in batches. It writes a stanza to a client only once the standby has it, so a client is never ahead of the
//! journal.
//!
//! Each batch names a log index for each shard (`positions`). The journal then has the stanzas of all entries up to that index,
//! and of no later entry. When a session resumes, the homes supply the later stanzas: see [`crate::Shard::said_to`].
//!
//! In the modules below, `now` is the time since any fixed moment of one monotonic clock. Whole milliseconds would be too coarse
//! for the interval between two batches.

pub mod adoption;
pub mod arrival;
pub mod counts;
pub mod fetch;
pub mod holder;
pub mod marks;
pub mod migration;
pub mod mirror;
pub mod numbers;
pub mod push_watch;
pub mod questions;
pub mod queue;
pub mod standby;
pub mod window;

use std::collections::BTreeMap;

use conclave_xmpp::backlog::Excerpt;
use conclave_xmpp::{FullJid, Timestamp};

use questions::Questions;

/// The minimum average interval between two moves of a session to another node. Moves are limited because they write to the log.
const MOVE_EVERY_MS: u64 = 1000;

/// How many times a session may move between nodes in a burst, before `MOVE_EVERY_MS` applies.
const MOVES_BURST: u64 = 20;

/// One batch of the journal: how the holder's sessions have changed since the previous batch.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Batch {
    /// The batch's sequence number, which increases within one process.
    pub number: u64,
    /// By shard: the index of the last entry that the node's edge has delivered. Unchanged indexes are omitted.
    pub positions: BTreeMap<u16, u64>,
    /// The id and the update of each session that has changed. The update is `None` if the node no longer has the session.
    pub pages: Vec<(u64, Option<SessionUpdate>)>,
}

/// The changes of one session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionUpdate {
    /// The rarely changing part of the session's state; `None` if it is unchanged.
    pub header: Option<SnapshotHeader>,
    /// Which of the client's stanzas the server has handled.
    pub handled: Handled,
    /// The changes to the queue of stanzas for the session's client.
    pub backlog: Excerpt,
    /// The changes to the set of unanswered IQs that the session has sent to other occupants.
    pub questions: questions::News,
}

/// The whole state of a session, as the next holder receives it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionSnapshot {
    /// The session's identity, and the shards that it uses.
    pub header: SnapshotHeader,
    /// Which of the client's stanzas the server has handled.
    pub handled: Handled,
    /// The stanzas that the session's client may not have received yet.
    pub backlog: Excerpt,
    /// The unanswered IQs that the session has sent to other occupants.
    pub questions: Questions,
}

/// The part of a session's state that rarely changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotHeader {
    /// The generation of the session's account.
    pub generation: u64,
    /// How often the account's password had been reset when the client logged in.
    pub resets: u64,
    /// The version of the session's login. Since feature level 21.
    pub login_version: u64,
    /// Whether the session has the account features. Guests lack them, and so do sessions from before feature level 10.
    pub has_account_features: bool,
    /// Whether the session has enabled push. If so, the standby adopts it first when its node dies.
    pub has_push: bool,
    /// The session's full JID.
    pub jid: FullJid,
    /// How many times the session has moved between nodes.
    pub moves: u32,
    /// How many times a holder has revoked the snapshots that other nodes had fetched. Since feature level 21.
    pub revocations: u32,
    /// How long the parked session waits for its client to resume it, in seconds.
    pub seconds: u32,
    /// The priority in the session's presence; `None` if the session is unavailable.
    pub priority: Option<i8>,
    /// The session's log index in each shard: it has received the stanzas up to that entry. `None` means that the session has
    /// everything that the node's edge has delivered.
    ///
    /// The map covers the account's shard, and the shards of all rooms that got a request from the session.
    pub shards: BTreeMap<u16, Option<u64>>,
    /// A leaky bucket limits how often the session moves between nodes. This is the time at which that bucket is empty again.
    pub moves_level: Timestamp,
}

/// Which stanzas from a client the server has handled.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Handled {
    /// The server has handled the client's first `count` stanzas, without a gap.
    pub count: u64,
    /// The request numbers ([`numbers::of_stanza`]) of stanzas beyond `count` that are already handled. The client resends these
    /// stanzas, and they must not be executed twice.
    pub early: Vec<u64>,
}

impl SnapshotHeader {
    /// Whether a client can resume the session. The other sessions are the gateway's, which moves them itself.
    pub fn has_client(&self) -> bool {
        self.seconds > 0
    }

    /// Rises whenever earlier snapshots become stale. The account's shard refuses a move with a lower revision than it knows.
    ///
    /// - A snapshot lacks a shard. That shard would not learn of the move, and would keep accepting the former holder's requests.
    /// - The client has gone back to the holder. Its counts there would be ahead of the snapshot's.
    pub fn revision(&self) -> u32 {
        (self.shards.len() as u32).saturating_add(self.revocations)
    }

    /// Makes all earlier snapshots stale. The standby must learn this before the account's shard does.
    pub fn revoke_snapshots(&mut self) {
        self.revocations = self.revocations.saturating_add(1);
    }

    /// Counts a move of the session to another node. Returns how many milliseconds the rate limit delays the move. The delay is
    /// at most `MOVE_EVERY_MS`, even if a node's clock is wrong.
    pub fn count_move(&mut self, now: Timestamp) -> u64 {
        let free = now.plus(MOVES_BURST * MOVE_EVERY_MS);
        self.moves += 1;
        self.moves_level = self.moves_level.max(now).min(free).plus(MOVE_EVERY_MS);
        self.moves_level.0.saturating_sub(free.0)
    }

    /// Notes that the session has caught up after a move. From now on it has everything that this node's edges have delivered.
    pub fn follow_edges(&mut self) {
        self.shards.values_mut().for_each(|after| *after = None);
    }
}

impl SessionSnapshot {
    /// Replaces each `None` in `header.shards` with `position(shard)`: the last log index that the node's edge has delivered.
    pub fn at(mut self, position: impl Fn(u16) -> u64) -> SessionSnapshot {
        self.header.shards.iter_mut().for_each(|(shard, after)| *after = after.or(Some(position(*shard))));
        self
    }
}

impl From<SessionSnapshot> for SessionUpdate {
    fn from(SessionSnapshot { header, handled, backlog, mut questions }: SessionSnapshot) -> SessionUpdate {
        SessionUpdate { header: Some(header), handled, backlog, questions: questions.news(true) }
    }
}

/// The standby's copy of the journal of one process.
#[derive(Debug, Default)]
pub struct Journal {
    number: u64,
    positions: BTreeMap<u16, u64>,
    snapshots: BTreeMap<u64, SessionSnapshot>,
}

impl Journal {
    /// Applies the next batch.
    pub fn apply(&mut self, batch: Batch) {
        self.number = batch.number;
        self.positions.extend(batch.positions);
        for (session, page) in batch.pages {
            match (page, self.snapshots.get_mut(&session)) {
                (None, _) => drop(self.snapshots.remove(&session)),
                (Some(SessionUpdate { header, handled, backlog, questions }), Some(snapshot)) => {
                    snapshot.questions.apply(questions);
                    snapshot.handled = handled;
                    snapshot.backlog.apply(backlog);
                    if let Some(header) = header {
                        snapshot.header = header;
                    }
                }
                (Some(SessionUpdate { header, handled, backlog, questions: news }), None) => {
                    let mut questions = Questions::default();
                    questions.apply(news);
                    self.snapshots
                        .extend(header.map(|header| (session, SessionSnapshot { header, handled, backlog, questions })));
                }
            }
        }
    }

    /// The number of the last batch.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// The snapshot of a session as of the last batch.
    pub fn snapshot(&self, session: u64) -> Option<SessionSnapshot> {
        Some(self.snapshots.get(&session)?.clone().at(|shard| self.positions.get(&shard).copied().unwrap_or(0)))
    }

    /// All sessions, by id.
    pub fn into_snapshots(self) -> impl Iterator<Item = (u64, SessionSnapshot)> {
        self.snapshots.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::backlog::Outgoing;
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;
    use crate::wire::journal::{decode, encode};

    fn header() -> SnapshotHeader {
        let jid = FullJid::parse("a@h/r").unwrap();
        let shards = [(1, None), (2, Some(7))].into();
        SnapshotHeader {
            jid,
            generation: 2,
            resets: 4,
            login_version: 5,
            revocations: 5,
            moves: 3,
            seconds: 300,
            priority: Some(-1),
            shards,
            moves_level: Timestamp(9),
            has_account_features: true,
            has_push: true,
        }
    }

    pub(super) fn snapshot(handled: u64) -> SessionSnapshot {
        let handled = Handled { count: handled, early: Vec::new() };
        SessionSnapshot { header: header(), handled, backlog: Excerpt::default(), questions: Questions::default() }
    }

    fn page(header: Option<SnapshotHeader>, before: u64, end: u64, stanzas: &[&Outgoing]) -> Option<SessionUpdate> {
        let times = (end - stanzas.len() as u64..end).map(|number| Timestamp(1000 + number)).collect();
        let backlog = Excerpt { before, end, stanzas: stanzas.iter().copied().cloned().collect(), times, ..Excerpt::default() };
        Some(SessionUpdate { header, handled: Handled { count: end, early: vec![before] }, backlog, questions: [].into() })
    }

    #[test]
    fn a_standby_has_each_session_as_the_last_batch_left_it() {
        let [one, two] = ["1", "2"].map(|id| Outgoing::Stanza(StanzaWriter::new(StanzaName::Iq).attribute("id", id).finish()));
        let copy = Outgoing::Copy("<message/>".into());
        let first = vec![(5, page(Some(header()), 0, 2, &[&one, &two])), (6, page(Some(header()), 0, 1, &[&one]))];
        let mut journal = Journal::default();
        for (number, pages) in [(1, first), (2, vec![(5, page(None, 1, 3, &[&copy])), (6, None)])] {
            let batch = Batch { number, positions: [(1, 10 * number), (2, 99)].into(), pages };
            assert_eq!(decode(&encode(&batch)).as_ref(), Ok(&batch));
            journal.apply(batch);
        }

        let header = SnapshotHeader { shards: [(1, Some(20)), (2, Some(7))].into(), ..header() };
        assert_eq!(journal.snapshot(5).map(SessionUpdate::from), page(Some(header), 1, 3, &[&two, &copy]));
        assert_eq!(journal.snapshot(6), None);
    }

    #[test]
    fn questions_and_their_ends_travel_in_pages() {
        let questions = [(1, None), (2, Some(StanzaWriter::new(StanzaName::Iq).finish()))].into();
        let batch =
            Batch { pages: vec![(5, page(None, 0, 0, &[]).map(|page| SessionUpdate { questions, ..page }))], ..Batch::default() };
        assert_eq!(decode(&encode(&batch)), Ok(batch));
    }

    #[test]
    fn a_stanza_to_many_sessions_travels_once() {
        let long = Outgoing::Whole(vec![b' '; 10_000].into());
        let pages = (0..100).map(|session| (session, page(None, 0, 1, &[&long]))).collect();
        assert!(encode(&Batch { pages, ..Batch::default() }).len() < 13_000);
    }

    #[test]
    fn a_session_that_moves_all_the_time_moves_once_a_second() {
        let mut header = header();
        let mut now = Timestamp(1_000_000);
        for _ in 0..100 {
            now = now.plus(header.count_move(now));
        }
        assert_eq!((header.moves, now.0), (103, 1_000_000 + (100 - MOVES_BURST) * MOVE_EVERY_MS));
    }
}
