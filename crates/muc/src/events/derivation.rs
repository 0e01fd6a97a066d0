//! Derives events by comparing a room before and after an entry. Seats do not count, so a failover or a second device makes none.
//!
//! Replicas of adjacent releases must store equal bytes. The events of an entry may therefore change only with a feature level.

use std::collections::BTreeSet;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Nick};

use super::{EventConfig, EventData, EventOccupant, EventRequest, SentMessage};
use crate::affiliation::Affiliation;
use crate::change::{Change, Entry, Retracted, Said};
use crate::config::RoomConfig;
use crate::effect::{Audience, Effect, What};
use crate::features::archive::is_archived;
use crate::features::join_requests::{JoinRequest, RequestOutcome};
use crate::occupant::Occupant;
use crate::role::Role;
use crate::room::{Room, RoomState};

/// An entry that has just been applied to a room.
#[derive(Clone, Copy, Debug)]
pub struct Transition<'a> {
    /// The room before the entry. It may be `None` for a message, which changes no occupant, affiliation or option.
    pub before: Option<&'a Room>,
    /// The room after the entry.
    pub after: &'a Room,
    /// The entry.
    pub entry: &'a Entry,
    /// What [`Room::apply`] has returned.
    pub effects: &'a [Effect],
}

impl Transition<'_> {
    /// The entry's events of all kinds, in order.
    pub fn events(&self) -> Vec<EventData> {
        let mut events = self.before.map(|before| differences(before, self.after)).unwrap_or_default();
        events.extend(self.sent().map(EventData::MessageSent));

        match &self.entry.change {
            Change::Message(Said { retracts: Some(id), revisions, .. }) => events.extend(self.retracted(id, revisions, None)),
            Change::Retract(retraction) => {
                events.extend(self.retracted(&retraction.id, &retraction.revisions, retraction.reason.as_deref()));
            }
            _ => {}
        }
        events
    }

    /// An occupant's own retraction counts as a message too, because it can carry any text.
    fn sent(&self) -> Option<SentMessage> {
        let change = &self.entry.change;
        if !matches!(change, Change::Message(_) | Change::Subject { .. } | Change::Announce(_)) {
            return None;
        }

        let existing = self.after.existing.as_deref()?;
        let message = self.effects.iter().find_map(|effect| match effect {
            Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } } => Some(message),
            _ => None,
        })?;

        let jid = match change {
            Change::Announce(announcement) => announcement.from.clone(),
            _ => message.nick.as_ref().and_then(|nick| existing.occupants.get(nick)).map(|occupant| occupant.jid.clone()),
        };
        let archive = existing.archive.filter(|_| existing.config.archiving && is_archived(change));
        Some(SentMessage {
            id: message.stanza_id.clone(),
            jid,
            nick: message.nick.clone(),
            archive: archive.map(|archive| change.target_archive(archive)),
            content_bytes: archive.map_or(0, |_| message.content.as_str().len() as u32),
            message: None,
        })
    }

    fn retracted(&self, id: &CompactString, revisions: &[Retracted], reason: Option<&str>) -> Vec<EventData> {
        let actor = self.entry.origin.as_ref().and_then(|origin| self.after.occupant_of(&origin.session));
        let by = actor.map(|(_, occupant)| &occupant.jid);
        let event = |id: &CompactString| EventData::MessageRetracted {
            id: id.clone(),
            by: by.cloned(),
            reason: reason.map(str::to_owned),
        };

        let others = revisions.iter().map(|revision| &revision.stanza_id).filter(|other| *other != id);
        std::iter::once(id).chain(others).map(event).collect()
    }
}

impl Room {
    /// The events of a room that returns from the trash. For a backend, it is a new room.
    pub fn events_of_return(&self) -> Vec<EventData> {
        differences(&Room::absent(self.jid().clone()), self)
    }
}

