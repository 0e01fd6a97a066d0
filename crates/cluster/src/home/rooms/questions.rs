//! Tracks open IQs. An IQ between occupants is open from when the home relays it until the reply arrives.
//!
//! The sender gets an error if the addressee leaves, blocks it, or has too many open IQs. Open IQs are not logged, so a failover
//! loses them.

use std::collections::{BTreeMap, VecDeque};

use conclave_muc::RelayedIq;
use conclave_xmpp::{Attachment, BareJid, Encoded, FullJid, IqKind, Session, Stanza};

use super::Rooms;
use crate::delivery::answer::{Answer, HomeReply};
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;

/// The maximum number of unanswered IQs to one session in one room. If another arrives, the sender of the oldest gets an error.
const OPEN_MAX: usize = 64;

/// The IQs between occupants that await a reply, by room and addressee. Empty entries are removed.
#[derive(Debug, Default)]
pub struct RelayedIqs {
    open: BTreeMap<BareJid, BTreeMap<FullJid, VecDeque<Question>>>,
}

/// A relayed IQ that awaits its reply, with the sequence number of the request that carried it.
#[derive(Debug)]
struct Question {
    iq: RelayedIq,
    number: u64,
    /// The attachment of the session that sent the IQ.
    at: Attachment,
}

/// A relayed IQ that was answered or has failed.
#[derive(PartialEq, Debug)]
pub struct Settled {
    /// The session that sent the IQ.
    pub asker: Session,
    /// The attachment of the session that sent the IQ.
    pub at: Attachment,
    /// The number of the request in which `asker` sent the IQ.
    pub number: u64,
    /// The reply to send to `asker`, if any.
    pub reply: Option<Encoded>,
}

impl RelayedIqs {
    /// Records a relayed IQ as open, and returns `(is_new, evicted)`.
    ///
    /// `is_new` is false for a retry, which must not be relayed again. If the addressee already has `OPEN_MAX` open IQs, the
    /// oldest one is dropped and returned as `evicted`.
    pub fn ask(&mut self, room: &BareJid, iq: RelayedIq, number: u64, at: Attachment) -> (bool, Option<Settled>) {
        let of_room = self.open.entry(room.clone()).or_default();
        // Check whether this is a retry of an open IQ, because an IQ `set` must not run twice. Search all sessions of the
        // addressee's account: the room may have routed the first attempt to a different one.
        let of_account = of_room.iter_mut().filter(|(asked, _)| asked.local() == iq.asked.jid.local());
        let mut asked = of_account.flat_map(|(_, open)| open);
        if let Some(same) = asked.find(|question| question.number == number && question.iq.asker.id == iq.asker.id) {
            // Update where the reply goes, because the sender may have resumed its session on another node.
            same.at = at;
            return (false, None);
        }

        let open = of_room.entry(iq.asked.jid.clone()).or_default();
        let oldest = if open.len() >= OPEN_MAX { open.pop_front() } else { None };
        open.push_back(Question { iq, number, at });
        (true, oldest.map(unanswered))
    }

    /// Completes the IQ with this `id`, to which `asked` has replied. Returns `None` if no such IQ is open.
    pub fn answered(&mut self, room: &BareJid, asked: &Session, id: &str) -> Option<Settled> {
        // A client may reuse an id. Each reply completes the oldest IQ with that id.
        let mut is_first = true;
        let is_it =
            |question: &Question| question.iq.asked.id == asked.id && question.iq.id == id && std::mem::take(&mut is_first);
        let Question { iq, number, at } = self.take(room, &asked.jid, is_it).into_iter().next()?;
        Some(Settled { asker: iq.asker, at, number, reply: None })
    }

    /// Fails the open IQs with this `id`, whose prefix is unique to a sender and an addressee.
    fn bounced(&mut self, room: &BareJid, id: &str) -> Vec<Settled> {
        let mut open = self.open.get(room).into_iter().flat_map(BTreeMap::values).flatten();
        let Some(question) = open.find(|question| question.iq.id == id) else { return Vec::new() };

        let asked = question.iq.asked.jid.clone();
        self.take(room, &asked, |question| question.iq.id == id).into_iter().map(unanswered).collect()
    }

