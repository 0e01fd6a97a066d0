//! Encodes events, and what a shard stores for the backend (`proto/events.proto`).
//!
//! Also encodes the requests for pages of the feed, and their answers.

use conclave_meta::Undecodable;
use conclave_muc::events::{Event, EventConfig, EventData, EventKinds, EventOccupant, EventRequest, SentMessage};
use conclave_muc::{Affiliation, BackendSettings, Role, RoomPrefixes};
use conclave_xmpp::{BareJid, Nick, Timestamp};
use prost::Message;

use super::log::{decode_config, decode_outcome, encode_config};
use super::{Decoded, archive};
use crate::feed::{FeedContent, FeedItem, FeedQuery, FeedStart, ShardCursor, ShardPage};
use crate::shard::events::BackendState;
use proto::event::Data;
use proto::item::Content;
use proto::query::Start;

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.events.v1.rs"));
}

/// Encodes the body of an event's archive record. It never has the text of a message.
pub fn encode_event(event: &Event) -> Vec<u8> {
    let encoded = match event {
        Event::Room(room, data) => proto::Event { room: room.to_string(), data: Some(wire_data(data)) },
        Event::KindsChanged(kinds) => proto::Event { room: String::new(), data: Some(Data::KindsChanged(kinds.0)) },
    };
    encoded.encode_to_vec()
}

/// Decodes the body of an event's archive record.
pub fn decode_event(bytes: &[u8]) -> Decoded<Event> {
    let event = proto::Event::decode(bytes).map_err(Undecodable::garbled)?;
    let data = match event.data.ok_or_else(|| Undecodable::lacks("the kind of an event"))? {
        Data::KindsChanged(kinds) => return Ok(Event::KindsChanged(EventKinds(kinds))),
        Data::MessageSent(sent) => EventData::MessageSent(SentMessage {
            id: sent.id.into(),
            jid: sent.jid.as_deref().map(BareJid::from_stored),
            nick: sent.nick.as_deref().map(Nick::from_stored),
            archive: sent.archive,
            content_bytes: sent.content_bytes,
            message: None,
        }),
        Data::MessageRetracted(proto::Retracted { id, by, reason }) => {
            EventData::MessageRetracted { id: id.into(), by: by.as_deref().map(BareJid::from_stored), reason }
        }
        Data::OccupantJoined(occupant) => EventData::OccupantJoined(read_occupant(&occupant)?),
        Data::OccupantLeft(occupant) => EventData::OccupantLeft(read_occupant(&occupant)?),
        Data::OccupantChanged(occupant) => EventData::OccupantChanged {
            occupant: read_occupant(&occupant)?,
            previous_nick: occupant.previous_nick.as_deref().map(Nick::from_stored),
        },
        Data::AffiliationChanged(affiliate) => EventData::AffiliationChanged {
            jid: BareJid::from_stored(&affiliate.jid),
            affiliation: read_affiliation(&affiliate.affiliation)?,
            nick: affiliate.nick.as_deref().map(Nick::from_stored),
        },
        Data::RoomCreated(config) => EventData::RoomCreated(read_config(&config)?),
        Data::RoomChanged(config) => EventData::RoomChanged(read_config(&config)?),
        Data::RoomDestroyed(_) => EventData::RoomDestroyed,
        Data::RequestCreated(request) => EventData::RequestCreated(read_request(&request)),
        Data::RequestClosed(request) => EventData::RequestClosed(read_request(&request), decode_outcome(&request.outcome)?),
    };
    Ok(Event::Room(BareJid::from_stored(&event.room), data))
}

