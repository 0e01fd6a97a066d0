//! The encoding of messages between edges and homes (`proto/delivery.proto`). The generated types never leave this module.

mod accounts;
mod answers;
mod blocking;
mod letters;
mod listings;
mod message_imports;
mod parts;
mod requests;
mod teams;

use std::sync::Arc;

use conclave_accounts::Profile;
use conclave_accounts::features::pending::Taken;
use conclave_meta::{Incarnation, Undecodable};
use conclave_xmpp::{Attachment, BareJid, Fragment, Session, Stanza, StanzaName, Timestamp};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};

use self::blocking::PreviousBlocklist;
use crate::delivery::frame::Direct;
use crate::delivery::request::Request;
use crate::delivery::{EncodedFrame, RoomEvent, SharedFrame};
use crate::wire::{Decoded, decode_shard, full_jid};
use answers::{decode_answer, encode_answer};
use parts::{decode_event, encode_event};
use requests::{decode_request, encode_request};

#[allow(missing_docs, clippy::all)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.delivery.v1.rs"));
}

/// A message from an edge to a replica.
#[derive(Clone, PartialEq, Debug)]
pub enum ToHome {
    /// The edge subscribes to the shard's frames.
    Subscribe(Subscribe),
    /// A request of a session.
    Request(Box<Request>),
    /// The edge confirms that it has received its frames up to this log index.
    Acknowledge(u64),
    /// Clients have taken pending messages. Since feature level 15.
    Taken(Vec<Taken>),
}

/// The first message on an edge's stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subscribe {
    /// The shard to which the edge subscribes.
    pub shard: u16,
    /// The number of the edge's incarnation.
    pub incarnation: u32,
    /// The numbers of all incarnations that the edge's node has had since its process started.
    pub lives: Vec<u32>,
    /// The index of the last frame that the edge has; `None` before its first subscription.
    pub after: Option<u64>,
    /// Whether the edge wants frames even if this replica is not the home.
    pub away_from_home: bool,
    /// Whether the edge has already asked all other replicas for its missed frames, without success.
    pub asked_others: bool,
    /// Whether the edge has permanently missed frames, and still waits for the frame that removes its occupants.
    pub astray: bool,
}

/// A message from a replica to an edge.
#[derive(Clone, PartialEq, Debug)]
pub enum ToEdge {
    /// The next frame for the edge, with the index of the previous one.
    Frame {
        /// The index of the previous frame for this edge.
        previous: u64,
        /// The frame to deliver. Several edges may share it.
        frame: Arc<SharedFrame>,
    },
    /// The subscription is accepted.
    Joined {
        /// The epoch, if this replica is the home.
        epoch: Option<u64>,
        /// The edge will get the frames of all entries after this index.
        from: u64,
        /// Whether the edge has permanently missed frames. If so, all that it knows of the shard's rooms is stale.
        reset: bool,
    },
    /// This replica is not the home.
    NotHome {
        /// The node that is the home, as far as this replica knows.
        home: Option<u32>,
    },
    /// The replica has sent all frames for this edge up to this log index.
    Position(u64),
    /// The edge has missed frames, and the home's ring does not have them. Other replicas may have them.
    Missing,
}

/// A new home's message to all nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Announcement {
    /// The shard that the sender now serves.
    pub shard: u16,
    /// The home's epoch.
    pub epoch: u64,
}

impl Announcement {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        proto::Announcement { shard: self.shard.into(), epoch: self.epoch }.encode_to_vec()
    }

    /// Decodes a message.
    pub fn decode(bytes: &[u8]) -> Decoded<Announcement> {
        let proto::Announcement { shard, epoch } = proto::Announcement::decode(bytes).map_err(Undecodable::garbled)?;
        Ok(Announcement { shard: decode_shard(shard)?, epoch })
    }

    /// Encodes the answer to an announcement.
    pub fn answer() -> Vec<u8> {
        proto::Announced {}.encode_to_vec()
    }
}

