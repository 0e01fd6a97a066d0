//! What the home sends to edges, in three stages. A [`Frame`] holds the effects of an entry on sessions. An [`EncodedFrame`] has
//! the stanzas encoded as XML, once for each view that a receiver needs. A [`SharedFrame`] adds the bytes of the whole frame,
//! encoded once for all other nodes.

pub mod answer;
pub mod frame;
pub mod pairs;
pub mod request;
pub mod room_list;
pub mod teams;
pub mod trash;
pub mod view_set;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use conclave_accounts::Delivery;
use conclave_meta::Incarnation;
use conclave_muc::{Audience, Effect, SeatChange, View, What};
use conclave_xmpp::{BareJid, Encoded, Jid, Nick, Session, StanzaName, Timestamp};

use crate::delivery::answer::Answer;
use crate::delivery::frame::{Direct, Frame, Routed};
use crate::delivery::view_set::ViewSet;
use crate::wire::delivery::encode_frame;

/// A frame with encoded stanzas. The edge applies it to its seats, and sends the stanzas to its sessions.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EncodedFrame {
    /// The log index of the frame's entry; `None` for answers and stanzas that are not logged.
    pub index: Option<u64>,
    /// When the home decided the frame's entry; zero if the frame has no log entry.
    pub time: Timestamp,
    /// Pairs of a room and its events, in the order in which the edge must send them.
    pub sections: Vec<(BareJid, Vec<RoomEvent>)>,
    /// Stanzas and notifications that go directly to one session, not through a room.
    pub direct: Vec<Direct>,
    /// The home's answers to the requests of sessions.
    pub answers: Vec<Answer>,
    /// Set if this frame's entry removes all seats of one node incarnation. The home does that when the node's edge has
    /// permanently missed frames.
    pub unseated: Option<Incarnation>,
    /// See [`Frame::seats_lost`].
    pub seats_lost: Vec<Session>,
}

/// A frame for several edges. It is encoded once if all edges get the same bytes.
#[derive(Debug)]
pub struct SharedFrame {
    /// The frame, with its stanzas encoded as XML.
    pub encoded: EncodedFrame,
    bytes: OnceLock<Bytes>,
}

impl SharedFrame {
    /// Prepares a frame for sending.
    pub fn new(encoded: EncodedFrame) -> Arc<SharedFrame> {
        Arc::new(SharedFrame { encoded, bytes: OnceLock::new() })
    }

    /// Returns this frame as `node` needs it: stanzas for single sessions on other nodes are removed. Such stanzas can be large,
    /// like the history sent on a join. Otherwise they would occupy memory in a slow edge's queue, without counting against any
    /// limit.
    pub fn narrowed_to(self: &Arc<Self>, node: u32) -> Arc<SharedFrame> {
        let is_foreign = |part: &RoomEvent| matches!(part, RoomEvent::Send { only: Some(only), .. } if *only != node);
        let EncodedFrame { index, time, sections, direct, answers, unseated, seats_lost } = &self.encoded;
        if !sections.iter().any(|(_, parts)| parts.iter().any(is_foreign)) {
            return self.clone();
        }
        let own = |parts: &[RoomEvent]| parts.iter().filter(|part| !is_foreign(part)).cloned().collect();
        let sections = sections.iter().map(|(room, parts)| (room.clone(), own(parts))).collect();
        SharedFrame::new(EncodedFrame {
            index: *index,
            time: *time,
            sections,
            direct: direct.clone(),
            answers: answers.clone(),
            unseated: *unseated,
            seats_lost: seats_lost.clone(),
        })
    }

    /// The encoded frame for the edge on `node`.
    pub fn for_node(&self, node: u32) -> Bytes {
        if self.encoded.is_for_all() {
            return self.bytes.get_or_init(|| encode_frame(&self.encoded, None).into()).clone();
        }
        encode_frame(&self.encoded, Some(node)).into()
    }
}

impl PartialEq for SharedFrame {
    fn eq(&self, other: &SharedFrame) -> bool {
        self.encoded == other.encoded
    }
}

/// An event in a room.
#[derive(Clone, PartialEq, Debug)]
pub enum RoomEvent {
    /// A change of the room's seats.
    Seat(SeatChange),
    /// The room sends a stanza.
    Send {
        /// The sessions that receive the stanza.
        to: Audience,
        /// The nick that the stanza is about. The sessions of that nick get the view [`View::Own`].
        shown_nick: Option<Nick>,
        /// The stanza, encoded once for each view that a receiver needs.
        views: Views,
        /// The receiver's node, if the stanza is for one session only.
        only: Option<u32>,
        /// See [`What::sender`].
        sender: Vec<Jid>,
    },
}

impl RoomEvent {
    pub(crate) fn is_message(&self) -> bool {
        matches!(self, RoomEvent::Send { views: Views::Same(stanza), .. } if stanza.name == StanzaName::Message)
    }
}

