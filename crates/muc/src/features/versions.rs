//! Versions of the lists of affiliations (XEP-0463) and of presences (XEP-0436): a client that enters again gets only the changes.
//!
//! A room keeps versions from the first time that a client asks for them, and only clients that asked get them. The other features
//! know nothing of versions: `add` reads the effects of an entry, and rewrites them for these clients.

mod affiliations;
mod presences;

use std::fmt;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Presence, keyed_hash, ns};

use crate::change::{Change, Entry, Join};
use crate::effect::{Audience, Effect, SeatChange, Shown, View, What};
use crate::occupant::Seat;
use crate::role::Role;
use crate::room::Existing;
use crate::status::Status;
pub use affiliations::{AffiliationVersions, Reaffiliated};
pub use presences::{PresenceChange, PresenceVersions};

/// Changes of each kind that a room remembers, at most. They share one record on disk. A client that has missed more gets the
/// whole list.
const CHANGES_MAX: usize = 256;

/// One state of a list. Clients see it as hexadecimal digits without a meaning.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Version(pub u64);

impl Version {
    fn of(key: &[u8; 32], text: &str) -> Version {
        let [a, b, c, d, e, f, g, h, ..] = keyed_hash(key, text);
        Version(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }

    fn parse(text: &str) -> Option<Version> {
        u64::from_str_radix(text, 16).ok().map(Version)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The lists whose versions a session has asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Follows {
    /// XEP-0463.
    pub affiliations: bool,
    /// XEP-0436.
    pub presences: bool,
}

/// The versions that a presence names, of a client or of the room.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Named {
    /// XEP-0463.
    pub affiliations: Option<Version>,
    /// XEP-0436.
    pub presences: Option<Version>,
}

/// The present versions of a room, and the changes that led to them.
#[derive(Clone, PartialEq, Debug)]
pub struct Versions {
    /// XEP-0463.
    pub affiliations: AffiliationVersions,
    /// XEP-0436.
    pub presences: PresenceVersions,
}

/// XEP-0463 puts its element into the `x` of `muc`, XEP-0436 into that of `muc#user`. The room takes both in either.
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

impl Named {
    /// A version that cannot be read is as unknown as a missing one.
    pub(crate) fn of(stanza: &Presence) -> Named {
        let read = |name, namespace, attribute| Version::parse(asked(stanza, name, namespace)?.attribute(attribute)?);
        Named {
            affiliations: read("mav", ns::AFFILIATION_VERSIONS, "since"),
            presences: read("version", ns::PRESENCE_VERSIONS, "ver"),
        }
    }

    /// The first children of the `x` of a presence.
    pub(crate) fn elements(self, view: View) -> impl Iterator<Item = Element> {
        let presences = self.presences.map(|version| presences::element(presences::as_seen(version, view == View::RealJids)));
        self.affiliations.map(|until| affiliations::element(None, until)).into_iter().chain(presences)
    }
}

/// Notes the changes of an entry, and returns its effects with versions. `before` is the room before the entry, if it had versions.
pub(crate) fn add(
    room: &BareJid,
    before: Option<&Existing>,
    after: &mut Existing,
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
    let out = affiliations::news(room, before, after, join.map(|join| &join.seat.session));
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

/// The effects of one entry on their way through [`add`].
struct Rewriting<'a> {
    room: &'a BareJid,
    before: &'a Existing,
    after: &'a Existing,
    entry: &'a Entry,
    join: Option<&'a Join>,
    versions: Versions,
    /// Whether the newcomer got the changed presences in the place of all.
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
            // A presence of a list has no version: a client that loses its connection in the middle has not all of that version.
            Effect::Send { to: Audience::Session(ref to), what: What::Presence(_) | What::Absent { .. } } => {
                if !(self.has_list && Some(to) == newcomer) {
                    self.out.push(effect);
                }
            }
            Effect::Send { to, what: what @ (What::Presence(_) | What::Absent { .. }) } => self.broadcast(to, what),
            effect => self.out.push(effect),
        }
    }

    /// The newcomer gets what it has missed, before any presence.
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
        let named = Named { affiliations: None, presences: Some(self.versions.presences.current) };
        let part = |versioned| Audience::Part { of: Box::new(to.clone()), versioned };
        self.out.push(Effect::Send { to: part(false), what: what.clone() });
        self.out.push(Effect::Send { to: part(true), what: What::Versioned(Box::new(what), named) });
    }

    /// Each session of an occupant gets its own presence with the versions that it follows.
    fn send_own(&mut self, to: Audience, shown: Shown) {
        let occupant = shown.occupant.clone();
        // A session that is removed for a failure may have missed stanzas.
        if shown.codes.contains(&Status::Failure) || !occupant.seats.iter().any(|seat| seat.follows.any()) {
            return self.out.push(Effect::Send { to, what: What::Presence(Box::new(shown)) });
        }
        // A new moderator gets the real JIDs of the others only after this presence.
        let saw_jids = self.before.occupants.get(&occupant.nick).is_none_or(|former| self.before.shows_jids_to(former.role));
        let presences = presences::as_seen(self.versions.presences.current, saw_jids && self.after.shows_jids_to(occupant.role));
        let stays = self.after.occupants.get(&occupant.nick).filter(|_| shown.role != Role::None);
        let affiliations = match (stays, &self.before.versions) {
            (None, Some(former)) => former.affiliations.seen_by(self.before, &occupant),
            (stays, _) => self.versions.affiliations.seen_by(self.after, stays.unwrap_or(&occupant)),
        };
        for seat in occupant.seats.iter().filter(|seat| !matches!(&to, Audience::Session(one) if *one != seat.session)) {
            let named = Named {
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
