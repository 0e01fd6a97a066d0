//! The events that the journal implies. The judge compares its own model of the whole room before and after each entry, and shares
//! no code with the derivation in the program under test.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::judge::checkers::logged_settings::LoggedSettings;
use crate::judge::evidence::{Evidence, Room, bare};
use crate::judge::linearizability::applied::LastingState;
use crate::judge::{Deed, LoggedEntry, Payload};

pub(super) struct Expected<'a> {
    pub entry: &'a LoggedEntry,
    pub kind: &'static str,
    /// The fields that the judge knows.
    pub data: Value,
    room: &'a str,
    /// For a message: the index of its retraction, or of the end of its room.
    erased_at: Option<u64>,
}

impl Expected<'_> {
    /// No entry after `committed` existed when the backend got the event.
    pub fn matches(&self, payload: &Payload, committed: u64) -> bool {
        if self.kind == "events.changed" {
            return payload.kind == self.kind && payload.data["events"] == self.data["events"];
        }
        if payload.data["erased"] != true {
            return payload.matches(self.kind, self.room, &self.data);
        }

        let rest = json!({"id": self.data["id"], "jid": self.data["jid"], "nick": self.data["nick"], "body": null});
        self.erased_at.is_some_and(|index| index <= committed) && payload.matches(self.kind, self.room, &rest)
    }
}

/// In the order of the log.
pub(super) fn of_shard<'a>(evidence: &Evidence<'a>, shard: u16) -> Vec<Expected<'a>> {
    let rooms = evidence.rooms.values().filter(|room| room.shard == Some(shard));
    let mut events: Vec<Expected<'a>> = rooms.flat_map(of_room).collect();

    let logged = LoggedSettings::of(evidence, shard);
    events.retain(|event| logged.before(event.entry).is_none_or(|chosen| chosen.events.iter().any(|kind| kind == event.kind)));
    events.extend(changes_of_kinds(&logged));

    events.sort_by_key(|event| event.entry.index);
    events
}

/// Without the first choice of kinds, which precedes all rooms.
fn changes_of_kinds<'a>(logged: &LoggedSettings<'a>) -> Vec<Expected<'a>> {
    let mut events = Vec::new();
    for &(entry, settings) in &logged.changes {
        if logged.before(entry).is_some_and(|former| former.events != settings.events) {
            let data = json!({"events": settings.events});
            events.push(Expected { entry, kind: "events.changed", data, room: "", erased_at: None });
        }
    }
    events
}

fn of_room<'a>(room: &Room<'a>) -> Vec<Expected<'a>> {
    let mut events: Vec<Expected<'a>> = Vec::new();
    let mut before = State::default();
    for &entry in &room.entries {
        let after = before.after(room, entry);
        let changes = [messages(entry), life(&before, &after), affiliations(&before, &after), occupants(&before, &after)];
        for (kind, data) in changes.into_iter().flatten() {
            let retraction = data["id"].as_str().and_then(|id| room.retracted.get(id));
            events.push(Expected { entry, kind, room: room.jid, erased_at: retraction.map(|entry| entry.index), data });
        }

        if !after.lasting.exists {
            for event in &mut events {
                event.erased_at.get_or_insert(entry.index);
            }
        }
        before = after;
    }
    events
}

/// The types of events, each with its data.
type Changes = Vec<(&'static str, Value)>;

#[derive(Default)]
struct State<'a> {
    lasting: LastingState,
    /// By nick.
    occupants: BTreeMap<&'a str, Occupant<'a>>,
}

struct Occupant<'a> {
    jid: &'a str,
    role: &'a str,
}

impl<'a> State<'a> {
    fn after(&self, room: &Room<'a>, entry: &LoggedEntry) -> State<'a> {
        let mut occupants = BTreeMap::new();
        for seat in room.seating.seats.iter().filter(|seat| seat.covers(entry.index)) {
            let role = seat.roles.iter().rfind(|(since, _)| *since <= entry.index).map_or("", |(_, role)| *role);
            occupants.insert(seat.nick, Occupant { jid: bare(seat.jid), role });
        }

        let mut lasting = self.lasting.clone().after(&entry.deed);
        if let Deed::Join { creates: true, fields, .. } = &entry.deed {
            lasting.fields.clone_from(fields);
        }

        let is_persistent = lasting.fields.get("persistentroom").is_some_and(|value| value == "1");
        if occupants.is_empty() && !is_persistent { State::default() } else { State { lasting, occupants } }
    }

    fn has(&self, nick: &str, jid: &str) -> bool {
        self.occupants.get(nick).is_some_and(|occupant| occupant.jid == jid)
    }

    fn affiliation(&self, jid: &str) -> Value {
        json!({"jid": jid, "affiliation": self.lasting.affiliation(jid), "nick": self.lasting.nicks.get(jid)})
    }
}

/// An occupant's own retraction is a message too.
fn messages(entry: &LoggedEntry) -> Changes {
    let mut changes = Vec::new();
    if let Deed::Message { stanza_id, send, nick, body, .. } = &entry.deed {
        let jid = entry.by.as_deref().map(bare);
        changes.push(("message.sent", json!({"id": stanza_id, "client_id": send, "jid": jid, "nick": nick, "body": body})));
    }
    if let Deed::Message { retracts: Some(id), .. } | Deed::Retract { id, .. } = &entry.deed {
        changes.push(("message.retracted", json!({"id": id})));
    }
    changes
}

fn life(before: &State<'_>, after: &State<'_>) -> Changes {
    let kind = match (before.lasting.exists, after.lasting.exists) {
        (false, true) => "room.created",
        (true, false) => "room.destroyed",
        (true, true) if before.lasting.fields != after.lasting.fields => "room.changed",
        _ => return Vec::new(),
    };
    vec![(kind, json!({}))]
}

fn affiliations(before: &State<'_>, after: &State<'_>) -> Changes {
    if !after.lasting.exists {
        return Vec::new();
    }

    let jids: BTreeSet<&String> = before.lasting.affiliations.keys().chain(after.lasting.affiliations.keys()).collect();
    let changed = jids.into_iter().filter(|jid| before.affiliation(jid) != after.affiliation(jid));
    changed.map(|jid| ("affiliation.changed", after.affiliation(jid))).collect()
}

fn occupants(before: &State<'_>, after: &State<'_>) -> Changes {
    let mut changes = Vec::new();
    let mut gone: Vec<_> = before.occupants.iter().filter(|(nick, occupant)| !after.has(nick, occupant.jid)).collect();

    for (nick, Occupant { jid, role }) in &after.occupants {
        let mut data = json!({"jid": jid, "nick": nick, "role": role, "affiliation": after.lasting.affiliation(jid)});
        if before.has(nick, jid) {
            changes.extend((before.occupants[nick].role != *role).then_some(("occupant.changed", data)));
        } else if let Some(position) = gone.iter().position(|(_, former)| former.jid == *jid) {
            let (previous_nick, _) = gone.remove(position);
            data["previous_nick"] = json!(previous_nick);
            changes.push(("occupant.changed", data));
        } else {
            changes.push(("occupant.joined", data));
        }
    }

    changes.extend(gone.into_iter().map(|(nick, occupant)| ("occupant.left", json!({"jid": occupant.jid, "nick": nick}))));
    changes
}
