//! What an application's backend does and sees. Times are microseconds since the run began.

use std::collections::BTreeSet;

use conclave_muc::BackendSettings;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum BackendEvent {
    /// All kinds of events are on, and the rooms with these bare JIDs are guarded. No room exists yet.
    Configured { guarded_joins: Vec<String>, guarded_messages: Vec<String> },
    /// Meta has committed these settings. A run whose settings change records all of them, and `Configured` names the rooms that
    /// any of them guards.
    Set { settings: ChosenSettings },
    /// The operator is told that all shards have these settings.
    InForce { settings: ChosenSettings },
    /// A replica has expired or evicted its archive's records up to this log index.
    Expired { shard: u16, through: u64 },
    /// The backend has handled an event, and has stored a cursor that points past this event.
    Handled { payload: Payload },
    /// A call that began at `since` has reached all shards, and has found no further event.
    CaughtUp { since: u64 },
    /// The API has listed the occupants of a room, which had no event meanwhile.
    Listed { of: String, occupants: BTreeSet<ListedOccupant> },
    /// The backend is about to answer a question that came at `since`.
    Answered { question: Payload, since: u64, answer: BackendAnswer },
    /// For people: why the backend reads a page again.
    Retried { why: String },
}

/// The items of the settings with these names.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChosenSettings {
    pub events: Vec<String>,
    pub guarded_joins: Vec<String>,
    pub guarded_messages: Vec<String>,
}

/// The JSON of an event or a question.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Payload {
    /// `SHARD-NUMBER-TIME` for a stored event.
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub room: Option<String>,
    pub data: Value,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ListedOccupant {
    pub nick: String,
    pub jid: String,
    pub role: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BackendAnswer {
    Yes,
    No,
    /// A yes after a delay, which may exceed the home's timeout.
    Late,
    Nonsense,
    /// The backend stalls, and then closes the connection.
    Silence,
}

impl ChosenSettings {
    pub fn of(settings: &BackendSettings) -> ChosenSettings {
        ChosenSettings {
            events: settings.events.texts(),
            guarded_joins: settings.guarded_joins.texts(),
            guarded_messages: settings.guarded_messages.texts(),
        }
    }
}

impl Payload {
    /// Whether it has this type, this room, and all of `fields` in its data. A null field must be absent.
    pub fn matches(&self, kind: &str, room: &str, fields: &Value) -> bool {
        let mut fields = fields.as_object().into_iter().flatten();
        self.kind == kind && self.room.as_deref() == Some(room) && fields.all(|(name, value)| self.data[name] == *value)
    }
}

impl BackendAnswer {
    pub fn allows(self) -> bool {
        matches!(self, BackendAnswer::Yes | BackendAnswer::Late)
    }

    pub fn is_failure(self) -> bool {
        !matches!(self, BackendAnswer::Yes | BackendAnswer::No)
    }
}