impl ToHome {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        use proto::to_home::What;
        let what = match self {
            ToHome::Subscribe(subscribe) => What::Attend(proto::Attend {
                shard: subscribe.shard.into(),
                incarnation: subscribe.incarnation,
                lives: subscribe.lives.clone(),
                after: subscribe.after,
                away_from_home: subscribe.away_from_home,
                asked_others: subscribe.asked_others,
                astray: subscribe.astray,
            }),
            ToHome::Request(request) => What::Request(encode_request(request)),
            ToHome::Acknowledge(index) => What::Acknowledge(*index),
            ToHome::Taken(reports) => What::Taken(accounts::encode_taken(reports)),
        };
        proto::ToHome { what: Some(what) }.encode_to_vec()
    }

    /// Decodes a message.
    pub fn decode(bytes: &[u8]) -> Decoded<ToHome> {
        use proto::to_home::What;
        let said = proto::ToHome::decode(bytes).map_err(Undecodable::garbled)?;
        Ok(match said.what.ok_or_else(|| Undecodable::lacks("a message type"))? {
            What::Attend(subscribe) => ToHome::Subscribe(Subscribe {
                shard: decode_shard(subscribe.shard)?,
                incarnation: subscribe.incarnation,
                lives: subscribe.lives,
                after: subscribe.after,
                away_from_home: subscribe.away_from_home,
                asked_others: subscribe.asked_others,
                astray: subscribe.astray,
            }),
            What::Request(request) => ToHome::Request(Box::new(decode_request(request)?)),
            What::Acknowledge(index) => ToHome::Acknowledge(index),
            What::Taken(reports) => ToHome::Taken(accounts::decode_taken(reports)?),
        })
    }
}

impl ToEdge {
    /// Encodes the message for the edge on `node`.
    pub fn encode_for(&self, node: u32) -> Vec<u8> {
        use proto::to_edge::What;
        let what = match self {
            ToEdge::Frame { previous, frame } => return with_previous(*previous, &frame.for_node(node)),
            ToEdge::Joined { epoch, from, reset } => What::Joined(proto::Joined { epoch: *epoch, from: *from, reset: *reset }),
            ToEdge::NotHome { home } => What::NotHome(proto::NotHome { home: home.unwrap_or(0) }),
            ToEdge::Position(index) => What::Position(*index),
            ToEdge::Missing => What::Missing(proto::Nothing {}),
        };
        proto::ToEdge { previous: 0, what: Some(what) }.encode_to_vec()
    }

    /// Decodes a message, and copies each stanza into its own allocation. Without the copy, a short stanza in a session's queue
    /// would keep the stream's whole buffer in memory, and no queue limit would count that buffer.
    pub fn decode(mut bytes: impl bytes::Buf) -> Decoded<ToEdge> {
        use proto::to_edge::What;
        let said = proto::ToEdge::decode(&bytes.copy_to_bytes(bytes.remaining())[..]).map_err(Undecodable::garbled)?;
        Ok(match said.what.ok_or_else(|| Undecodable::lacks("a message type"))? {
            What::Frame(frame) => ToEdge::Frame { previous: said.previous, frame: SharedFrame::new(decode_frame(frame)?) },
            What::Joined(joined) => ToEdge::Joined { epoch: joined.epoch, from: joined.from, reset: joined.reset },
            What::NotHome(not) => ToEdge::NotHome { home: Some(not.home).filter(|home| *home != 0) },
            What::Position(index) => ToEdge::Position(index),
            What::Missing(_) => ToEdge::Missing,
        })
    }
}

/// Encodes a `ToEdge::Frame`. `frame` is already encoded; `previous` is the index of the receiving edge's previous frame.
fn with_previous(previous: u64, frame: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(frame.len() + 24);
    encode_key(1, WireType::Varint, &mut bytes);
    encode_varint(previous, &mut bytes);
    encode_key(2, WireType::LengthDelimited, &mut bytes);
    encode_varint(frame.len() as u64, &mut bytes);
    bytes.extend_from_slice(frame);
    bytes
}

/// Encodes a frame for the edge on `node`, or for all edges if `node` is `None`. The frame for one node omits stanzas that are
/// addressed only to a session on another node.
pub(crate) fn encode_frame(frame: &EncodedFrame, node: Option<u32>) -> Vec<u8> {
    let goes = |part: &&RoomEvent| match (part, node) {
        (RoomEvent::Send { only: Some(only), .. }, Some(node)) => *only == node,
        (RoomEvent::Send { .. } | RoomEvent::Seat(_), _) => true,
    };
    let sections = frame.sections.iter().map(|(room, parts)| proto::Section {
        room: room.to_string(),
        parts: parts.iter().filter(goes).map(encode_event).collect(),
    });
    let mut previous = PreviousBlocklist::default();
    proto::Frame {
        index: frame.index,
        time_ms: frame.time.0,
        sections: sections.collect(),
        direct: frame.direct.iter().map(|direct| encode_direct(direct, &mut previous)).collect(),
        answers: frame.answers.iter().map(encode_answer).collect(),
        unseated: frame.unseated.map(|edge| edge.attachment().0),
        seats_lost: frame.seats_lost.iter().map(session).collect(),
    }
    .encode_to_vec()
}