/// A stanza, encoded once for each view that a receiver needs.
#[derive(Clone, PartialEq, Debug)]
pub enum Views {
    /// The stanza is the same in all views.
    Same(Encoded),
    /// One slot for each [`View`]; `None` if no receiver has this view.
    Each([Option<Encoded>; 3]),
}

impl Views {
    /// The stanza in this view; `None` if the home did not encode the view because no receiver needed it.
    pub fn get(&self, view: View) -> Option<&Encoded> {
        match self {
            Views::Same(encoded) => Some(encoded),
            Views::Each(views) => views[view as usize].as_ref(),
        }
    }

    /// Returns the first encoded view. Use it for a stanza with one receiver, for which the home encodes only one view.
    pub fn single(&self) -> Option<&Encoded> {
        match self {
            Views::Same(encoded) => Some(encoded),
            Views::Each(views) => views.iter().flatten().next(),
        }
    }

    fn of(what: &What, needed: ViewSet) -> Views {
        if !what.differs_by_view() {
            return Views::Same(what.encode(View::Plain));
        }
        let mut views = [const { None }; 3];
        needed.iter().for_each(|view| views[view as usize] = Some(what.encode(view)));
        Views::Each(views)
    }
}

impl EncodedFrame {
    /// Encodes the stanzas of `frame` as XML.
    pub fn of(frame: &Frame) -> EncodedFrame {
        let sections = frame.sections.iter().map(|section| (section.room.clone(), events(&section.effects)));
        EncodedFrame {
            index: frame.index,
            time: frame.time,
            sections: sections.collect(),
            direct: frame.direct.clone(),
            answers: frame.answers.clone(),
            unseated: frame.unseated,
            seats_lost: frame.seats_lost.clone(),
        }
    }

    /// Whether this frame is logged and holds a private message or a direct stanza between users. If an edge's node crashes, the
    /// home bounces all such stanzas that the edge has not acknowledged. So the edge acknowledges these frames at once.
    pub fn is_for_one(&self) -> bool {
        let whisper = |part: &RoomEvent| matches!(part, RoomEvent::Send { to: Audience::Occupant(_), views: Views::Same(stanza), .. } if stanza.name == StanzaName::Message);
        // An entry has one message, or only pending ones. The home ignores the bounce of a pending message.
        let is_pending = self.direct.iter().any(|direct| matches!(direct, Direct::HoldsPending(_)));
        let may_bounce = |direct: &Direct| match direct {
            Direct::Spliced(spliced) => matches!(spliced.delivery, Delivery::Archived { .. }) && !is_pending,
            Direct::HoldsPending(_) => false,
            _ => true,
        };
        self.index.is_some()
            && (self.direct.iter().any(may_bounce) || self.sections.iter().any(|(_, parts)| parts.iter().any(whisper)))
    }

    /// Whether this frame serializes to the same bytes for every edge.
    pub fn is_for_all(&self) -> bool {
        let single = |part: &RoomEvent| matches!(part, RoomEvent::Send { only: Some(_), .. });
        !self.sections.iter().any(|(_, parts)| parts.iter().any(single))
    }
}

fn events(effects: &[Routed]) -> Vec<RoomEvent> {
    let mut events = Vec::with_capacity(effects.len());
    for &Routed { ref effect, views, only } in effects {
        match effect {
            Effect::Seat(change) => events.push(RoomEvent::Seat(change.clone())),
            Effect::Send { to, what } => events.push(RoomEvent::Send {
                to: to.clone(),
                shown_nick: what.shown_nick().cloned(),
                views: Views::of(what, views),
                only,
                sender: what.sender().to_vec(),
            }),
            Effect::List { to, list } => {
                let send = |stanza| RoomEvent::Send {
                    to: Audience::Session(to.clone()),
                    shown_nick: None,
                    views: Views::Same(stanza),
                    only,
                    sender: Vec::new(),
                };
                views.iter().for_each(|view| events.extend(list.stanzas(view).map(send)));
            }
        }
    }
    events
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{FullJid, StanzaWriter};

    use super::frame::Spliced;
    use super::*;

    #[test]
    fn an_archived_message_needs_a_prompt_acknowledgement_unless_it_is_pending() {
        let session = Session { jid: FullJid::parse("a@b/c").unwrap(), id: 1 };
        let message = Spliced {
            to: vec![(session.clone(), 1)],
            delivery: Delivery::Archived { to: session.jid.to_bare().into(), is_copy: false },
            stanza: StanzaWriter::new(StanzaName::Message).finish(),
        };
        let mut frame = EncodedFrame { index: Some(1), direct: vec![Direct::Spliced(message)], ..EncodedFrame::default() };
        assert!(frame.is_for_one());

        frame.direct.push(Direct::HoldsPending(session));
        assert!(!frame.is_for_one());
    }
}
