//! XEP-0436, presence versioning. Each broadcast presence creates a new version. The room remembers whose presence it was, not
//! its content.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, Nick, StanzaName, StanzaWriter, ns};
use rpds::QueueSync;

use super::{CHANGES_MAX, ListVersion};
use crate::change::Entry;
use crate::effect::{Shown, View, What};
use crate::features::presence;
use crate::occupant::Occupant;
use crate::room::Existing;

/// The versions of the presences in a room.
#[derive(Clone, PartialEq, Debug)]
pub struct PresenceVersions {
    /// The current version.
    pub current: ListVersion,
    /// The last broadcasts, the oldest first.
    pub changes: QueueSync<PresenceChange>,
}

/// A record of one presence that the room has broadcast.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PresenceChange {
    /// The version before the broadcast.
    pub from: ListVersion,
    /// The nick.
    pub nick: Nick,
    /// The account that held the nick in version `from`; `None` if that version did not show the nick.
    pub bearer: Option<BareJid>,
}

impl PresenceVersions {
    pub(super) fn first(existing: &Existing, entry: &Entry) -> PresenceVersions {
        PresenceVersions { current: next(existing, entry, ListVersion::default()), changes: QueueSync::default() }
    }

    /// Records a broadcast presence, which creates the next version.
    pub(super) fn note(&mut self, before: &Existing, entry: &Entry, what: &What) {
        let from = self.current;
        self.current = next(before, entry, from);
        // Changes are recorded by nick, but an affiliated user who is not in the room may have no nick. So the next client must
        // get the full list.
        let What::Presence(shown) = what else { return self.forget() };
        let Occupant { nick, jid, .. } = shown.occupant.as_ref();
        let was_shown = shown.unavailable || shown_occupant(before, nick).is_some();
        self.changes.enqueue_mut(PresenceChange { from, nick: nick.clone(), bearer: was_shown.then(|| jid.clone()) });
        if self.changes.len() > CHANGES_MAX {
            self.changes.dequeue_mut();
        }
    }

    /// Drops the recorded changes, so that clients with an earlier version get the full list.
    pub(super) fn forget(&mut self) {
        self.changes = QueueSync::default();
    }

    /// The presences that have changed since the version `known`; `None` if the room does not know that version. Users who joined
    /// and left while the newcomer was away are omitted.
    pub(super) fn since(
        &self,
        room: &BareJid,
        existing: &Existing,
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
            // Hide the real JID: the newcomer may have had no right to see it while that occupant was in the room.
            None => bearer.clone().map(|jid| {
                let left = presence::absent(room, existing, &jid, existing.affiliation(&jid), Some(nick.clone()));
                What::Stanza(left.encode(View::Plain))
            }),
        };
        Some(changed.into_iter().filter_map(now).collect())
    }
}

fn shown_occupant<'a>(existing: &'a Existing, nick: &Nick) -> Option<&'a std::sync::Arc<Occupant>> {
    existing.occupants.get(nick).filter(|occupant| existing.config.presence_broadcast.shows(occupant.role))
}

/// The version after `from`. It hashes the time too, so that a cluster restored from a backup never repeats an earlier version.
fn next(existing: &Existing, entry: &Entry, from: ListVersion) -> ListVersion {
    ListVersion::of(&existing.occupant_key, &format!("presences {from} {} {}", entry.index, entry.time.0))
}

/// Converts between the room's version and the version that a viewer gets, in either direction. The result depends on
/// `sees_jids`, so a client gets the full list again when its right to see real JIDs changes.
pub(super) fn as_seen(version: ListVersion, sees_jids: bool) -> ListVersion {
    ListVersion(version.0 ^ u64::from(sees_jids))
}

/// Whether an entry changed which roles are broadcast, or the presences of affiliated users who are not in the room. Such changes
/// cannot be recorded by nick.
pub(super) fn cannot_be_told_by_nicks(before: &Existing, after: &Existing) -> bool {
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
