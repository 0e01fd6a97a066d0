//! The lines `SESSION > EVENT ARGUMENTS` of a sketch. The data of events and questions are words of the form `NAME:VALUE`.

use serde_json::Value;

use super::{ROOM, fields, json};
use crate::judge::{BackendEvent, ChosenSettings, ListedOccupant, Payload};

pub(super) fn event(since: u64, words: &[&str]) -> BackendEvent {
    let guarded = |what| Vec::from_iter(words.contains(&what).then(|| ROOM.to_owned()));
    match words[0] {
        "configured" => BackendEvent::Configured { guarded_joins: guarded("joins"), guarded_messages: guarded("messages") },
        "handled" => BackendEvent::Handled { payload: Payload { id: format!("1-{}-0", words[1]), ..payload(&words[2..]) } },
        "set" => BackendEvent::Set { settings: settings(&words[1..]) },
        "in_force" => BackendEvent::InForce { settings: settings(&words[1..]) },
        "expired" => BackendEvent::Expired { shard: 1, through: words[1].parse().expect("a log index") },
        "caught_up" => BackendEvent::CaughtUp { since },
        "listed" => BackendEvent::Listed { of: ROOM.to_owned(), occupants: words[1..].chunks(3).map(occupant).collect() },
        answer => BackendEvent::Answered { question: payload(&words[1..]), since, answer: json(answer) },
    }
}

pub(super) fn settings(kinds: &[&str]) -> ChosenSettings {
    let events = kinds.iter().map(ToString::to_string).collect();
    ChosenSettings { events, guarded_joins: Vec::new(), guarded_messages: Vec::new() }
}

/// `TYPE DATA`.
fn payload(words: &[&str]) -> Payload {
    let typed = |text: String| serde_json::from_str(&text).unwrap_or(Value::String(text));
    let data = fields(&words[1..]).into_iter().map(|(name, text)| (name, typed(text))).collect();
    Payload { id: String::new(), kind: words[0].to_owned(), room: Some(ROOM.to_owned()), data }
}

/// `JID NICK ROLE`.
fn occupant(words: &[&str]) -> ListedOccupant {
    ListedOccupant { jid: words[0].to_owned(), nick: words[1].to_owned(), role: words[2].to_owned() }
}
