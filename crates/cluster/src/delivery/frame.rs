//! Frames carry committed entries and answers from the home to the edges.

use conclave_accounts::{BoundSession, Delivery, Profile, Replaced};
use conclave_meta::Incarnation;
use conclave_muc::{Audience, Effect, Origin, SeatChange, Seated, Seats, StanzaList, View, What};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Attachment, BareJid, Encoded, Session, Timestamp};

use crate::delivery::answer::{Answer, HomeReply};
use crate::delivery::view_set::ViewSet;

/// The effects of one log entry or one reply, addressed to the sessions of some edges.
///
/// This is the unencoded form, which shares memory with the rooms. Every replica keeps it in its ring, and encodes it only for
/// sending.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Frame {
    /// The log index of the frame's entry; `None` if the frame has only answers and stanzas that are not logged.
    pub index: Option<u64>,
    /// When the home decided the entry; zero if nothing is logged.
    pub time: Timestamp,
    /// The frame's effects, grouped by room, in the order in which the edge sends them.
    pub sections: Vec<Section>,
    /// Stanzas and notices for single sessions, outside of rooms.
    pub direct: Vec<Direct>,
    /// The answers to requests.
    pub answers: Vec<Answer>,
    /// The node that loses all its seats with this entry, if any. This happens when its edge has missed frames that no replica
    /// has any more. The edge then starts over without seats.
    pub unseated: Option<Incarnation>,
    /// The sessions that lose a seat by a failure of the cluster: their grace period has ended, or their edge has missed frames.
    pub seats_lost: Vec<Session>,
    /// The attachments of the sessions that receive a private message.
    pub whispered: Vec<Attachment>,
    /// The nodes whose edges need this frame, ascending.
    pub nodes: Vec<u32>,
}

/// The session that made a request, and its attachment.
pub type Asker<'a> = (&'a Session, Attachment);

/// The part of a frame that concerns one room.
#[derive(Clone, PartialEq, Debug)]
pub struct Section {
    /// The JID of the room in which the effects happen.
    pub room: BareJid,
    /// The effects, in the order of sending.
    pub effects: Vec<Routed>,
    /// The room's seats before `effects` are applied; `None` if no effect changes a seat.
    pub before: Option<Seated>,
}

/// An effect, with the routing information that was valid when its entry was applied.
#[derive(Clone, PartialEq, Debug)]
pub struct Routed {
    /// The seat change to apply, or the stanza to deliver.
    pub effect: Effect,
    /// The views of the stanza that its receivers need.
    pub views: ViewSet,
    /// The receiver's node, if the stanza is for one session only.
    pub only: Option<u32>,
}

/// A stanza or a notice for one session, outside of rooms.
#[derive(Clone, PartialEq, Debug)]
pub enum Direct {
    /// A complete stanza, including its `to` attribute.
    Stanza {
        /// The session that receives the stanza.
        session: Session,
        /// The id of the node that has the receiving session.
        node: u32,
        /// The stanza's XML.
        bytes: Vec<u8>,
    },
    /// A stanza from the log of the receivers' accounts.
    Spliced(Spliced),
    /// The profile of this session's account.
    Profile(Session, Profile),
    /// A newer session holds the full JID of this session (RFC 6120 §7.7.2.2).
    Replaced(Session),
    /// An administrator ends this session.
    Ended(Session),
    /// This session holds pending messages. Its edge reports when the client has taken all up to this frame.
    HoldsPending(Session),
    /// The session has moved to another node.
    Moved {
        /// The session that has moved to another node.
        session: Session,
        /// How many times the session has moved between nodes.
        moves: u32,
    },
}

/// One stanza for several sessions, whose edges splice in its `to`. Each session gets it, or ends.
#[derive(Clone, PartialEq, Debug)]
pub struct Spliced {
    /// The receivers, each with the id of its node or [`Direct::NO_NODE`].
    pub to: Vec<(Session, u32)>,
    /// How the stanza is addressed.
    pub delivery: Delivery,
    /// The stanza.
    pub stanza: Encoded,
}

impl Spliced {
    /// The stanza as `receiver` gets it.
    pub fn for_session(&self, receiver: &Session) -> Outgoing {
        let whole = |to: &str| self.stanza.for_receiver(to).into();
        match &self.delivery {
            Delivery::Session | Delivery::Reply => Outgoing::Stanza(self.stanza.clone()),
            Delivery::Account => Outgoing::Copy(whole(receiver.jid.to_bare().as_str())),
            Delivery::Archived { to, is_copy: true } => Outgoing::Copy(whole(to.as_str())),
            Delivery::Archived { to, .. } | Delivery::Refusable(to) => Outgoing::Whole(whole(to.as_str())),
        }
    }

