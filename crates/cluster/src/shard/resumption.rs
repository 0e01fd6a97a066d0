//! Resumes a session on another node (XEP-0198): its seats and its resource move, and the ring supplies the stanzas that it
//! missed.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::SessionChange;
use conclave_muc::{Audience, Change, Effect, Entry, Room, SeatChange, Seated, Seats, View};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Attachment, BareJid, Session, TieBreaker};

use super::repeats::Holder;
use super::{AppliedEntry, Shard};
use crate::delivery::answer::Replayed;
use crate::delivery::frame::{Direct, Frame, Routed};
use crate::planted::{self, Bug};

/// The maximum size of the stanzas that one session catches up on. They travel in one message between nodes, which may have 64 MiB.
const REPLAY_BYTES_MAX: usize = 32 * 1024 * 1024;

impl Shard {
    pub(super) fn apply_resumed(
        &mut self,
        session: &Session,
        (attachment, moves): (Attachment, u32),
        index: u64,
        frame: &mut Frame,
        applied: &mut AppliedEntry,
    ) {
        self.repeats.note_holder(session.id, Holder { node: attachment.node(), moves }, index, self.time);
        self.dirty.repeats.insert(session.id);
        for room in self.rooms_by_session.get(&session.jid).cloned().unwrap_or_default() {
            let change = Change::Reattach { session: session.clone(), attachment };
            let entry =
                Entry { index, time: self.time, origin: None, notes_use: true, archives: false, dates_members: false, change };
            self.apply_room(&room, &entry, frame, applied);
        }
        if let Some(former) = self.sessions.get(session) {
            frame.concern(former.attachment);
            frame.direct.push(Direct::Moved { session: session.clone(), moves });
        }
        for change in resumed(session, attachment, moves) {
            self.apply_session(&change, frame);
        }
        self.send_profile(session, frame);

        if self.sessions.holds_pending(session) {
            frame.concern(attachment);
            frame.direct.push(Direct::HoldsPending(session.clone()));
        }
    }

    /// Forgets the old requests of moved sessions that have ended.
    pub(super) fn review_lasting_requests(&mut self) {
        for session in self.repeats.take_renewed() {
            if self.node_of(&session).is_some() && !planted::is(Bug::SleepersForgotten) {
                self.dirty.repeats.insert(session.id);
            } else {
                self.repeats.remove(session.id);
            }
        }
    }

    /// The id of the node that has `session`.
    pub(crate) fn node_of(&self, session: &Session) -> Option<u32> {
        self.attachment_of(session).map(Attachment::node)
    }

    /// The incarnation that has `session`, according to the session's seats or its binding in this shard.
    pub(crate) fn attachment_of(&self, session: &Session) -> Option<Attachment> {
        let mut rooms = self.rooms_by_session.get(&session.jid).into_iter().flatten();
        let seat = rooms.find_map(|room| self.seating.get(room)?.get(session).copied());
        seat.or_else(|| Some(self.sessions.get(session)?.attachment))
    }

    /// Rebuilds from the ring the stanzas that `session` was sent after log index `after`, on any node. Each stanza gets a
    /// `<delay/>` with the time of its entry. Returns `None` if the ring does not reach back to `after`, if the stanzas are too
    /// many, or if the session has lost a seat meanwhile.
    pub fn said_to(&self, session: &Session, after: u64) -> Option<Vec<Outgoing>> {
        Some(self.replay(session, after, true)?.into_iter().map(|replayed| replayed.stanza).collect())
    }

