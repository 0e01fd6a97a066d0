//! Versioning of affiliation lists (XEP-0463) and presences (XEP-0436): a client that rejoins gets only the changes.
//!
//! A room starts to track versions when the first client asks for them. Only clients that ask receive versions. The other
//! features know nothing of versions: `add` inserts them into each entry's effects afterwards.

mod affiliations;
mod presences;

use std::fmt;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Presence, keyed_hash, ns};

use crate::change::{Change, Entry, Join};
use crate::effect::{Audience, Effect, SeatChange, Shown, View, What};
use crate::occupant::Seat;
use crate::role::Role;
use crate::room::RoomState;
use crate::stanza_list::StanzaList;
use crate::status::StatusCode;
pub use affiliations::{AffiliationVersions, Reaffiliated};
pub use presences::{PresenceChange, PresenceVersions};

/// The maximum number of changes that a room remembers for an affiliation or presence list. It bounds the size of the record that
/// stores them. A client that has missed more changes gets the whole list.
const CHANGES_MAX: usize = 256;

/// The version of a room's affiliation or presence list. Clients see it as an opaque hexadecimal string.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ListVersion(pub u64);

impl ListVersion {
    fn of(key: &[u8; 32], text: &str) -> ListVersion {
        let [a, b, c, d, e, f, g, h, ..] = keyed_hash(key, text);
        ListVersion(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }

    fn parse(text: &str) -> Option<ListVersion> {
        u64::from_str_radix(text, 16).ok().map(ListVersion)
    }
}

impl fmt::Display for ListVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Whether a session has requested affiliation versioning, presence versioning, or both.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Follows {
    /// Whether the session uses affiliation versioning (XEP-0463).
    pub affiliations: bool,
    /// Whether the session uses presence versioning (XEP-0436).
    pub presences: bool,
}

/// The list versions in a presence stanza: one for affiliations and one for presences. Both clients and the room send them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NamedVersions {
    /// The version of the affiliation lists (XEP-0463).
    pub affiliations: Option<ListVersion>,
    /// The version of the presence list (XEP-0436).
    pub presences: Option<ListVersion>,
}

/// The current versions of a room's affiliation and presence lists, and the recent changes to those lists.
#[derive(Clone, PartialEq, Debug)]
pub struct Versions {
    /// The current version and recent changes of the affiliation lists (XEP-0463).
    pub affiliations: AffiliationVersions,
    /// The current version and recent changes of the presence list (XEP-0436).
    pub presences: PresenceVersions,
}

/// Finds a child of a presence's `<x/>`, in the namespace `muc` or `muc#user`. Both are searched, because XEP-0463 uses the first
/// and XEP-0436 the second.
fn asked<'a>(stanza: &'a Presence, name: &str, namespace: &str) -> Option<&'a Element> {
    stanza.payloads.iter().filter(|x| x.is("x", ns::MUC) || x.is("x", ns::MUC_USER)).find_map(|x| x.child(name, namespace))
}

impl Follows {
    pub(crate) fn of(stanza: &Presence) -> Follows {
        Follows {
            affiliations: asked(stanza, "mav", ns::AFFILIATION_VERSIONS).is_some(),
            presences: asked(stanza, "version", ns::PRESENCE_VERSIONS).is_some(),
        }
    }

    fn any(self) -> bool {
        self.affiliations || self.presences
    }
}

impl NamedVersions {
    /// Reads the list versions from a client's presence. An invalid version counts as missing.
    pub(crate) fn of(stanza: &Presence) -> NamedVersions {
        let read = |name, namespace, attribute| ListVersion::parse(asked(stanza, name, namespace)?.attribute(attribute)?);
        NamedVersions {
            affiliations: read("mav", ns::AFFILIATION_VERSIONS, "since"),
            presences: read("version", ns::PRESENCE_VERSIONS, "ver"),
        }
    }

    /// Builds the XML elements that carry these versions. They come first in the `<x/>` of a presence.
    pub(crate) fn elements(self, view: View) -> impl Iterator<Item = Element> {
        let presences = self.presences.map(|version| presences::element(presences::as_seen(version, view == View::RealJids)));
        self.affiliations.map(|until| affiliations::element(None, until)).into_iter().chain(presences)
    }
}

/// Records how an entry changed the affiliation and presence lists, and adds list versions to `effects`. `before` is the room
/// before the entry, or `None` if the room tracked no versions then.
pub(crate) fn add(
    room: &BareJid,
    before: Option<&RoomState>,
    after: &mut RoomState,
    entry: &Entry,
    effects: Vec<Effect>,
) -> Vec<Effect> {
    let join = match &entry.change {
        Change::Join(join) => Some(join),
        Change::Admit(admission) => Some(&admission.join),
        _ => None,
    };
    let versions = match after.versions.as_deref() {
        Some(versions) => versions.clone(),
        None if join.is_some_and(|join| join.seat.follows.any()) => {
            Versions { affiliations: AffiliationVersions::of(after), presences: PresenceVersions::first(after, entry) }
        }
        None => return effects,
    };
    let before = before.unwrap_or(after);
    // These frequent changes touch neither a list nor another session's right to read it, so they need no scan of the seats.
    let is_no_news = matches!(
        entry.change,
        Change::Join(_) | Change::Leave(_) | Change::Presence(_) | Change::Reattach { .. } | Change::Expire { .. }
    );
    let out = if is_no_news { Vec::new() } else { affiliations::news(room, before, after, join.map(|join| &join.seat.session)) };
    let mut rewriting = Rewriting { room, before, after, entry, join, versions, has_list: false, out };
    effects.into_iter().for_each(|effect| rewriting.take(effect));
    let Rewriting { mut versions, out, .. } = rewriting;
    versions.affiliations.trim();
    if presences::cannot_be_told_by_nicks(before, after) {
        versions.presences.forget();
    }
    after.versions = Some(Arc::new(versions));
    out
}

