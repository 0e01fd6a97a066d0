//! The encoding of messages between edges and homes (`proto/delivery.proto`). The generated types never leave this module.

mod accounts;
mod answers;
mod blocking;
mod letters;
mod listings;
mod parts;
mod teams;

use std::sync::Arc;

use conclave_accounts::features::pending::Taken;
use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{BindOptions, Profile, RemoteStanza, SessionRequest};
use conclave_xmpp::{
    Attachment, BareJid, Fragment, FullJid, Jid, Presence, PresenceKind, Session, Stanza, StanzaName, Timestamp,
};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};

use self::blocking::PreviousBlocklist;
use crate::delivery::frame::Direct;
use crate::delivery::request::{Request, RequestKind, Resume, Search, UnreadRequest, WhichSessions};
use crate::delivery::room_list::WhichRooms;
use crate::delivery::{EncodedFrame, RoomEvent, SharedFrame};
use crate::incarnation::Incarnation;
use crate::wire::sessions::to_priority;
use crate::wire::{Undecodable, account_steps, events, file_records};
use answers::{decode_answer, encode_answer};
use parts::{decode_event, encode_event};

#[allow(missing_docs, clippy::all)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.delivery.v1.rs"));
}

type Decoded<T> = Result<T, Undecodable>;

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
        let shard = u16::try_from(shard).map_err(|_| Undecodable::lacks("a valid shard id"))?;
        Ok(Announcement { shard, epoch })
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
        Ok(
            match proto::ToHome::decode(bytes)
                .map_err(Undecodable::garbled)?
                .what
                .ok_or_else(|| Undecodable::lacks("a message type"))?
            {
                What::Attend(subscribe) => ToHome::Subscribe(Subscribe {
                    shard: u16::try_from(subscribe.shard).map_err(|_| Undecodable::lacks("a valid shard id"))?,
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
            },
        )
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
        Direct::Profile(session, Profile { avatar, blocklist, has_blocklist, push_sessions, rooms }) => {
            let profile = proto::Profile {
                avatar: avatar.as_deref().map(str::to_owned),
                blocklist: previous.encode(blocklist),
                has_blocklist: *has_blocklist,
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
    if let Some(proto::Profile { avatar, blocklist, has_blocklist, push_sessions, rooms }) = direct.profile {
        let rooms = rooms.as_ref().map(accounts::decode_phone_rooms).map(Arc::new);
        let blocklist = previous.decode(blocklist.as_ref());
        return Ok(Direct::Profile(
            session,
            Profile { avatar: avatar.map(Arc::from), blocklist, has_blocklist, push_sessions, rooms },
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

fn encode_request(request: &Request) -> proto::Request {
    use proto::request::Ask as To;
    let from = &request.session.jid;
    let kind = match &request.kind {
        RequestKind::Room(room, stanza) => {
            let to = stanza.head().to.clone().unwrap_or_else(|| Jid::from(room.clone()));
            To::Room(proto::ToRoom { room: room.to_string(), stanza: stanza.to_text(from, &to).into() })
        }
        RequestKind::DirectStanza(to, stanza) => To::User(stanza.to_text(from, to).into()),
        RequestKind::LeaveRooms(payloads) => {
            let presence = Presence { head: Default::default(), kind: PresenceKind::Unavailable, payloads: payloads.clone() };
            To::Gone(Stanza::Presence(presence).to_text(from, &Jid::from(from.to_bare())).into())
        }
        &RequestKind::Session(SessionRequest::Bind { options: Some(BindOptions { syncs, carbons }), .. }) => {
            To::BindWithState(proto::BindOptions { syncs, carbons })
        }
        RequestKind::Session(SessionRequest::Bind { .. }) => To::Bind(proto::Nothing {}),
        RequestKind::Session(SessionRequest::Rebind { priority, has_state, .. }) => {
            let priority = proto::Priority { priority: priority.map(i32::from) };
            if *has_state { To::RebindWithState(priority) } else { To::Rebind(priority) }
        }
        RequestKind::Session(SessionRequest::Unbind { .. }) => To::Unbind(proto::Nothing {}),
        RequestKind::Session(SessionRequest::Presence { priority, .. }) => {
            To::Priority(proto::Priority { priority: priority.map(i32::from) })
        }
        &RequestKind::Session(SessionRequest::Resumable { moves, shards, .. }) => {
            To::Resumable(proto::Resumable { moves, shards })
        }
        &RequestKind::Resume(Resume { moves, after, of_account, shards }) => {
            To::Resume(proto::Resume { moves, after, of_account, shards })
        }
        RequestKind::EdgeEnds => To::EdgeEnds(proto::Nothing {}),
        RequestKind::LegacyRoomList => To::Listings(proto::Nothing {}),
        RequestKind::LegacyVCardIq(request) => To::Account(accounts::encode_iq(request)),
        RequestKind::AccountStanza(stanza) => To::Accounts(accounts::encode_stanza(&from.to_bare(), from, stanza)),
        RequestKind::Envelopes(shard, envelopes) => To::Envelopes(account_steps::encode_envelopes(*shard, envelopes)),
        RequestKind::Push(request) => To::Push(accounts::encode_push(request)),
        RequestKind::Untaken(account, untaken) => To::Untaken(accounts::encode_untaken(account, *untaken)),
        RequestKind::Unconfirmed(only) => To::Unconfirmed(accounts::encode_last(only)),
        RequestKind::File(id, action) => To::File(file_records::encode_request(id, *action)),
        RequestKind::Import(request) => To::ImportAccount(accounts::encode_import(request)),
        RequestKind::Export(account, page) => To::Export(proto::Export { account: account.to_string(), page: page.to_string() }),
        RequestKind::Remote(remote) => {
            To::Remote(remote.stanza.relayed_from(remote.from.as_str()).for_receiver(remote.to.as_str()).into())
        }
        RequestKind::RemoteSessions(after) => To::RemoteSessions(after.as_ref().map(ToString::to_string).unwrap_or_default()),
        RequestKind::Events(query) => To::Events(events::pages::encode_query(query).into()),
        RequestKind::BackendSettings => To::BackendSettings(proto::Nothing {}),
        RequestKind::Unread(UnreadRequest { room, after, is_vouched_for }) => {
            To::Unread(proto::UnreadRequest { room: room.to_string(), after: after.clone(), is_vouched_for: *is_vouched_for })
        }
        RequestKind::Teams(query) => To::Teams(teams::encode_query(query)),
        RequestKind::Gap(gap) => To::Gap(proto::Gap { domain: gap.domain.as_ref().map(ToString::to_string), age_ms: gap.age_ms }),
        RequestKind::VCardOf(account) => To::VcardOf(account.to_string()),
        RequestKind::FastTokens(request) => To::FastTokens(account_steps::fast_tokens::encode_request(request)),
        RequestKind::SetVCard(vcard) => To::SetVcard(card(vcard.as_ref())),
        RequestKind::RoomPage(query) => To::RoomPage(listings::encode_query(query)),
        // No edge sends `Unreadable`; only the decoder produces it. The value here is just a placeholder.
        RequestKind::Unreadable => To::User(Default::default()),
        RequestKind::DescribeRooms(room) => To::Rooms(room.as_ref().map(ToString::to_string).unwrap_or_default()),
        RequestKind::DescribeRoomPage(_) => To::Rooms(String::new()),
        RequestKind::Search(Search::Of(account)) => To::RoomsOf(account.to_string()),
        RequestKind::Search(Search::IdleFor(days)) => To::IdleRooms(*days),
        RequestKind::Search(Search::CreatedBy(account)) => To::RoomsCreatedBy(account.to_string()),
        RequestKind::Sessions(WhichSessions { of, after, max }) => To::Sessions(proto::WhichSessions {
            of: of.as_ref().map(ToString::to_string),
            behind: after.as_ref().map(ToString::to_string),
            max: *max,
        }),
        RequestKind::EndSessions(all) => To::EndSessions(proto::Sessions { sessions: all.iter().map(session).collect() }),
    };
    proto::Request {
        session: Some(session(&request.session)),
        number: request.number,
        floor: request.floor,
        generation: request.generation,
        which_rooms: which_rooms(&request.kind),
        ask: Some(kind),
    }
}

fn which_rooms(kind: &RequestKind) -> Option<proto::WhichRooms> {
    let RequestKind::DescribeRoomPage(which) = kind else { return None };
    Some(proto::WhichRooms { after: which.after.clone(), max: which.max })
}

/// Decodes a request. An undecodable one becomes [`RequestKind::Unreadable`], which the home answers. Returning `Err` instead
/// would end the stream. The edge would then reconnect and resend that request forever, blocking all its other requests.
fn decode_request(request: proto::Request) -> Decoded<Request> {
    let session = read_session(request.session)?;
    let kind = request.ask.and_then(|kind| decode_kind(kind, &session).ok()).unwrap_or(RequestKind::Unreadable);
    let kind = match (kind, request.which_rooms) {
        (RequestKind::DescribeRooms(None), Some(proto::WhichRooms { after, max })) => {
            RequestKind::DescribeRoomPage(WhichRooms { after, max })
        }
        (kind, _) => kind,
    };
    Ok(Request { session, generation: request.generation, number: request.number, floor: request.floor, kind })
}

/// Decodes a request. Edges do not send the `attachment` fields, so these get a default value here. The home derives the real
/// value from the connection.
fn decode_kind(kind: proto::request::Ask, session: &Session) -> Decoded<RequestKind> {
    use proto::request::Ask as From;
    let (attachment, has_state) = (Attachment::default(), matches!(kind, From::RebindWithState(_)));
    let bind = |options| RequestKind::Session(SessionRequest::Bind { session: session.clone(), attachment, options });
    Ok(match kind {
        From::Room(to) => RequestKind::Room(BareJid::from_stored(&to.room), stanza(&to.stanza)?.into()),
        From::User(text) => {
            let stanza = stanza(&text)?;
            RequestKind::DirectStanza(stanza.head().to.clone().ok_or_else(|| Undecodable::lacks("an addressee"))?, stanza)
        }
        From::Gone(text) => RequestKind::LeaveRooms(stanza(&text)?.payloads().to_vec()),
        From::Bind(_) => bind(None),
        From::BindWithState(proto::BindOptions { syncs, carbons }) => bind(Some(BindOptions { syncs, carbons })),
        From::Rebind(said) | From::RebindWithState(said) => {
            let (session, priority) = (session.clone(), to_priority(said.priority)?);
            RequestKind::Session(SessionRequest::Rebind { session, attachment, priority, has_state })
        }
        From::Unbind(_) => RequestKind::Session(SessionRequest::Unbind { session: session.clone() }),
        From::Priority(said) => {
            RequestKind::Session(SessionRequest::Presence { session: session.clone(), priority: to_priority(said.priority)? })
        }
        From::Resumable(proto::Resumable { moves, shards }) => {
            RequestKind::Session(SessionRequest::Resumable { session: session.clone(), moves, shards })
        }
        From::Resume(proto::Resume { moves, after, of_account, shards }) => {
            RequestKind::Resume(Resume { moves, after, of_account, shards })
        }
        From::EdgeEnds(_) => RequestKind::EdgeEnds,
        From::Listings(_) => RequestKind::LegacyRoomList,
        From::Account(request) => RequestKind::LegacyVCardIq(Box::new(accounts::decode_iq(&request)?)),
        From::Accounts(request) => RequestKind::AccountStanza(accounts::decode_stanza(&request)?),
        From::Envelopes(batch) => {
            RequestKind::Envelopes(account_steps::decode_shard(batch.from)?, account_steps::decode_envelopes(batch)?)
        }
        From::Push(request) => RequestKind::Push(accounts::decode_push(request)?),
        From::Untaken(untaken) => accounts::decode_untaken(untaken),
        From::Unconfirmed(only) => RequestKind::Unconfirmed(accounts::decode_last(only)?),
        From::File(request) => file_records::decode_request(request)?,
        From::ImportAccount(request) => accounts::decode_import(request)?,
        From::Export(export) => {
            RequestKind::Export(BareJid::from_stored(&export.account), accounts::decode_cursor(&export.page)?)
        }
        From::Remote(text) => {
            RequestKind::Remote(Box::new(RemoteStanza::of(stanza(&text)?).ok_or_else(|| Undecodable::lacks("an address"))?))
        }
        From::RemoteSessions(after) => RequestKind::RemoteSessions(FullJid::from_stored(&after)),
        From::Events(query) => RequestKind::Events(events::pages::decode_query(&query)?),
        From::BackendSettings(_) => RequestKind::BackendSettings,
        From::Unread(proto::UnreadRequest { room, after, is_vouched_for }) => {
            RequestKind::Unread(UnreadRequest { room: BareJid::from_stored(&room), after, is_vouched_for })
        }
        From::Teams(query) => RequestKind::Teams(Box::new(teams::decode_query(&query))),
        From::Gap(gap) => RequestKind::Gap(Gap { domain: gap.domain.as_deref().map(BareJid::from_stored), age_ms: gap.age_ms }),
        From::VcardOf(account) => RequestKind::VCardOf(BareJid::from_stored(&account)),
        From::SetVcard(card) => RequestKind::SetVCard(card.xml.as_deref().map(Fragment::from_stored)),
        From::FastTokens(request) => RequestKind::FastTokens(account_steps::fast_tokens::decode_request(request)?),
        From::RoomPage(query) => RequestKind::RoomPage(listings::decode_query(query)?),
        From::Rooms(room) => RequestKind::DescribeRooms((!room.is_empty()).then(|| BareJid::from_stored(&room))),
        From::RoomsOf(account) => RequestKind::Search(Search::Of(BareJid::from_stored(&account))),
        From::IdleRooms(days) => RequestKind::Search(Search::IdleFor(days)),
        From::RoomsCreatedBy(account) => RequestKind::Search(Search::CreatedBy(BareJid::from_stored(&account))),
        From::Sessions(which) => {
            let of = which
                .of
                .as_deref()
                .map(Jid::parse_lenient)
                .transpose()
                .map_err(|_| Undecodable::lacks("the JID of the sessions"))?;
            let after = which.behind.as_deref().map(full_jid).transpose()?;
            RequestKind::Sessions(WhichSessions { of, after, max: which.max })
        }
        From::EndSessions(all) => {
            RequestKind::EndSessions(all.sessions.into_iter().map(|session| read_session(Some(session))).collect::<Decoded<_>>()?)
        }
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

fn full_jid(text: &str) -> Decoded<FullJid> {
    FullJid::from_stored(text).ok_or_else(|| Undecodable::lacks("the resource of a full JID"))
}

fn card(vcard: Option<&Fragment>) -> proto::Card {
    proto::Card { xml: vcard.map(|vcard| vcard.as_str().to_owned()) }
}