    /// Fails the open IQs to every session that matches `is_there`. Call this when IQs to those sessions may have been lost, for
    /// example after an edge reconnects.
    pub fn reconnected(&mut self, is_there: impl Fn(&BareJid, &Session) -> bool) -> Vec<Settled> {
        let rooms: Vec<BareJid> = self.open.keys().cloned().collect();
        rooms.iter().flat_map(|room| self.settle(room, |asked| is_there(room, asked))).collect()
    }

    /// Fails the open IQs to sessions that have left `room` or are detached. `is_there` tells whether a session is still present.
    pub fn changed(&mut self, room: &BareJid, is_there: impl Fn(&Session) -> bool) -> Vec<Settled> {
        self.settle(room, |asked| !is_there(asked))
    }

    fn settle(&mut self, room: &BareJid, is_lost: impl Fn(&Session) -> bool) -> Vec<Settled> {
        let Some(open) = self.open.get(room) else { return Vec::new() };
        let asked: Vec<FullJid> = open.keys().cloned().collect();
        let lost = asked.iter().flat_map(|asked| self.take(room, asked, |question| is_lost(&question.iq.asked)));
        lost.map(unanswered).collect()
    }

    /// Removes and returns the unanswered IQs that are addressed to `asked` and satisfy the predicate `is_so`.
    fn take(&mut self, room: &BareJid, asked: &FullJid, is_so: impl FnMut(&Question) -> bool) -> Vec<Question> {
        let Some(of_room) = self.open.get_mut(room) else { return Vec::new() };
        let Some(open) = of_room.get_mut(asked) else { return Vec::new() };

        let (taken, left) = std::mem::take(open).into_iter().partition::<VecDeque<_>, _>(is_so);
        *open = left;
        if open.is_empty() {
            of_room.remove(asked);
        }
        if of_room.is_empty() {
            self.open.remove(room);
        }
        taken.into()
    }
}

/// The id of the relayed IQ, if `stanza` is its bounce. Only a node can send in the name of the MUC service.
pub(super) fn bounced_iq<'a>(room: &BareJid, stanza: &'a Stanza, sender: &Session) -> Option<&'a str> {
    let Stanza::Iq(iq) = stanza else { return None };
    let is_from_service = sender.jid.local().is_none() && sender.jid.domain() == room.domain();
    iq.head.id.as_deref().filter(|_| is_from_service && iq.kind == IqKind::Error)
}

impl Rooms {
    /// Fails an IQ that the addressee's node has not delivered.
    pub(super) fn fail_bounced_iq(&mut self, home: &mut HomeContext, room: &BareJid, id: &str) {
        let settled = self.questions.bounced(room, id);
        self.settle(home, settled);
    }

    /// Fails the open IQs to `session`.
    pub fn fail_iqs_to(&mut self, home: &mut HomeContext, session: &Session) {
        let settled = self.questions.reconnected(|_, asked| asked == session);
        self.settle(home, settled);
    }

    /// Fails the open IQs to all sessions on `node`.
    pub fn fail_iqs_to_node(&mut self, home: &mut HomeContext, node: u32) {
        let is_on_node = |room: &BareJid, session: &Session| {
            let seat = home.shard.seating.get(room).and_then(|seats| seats.get(session));
            seat.is_some_and(|at| at.node() == node)
        };
        let settled = self.questions.reconnected(is_on_node);
        self.settle(home, settled);
    }

    /// Fails the open IQs to the sessions that have left `room`, or are detached.
    pub(super) fn fail_iqs_to_departed(&mut self, home: &mut HomeContext, room: &BareJid) {
        let is_there =
            |asked: &Session| home.shard.room(room).and_then(|room| room.seat(asked)).is_some_and(|seat| seat.detached.is_none());
        let settled = self.questions.changed(room, is_there);
        self.settle(home, settled);
    }