    /// Whether `session` is among the receivers.
    pub fn is_for(&self, session: &Session) -> bool {
        self.to.iter().any(|(to, _)| to.id == session.id)
    }
}

impl Direct {
    /// The placeholder node id for a stanza to a detached session. Real node ids start at 1.
    ///
    /// The stanza may still be delivered, because the session's node may have been wrongly declared dead.
    pub const NO_NODE: u32 = 0;

    /// Whether `all` holds copies of one stanza for several sessions of an account.
    pub fn are_copies(all: &[Direct]) -> bool {
        matches!(all, [Direct::Stanza { session: one, .. }, Direct::Stanza { session: other, .. }, ..] if one != other)
    }
}

impl Frame {
    /// An empty frame for an entry.
    pub fn of_entry(index: u64, time: Timestamp) -> Frame {
        Frame { index: Some(index), time, ..Frame::default() }
    }

    /// Adds the effects that an entry has in `room`, and applies their seat changes to `seats`. The receivers of each stanza are
    /// looked up in `seats`. `asker` is the session that requested the change; it can receive replies without a seat.
    pub fn add(
        &mut self,
        room: BareJid,
        effects: Vec<Effect>,
        (before, seats): (Option<Seated>, &mut Seats<Attachment>),
        asker: Option<Asker<'_>>,
    ) {
        let before = before.filter(|_| effects.iter().any(|effect| matches!(effect, Effect::Seat(_))));
        let routed = effects.into_iter().map(|effect| match &effect {
            Effect::Seat(change) => {
                self.apply(change, seats);
                Routed { effect, views: ViewSet::default(), only: None }
            }
            Effect::List { .. } | Effect::Send { .. } => self.route(effect, seats, asker),
        });
        let effects: Vec<Routed> = routed.collect();
        if !effects.is_empty() {
            self.sections.push(Section { room, effects, before });
        }
    }

    /// Adds stanzas that are sent in a room without being logged. They change no seat.
    pub fn add_soft(&mut self, room: BareJid, effects: Vec<Effect>, seats: Option<&Seats<Attachment>>, asker: Option<Asker<'_>>) {
        let none = Seats::default();
        let seats = seats.unwrap_or(&none);
        let effects: Vec<Routed> = effects.into_iter().map(|effect| self.route(effect, seats, asker)).collect();
        if !effects.is_empty() {
            self.sections.push(Section { room, effects, before: None });
        }
    }

    fn route(&mut self, effect: Effect, seats: &Seats<Attachment>, asker: Option<Asker<'_>>) -> Routed {
        let (mut views, mut only) = (ViewSet::default(), None);
        if let Effect::Send { to, what } = &effect {
            let single = matches!(to, Audience::Session(_));
            let mut receive = |attachment: Attachment, view: View| {
                self.concern(attachment);
                if matches!(what, What::Private { .. }) {
                    self.whispered.push(attachment);
                }
                views.insert(view);
                only = single.then_some(Incarnation::of(attachment).node);
            };
            seats.each_attachment(to, what.shown_nick(), &mut receive);
            if let (Audience::Session(session), Some((asker, attachment))) = (to, asker)
                && asker == session
                && seats.get(session).is_none()
            {
                receive(attachment, View::Plain);
            }
            if !what.differs_by_view() {
                views = ViewSet::only(View::Plain);
            }
        }
        if let Effect::List { to, .. } = &effect {
            seats.each_attachment(&Audience::Session(to.clone()), None, |attachment, view| {
                self.concern(attachment);
                (views, only) = (ViewSet::only(view), Some(attachment.node()));
            });
        }
        Routed { effect, views, only }
    }

    /// Adds the answer to a request.
    pub fn answer(&mut self, session: u64, number: u64, verdict: HomeReply, attachment: Attachment) {
        self.answers.push(Answer { session, number, verdict });
        self.concern(attachment);
    }

    /// Adds the answer `Done` for `origin`, the request that caused a log entry.
    pub fn answer_origin(&mut self, origin: &Origin) {
        self.answer(origin.session.id, origin.number, HomeReply::Done, origin.attachment);
    }

    /// Records that the edge on the attachment's node needs this frame.
    pub fn concern(&mut self, attachment: Attachment) {
        let node = Incarnation::of(attachment).node;
        if let Err(at) = self.nodes.binary_search(&node) {
            self.nodes.insert(at, node);
        }
    }

    /// Records that `bound` gets a stanza of this frame, and returns the node that must deliver it.
    ///
    /// A detached session gets the stanza from the ring when it resumes. Until then, no node must deliver it. The session's former
    /// node may have restarted and forgotten the session, and would then bounce the stanza.
    pub(crate) fn node_for(&mut self, bound: &BoundSession) -> u32 {
        self.concern(bound.attachment);
        if bound.is_detached() { Direct::NO_NODE } else { bound.attachment.node() }
    }

