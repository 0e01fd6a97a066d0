//! The journal of a node: all that another node needs to go on with its sessions (XEP-0198). The node tells its *keeper* in
//! batches, and writes a stanza to a client when the keeper has it. So a client never has more than the journal.
//!
//! Each batch is of one moment. Its pages have the stanzas of all entries up to its positions, and of no later one. The homes
//! have the rest: see [`crate::Shard::said_to`].

pub mod numbers;
pub mod questions;

use std::collections::BTreeMap;

use conclave_xmpp::backlog::Excerpt;
use conclave_xmpp::{FullJid, Timestamp};

use questions::Questions;

/// The feature level from which sessions go on at other nodes.
pub const SINCE_LEVEL: u32 = 5;

/// A move takes entries in logs, so a session may move once in so many milliseconds in the long run.
const MOVE_EVERY_MS: u64 = 1000;

/// So many moves may follow each other at once.
const MOVES_BURST: u64 = 20;

/// The changes of a node's sessions since its last batch.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Batch {
    /// Higher than in every earlier batch of the same process.
    pub number: u64,
    /// For shards whose edge has gone on: the last entry that it has delivered.
    pub positions: BTreeMap<u16, u64>,
    /// The sessions that have changed, by id; `None` if the node has the session no more.
    pub pages: Vec<(u64, Option<Page>)>,
}

/// The changes of one session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Page {
    /// `None`: as before.
    pub cover: Option<Cover>,
    /// The stanzas from its client.
    pub handled: Handled,
    /// The stanzas to its client.
    pub backlog: Excerpt,
    /// Its IQs to other occupants.
    pub questions: questions::News,
}

/// All that one node gives another of a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Parcel {
    /// Who it is, and where it may sit.
    pub cover: Cover,
    /// The stanzas from its client.
    pub handled: Handled,
    /// The stanzas to its client.
    pub backlog: Excerpt,
    /// Its IQs to other occupants.
    pub questions: Questions,
}

/// What seldom changes in a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cover {
    /// The generation of its account.
    pub generation: u64,
    /// Its full JID.
    pub jid: FullJid,
    /// How often it has gone to another node.
    pub moves: u32,
    /// Seconds for which it waits for its client.
    pub seconds: u32,
    /// The priority of its presence; `None` if it is unavailable.
    pub priority: Option<i8>,
    /// The shard of its account, and those of all rooms that it has asked something. Each has the last entry whose stanzas the
    /// session has; `None` if that is the position of the node.
    pub shards: BTreeMap<u16, Option<u64>>,
    /// When its moves so far would have been over at their pace.
    pub moves_level: Timestamp,
}

/// The stanzas of a client that are handled.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Handled {
    /// So many come before the first one that is not handled.
    pub count: u64,
    /// The later ones, by [`numbers::of_stanza`]. The client sends them again, and nobody must judge them twice.
    pub early: Vec<u64>,
}

impl Cover {
    /// Counts a move. Returns the milliseconds for which the move has to wait, which a wrong clock cannot make long.
    pub fn count_move(&mut self, now: Timestamp) -> u64 {
        let free = now.plus(MOVES_BURST * MOVE_EVERY_MS);
        self.moves += 1;
        self.moves_level = self.moves_level.max(now).min(free).plus(MOVE_EVERY_MS);
        self.moves_level.0.saturating_sub(free.0)
    }
}

impl Parcel {
    /// The parcel of a node whose edges are at these positions.
    pub fn at(mut self, position: impl Fn(u16) -> u64) -> Parcel {
        self.cover.shards.iter_mut().for_each(|(shard, after)| *after = after.or(Some(position(*shard))));
        self
    }
}

impl From<Parcel> for Page {
    fn from(Parcel { cover, handled, backlog, mut questions }: Parcel) -> Page {
        Page { cover: Some(cover), handled, backlog, questions: questions.news(true) }
    }
}

/// The journal of one process, as its keeper has it.
#[derive(Debug, Default)]
pub struct Journal {
    number: u64,
    positions: BTreeMap<u16, u64>,
    parcels: BTreeMap<u64, Parcel>,
}

