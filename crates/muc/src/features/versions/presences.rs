//! XEP-0436, presence versioning. Each presence that a room broadcasts creates a new version of its presence list. For each
//! version, the room remembers only whose presence changed.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, Nick, StanzaName, StanzaWriter, ns};
use rpds::QueueSync;

use super::{CHANGES_MAX, ListVersion};
use crate::change::Entry;
use crate::effect::{Shown, View, What};
use crate::features::presence;
use crate::occupant::Occupant;
use crate::room::RoomState;

/// The current version of a room's presence list (XEP-0436), and the recent changes that led to it.
#[derive(Clone, PartialEq, Debug)]
pub struct PresenceVersions {
    /// The current version of the room's presence list.
    pub current: ListVersion,
    /// One record for each presence that the room has broadcast recently, oldest first.
    pub changes: QueueSync<PresenceChange>,
}

/// A record of one presence that the room has broadcast.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PresenceChange {
    /// The version of the room's presence list before this change.
    pub from: ListVersion,
    /// The nick whose presence changed.
    pub nick: Nick,
    /// The account that had the nick before this change; `None` if no presence with that nick was visible then.
    pub bearer: Option<BareJid>,
}

impl PresenceVersions {
    pub(super) fn first(existing: &RoomState, entry: &Entry) -> PresenceVersions {
        PresenceVersions { current: next(existing, entry, ListVersion::default()), changes: QueueSync::default() }
    }

    /// Records a broadcast presence, which creates the next version.
    pub(super) fn note(&mut self, before: &RoomState, entry: &Entry, what: &What) {
        let from = self.current;
        self.current = next(before, entry, from);
        // The `else` case is the presence of an affiliated user who is not in the room. Changes are recorded by nick, but that
        // user may have none. So drop all recorded changes; clients then get the full list.
        let What::Presence(shown) = what else { return self.forget() };
        let Occupant { nick, jid, .. } = shown.occupant.as_ref();
        let was_shown = shown.unavailable || shown_occupant(before, nick).is_some();
        self.changes.enqueue_mut(PresenceChange { from, nick: nick.clone(), bearer: was_shown.then(|| jid.clone()) });
        if self.changes.len() > CHANGES_MAX {
            self.changes.dequeue_mut();
        }
    }

    /// Drops the recorded presence changes. A client that knows only an earlier version then gets the full presence list.
    pub(super) fn forget(&mut self) {
        self.changes = QueueSync::default();
    }

    /// Returns the presences that have changed since the client's cached version, `known`. Omits users who joined and left again
    /// in between. Returns `None` if the room does not recognise that version.
    pub(super) fn since(
        &self,
        room: &BareJid,
        existing: &RoomState,
        newcomer: &Occupant,
        known: ListVersion,
    ) -> Option<Vec<What>> {
        let known = as_seen(known, existing.shows_jids_to(newcomer.role));
        let mut changed = BTreeMap::new();
        for change in self.changes.iter().skip_while(|change| change.from != known) {
            changed.entry(&change.nick).or_insert(&change.bearer);
        }
        if changed.is_empty() && known != self.current {
            return None;
        }
        changed.remove(&newcomer.nick);
        let now = |(nick, bearer): (&Nick, &Option<BareJid>)| match shown_occupant(existing, nick) {
            Some(occupant) => Some(What::Presence(Box::new(Shown::of(room, existing, occupant)))),
            // The occupant with this nick has left. Omit its real JID, because the joining user may never have had the right to
            // see it.
            None => bearer.clone().map(|jid| {
                let left = presence::absent(room, existing, &jid, existing.affiliation(&jid), Some(nick.clone()));
                What::Stanza(left.encode(View::Plain))
            }),
        };
        Some(changed.into_iter().filter_map(now).collect())
    }
}

fn shown_occupant<'a>(existing: &'a RoomState, nick: &Nick) -> Option<&'a std::sync::Arc<Occupant>> {
    existing.occupants.get(nick).filter(|occupant| existing.config.presence_broadcast.shows(occupant.role))
}

/// Computes the next version of the presence list after `from`. Versions must be unique, but log indexes can repeat after a
/// restore from a backup. The hash therefore includes the entry's time.
fn next(existing: &RoomState, entry: &Entry, from: ListVersion) -> ListVersion {
    ListVersion::of(&existing.occupant_key, &format!("presences {from} {} {}", entry.index, entry.time.0))
}

/// Converts a presence list version between the room's form and a client's form, in either direction. One bit is flipped if the
/// client may see real JIDs. Gaining or losing that right thus invalidates the client's cached version, and it gets the full
/// list.
pub(super) fn as_seen(version: ListVersion, sees_jids: bool) -> ListVersion {
    ListVersion(version.0 ^ u64::from(sees_jids))
}

/// Whether the presence list changed in a way that cannot be recorded per nick. That happens when `presence_broadcast` changes.
/// It also happens when affiliations change, if the list includes affiliated users who are not in the room.
pub(super) fn cannot_be_told_by_nicks(before: &RoomState, after: &RoomState) -> bool {
    let broadcast = &after.config.presence_broadcast;
    before.config.presence_broadcast != *broadcast || (broadcast.none && !before.affiliates.ptr_eq(&after.affiliates))
}

pub(super) fn element(version: ListVersion) -> Element {
    Element::new("version", ns::PRESENCE_VERSIONS).with("ver", &version.to_string())
}

/// §4.2: tells the client to discard its cached presences. The client's version is then the empty string (§5) until the whole
/// list has arrived.
pub(super) fn reset(room: &BareJid) -> What {
    let x = Element::new("x", ns::MUC_USER).with_child(Element::new("reset", ns::PRESENCE_VERSIONS).with("ver", ""));
    What::Stanza(StanzaWriter::new(StanzaName::Presence).attribute("from", room.as_str()).element(&x).finish())
}