/// The working state of the function [`add`] while it adds list versions to the effects of one entry.
struct Rewriting<'a> {
    room: &'a BareJid,
    before: &'a RoomState,
    after: &'a RoomState,
    entry: &'a Entry,
    join: Option<&'a Join>,
    versions: Versions,
    /// Whether the joining session has been sent an incremental update of its cached presence list. If so, it does not get the
    /// full list.
    has_list: bool,
    out: Vec<Effect>,
}

impl Rewriting<'_> {
    fn take(&mut self, effect: Effect) {
        let newcomer = self.join.map(|join| &join.seat.session);
        match effect {
            Effect::Seat(SeatChange::Taken { ref session, .. }) if Some(session) == newcomer => {
                self.out.push(effect);
                self.welcome();
            }
            Effect::Send { to, what: What::Presence(shown) } if is_own(&to, &shown) => self.send_own(to, *shown),
            // A joining client gets one presence per occupant, and may disconnect halfway through. It must not cache a version
            // for an incomplete list, so these presences carry none.
            Effect::List { ref to, list: StanzaList::Occupants(_) }
            | Effect::Send { to: Audience::Session(ref to), what: What::Presence(_) | What::Absent { .. } } => {
                if !(self.has_list && Some(to) == newcomer) {
                    self.out.push(effect);
                }
            }
            Effect::Send { to, what: what @ (What::Presence(_) | What::Absent { .. }) } => self.broadcast(to, what),
            effect => self.out.push(effect),
        }
    }

    /// Tells a joining session which affiliations and presences have changed since its cached versions. These stanzas precede all
    /// other presences.
    fn welcome(&mut self) {
        let Some((join, occupant)) = self.join.and_then(|join| Some((join, self.after.occupants.get(&join.nick)?))) else {
            return;
        };
        let Seat { session, follows, .. } = &join.seat;
        if follows.affiliations {
            let missed = self.versions.affiliations.since(self.room, self.after, occupant, join.known.affiliations);
            self.out.extend(missed.into_iter().map(|stanza| Effect::answer(session, stanza)));
        }
        if follows.presences {
            let missed =
                join.known.presences.and_then(|known| self.versions.presences.since(self.room, self.after, occupant, known));
            self.has_list = missed.is_some();
            let missed = missed.unwrap_or_else(|| vec![presences::reset(self.room)]);
            self.out.extend(missed.into_iter().map(|what| Effect::to_session(session, what)));
        }
    }

    fn broadcast(&mut self, to: Audience, what: What) {
        self.versions.presences.note(self.before, self.entry, &what);
        let named = NamedVersions { affiliations: None, presences: Some(self.versions.presences.current) };
        let part = |versioned| Audience::Part { of: Box::new(to.clone()), versioned };
        self.out.push(Effect::Send { to: part(false), what: what.clone() });
        self.out.push(Effect::Send { to: part(true), what: What::Versioned(Box::new(what), named) });
    }

    /// Sends the self-presence to each session of an occupant. If a session asked for versioning, its copy carries the versions
    /// of the affiliation list and the presence list.
    fn send_own(&mut self, to: Audience, shown: Shown) {
        let occupant = shown.occupant.clone();
        // Status 333 means that the removed session may have missed stanzas, so its cached lists may be incomplete. Send no
        // version, because a version would tell the client that they are complete.
        if shown.codes.contains(&StatusCode::Failure) || !occupant.seats.iter().any(|seat| seat.follows.any()) {
            return self.out.push(Effect::Send { to, what: What::Presence(Box::new(shown)) });
        }
        // The presence list has two versions: one with real JIDs and one without. A newly promoted moderator has not received the
        // real JIDs yet. So this presence still names the version without real JIDs.
        let saw_jids = self.before.occupants.get(&occupant.nick).is_none_or(|former| self.before.shows_jids_to(former.role));
        let presences = presences::as_seen(self.versions.presences.current, saw_jids && self.after.shows_jids_to(occupant.role));
        let stays = self.after.occupants.get(&occupant.nick).filter(|_| shown.role != Role::None);
        let affiliations = match (stays, &self.before.versions) {
            (None, Some(former)) => former.affiliations.seen_by(self.before, &occupant),
            (stays, _) => self.versions.affiliations.seen_by(self.after, stays.unwrap_or(&occupant)),
        };
        for seat in occupant.seats.iter().filter(|seat| !matches!(&to, Audience::Session(one) if *one != seat.session)) {
            let named = NamedVersions {
                affiliations: affiliations.filter(|_| seat.follows.affiliations),
                presences: seat.follows.presences.then_some(presences),
            };
            let what = What::Versioned(Box::new(What::Presence(Box::new(shown.clone()))), named);
            self.out.push(Effect::to_session(&seat.session, what));
        }
    }
}

fn is_own(to: &Audience, shown: &Shown) -> bool {
    match to {
        Audience::Occupant(nick) => *nick == shown.occupant.nick,
        Audience::Session(session) => shown.occupant.seats.iter().any(|seat| seat.session == *session),
        _ => false,
    }
}