    /// Like `said_to`. A session without a client is the gateway's. It gets status 333 for a lost seat. Its stanzas get no
    /// `<delay/>`: bots ignore a delayed message as history, and a takeover lasts only seconds.
    pub(crate) fn replay(&self, session: &Session, after: u64, has_client: bool) -> Option<Vec<Replayed>> {
        if !self.ring.covers(session, after) {
            return None;
        }
        let mut frames: Vec<&Frame> = self.ring.of_receiver(&session.jid, after).collect();
        if has_client && frames.iter().any(|frame| frame.seats_lost.contains(session)) {
            return None;
        }

        let mut own: BTreeSet<&BareJid> = self.rooms_by_session.get(&session.jid).into_iter().flatten().collect();
        let named = frames.iter().flat_map(|frame| &frame.sections);
        own.extend(
            named.filter(|section| section.effects.iter().any(|routed| names(session, routed))).map(|section| &section.room),
        );
        frames.extend(own.iter().flat_map(|room| self.ring.of_receiver(room, after)));
        frames.sort_by_key(|frame| frame.index);
        frames.dedup_by_key(|frame| frame.index);
        // Find each room's seats as of index `after`. When a frame changes the seats, `section.before` holds the old ones. So the
        // room's earliest such frame has the answer.
        let mut first: BTreeMap<&BareJid, &Seated> = BTreeMap::new();
        for section in frames.iter().flat_map(|frame| &frame.sections).filter(|section| own.contains(&section.room)) {
            if let Some(before) = &section.before {
                first.entry(&section.room).or_insert(before);
            }
        }
        let (mut rooms, mut said) = (BTreeMap::<&BareJid, Seats<()>>::new(), Vec::new());
        let mut bytes_left = REPLAY_BYTES_MAX;
        let mut ties = TieBreaker::default();
        for frame in frames {
            let earlier = said.len();
            for section in frame.sections.iter().filter(|section| own.contains(&section.room)) {
                let seats = rooms.entry(&section.room).or_insert_with(|| match first.get(&section.room) {
                    Some(before) => seat_of(session, before),
                    None => seat_of(session, &self.at(&section.room).seated()),
                });
                section.effects.iter().for_each(|routed| follow(session, seats, routed, &mut said));
            }
            let whole = if Direct::are_copies(&frame.direct) { Outgoing::Copy } else { Outgoing::Whole };
            said.extend(frame.direct.iter().filter_map(|direct| match direct {
                Direct::Stanza { session: to, bytes, .. } if to == session => Some(Replayed::from(whole(bytes.clone().into()))),
                Direct::Spliced(spliced) if spliced.is_for(session) => Some(spliced.for_session(session).into()),
                _ => None,
            }));
            for Replayed { stanza, .. } in &mut said[earlier..] {
                if has_client && let Some(delayed) = stanza.delayed(session.jid.domain(), ties.stamp(frame.time)) {
                    *stanza = delayed;
                }
                bytes_left = bytes_left.checked_sub(stanza.len_with(0))?;
            }
        }
        Some(said)
    }
}

/// The sessions that `change` has removed from a room without anybody's wish. `before` and `after` are the room's states.
pub(super) fn seats_lost(before: &Room, after: &Room, change: &Change) -> Vec<Session> {
    let mut sessions = match change {
        Change::Expire { session, .. } => vec![session.clone()],
        Change::Lost { .. } => before.seats().map(|(_, seat)| seat.session.clone()).collect(),
        _ => Vec::new(),
    };

    sessions.retain(|session| before.seat(session).is_some() && after.seat(session).is_none());
    sessions
}

/// The changes to an account's bound sessions when `session` is resumed on another node.
pub(crate) fn resumed(session: &Session, attachment: Attachment, moves: u32) -> [SessionChange; 2] {
    [
        SessionChange::Moved { session: session.clone(), attachment },
        SessionChange::Resumable { session: session.clone(), moves, revision: 0 },
    ]
}

/// Whether an effect shows that the session had to do with a room in which it has no seat now.
fn names(session: &Session, routed: &Routed) -> bool {
    match &routed.effect {
        Effect::Seat(SeatChange::Left(jid)) => *jid == session.jid,
        Effect::Send { to: Audience::Session(to), .. } => to.id == session.id,
        _ => false,
    }
}

/// A copy of a room's seats that has only the seat of `session`, if there is one.
fn seat_of(session: &Session, seated: &Seated) -> Seats<()> {
    let mut seats = Seats::default();
    for effect in seated.seat_of(session) {
        if let Effect::Seat(change) = effect {
            seats.apply(&change, |_| Some(()));
        }
    }
    seats
}

/// Replays an effect for one session, as an edge would. Updates the session's seat in `seats`, and adds the stanzas for the
/// session to `said`.
fn follow(session: &Session, seats: &mut Seats<()>, routed: &Routed, said: &mut Vec<Replayed>) {
    match &routed.effect {
        Effect::Seat(change) => seats.apply(change, |taken| (taken == session).then_some(())),
        Effect::Send { to: Audience::Session(to), what } if to == session && seats.get(session).is_none() => {
            said.extend(routed.only.map(|_| Replayed::from(Outgoing::Stanza(what.encode(View::Plain)))));
        }
        Effect::List { to, list } => seats.each(&Audience::Session(to.clone()), None, |(), view| {
            said.extend(list.stanzas(view).map(Outgoing::Stanza).map(Replayed::from))
        }),
        Effect::Send { to, what } => seats.each(to, what.shown_nick(), |(), view| {
            said.push(Replayed { stanza: Outgoing::Stanza(what.encode(view)), sender: what.sender().to_vec() })
        }),
    }
}
