//! The JSON form of an event. The comments on fields appear in the OpenAPI document.

use std::collections::BTreeMap;

use conclave_cluster::feed::{FeedContent, FeedItem, ShardCursor};
use conclave_muc::RequestOutcome;
use conclave_muc::events::{Event, EventData, EventOccupant, EventRequest, SentMessage};
use conclave_muc::message_view::MessageView;
use schemars::JsonSchema;
use serde::Serialize;

use crate::admin::message_json::MessageJson;

#[derive(Serialize, JsonSchema)]
#[schemars(title = "Event")]
pub struct EventJson {
    /// Unique in the cluster. An event that is read again has the same id
    id: String,
    /// Such as `message.sent`. Ignore an event of an unknown type
    r#type: &'static str,
    /// When it happened (RFC 3339)
    #[schemars(extend("format" = "date-time"))]
    timestamp: String,
    /// The bare JID of the room. Absent for the types `events.*`
    #[serde(skip_serializing_if = "Option::is_none")]
    room: Option<String>,
    /// Its form depends on `type`
    data: Data,
}

// A generated client takes the first variant that fits, so one with more required fields comes first.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
enum Data {
    Message(Box<MessageJson>),
    /// Of `message.sent`, if the archive does not have the text
    #[schemars(title = "ErasedMessage")]
    Erased {
        id: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        jid: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        nick: Option<String>,
        erased: bool,
    },
    /// Of `message.retracted`
    #[schemars(title = "Retraction")]
    Retraction {
        /// The id of the retracted message
        id: String,
        /// The bare JID of the account that retracted it. Absent for the API
        #[serde(skip_serializing_if = "Option::is_none")]
        by: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// Of `occupant.joined`, `occupant.left` and `occupant.changed`
    #[schemars(title = "OccupantChange")]
    Occupant {
        jid: String,
        nick: String,
        role: &'static str,
        affiliation: &'static str,
        #[serde(skip_serializing_if = "Option::is_none")]
        previous_nick: Option<String>,
    },
    /// Of `affiliation.changed`
    #[schemars(title = "AffiliationChange")]
    Affiliation {
        jid: String,
        affiliation: &'static str,
        /// The reserved nick
        #[serde(skip_serializing_if = "Option::is_none")]
        nick: Option<String>,
    },
    /// Of `request.created` and `request.closed`
    #[schemars(title = "JoinRequestChange")]
    Request {
        jid: String,
        /// The nick that the applicant wants
        nick: String,
        /// `approved`, `declined`, `expired`, or `deleted` with the account. Absent for `request.created`
        #[serde(skip_serializing_if = "Option::is_none")]
        outcome: Option<&'static str>,
    },
    /// Of `room.created` and `room.changed`
    #[schemars(title = "RoomChange")]
    Room {
        /// Fields of the room configuration form, without the password
        options: BTreeMap<String, Vec<String>>,
    },
    /// Of `events.lost`
    #[schemars(title = "EventsLost")]
    Lost {
        shard: u16,
        first: u64,
        last: u64,
    },
    /// Of `events.changed`
    #[schemars(title = "EventsChanged")]
    Changed {
        shard: u16,
        events: Vec<String>,
    },
    /// Of `events.reset`
    #[schemars(title = "EventsReset")]
    Reset {
        shard: u16,
    },
    /// Of `room.destroyed`
    #[schemars(title = "RoomDestruction")]
    Destroyed {},
}

impl EventJson {
    /// `before` is the reader's place before the item. It identifies a notice, which has no record.
    pub fn new(shard: u16, before: ShardCursor, item: &FeedItem) -> EventJson {
        let id_at = |cursor: ShardCursor| format!("{shard}-{}-{}", cursor.number, cursor.time.0);
        let event = |id, r#type, data| EventJson { id, r#type, timestamp: item.cursor.time.to_string(), room: None, data };

        match &item.content {
            FeedContent::Event(Event::Room(room, data)) => {
                EventJson { room: Some(room.to_string()), ..event(id_at(item.cursor), data.kind().as_str(), Data::of(data)) }
            }
            FeedContent::Event(Event::KindsChanged(kinds)) => {
                event(id_at(item.cursor), "events.changed", Data::Changed { shard, events: kinds.texts() })
            }
            &FeedContent::Lost { first, last } => {
                event(format!("{}-lost-{last}", id_at(before)), "events.lost", Data::Lost { shard, first, last })
            }
            FeedContent::Reset => event(format!("{}-reset", id_at(before)), "events.reset", Data::Reset { shard }),
        }
    }
}

impl Data {
    fn of(data: &EventData) -> Data {
        match data {
            EventData::MessageSent(sent) => Data::message(sent),
            EventData::MessageRetracted { id, by, reason } => {
                Data::Retraction { id: id.to_string(), by: text(by), reason: reason.clone() }
            }
            EventData::OccupantJoined(occupant) | EventData::OccupantLeft(occupant) => Data::occupant(occupant, None),
            EventData::OccupantChanged { occupant, previous_nick } => Data::occupant(occupant, text(previous_nick)),
            EventData::AffiliationChanged { jid, affiliation, nick } => {
                Data::Affiliation { jid: jid.to_string(), affiliation: affiliation.as_str(), nick: text(nick) }
            }
            EventData::RoomCreated(config) | EventData::RoomChanged(config) => Data::Room { options: config.options() },
            EventData::RoomDestroyed => Data::Destroyed {},
            EventData::RequestCreated(request) => Data::request(request, None),
            EventData::RequestClosed(request, outcome) => Data::request(request, Some(*outcome)),
        }
    }

    fn message(sent: &SentMessage) -> Data {
        match sent.message.as_deref().map(MessageView::archived) {
            Some(view) => Data::Message(Box::new(view.into())),
            None => Data::Erased { id: sent.id.to_string(), jid: text(&sent.jid), nick: text(&sent.nick), erased: true },
        }
    }

    fn request(request: &EventRequest, outcome: Option<RequestOutcome>) -> Data {
        Data::Request {
            jid: request.jid.to_string(),
            nick: request.nick.to_string(),
            outcome: outcome.map(RequestOutcome::as_str),
        }
    }

    fn occupant(occupant: &EventOccupant, previous_nick: Option<String>) -> Data {
        Data::Occupant {
            jid: occupant.jid.to_string(),
            nick: occupant.nick.to_string(),
            role: occupant.role.as_str(),
            affiliation: occupant.affiliation.as_str(),
            previous_nick,
        }
    }
}

fn text(value: &Option<impl ToString>) -> Option<String> {
    value.as_ref().map(ToString::to_string)
}