fn wire_data(data: &EventData) -> Data {
    match data {
        EventData::MessageSent(sent) => Data::MessageSent(proto::Sent {
            id: sent.id.to_string(),
            jid: sent.jid.as_ref().map(ToString::to_string),
            nick: sent.nick.as_ref().map(ToString::to_string),
            archive: sent.archive,
            content_bytes: sent.content_bytes,
        }),
        EventData::MessageRetracted { id, by, reason } => Data::MessageRetracted(proto::Retracted {
            id: id.to_string(),
            by: by.as_ref().map(ToString::to_string),
            reason: reason.clone(),
        }),
        EventData::OccupantJoined(occupant) => Data::OccupantJoined(wire_occupant(occupant, None)),
        EventData::OccupantLeft(occupant) => Data::OccupantLeft(wire_occupant(occupant, None)),
        EventData::OccupantChanged { occupant, previous_nick } => {
            Data::OccupantChanged(wire_occupant(occupant, previous_nick.as_ref()))
        }
        EventData::AffiliationChanged { jid, affiliation, nick } => Data::AffiliationChanged(proto::Affiliate {
            jid: jid.to_string(),
            affiliation: affiliation.as_str().to_owned(),
            nick: nick.as_ref().map(ToString::to_string),
        }),
        EventData::RoomCreated(config) => Data::RoomCreated(wire_config(config)),
        EventData::RoomChanged(config) => Data::RoomChanged(wire_config(config)),
        EventData::RoomDestroyed => Data::RoomDestroyed(proto::Nothing {}),
        EventData::RequestCreated(request) => Data::RequestCreated(wire_request(request, "")),
        EventData::RequestClosed(request, outcome) => Data::RequestClosed(wire_request(request, outcome.as_str())),
    }
}

fn wire_occupant(occupant: &EventOccupant, previous_nick: Option<&Nick>) -> proto::Occupant {
    proto::Occupant {
        jid: occupant.jid.to_string(),
        nick: occupant.nick.to_string(),
        role: occupant.role.as_str().to_owned(),
        affiliation: occupant.affiliation.as_str().to_owned(),
        previous_nick: previous_nick.map(ToString::to_string),
    }
}

fn read_occupant(occupant: &proto::Occupant) -> Decoded<EventOccupant> {
    Ok(EventOccupant {
        jid: BareJid::from_stored(&occupant.jid),
        nick: Nick::from_stored(&occupant.nick),
        role: Role::parse(&occupant.role).ok_or_else(|| Undecodable::lacks("a known role"))?,
        affiliation: read_affiliation(&occupant.affiliation)?,
    })
}

fn read_affiliation(name: &str) -> Decoded<Affiliation> {
    Affiliation::parse(name).ok_or_else(|| Undecodable::lacks("a known affiliation"))
}

fn wire_request(request: &EventRequest, outcome: &str) -> proto::Request {
    proto::Request { jid: request.jid.to_string(), nick: request.nick.to_string(), outcome: outcome.to_owned() }
}

fn read_request(request: &proto::Request) -> EventRequest {
    EventRequest { jid: BareJid::from_stored(&request.jid), nick: Nick::from_stored(&request.nick) }
}

fn wire_config(room: &EventConfig) -> proto::Config {
    proto::Config { config: encode_config(&room.config).encode_to_vec(), has_password: room.has_password }
}

fn read_config(room: &proto::Config) -> Decoded<EventConfig> {
    let config = decode_config(Message::decode(&room.config[..]).map_err(Undecodable::garbled)?)?;
    Ok(EventConfig { config: Box::new(config), has_password: room.has_password })
}

pub(super) fn encode_settings(settings: &BackendSettings) -> Vec<u8> {
    wire_settings(settings).encode_to_vec()
}

pub(super) fn decode_settings(bytes: &[u8]) -> Decoded<BackendSettings> {
    proto::Settings::decode(bytes).map(read_settings).map_err(Undecodable::garbled)
}

fn wire_settings(settings: &BackendSettings) -> proto::Settings {
    proto::Settings {
        events: settings.events.0,
        guarded_joins: settings.guarded_joins.texts(),
        guarded_messages: settings.guarded_messages.texts(),
    }
}

fn read_settings(settings: proto::Settings) -> BackendSettings {
    BackendSettings {
        events: EventKinds(settings.events),
        guarded_joins: RoomPrefixes::from_stored(settings.guarded_joins),
        guarded_messages: RoomPrefixes::from_stored(settings.guarded_messages),
    }
}