fn differences(before: &Room, after: &Room) -> Vec<EventData> {
    let before = before.existing.as_deref();
    let Some(after) = after.existing.as_deref() else { return before.map(ending).unwrap_or_default() };

    let mut events = Vec::new();
    match before {
        None => events.push(EventData::RoomCreated(without_password(&after.config))),
        Some(before) if before.config != after.config => events.push(EventData::RoomChanged(without_password(&after.config))),
        Some(_) => {}
    }

    let reaffiliated: BTreeSet<&BareJid> = after.derived.index.changed.iter().collect();
    events.extend(reaffiliated.into_iter().filter_map(|jid| affiliation_event(before, after, jid)));
    events.extend(occupant_events(before, after));
    events.extend(request_events(before, after));
    events
}

fn request_events(before: Option<&RoomState>, after: &RoomState) -> Vec<EventData> {
    let mut events = Vec::new();
    if before.is_some_and(|before| before.join_requests.ptr_eq(&after.join_requests)) {
        return events;
    }
    let described = |request: &JoinRequest| EventRequest { jid: request.jid.clone(), nick: request.nick.clone() };

    for old in before.into_iter().flat_map(RoomState::waiting_requests) {
        let outcome = after.join_requests.get(&old.jid).map_or(Some(RequestOutcome::Deleted), |new| new.outcome);
        events.extend(outcome.map(|outcome| EventData::RequestClosed(described(old), outcome)));
    }

    let is_new = |request: &&JoinRequest| before.is_none_or(|before| !before.join_requests.contains_key(&request.jid));
    events.extend(after.waiting_requests().filter(is_new).map(described).map(EventData::RequestCreated));
    events
}

fn ending(room: &RoomState) -> Vec<EventData> {
    room.occupants.values().map(|occupant| left(room, occupant)).chain([EventData::RoomDestroyed]).collect()
}

fn without_password(config: &RoomConfig) -> EventConfig {
    EventConfig { config: Box::new(RoomConfig { secret: None, ..config.clone() }), has_password: config.secret.is_some() }
}

fn affiliation_event(before: Option<&RoomState>, after: &RoomState, jid: &BareJid) -> Option<EventData> {
    let [old, new] = [before, Some(after)].map(|room| {
        let affiliate = room.and_then(|room| room.affiliates.get(jid));
        EventData::AffiliationChanged {
            jid: jid.clone(),
            affiliation: affiliate.map_or(Affiliation::None, |affiliate| affiliate.affiliation),
            nick: affiliate.and_then(|affiliate| affiliate.nick.clone()),
        }
    });
    (old != new).then_some(new)
}

/// The leaves come first, because another account may take a nick in the same entry.
fn occupant_events(before: Option<&RoomState>, after: &RoomState) -> Vec<EventData> {
    let mut gone: Vec<&Arc<Occupant>> = Vec::new();
    let mut arrived: Vec<&Arc<Occupant>> = Vec::new();
    let mut events = Vec::new();

    for nick in after.occupants.changed() {
        match (before.and_then(|before| before.occupants.get(nick)), after.occupants.get(nick)) {
            (Some(old), Some(new)) if old.jid == new.jid => {
                events.extend((old.role != new.role).then(|| changed(after, new, None)));
            }
            (old, new) => {
                gone.extend(old);
                arrived.extend(new);
            }
        }
    }

    for new in arrived {
        events.push(match gone.iter().position(|old| old.jid == new.jid) {
            Some(at) => changed(after, new, Some(gone.remove(at).nick.clone())),
            None => EventData::OccupantJoined(described(after, new)),
        });
    }
    gone.into_iter().map(|old| left(after, old)).chain(events).collect()
}

fn changed(room: &RoomState, occupant: &Occupant, previous_nick: Option<Nick>) -> EventData {
    EventData::OccupantChanged { occupant: described(room, occupant), previous_nick }
}

fn left(room: &RoomState, occupant: &Occupant) -> EventData {
    EventData::OccupantLeft(EventOccupant { role: Role::None, ..described(room, occupant) })
}

fn described(room: &RoomState, occupant: &Occupant) -> EventOccupant {
    let affiliation = room.literal_affiliation(&occupant.jid);
    EventOccupant { jid: occupant.jid.clone(), nick: occupant.nick.clone(), role: occupant.role, affiliation }
}
