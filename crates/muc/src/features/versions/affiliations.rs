//! XEP-0463, versions of a room's affiliation lists.
//!
//! Each list item has a keyed hash. A version is the XOR of these hashes. It covers only the items that the client may read, so
//! hidden changes do not affect it. To recognise an older version, the room undoes recent changes one by one until the versions
//! match.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, Encoded, Session, StanzaName, StanzaWriter, ns};
use rpds::QueueSync;

use super::{CHANGES_MAX, ListVersion};
use crate::affiliation::Affiliation;
use crate::effect::{Audience, Effect, What};
use crate::features::affiliation_change;
use crate::occupant::Occupant;
use crate::refusal::{By, Refusal};
use crate::room::RoomState;

/// The maximum number of affiliation items in one message. Clients limit the size of a stanza.
const MESSAGE_ITEMS_MAX: usize = 200;

const LISTS: [Affiliation; 4] = [Affiliation::Outcast, Affiliation::Member, Affiliation::Admin, Affiliation::Owner];

/// The state from which a room computes the versions of its affiliation lists (XEP-0463).
#[derive(Clone, PartialEq, Debug)]
pub struct AffiliationVersions {
    /// The digests of the lists of outcasts, members, admins and owners.
    pub digests: [u64; 4],
    /// The most recent affiliation changes, oldest first.
    pub changes: QueueSync<Reaffiliated>,
}

/// One change to the affiliation of an account or a domain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reaffiliated {
    /// The account or domain whose affiliation changed.
    pub jid: BareJid,
    /// The JID's affiliation before this change.
    pub former: Affiliation,
}

/// Which affiliation lists a client may read. The order is that of [`LISTS`]: outcasts, members, admins, owners.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Readable([bool; 4]);

/// The entries that may be stale in a client's cached affiliation list. Maps each JID to its affiliation in the cached version.
type Outdated<'a> = BTreeMap<&'a BareJid, Affiliation>;

impl AffiliationVersions {
    pub(super) fn of(existing: &RoomState) -> AffiliationVersions {
        let mut versions = AffiliationVersions { digests: [0; 4], changes: QueueSync::default() };
        for (jid, affiliate) in &existing.affiliates {
            versions.toggle(&existing.occupant_key, jid, affiliate.affiliation);
        }
        versions
    }

    pub(crate) fn note(&mut self, key: &[u8; 32], jid: &BareJid, former: Affiliation, new: Affiliation) {
        if former != new {
            self.toggle(key, jid, former);
            self.toggle(key, jid, new);
            self.changes.enqueue_mut(Reaffiliated { jid: jid.clone(), former });
        }
    }

    fn toggle(&mut self, key: &[u8; 32], jid: &BareJid, affiliation: Affiliation) {
        if let Some(list) = LISTS.iter().position(|list| *list == affiliation) {
            self.digests[list] ^= hash(key, jid, affiliation);
        }
    }

    /// Keeps only the newest `CHANGES_MAX` changes. Call [`news`] first: it needs every change of the current log entry.
    pub(super) fn trim(&mut self) {
        while self.changes.len() > CHANGES_MAX {
            self.changes.dequeue_mut();
        }
    }

    /// The current version of the affiliation lists that `occupant` may read; `None` if it may read none of them.
    pub(super) fn seen_by(&self, existing: &RoomState, occupant: &Occupant) -> Option<ListVersion> {
        Readable::to(existing, occupant).map(|readable| self.current(readable))
    }

    fn current(&self, readable: Readable) -> ListVersion {
        ListVersion(self.digests.iter().zip(readable.0).filter(|(_, is_read)| *is_read).fold(0, |all, (digest, _)| all ^ digest))
    }

    /// §5.2.1: builds the messages that update a joining client's cached affiliation lists. `known` is the cached version, if
    /// any.
    pub(super) fn since(
        &self,
        room: &BareJid,
        existing: &RoomState,
        newcomer: &Occupant,
        known: Option<ListVersion>,
    ) -> Vec<Encoded> {
        let Some(readable) = Readable::to(existing, newcomer) else { return vec![forbidden(room)] };
        match known.and_then(|known| self.outdated(existing, readable, &newcomer.jid, known)) {
            Some(outdated) => messages(room, existing, readable, known, &outdated),
            None => whole(room, existing, readable),
        }
    }

    /// Finds the JIDs whose affiliation changed since the version `known`. Undoes recent changes until it reaches that version,
    /// and returns `None` if it never does.
    ///
    /// §6: the search stops at the last change of the reader's own affiliation. Before that change, the reader may not have been
    /// allowed to see the lists.
    fn outdated(&self, existing: &RoomState, readable: Readable, reader: &BareJid, known: ListVersion) -> Option<Outdated<'_>> {
        let mut changes: Vec<&Reaffiliated> = self.changes.iter().collect();
        let (mut version, mut outdated) = (self.current(readable), Outdated::new());
        while version != known {
            let Reaffiliated { jid, former } = changes.pop().filter(|change| change.jid != *reader)?;
            let later = outdated.insert(jid, *former).unwrap_or_else(|| listed(existing, jid));
            version = step(existing, version, jid, readable.shows(later), readable.shows(*former));
        }
        Some(outdated)
    }
}

impl Readable {
    /// The affiliation lists that an occupant may read (XEP-0045 §5.2.3); `None` if it may read none.
    fn to(existing: &RoomState, occupant: &Occupant) -> Option<Readable> {
        let rank = existing.affiliation(&occupant.jid);
        let lists = LISTS.map(|list| affiliation_change::may_read(&existing.config, rank, occupant.role, list));
        lists.contains(&true).then_some(Readable(lists))
    }