fn decode_frame(frame: proto::Frame) -> Decoded<EncodedFrame> {
    let room = |section: proto::Section| {
        let parts = section.parts.into_iter().map(decode_event).collect::<Decoded<_>>()?;
        Ok((BareJid::from_stored(&section.room), parts))
    };
    let mut previous = PreviousBlocklist::default();
    Ok(EncodedFrame {
        index: frame.index,
        time: Timestamp(frame.time_ms),
        sections: frame.sections.into_iter().map(room).collect::<Decoded<_>>()?,
        direct: frame.direct.into_iter().map(|direct| decode_direct(direct, &mut previous)).collect::<Decoded<_>>()?,
        answers: frame.answers.into_iter().map(decode_answer).collect(),
        unseated: frame.unseated.map(|edge| Incarnation::of(Attachment(edge))),
        seats_lost: frame.seats_lost.into_iter().map(Some).map(read_session).collect::<Decoded<_>>()?,
    })
}

fn name(name: StanzaName) -> proto::StanzaName {
    match name {
        StanzaName::Message => proto::StanzaName::Message,
        StanzaName::Presence => proto::StanzaName::Presence,
        StanzaName::Iq => proto::StanzaName::Iq,
    }
}

fn encode_direct(direct: &Direct, previous: &mut PreviousBlocklist) -> proto::Direct {
    let to = |to| proto::Direct { session: Some(session(to)), ..proto::Direct::default() };
    match direct {
        Direct::Stanza { session, node, bytes } => {
            proto::Direct { stanza: Some(bytes.clone().into()), node: *node, ..to(session) }
        }
        Direct::Spliced(spliced) => {
            proto::Direct { spliced: Some(accounts::encode_spliced(spliced)), ..proto::Direct::default() }
        }
        Direct::Profile(session, Profile { avatar, blocklist, has_blocklist, push_sessions, rooms, has_carbons }) => {
            let profile = proto::Profile {
                avatar: avatar.as_deref().map(str::to_owned),
                blocklist: previous.encode(blocklist),
                has_blocklist: *has_blocklist,
                has_carbons: *has_carbons,
                push_sessions: push_sessions.clone(),
                rooms: rooms.as_deref().map(accounts::encode_phone_rooms),
            };
            proto::Direct { profile: Some(profile), ..to(session) }
        }
        Direct::Replaced(session) => to(session),
        Direct::Ended(session) => proto::Direct { ended: true, ..to(session) },
        Direct::HoldsPending(session) => proto::Direct { holds_pending: true, ..to(session) },
        Direct::Moved { session, moves } => proto::Direct { moves: Some(*moves), ..to(session) },
    }
}

fn decode_direct(direct: proto::Direct, previous: &mut PreviousBlocklist) -> Decoded<Direct> {
    if let Some(spliced) = direct.spliced {
        return accounts::decode_spliced(spliced).map(Direct::Spliced);
    }
    let session = read_session(direct.session)?;
    if let Some(proto::Profile { avatar, blocklist, has_blocklist, push_sessions, rooms, has_carbons }) = direct.profile {
        let rooms = rooms.as_ref().map(accounts::decode_phone_rooms).map(Arc::new);
        let blocklist = previous.decode(blocklist.as_ref());
        return Ok(Direct::Profile(
            session,
            Profile { avatar: avatar.map(Arc::from), blocklist, has_blocklist, push_sessions, rooms, has_carbons },
        ));
    }
    Ok(match (direct.stanza, direct.moves) {
        (Some(bytes), _) => Direct::Stanza { session, node: direct.node, bytes: bytes.into() },
        (None, Some(moves)) => Direct::Moved { session, moves },
        (None, None) if direct.ended => Direct::Ended(session),
        (None, None) if direct.holds_pending => Direct::HoldsPending(session),
        (None, None) => Direct::Replaced(session),
    })
}

fn stanza(text: &[u8]) -> Decoded<Stanza> {
    Stanza::from_text(text).map_err(|error| Undecodable::garbled(error.0))
}

fn session(session: &Session) -> proto::Session {
    proto::Session { jid: session.jid.to_string(), id: session.id }
}

fn read_session(session: Option<proto::Session>) -> Decoded<Session> {
    let session = session.ok_or_else(|| Undecodable::lacks("a session"))?;
    Ok(Session { jid: full_jid(&session.jid)?, id: session.id })
}

fn card(vcard: Option<&Fragment>) -> proto::Card {
    proto::Card { xml: vcard.map(|vcard| vcard.as_str().to_owned()) }
}