    /// Queues the answers for finished IQs between occupants. An IQ is finished when its reply arrives or when it fails. The edge
    /// drops duplicate answers.
    pub(super) fn settle(&mut self, home: &mut HomeContext, settled: impl IntoIterator<Item = Settled>) {
        for Settled { asker, at, number, reply } in settled {
            let answer = Answer { session: asker.id, number, verdict: reply.map_or(HomeReply::Done, HomeReply::Reply) };
            let unlogged = Unlogged { answers: vec![(answer, at)], ..Unlogged::default() };
            home.queue(unlogged);
        }
        home.begin_barrier();
    }
}

fn unanswered(question: Question) -> Settled {
    let Question { iq, number, at } = question;
    Settled { asker: iq.asker, at, number, reply: iq.unanswered }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    fn question(number: usize) -> RelayedIq {
        let session = |jid: &str| Session { jid: FullJid::parse(jid).unwrap(), id: 1 };
        let stanza = |id: &str| StanzaWriter::new(StanzaName::Iq).attribute("id", id).finish();
        let id = number.to_string();
        let unanswered = Some(stanza(&id));
        RelayedIq { asker: session("a@h/1"), asked: session("b@h/1"), stanza: stanza(&id), id, unanswered, sender: Vec::new() }
    }

    const AT: Attachment = Attachment(1 << 32 | 1);

    #[test]
    fn every_question_is_answered_once() {
        let mut questions = RelayedIqs::default();
        let room = BareJid::parse("r@c").unwrap();
        let asked = question(0).asked;
        let given_up = |number: usize| unanswered(Question { iq: question(number), number: number as u64, at: AT });
        assert!((0..OPEN_MAX).all(|number| questions.ask(&room, question(number), number as u64, AT) == (true, None)));
        assert_eq!(questions.answered(&room, &asked, "1").unwrap().number, 1);
        assert_eq!(questions.answered(&room, &asked, "1"), None);
        assert_eq!(questions.ask(&room, question(100), 100, AT), (true, None));
        assert_eq!(questions.ask(&room, question(100), 100, AT), (false, None), "repeated");
        assert_eq!(questions.ask(&room, question(101), 101, AT), (true, Some(given_up(0))), "the oldest is given up");
        assert_eq!(questions.changed(&BareJid::parse("s@c").unwrap(), |_| false), [], "of another room");
        assert_eq!(questions.changed(&room, |session| *session == asked), [], "it is still there");

        let left = questions.changed(&room, |_| false);
        assert_eq!(left.len(), OPEN_MAX);
        assert!(!left.contains(&given_up(1)), "what was answered is not answered again");
        assert_eq!(questions.changed(&room, |_| false), []);
        assert!(questions.open.is_empty());
    }

    #[test]
    fn two_questions_with_one_id_have_an_answer_each() {
        let mut questions = RelayedIqs::default();
        let room = BareJid::parse("r@c").unwrap();
        let asked = question(0).asked;
        (1..=2).for_each(|number| drop(questions.ask(&room, question(7), number, AT)));
        let answered = [(); 3].map(|()| questions.answered(&room, &asked, "7").map(|settled| settled.number));
        assert_eq!(answered, [Some(1), Some(2), None]);
    }

    #[test]
    fn a_repeat_does_not_go_to_a_second_session_of_the_account() {
        let mut questions = RelayedIqs::default();
        let room = BareJid::parse("r@c").unwrap();
        let other = Session { jid: FullJid::parse("b@h/2").unwrap(), id: 2 };
        assert_eq!(questions.ask(&room, question(3), 3, AT), (true, None));
        assert_eq!(questions.ask(&room, RelayedIq { asked: other, ..question(3) }, 3, AT), (false, None));
        assert_eq!(questions.changed(&room, |_| false).len(), 1);
    }

    #[test]
    fn a_new_connection_settles_what_the_old_one_may_have_lost() {
        let mut questions = RelayedIqs::default();
        let room = BareJid::parse("r@c").unwrap();
        let asked = question(0).asked;
        questions.ask(&room, question(3), 3, AT);
        assert_eq!(questions.reconnected(|_, _| false), []);

        let settled = questions.reconnected(|_, session| *session == asked);
        assert!(matches!(&settled[..], [Settled { number: 3, reply: Some(_), .. }]), "{settled:?}");
        assert_eq!(questions.answered(&room, &asked, "3"), None);
    }
}