    /// Returns `affiliation` if the client may read the list of that affiliation, and otherwise `Affiliation::None`.
    fn shows(self, affiliation: Affiliation) -> Affiliation {
        if LISTS.into_iter().zip(self.0).any(|list| list == (affiliation, true)) { affiliation } else { Affiliation::None }
    }
}

/// §5.2.2: sends updates to the sessions that use affiliation versioning. A session gets one when the lists change, or when its
/// right to read them changes.
///
/// The broadcasts of XEP-0045 are not enough. They show real JIDs only to some occupants, and others may read the lists too.
pub(super) fn news(room: &BareJid, before: &RoomState, after: &RoomState, newcomer: Option<&Session>) -> Vec<Effect> {
    let Some((old, new)) = before.versions.as_deref().zip(after.versions.as_deref()) else { return Vec::new() };
    let mut outdated = Outdated::new();
    for change in new.affiliations.changes.iter().skip(old.affiliations.changes.len()) {
        outdated.entry(&change.jid).or_insert(change.former);
    }
    let mut readers: BTreeMap<_, Vec<Session>> = BTreeMap::new();
    for occupant in after.occupants.values() {
        for seat in occupant.seats.iter().filter(|seat| seat.follows.affiliations && Some(&seat.session) != newcomer) {
            let former = before.occupant_at(&seat.session.jid);
            let rights = (former.and_then(|former| Readable::to(before, former)), Readable::to(after, occupant));
            readers.entry(rights).or_default().push(seat.session.clone());
        }
    }
    let mut effects = Vec::new();
    for (rights, sessions) in readers {
        let stanzas = match rights {
            (None, None) => continue,
            (Some(_), None) => vec![forbidden(room)],
            (former, Some(readable)) if former != Some(readable) => whole(room, after, readable),
            (_, Some(readable)) => messages(room, after, readable, Some(old.affiliations.current(readable)), &outdated),
        };
        let to = Audience::Sessions(sessions.into());
        effects.extend(stanzas.into_iter().map(|stanza| Effect::Send { to: to.clone(), what: What::Stanza(stanza) }));
    }
    effects
}

fn listed(existing: &RoomState, jid: &BareJid) -> Affiliation {
    existing.affiliates.get(jid).map_or(Affiliation::None, |affiliate| affiliate.affiliation)
}

fn hash(key: &[u8; 32], jid: &BareJid, affiliation: Affiliation) -> u64 {
    if affiliation == Affiliation::None { 0 } else { ListVersion::of(key, &format!("{} {jid}", affiliation.as_str())).0 }
}

/// Returns the list version that follows `version` when the affiliation of `jid` changes from `from` to `to`.
fn step(existing: &RoomState, version: ListVersion, jid: &BareJid, from: Affiliation, to: Affiliation) -> ListVersion {
    ListVersion(version.0 ^ hash(&existing.occupant_key, jid, from) ^ hash(&existing.occupant_key, jid, to))
}

/// Builds the messages with all affiliations that the client may read. The messages are computed as a diff against empty lists.
fn whole(room: &BareJid, existing: &RoomState, readable: Readable) -> Vec<Encoded> {
    messages(room, existing, readable, None, &existing.affiliates.keys().map(|jid| (jid, Affiliation::None)).collect())
}

/// Splits affiliation changes into messages. The `since` version of each message is the `until` version of the previous one.
///
/// If `since` is `None`, the client needs the full list, and gets at least one message. Otherwise the result may be empty.
fn messages(
    room: &BareJid,
    existing: &RoomState,
    readable: Readable,
    mut since: Option<ListVersion>,
    outdated: &Outdated,
) -> Vec<Encoded> {
    let items = outdated.iter().map(|(jid, former)| (*jid, readable.shows(*former), readable.shows(listed(existing, jid))));
    let items: Vec<_> = items.filter(|(_, former, now)| former != now).collect();
    let empty = (since.is_none() && items.is_empty()).then_some(&items[..]);
    let message = |items: &[(&BareJid, Affiliation, Affiliation)]| {
        let until = items.iter().fold(since.unwrap_or_default(), |at, (jid, former, now)| step(existing, at, jid, *former, *now));
        let item = |(jid, _, now): &(&BareJid, _, Affiliation)| {
            Element::new("item", ns::MUC_USER).with("jid", jid.as_str()).with("affiliation", now.as_str())
        };
        let x = Element::new("x", ns::MUC_USER).with_child(element(since.replace(until), until));
        of_room(room).element(&x.with_children(items.iter().map(item))).finish()
    };
    items.chunks(MESSAGE_ITEMS_MAX).chain(empty).map(message).collect()
}

fn of_room(room: &BareJid) -> StanzaWriter {
    StanzaWriter::new(StanzaName::Message).attribute("from", room.as_str())
}

fn forbidden(room: &BareJid) -> Encoded {
    let refusal = Refusal::forbidden("XEP-0463 §5.2.3: you are not allowed to read the affiliation lists").by(By::Room);
    of_room(room).attribute("type", "error").element(&refusal.to_error(room).to_element()).finish()
}

pub(super) fn element(since: Option<ListVersion>, until: ListVersion) -> Element {
    let since = since.map(|since| since.to_string());
    Element::new("mav", ns::AFFILIATION_VERSIONS).with_some("since", since.as_deref()).with("until", &until.to_string())
}