impl Journal {
    /// Folds the next batch.
    pub fn fold(&mut self, batch: Batch) {
        self.number = batch.number;
        self.positions.extend(batch.positions);
        for (session, page) in batch.pages {
            match (page, self.parcels.get_mut(&session)) {
                (None, _) => drop(self.parcels.remove(&session)),
                (Some(Page { cover, handled, backlog, questions }), Some(parcel)) => {
                    parcel.questions.fold(questions);
                    parcel.handled = handled;
                    parcel.backlog.fold(backlog);
                    if let Some(cover) = cover {
                        parcel.cover = cover;
                    }
                }
                (Some(Page { cover, handled, backlog, questions: news }), None) => {
                    let mut questions = Questions::default();
                    questions.fold(news);
                    self.parcels.extend(cover.map(|cover| (session, Parcel { cover, handled, backlog, questions })));
                }
            }
        }
    }

    /// The number of the last batch.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// A session as the last batch has left it.
    pub fn parcel(&self, session: u64) -> Option<Parcel> {
        Some(self.parcels.get(&session)?.clone().at(|shard| self.positions.get(&shard).copied().unwrap_or(0)))
    }

    /// All sessions, by id.
    pub fn into_parcels(self) -> impl Iterator<Item = (u64, Parcel)> {
        self.parcels.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::backlog::Outgoing;
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;
    use crate::wire::journal::{decode, encode};

    fn cover() -> Cover {
        let (jid, shards) = (FullJid::parse("a@h/r").unwrap(), [(1, None), (2, Some(7))].into());
        Cover { jid, generation: 2, moves: 3, seconds: 300, priority: Some(-1), shards, moves_level: Timestamp(9) }
    }

    fn page(cover: Option<Cover>, before: u64, end: u64, stanzas: &[&Outgoing]) -> Option<Page> {
        let times = (end - stanzas.len() as u64..end).map(|number| Timestamp(1000 + number)).collect();
        let backlog = Excerpt { before, end, stanzas: stanzas.iter().copied().cloned().collect(), times, ..Excerpt::default() };
        Some(Page { cover, handled: Handled { count: end, early: vec![before] }, backlog, questions: [].into() })
    }

    #[test]
    fn a_keeper_has_each_session_as_the_last_batch_left_it() {
        let [one, two] = ["1", "2"].map(|id| Outgoing::Stanza(StanzaWriter::new(StanzaName::Iq).attribute("id", id).finish()));
        let copy = Outgoing::Copy("<message/>".into());
        let first = vec![(5, page(Some(cover()), 0, 2, &[&one, &two])), (6, page(Some(cover()), 0, 1, &[&one]))];
        let mut journal = Journal::default();
        for (number, pages) in [(1, first), (2, vec![(5, page(None, 1, 3, &[&copy])), (6, None)])] {
            let batch = Batch { number, positions: [(1, 10 * number), (2, 99)].into(), pages };
            assert_eq!(decode(&encode(&batch)).as_ref(), Ok(&batch));
            journal.fold(batch);
        }
        let cover = Cover { shards: [(1, Some(20)), (2, Some(7))].into(), ..cover() };
        assert_eq!(journal.parcel(5).map(Page::from), page(Some(cover), 1, 3, &[&two, &copy]));
        assert_eq!(journal.parcel(6), None);
    }

    #[test]
    fn questions_and_their_ends_travel_in_pages() {
        let questions = [(1, None), (2, Some(StanzaWriter::new(StanzaName::Iq).finish()))].into();
        let batch = Batch { pages: vec![(5, page(None, 0, 0, &[]).map(|page| Page { questions, ..page }))], ..Batch::default() };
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
        let (mut cover, mut now) = (cover(), Timestamp(1_000_000));
        for _ in 0..100 {
            now = now.plus(cover.count_move(now));
        }
        assert_eq!((cover.moves, now.0), (103, 1_000_000 + (100 - MOVES_BURST) * MOVE_EVERY_MS));
    }
}