/// The initial state has no bytes, so that the shard's header stays as it was before the feed existed.
pub(super) fn encode_state(state: &BackendState) -> Vec<u8> {
    if *state == BackendState::default() {
        return Vec::new();
    }

    let settings = Some(wire_settings(&state.settings));
    proto::State { settings, is_logged: state.is_logged, newest: Some(wire_cursor(state.newest)) }.encode_to_vec()
}

pub(super) fn decode_state(bytes: &[u8]) -> Decoded<BackendState> {
    let state = proto::State::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(BackendState {
        settings: read_settings(state.settings.unwrap_or_default()),
        is_logged: state.is_logged,
        newest: read_cursor(state.newest.unwrap_or_default()),
    })
}

pub(super) fn encode_query(query: &FeedQuery) -> Vec<u8> {
    let start = match query.start {
        FeedStart::Oldest => None,
        FeedStart::Now => Some(Start::Now(proto::Nothing {})),
        FeedStart::Applied => Some(Start::Applied(proto::Nothing {})),
        FeedStart::After(cursor) => Some(Start::After(wire_cursor(cursor))),
    };
    proto::Query { start, events_max: query.events_max, bytes_max: query.bytes_max }.encode_to_vec()
}

pub(super) fn decode_query(bytes: &[u8]) -> Decoded<FeedQuery> {
    let query = proto::Query::decode(bytes).map_err(Undecodable::garbled)?;
    let start = match query.start {
        None => FeedStart::Oldest,
        Some(Start::Now(_)) => FeedStart::Now,
        Some(Start::Applied(_)) => FeedStart::Applied,
        Some(Start::After(cursor)) => FeedStart::After(read_cursor(cursor)),
    };
    Ok(FeedQuery { start, events_max: query.events_max, bytes_max: query.bytes_max })
}

pub(super) fn encode_page(page: &ShardPage) -> Vec<u8> {
    proto::Page { items: page.items.iter().map(wire_item).collect(), next: Some(wire_cursor(page.next)) }.encode_to_vec()
}

pub(super) fn decode_page(bytes: &[u8]) -> Decoded<ShardPage> {
    let page = proto::Page::decode(bytes).map_err(Undecodable::garbled)?;
    let items = page.items.into_iter().map(read_item).collect::<Decoded<_>>()?;
    Ok(ShardPage { items, next: read_cursor(page.next.unwrap_or_default()) })
}

fn wire_item(item: &FeedItem) -> proto::Item {
    let content = match &item.content {
        FeedContent::Event(event) => Content::Event(encode_event(event)),
        FeedContent::Lost { first, .. } => Content::FirstLost(*first),
        FeedContent::Reset => Content::Reset(proto::Nothing {}),
    };
    let message = item.sent().and_then(|(_, sent)| sent.message.as_deref()).map(archive::encode);
    proto::Item { cursor: Some(wire_cursor(item.cursor)), content: Some(content), message }
}

fn read_item(encoded: proto::Item) -> Decoded<FeedItem> {
    let cursor = read_cursor(encoded.cursor.unwrap_or_default());
    let content = match encoded.content.ok_or_else(|| Undecodable::lacks("the content of a feed's item"))? {
        Content::Event(event) => FeedContent::Event(decode_event(&event)?),
        Content::FirstLost(first) => FeedContent::Lost { first, last: cursor.number },
        Content::Reset(_) => FeedContent::Reset,
    };

    let mut item = FeedItem { cursor, content };
    if let (Some((room, sent)), Some(message)) = (item.sent_mut(), encoded.message) {
        sent.message = Some(Box::new(archive::decode(&message, room, sent.archive.unwrap_or_default(), cursor.index)?));
    }
    Ok(item)
}

fn wire_cursor(ShardCursor { number, index, part, time, is_stored }: ShardCursor) -> proto::Cursor {
    proto::Cursor { number, index, part, time_ms: time.0, is_stored }
}

fn read_cursor(proto::Cursor { number, index, part, time_ms, is_stored }: proto::Cursor) -> ShardCursor {
    ShardCursor { number, index, part, time: Timestamp(time_ms), is_stored }
}
