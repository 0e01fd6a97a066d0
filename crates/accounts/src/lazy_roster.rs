//! A roster that stays encoded while its account is offline.

use std::fmt;
use std::ops::{Deref, DerefMut};

use conclave_xmpp::lazy::Lazy;
use conclave_xmpp::{BareJid, Jid};

use crate::SharedMap;
use crate::features::roster::Contact;

type Contacts = SharedMap<BareJid, Contact>;

/// The contacts of an account. Dereferencing decodes them. Its own methods do not, so that they can visit all accounts.
#[derive(Clone)]
pub struct LazyRoster(Lazy<Contacts, Summary>);

#[derive(Clone)]
struct Summary {
    /// One for each contact.
    fingerprints: Box<[u32]>,
    has_team_marks: bool,
}

impl LazyRoster {
    /// `decode` must always give `contacts`.
    pub fn encoded(contacts: &Contacts, decode: impl Fn() -> Contacts + Send + Sync + 'static) -> LazyRoster {
        let summary = Summary { fingerprints: fingerprints(contacts).into(), has_team_marks: has_team_marks(contacts) };
        LazyRoster(Lazy::encoded(summary, decode))
    }

    /// The number of contacts.
    pub fn len(&self) -> usize {
        self.0.summary().map_or_else(|| self.entries().len(), |summary| summary.fingerprints.len())
    }

    /// Whether there is no contact.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the decoded contacts are in memory.
    pub fn is_decoded(&self) -> bool {
        self.0.is_decoded()
    }

    /// Whether both are unchanged clones of one roster.
    pub fn is_clone_of(&self, other: &LazyRoster) -> bool {
        let shares_entries = || self.is_decoded() && other.is_decoded() && std::ptr::eq(self.entries(), other.entries());
        self.0.shares_encoding(&other.0) || shares_entries()
    }

    /// The contacts, for a reader of all accounts.
    pub fn to_map(&self) -> Contacts {
        self.0.to_value()
    }

    /// An equal roster whose use leaves this one encoded.
    pub(crate) fn decoded_copy(&self) -> LazyRoster {
        LazyRoster(self.to_map().into())
    }

    /// The [`fingerprint`] of each contact.
    pub(crate) fn fingerprints(&self) -> Vec<u32> {
        self.0.summary().map_or_else(|| fingerprints(self), |summary| summary.fingerprints.to_vec())
    }

    /// False only if `jid` is no contact.
    pub(crate) fn may_have(&self, jid: &BareJid) -> bool {
        self.0.summary().is_none_or(|summary| summary.fingerprints.contains(&fingerprint(jid)))
    }

    pub(crate) fn has_team_marks(&self) -> bool {
        self.0.summary().map_or_else(|| has_team_marks(self), |summary| summary.has_team_marks)
    }
}

fn has_team_marks(contacts: &Contacts) -> bool {
    contacts.entries().iter().any(|(_, contact)| contact.team.is_some())
}

fn fingerprints(contacts: &Contacts) -> Vec<u32> {
    contacts.entries().iter().map(|(jid, _)| fingerprint(jid)).collect()
}

/// FNV-1a of the localpart. The domain is left out, because it can have several spellings.
pub fn fingerprint(jid: &Jid) -> u32 {
    let bytes = jid.local().unwrap_or_default().bytes();
    bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

impl Deref for LazyRoster {
    type Target = Contacts;

    fn deref(&self) -> &Contacts {
        &self.0
    }
}

impl DerefMut for LazyRoster {
    fn deref_mut(&mut self) -> &mut Contacts {
        &mut self.0
    }
}

impl Default for LazyRoster {
    fn default() -> LazyRoster {
        LazyRoster(Contacts::default().into())
    }
}

impl PartialEq for LazyRoster {
    fn eq(&self, other: &LazyRoster) -> bool {
        self.is_clone_of(other) || (self.len() == other.len() && self.to_map() == other.to_map())
    }
}

impl Eq for LazyRoster {}

impl fmt::Debug for LazyRoster {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_map().fmt(formatter)
    }
}
