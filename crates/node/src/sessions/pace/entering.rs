//! Recognises what a client sends to each of its rooms at a login.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::{BareJid, Element, Iq, IqKind, PresenceKind, Stanza, ns};

/// How many first joins a session remembers: twice the default of `rooms_per_session_max`. Further joins count as talk.
const ROOMS_MAX: usize = 2_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Entering {
    /// The sorted hashes of the rooms that the session has tried to join. A collision only makes a join count as talk.
    tried: Vec<u32>,
}

impl Entering {
    /// Whether `stanza` reads a room of `service_domain`, or is the first attempt to join it. Later attempts could guess a
    /// password, and IQs to occupants could flood them.
    pub fn takes(&mut self, stanza: &Stanza, service_domain: &BareJid) -> bool {
        let Some(to) = stanza.head().to.as_ref().filter(|to| to.domain() == service_domain.as_str()) else { return false };

        match (stanza, to.local(), to.resource()) {
            (Stanza::Iq(iq), Some(_), None) => is_plain_read(iq),
            (Stanza::Presence(presence), Some(room), Some(_)) => presence.kind == PresenceKind::Available && self.note_join(room),
            _ => false,
        }
    }

    /// Returns whether the room is new.
    fn note_join(&mut self, room: &str) -> bool {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(room) as u32;
        match self.tried.binary_search(&hash) {
            Err(at) if self.tried.len() < ROOMS_MAX => {
                self.tried.insert(at, hash);
                true
            }
            _ => false,
        }
    }
}

/// A query by sender or text scans far more messages than it returns.
fn is_plain_read(iq: &Iq) -> bool {
    let reads = iq.kind == IqKind::Get || archive_query(iq).is_some();
    reads && !is_search(iq) && !filters(iq).any(|name| name == "with")
}

pub(super) fn is_search(iq: &Iq) -> bool {
    filters(iq).any(|name| SEARCH_FIELDS.contains(&name))
}

fn archive_query(iq: &Iq) -> Option<&Element> {
    iq.payload().filter(|payload| iq.kind == IqKind::Set && payload.is("query", ns::MAM))
}

/// The names of the fields in an archive query's form.
fn filters(iq: &Iq) -> impl Iterator<Item = &str> {
    let form = archive_query(iq).and_then(|query| query.child("x", ns::DATA));
    form.into_iter().flat_map(Element::children).filter_map(|field| field.attribute("var"))
}
