//! The addresses of other servers may have characters newer than Unicode 3.2 (RFC 7622 §3.3, §3.4). Our own accounts, resources,
//! rooms and nicks may not, because clients with strict stringprep end their streams at such an address.

use super::{BareJid, FullJid, Jid, JidError};
use crate::unassigned::{self, prepare_query};

/// RFC 7622 §3.1.
const PART_BYTES_MAX: usize = 1023;

impl Jid {
    /// Like [`Jid::parse`], but the localpart and the resource may have newer characters.
    pub fn parse_lenient(text: &str) -> Result<Jid, JidError> {
        Jid::parse(text).or_else(|error| with_newer_characters(text).ok_or(error))
    }

    /// Fails if only [`Jid::parse_lenient`] accepts this address.
    pub fn check_strict(&self) -> Result<(), JidError> {
        if unassigned::occurs_in(self.as_str()) { Jid::parse(self.as_str()).map(drop) } else { Ok(()) }
    }
}

impl BareJid {
    /// See [`Jid::parse_lenient`].
    pub fn parse_lenient(text: &str) -> Result<BareJid, JidError> {
        BareJid::checked(Jid::parse_lenient(text)?, text)
    }
}

impl FullJid {
    /// See [`Jid::parse_lenient`].
    pub fn parse_lenient(text: &str) -> Result<FullJid, JidError> {
        Jid::parse_lenient(text)?.to_full().ok_or_else(|| JidError::new(text, "the resource is missing"))
    }
}

fn with_newer_characters(text: &str) -> Option<Jid> {
    let (bare, resource) = text.split_once('/').map_or((text, None), |(bare, resource)| (bare, Some(resource)));
    let (local, domain) = bare.split_once('@').map_or((None, bare), |(local, domain)| (Some(local), domain));
    let mut whole = crate::peer::domain(Some(domain))?.to_string();

    if let Some(local) = local {
        let local = part(local, |text| stringprep::nodeprep(text).map(String::from))?;
        whole = format!("{local}@{whole}");
    }
    if let Some(resource) = resource {
        let resource = part(resource, |text| stringprep::resourceprep(text).map(String::from))?;
        whole = format!("{whole}/{resource}");
    }
    Some(Jid::from_stored(&whole))
}

fn part(text: &str, profile: fn(&str) -> Result<String, stringprep::Error>) -> Option<String> {
    prepare_query(text, profile).ok().filter(|part| (1..=PART_BYTES_MAX).contains(&part.len()))
}
