//! Encodes and decodes the requests that edges send to a home.

use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{BindOptions, RemoteStanza, SessionRequest};
use conclave_meta::Undecodable;
use conclave_xmpp::{Attachment, BareJid, FullJid, Jid, Presence, PresenceKind, Session, Stanza, Timestamp};

use super::{Decoded, accounts, decode_shard, full_jid, listings, message_imports, proto, read_session, session, stanza, teams};
use crate::delivery::request::{HitsRequest, Request, RequestKind, Resume, Search, UnreadRequest, WhichSessions};
use crate::delivery::room_list::WhichRooms;
use crate::wire::sessions::to_priority;
use crate::wire::trash;
use crate::wire::{account_steps, events, file_records};

pub(super) fn encode_request(request: &Request) -> proto::Request {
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
        &RequestKind::Session(SessionRequest::Resumable { moves, revision, .. }) => {
            To::Resumable(proto::Resumable { moves, revision })
        }
        &RequestKind::Resume(Resume { moves, after, of_account, revision }) => {
            To::Resume(proto::Resume { moves, after, of_account, revision })
        }
        RequestKind::EdgeEnds => To::EdgeEnds(proto::Nothing {}),
        RequestKind::AccountIq(request) => To::Account(accounts::encode_iq(request)),
        RequestKind::AccountStanza(stanza) => To::Accounts(accounts::encode_stanza(&from.to_bare(), from, stanza)),
        RequestKind::Envelopes(shard, envelopes) => To::Envelopes(account_steps::encode_envelopes(*shard, envelopes)),
        RequestKind::Push(request) => To::Push(accounts::encode_push(request)),
        RequestKind::Untaken(account, untaken) => To::Untaken(accounts::encode_untaken(account, *untaken)),
        RequestKind::Unconfirmed(only) => To::Unconfirmed(accounts::encode_last(only)),
        RequestKind::TrashedFiles(wanted) => To::TrashedFiles(file_records::encode_wanted(wanted)),
        RequestKind::File(id, action) => To::File(file_records::encode_request(id, *action)),
        RequestKind::Import(request) => To::ImportAccount(accounts::encode_import(request)),
        RequestKind::ImportMessages(request) => To::ImportMessages(message_imports::encode(request)),
        RequestKind::PurgeUndelivered(purged) => To::PurgeUndelivered(account_steps::wipes::encode_undelivered(purged)),
        RequestKind::Export(account, page) => To::Export(proto::Export { account: account.to_string(), page: page.to_string() }),
        RequestKind::Remote(remote) => {
            To::Remote(remote.stanza.relayed_from(remote.from.as_str()).for_receiver(remote.to.as_str()).into())
        }
        RequestKind::RemoteSessions(after) => To::RemoteSessions(after.as_ref().map(ToString::to_string).unwrap_or_default()),
        RequestKind::Events(query) => To::Events(events::encode_query(query).into()),
        RequestKind::BackendSettings => To::BackendSettings(proto::Nothing {}),
        RequestKind::Unread(UnreadRequest { room, after, is_vouched_for }) => {
            To::Unread(proto::UnreadRequest { room: room.to_string(), after: after.clone(), is_vouched_for: *is_vouched_for })
        }
        RequestKind::Hits(asked) => To::Hits(proto::HitsRequest {
            room: asked.room.to_string(),
            words: asked.words.clone(),
            before: asked.before.clone(),
            max: asked.max,
        }),
        RequestKind::Trash(request) => To::Trash(trash::encode_request(request).into()),
        RequestKind::Teams(query) => To::Teams(teams::encode_query(query)),
        RequestKind::Gap(gap) => To::Gap(proto::Gap {
            domain: gap.domain.as_ref().map(ToString::to_string),
            age_ms: gap.age_ms,
            is_refusal: gap.is_refusal,
        }),
        RequestKind::VCardOf(account) => To::VcardOf(account.to_string()),
        RequestKind::FastTokens(request) => To::FastTokens(account_steps::fast_tokens::encode_request(request)),
        RequestKind::RoomPage(query) => To::RoomPage(listings::encode_query(query)),
        // No edge sends `Unreadable`; only the decoder produces it. The value here is just a placeholder.
        RequestKind::Unreadable => To::User(Default::default()),
        RequestKind::DescribeRooms(room) => To::Rooms(room.as_ref().map(ToString::to_string).unwrap_or_default()),
        RequestKind::DescribeRoomPage(_) => To::Rooms(String::new()),
        RequestKind::Search(Search::Of(account)) => To::RoomsOf(account.to_string()),
        RequestKind::Search(Search::IdleFor(days)) => To::IdleRooms(*days),
        RequestKind::Search(Search::WithJoinRequests) => To::RoomsWithJoinRequests(true),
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
        login_version: request.login_version,
        stream: request.stream,
        which_rooms: which_rooms(&request.kind),
        ask: Some(kind),
    }
}