    pub(crate) fn spliced(&self) -> impl Iterator<Item = &Spliced> {
        self.direct.iter().filter_map(|direct| if let Direct::Spliced(spliced) = direct { Some(spliced) } else { None })
    }

    pub(crate) fn tell_replaced(&mut self, replaced: Vec<Replaced>) {
        for Replaced { session, attachment } in replaced {
            self.concern(attachment);
            self.direct.push(Direct::Replaced(session));
        }
    }

    /// Whether the edge on `node` needs this frame.
    pub fn concerns(&self, node: u32) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    /// The approximate memory that the frame holds, in bytes. This includes data shared with the room, because the frame may keep
    /// that data alive after the room has dropped it. The messages and presences of lists are left out, because
    /// many frames share them. The frames that added them count them.
    pub fn weight(&self) -> usize {
        let effects = self.sections.iter().flat_map(|section| &section.effects);
        let effects: usize = effects.map(|routed| EFFECT_BYTES + said(&routed.effect)).sum();
        let direct = |direct: &Direct| match direct {
            Direct::Stanza { bytes, .. } => EFFECT_BYTES + bytes.len(),
            Direct::Spliced(spliced) => size_of::<Direct>() + spliced.stanza.rest.len() + size_of_val(&spliced.to[..]),
            Direct::Profile(_, profile) => EFFECT_BYTES + profile.rooms.as_ref().map_or(0, |rooms| rooms.bytes()),
            Direct::Replaced(_) | Direct::Ended(_) | Direct::HoldsPending(_) | Direct::Moved { .. } => EFFECT_BYTES,
        };
        // The sessions of an account share one blocklist.
        let blocklist = self.direct.iter().find_map(|direct| match direct {
            Direct::Profile(_, profile) => Some(size_of_val(profile.blocklist.entries())),
            _ => None,
        });
        size_of::<Frame>() + effects + blocklist.unwrap_or(0) + self.direct.iter().map(direct).sum::<usize>()
    }

    /// What the frame's lists add to its weight when it is encoded for an edge.
    pub(crate) fn weight_of_lists(&self) -> usize {
        let weight = |routed: &Routed| match &routed.effect {
            Effect::List { list: StanzaList::Occupants(list), .. } => LISTED_BYTES * list.occupants(),
            Effect::List { list: StanzaList::History(messages), .. } => {
                messages.iter().map(|message| EFFECT_BYTES + message.content.as_str().len()).sum()
            }
            Effect::Send { .. } | Effect::Seat(_) => 0,
        };
        self.sections.iter().flat_map(|section| &section.effects).map(weight).sum()
    }

    fn apply(&mut self, change: &SeatChange, seats: &mut Seats<Attachment>) {
        match change {
            SeatChange::Taken { session, attachment, .. } => {
                // If the full JID has moved to another node, the edge on its former node needs the frame too, to drop the seat.
                if let Some(former) = seats.find(&session.jid) {
                    self.concern(*former);
                }
                self.concern(*attachment);
                seats.apply(change, |_| Some(*attachment));
            }
            SeatChange::Left(jid) => {
                if let Some(attachment) = seats.find(jid) {
                    self.concern(*attachment);
                }
                seats.apply(change, |_| None);
            }
            // Every join repeats this for the newcomer's edge, which gets the frame anyway.
            SeatChange::RealJidsForAll(shown) if *shown == seats.shows_jids_to_all() => {}
            SeatChange::Moderator(..) | SeatChange::RealJidsForAll(_) => {
                seats.each_attachment(&Audience::Everyone, None, |attachment, _| self.concern(attachment));
                seats.apply(change, |_| None);
            }
        }
    }
}

/// The size of the client-supplied content of an effect, in bytes.
fn said(effect: &Effect) -> usize {
    match effect {
        Effect::Send { what: What::Message { message, .. }, .. } => message.content.as_str().len(),
        Effect::Send { what: What::Private { private, .. }, .. } => private.content.as_str().len(),
        Effect::Send { what: What::Presence(shown), .. } => shown.presence.as_str().len(),
        Effect::Send { what: What::Stanza(stanza) | What::Relayed { stanza, .. }, .. } => stanza.rest.len(),
        Effect::List { list: StanzaList::History(messages), .. } => size_of_val(&**messages),
        Effect::List { list: StanzaList::Occupants(list), .. } => size_of::<BareJid>() * list.wearers(),
        Effect::Send { .. } | Effect::Seat(_) => 0,
    }
}

/// What each line of an occupant list weighs; its bytes are cached. An edge can catch up with the lists of 1,000 joins to one room.
const LISTED_BYTES: usize = 16;

/// The estimated size of an effect without its client-supplied content.
const EFFECT_BYTES: usize = 512;
