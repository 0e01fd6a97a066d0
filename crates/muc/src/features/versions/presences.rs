//! XEP-0436: each presence that the room broadcasts makes a version. The room remembers whose presence it was, not its content.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, Nick, StanzaName, StanzaWriter, ns};
use rpds::QueueSync;

use super::{CHANGES_MAX, Version};
use crate::change::Entry;
use crate::effect::{Shown, View, What};
use crate::occupant::Occupant;
use crate::room::Existing;

/// The versions of the presences in a room.
#[derive(Clone, PartialEq, Debug)]
pub struct PresenceVersions {
    /// The present version.
    pub current: Version,
    /// The last broadcasts, the oldest first.
    pub changes: QueueSync<PresenceChange>,
}

/// The room has broadcast the presence of a nick.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PresenceChange {
    /// The version before it.
    pub from: Version,
    /// The nick.
    pub nick: Nick,
    /// The account that clients with that version know under the nick; `None` if the nick is new to them.
    pub bearer: Option<BareJid>,
}

impl PresenceVersions {
    pub(super) fn first(existing: &Existing, entry: &Entry) -> PresenceVersions {
        PresenceVersions { current: next(existing, entry, Version::default()), changes: QueueSync::default() }
    }

    /// A broadcast makes the next version.
    pub(super) fn note(&mut self, before: &Existing, entry: &Entry, what: &What) {
        let from = self.current;
        self.current = next(before, entry, from);
        // An absent affiliate may have no nick to remember it by.
        let What::Presence(shown) = what else { return self.forget() };
        let Occupant { nick, jid, .. } = shown.occupant.as_ref();
        let was_shown = shown.unavailable || shown_occupant(before, nick).is_some();
        self.changes.enqueue_mut(PresenceChange { from, nick: nick.clone(), bearer: was_shown.then(|| jid.clone()) });
        if self.changes.len() > CHANGES_MAX {
            self.changes.dequeue_mut();
        }
    }

    /// From now on, clients with an earlier version get all presences.
    pub(super) fn forget(&mut self) {
        self.changes = QueueSync::default();
    }

    /// The presences that differ from the version `known`; `None` if the room does not know that version. The newcomer learns
    /// nothing of people who came and went while it was away.
    pub(super) fn since(&self, room: &BareJid, existing: &Existing, newcomer: &Occupant, known: Version) -> Option<Vec<What>> {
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
            // The newcomer may have had no right to the real JID while its bearer was there.
            None => bearer.clone().map(|jid| {
                let left = What::Absent {
                    room: room.clone(),
                    id: existing.occupant_id(&jid),
                    affiliation: existing.affiliation(&jid),
                    jid,
                    nick: Some(nick.clone()),
                };
                What::Stanza(left.encode(View::Plain))
            }),
        };
        Some(changed.into_iter().filter_map(now).collect())
    }
}

fn shown_occupant<'a>(existing: &'a Existing, nick: &Nick) -> Option<&'a std::sync::Arc<Occupant>> {
    existing.occupants.get(nick).filter(|occupant| existing.config.presence_broadcast.shows(occupant.role))
}

/// With the time in it, a cluster that was restored from a backup repeats no version of the former one.
fn next(existing: &Existing, entry: &Entry, from: Version) -> Version {
    Version::of(&existing.occupant_key, &format!("presences {from} {} {}", entry.index, entry.time.0))
}

/// Presences with real JIDs have other versions than those without. So a client that now sees more, or less, gets all again. The
/// function is its own inverse.
pub(super) fn as_seen(version: Version, sees_jids: bool) -> Version {
    Version(version.0 ^ u64::from(sees_jids))
}

/// Whether an entry has changed the presences of absent affiliates, or the rule for who is shown.
pub(super) fn cannot_be_told_by_nicks(before: &Existing, after: &Existing) -> bool {
    let broadcast = &after.config.presence_broadcast;
    before.config.presence_broadcast != *broadcast || (broadcast.none && !before.affiliates.ptr_eq(&after.affiliates))
}

pub(super) fn element(version: Version) -> Element {
    Element::new("version", ns::PRESENCE_VERSIONS).with("ver", &version.to_string())
}

/// §4.2: the client forgets the presences that it has kept. Its version is the empty one (§5) until it has the whole list.
pub(super) fn reset(room: &BareJid) -> What {
    let x = Element::new("x", ns::MUC_USER).with_child(Element::new("reset", ns::PRESENCE_VERSIONS).with("ver", ""));
    What::Stanza(StanzaWriter::new(StanzaName::Presence).attribute("from", room.as_str()).element(&x).finish())
}