fn which_rooms(kind: &RequestKind) -> Option<proto::WhichRooms> {
    let RequestKind::DescribeRoomPage(which) = kind else { return None };
    let messages_since_ms = which.messages_since.map(|since| since.0);
    Some(proto::WhichRooms { after: which.after.clone(), max: which.max, messages_since_ms })
}

/// Decodes a request. An undecodable one becomes [`RequestKind::Unreadable`], which the home answers. Returning `Err` instead
/// would end the stream. The edge would then reconnect and resend that request forever, blocking all its other requests.
pub(super) fn decode_request(request: proto::Request) -> Decoded<Request> {
    let session = read_session(request.session)?;
    let kind = request.ask.and_then(|kind| decode_kind(kind, &session).ok()).unwrap_or(RequestKind::Unreadable);
    let kind = match (kind, request.which_rooms) {
        (RequestKind::DescribeRooms(None), Some(proto::WhichRooms { after, max, messages_since_ms })) => {
            RequestKind::DescribeRoomPage(WhichRooms { after, max, messages_since: messages_since_ms.map(Timestamp) })
        }
        (kind, _) => kind,
    };

    let proto::Request { generation, login_version, stream, number, floor, .. } = request;
    Ok(Request { session, generation, login_version, stream, number, floor, kind })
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
        From::Resumable(proto::Resumable { moves, revision }) => {
            RequestKind::Session(SessionRequest::Resumable { session: session.clone(), moves, revision })
        }
        From::Resume(proto::Resume { moves, after, of_account, revision }) => {
            RequestKind::Resume(Resume { moves, after, of_account, revision })
        }
        From::EdgeEnds(_) => RequestKind::EdgeEnds,
        From::Account(request) => RequestKind::AccountIq(Box::new(accounts::decode_iq(&request)?)),
        From::Accounts(request) => RequestKind::AccountStanza(accounts::decode_stanza(&request)?),
        From::Envelopes(batch) => RequestKind::Envelopes(decode_shard(batch.from)?, account_steps::decode_envelopes(batch)?),
        From::Push(request) => RequestKind::Push(accounts::decode_push(request)?),
        From::Untaken(untaken) => accounts::decode_untaken(untaken),
        From::Unconfirmed(only) => RequestKind::Unconfirmed(accounts::decode_last(only)?),
        From::TrashedFiles(wanted) => file_records::decode_wanted(wanted),
        From::File(request) => file_records::decode_request(request)?,
        From::ImportAccount(request) => accounts::decode_import(request)?,
        From::ImportMessages(request) => RequestKind::ImportMessages(Box::new(message_imports::decode(request))),
        From::PurgeUndelivered(purged) => RequestKind::PurgeUndelivered(account_steps::wipes::decode_undelivered(&purged)),
        From::Export(export) => {
            RequestKind::Export(BareJid::from_stored(&export.account), accounts::decode_cursor(&export.page)?)
        }
        From::Remote(text) => {
            RequestKind::Remote(Box::new(RemoteStanza::of(stanza(&text)?).ok_or_else(|| Undecodable::lacks("an address"))?))
        }
        From::RemoteSessions(after) => RequestKind::RemoteSessions(FullJid::from_stored(&after)),
        From::Events(query) => RequestKind::Events(events::decode_query(&query)?),
        From::BackendSettings(_) => RequestKind::BackendSettings,
        From::Unread(proto::UnreadRequest { room, after, is_vouched_for }) => {
            RequestKind::Unread(UnreadRequest { room: BareJid::from_stored(&room), after, is_vouched_for })
        }
        From::Hits(proto::HitsRequest { room, words, before, max }) => {
            RequestKind::Hits(Box::new(HitsRequest { room: BareJid::from_stored(&room), words, before, max }))
        }
        From::Trash(request) => RequestKind::Trash(Box::new(trash::decode_request(&request)?)),
        From::Teams(query) => RequestKind::Teams(Box::new(teams::decode_query(&query))),
        From::Gap(gap) => RequestKind::Gap(Gap {
            domain: gap.domain.as_deref().map(BareJid::from_stored),
            age_ms: gap.age_ms,
            is_refusal: gap.is_refusal,
        }),
        From::VcardOf(account) => RequestKind::VCardOf(BareJid::from_stored(&account)),
        From::FastTokens(request) => RequestKind::FastTokens(account_steps::fast_tokens::decode_request(request)?),
        From::RoomPage(query) => RequestKind::RoomPage(listings::decode_query(query)?),
        From::Rooms(room) => RequestKind::DescribeRooms((!room.is_empty()).then(|| BareJid::from_stored(&room))),
        From::RoomsOf(account) => RequestKind::Search(Search::Of(BareJid::from_stored(&account))),
        From::IdleRooms(days) => RequestKind::Search(Search::IdleFor(days)),
        From::RoomsWithJoinRequests(_) => RequestKind::Search(Search::WithJoinRequests),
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
