//! JIDs (RFC 7622). Each is parsed and normalised ("prepared") once, and trusted from then on.
//!
//! The `jid` crate does the preparation (stringprep, Unicode 3.2). The result is kept as a shared string, because rooms clone
//! JIDs far more often than they parse them.

mod lenient;
mod spelling;

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use crate::nick::Nick;
pub use spelling::{a_labels, is_same_domain};

/// Why a string is not a valid JID.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct JidError {
    reason: String,
}

impl JidError {
    fn new(text: &str, cause: impl fmt::Display) -> JidError {
        JidError { reason: format!("\"{}\" is not a JID: {cause}", text.escape_debug()) }
    }

    /// Explains a stringprep failure to the user who typed the JID.
    fn unprepared(text: &str, error: jid::Error) -> JidError {
        let local = text.split('@').next().unwrap_or_default();
        let resource = text.split_once('/').map_or(text, |(_, resource)| resource);
        let cause = match error {
            jid::Error::NodePrep => refused(local, "before the @", |part| stringprep::nodeprep(part).is_ok()),
            jid::Error::ResourcePrep => {
                refused(resource, "in a nickname or resource", |part| stringprep::resourceprep(part).is_ok())
            }
            error => error.to_string(),
        };
        JidError::new(text, cause)
    }
}

/// Describes the first character in `part` that stringprep rejects.
fn refused(part: &str, place: &str, is_allowed: impl Fn(&str) -> bool) -> String {
    match part.chars().find(|c| !is_allowed(c.encode_utf8(&mut [0; 4]))) {
        Some(c) if stringprep::tables::unassigned_code_point(c) => {
            format!(
                "{c:?} (U+{:04X}) is not allowed {place}, nor are other emoji or characters newer than Unicode 3.2",
                u32::from(c)
            )
        }
        Some(c) => format!("{c:?} (U+{:04X}) is not allowed {place}", u32::from(c)),
        None => format!("right-to-left letters {place} cannot be mixed with left-to-right letters, or start or end with a digit"),
    }
}

/// Any JID: `domain` or `local@domain`, with or without a `/resource`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Jid {
    text: Arc<str>,
    /// The offset of `@`; 0 if there is no localpart. That is unambiguous, because a localpart is never empty.
    at: u16,
    /// The offset of the first `/`; 0 if there is no resource.
    slash: u16,
}

impl Jid {
    /// Parses a JID, and normalises and validates each of its parts (RFC 7622 §3).
    pub fn parse(text: &str) -> Result<Jid, JidError> {
        let dotless = without_root_dot(text);
        let prepared = jid::Jid::new(dotless.as_deref().unwrap_or(text)).map_err(|e| JidError::unprepared(text, e))?;
        Ok(Jid::from_stored(prepared.as_str()))
    }

    /// Restores a stored JID that [`Jid::parse`] has normalised. Does not validate it.
    pub fn from_stored(text: &str) -> Jid {
        let slash = text.find('/').unwrap_or(0);
        let bare_end = if slash == 0 { text.len() } else { slash };
        let at = text[..bare_end].find('@').unwrap_or(0);
        // The parts are at most 1023 bytes each, so both offsets fit in a `u16`.
        Jid { text: Arc::from(text), at: at as u16, slash: slash as u16 }
    }

    /// The part before `@`.
    pub fn local(&self) -> Option<&str> {
        (self.at != 0).then(|| &self.text[..usize::from(self.at)])
    }

    /// The domain part.
    pub fn domain(&self) -> &str {
        let start = if self.at == 0 { 0 } else { usize::from(self.at) + 1 };
        &self.text[start..self.bare_end()]
    }

    /// The part after the first `/`.
    pub fn resource(&self) -> Option<&str> {
        (self.slash != 0).then(|| &self.text[usize::from(self.slash) + 1..])
    }

    /// The address without its resource.
    pub fn to_bare(&self) -> BareJid {
        if self.slash == 0 {
            return BareJid(self.clone());
        }
        BareJid(Jid { text: Arc::from(&self.text[..self.bare_end()]), at: self.at, slash: 0 })
    }

    /// This JID as a full JID; `None` if it has no resource.
    pub fn to_full(&self) -> Option<FullJid> {
        (self.slash != 0).then(|| FullJid(self.clone()))
    }

    /// The JID as a normalised string.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    fn bare_end(&self) -> usize {
        if self.slash == 0 { self.text.len() } else { usize::from(self.slash) }
    }
}

/// Normalises and validates a resource (RFC 7622 §3.4).
pub(crate) fn prepared_resource(text: &str) -> Result<String, JidError> {
    let prepared = jid::ResourcePart::new(text).map_err(|error| JidError::unprepared(text, error))?;
    Ok(prepared.as_str().to_owned())
}

/// Strips the domain's trailing dot, which RFC 7622 §3.2 requires before any other step. `None` if there is no such dot.
fn without_root_dot(text: &str) -> Option<String> {
    let bare_end = text.find('/').unwrap_or(text.len());
    let bare = text[..bare_end].strip_suffix('.')?;
    Some(format!("{bare}{}", &text[bare_end..]))
}

/// A JID without a resource: an account, a room or a domain.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BareJid(Jid);

/// A JID compares and hashes as its text.
impl std::borrow::Borrow<str> for BareJid {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl BareJid {
    /// Parses and normalises a JID. Fails if it has a resource.
    pub fn parse(text: &str) -> Result<BareJid, JidError> {
        BareJid::checked(Jid::parse(text)?, text)
    }

    fn checked(jid: Jid, text: &str) -> Result<BareJid, JidError> {
        match jid.resource() {
            None => Ok(BareJid(jid)),
            Some(_) => Err(JidError::new(text, "it must not have a resource")),
        }
    }

    /// Restores a stored JID that [`BareJid::parse`] has normalised. Does not validate it.
    pub fn from_stored(text: &str) -> BareJid {
        Jid::from_stored(text).to_bare()
    }

    /// Appends a resource, after normalising and validating it.
    pub fn with_resource(&self, resource: &str) -> Result<FullJid, JidError> {
        let prepared = prepared_resource(resource)?;
        Ok(self.joined(prepared.as_str()))
    }

    /// The occupant JID of `nick` in this room. This cannot fail, because a nick is already normalised.
    pub fn with_nick(&self, nick: &Nick) -> FullJid {
        self.joined(nick.as_str())
    }

    fn joined(&self, prepared: &str) -> FullJid {
        let text: Arc<str> = [self.as_str(), "/", prepared].concat().into();
        FullJid(Jid { text, at: self.0.at, slash: self.as_str().len() as u16 })
    }
}

/// A JID with a resource: a session or an occupant.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FullJid(Jid);

impl FullJid {
    /// Parses and normalises a JID. Fails if it has no resource.
    pub fn parse(text: &str) -> Result<FullJid, JidError> {
        Jid::parse(text)?.to_full().ok_or_else(|| JidError::new(text, "the resource is missing"))
    }

    /// Restores a stored JID that [`FullJid::parse`] has normalised. `None` if it has no resource.
    pub fn from_stored(text: &str) -> Option<FullJid> {
        Jid::from_stored(text).to_full()
    }
}

macro_rules! text_of_jid {
    ($($kind:ty),*) => {$(
        impl fmt::Display for $kind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
        impl fmt::Debug for $kind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    )*};
}
text_of_jid!(Jid, BareJid, FullJid, Nick);

// Only the text is hashed, because `BareJid` borrows as `str`. The offsets follow from it.
impl std::hash::Hash for Jid {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

macro_rules! is_a_jid {
    ($($kind:ty),*) => {$(
        impl Deref for $kind {
            type Target = Jid;
            fn deref(&self) -> &Jid {
                &self.0
            }
        }
        impl From<$kind> for Jid {
            fn from(jid: $kind) -> Jid {
                jid.0
            }
        }
        impl Borrow<Jid> for $kind {
            fn borrow(&self) -> &Jid {
                &self.0
            }
        }
        impl PartialEq<Jid> for $kind {
            fn eq(&self, other: &Jid) -> bool {
                self.0 == *other
            }
        }
    )*};
}
is_a_jid!(BareJid, FullJid);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_found_and_prepared() {
        for (text, prepared, local, domain, resource) in [
            ("localhost", "localhost", None, "localhost", None),
            ("User@LocalHost", "user@localhost", Some("user"), "localhost", None),
            ("user@localhost/Phone", "user@localhost/Phone", Some("user"), "localhost", Some("Phone")),
            ("localhost/a@b/c", "localhost/a@b/c", None, "localhost", Some("a@b/c")),
            ("user@localhost.", "user@localhost", Some("user"), "localhost", None),
            ("user@localhost./r", "user@localhost/r", Some("user"), "localhost", Some("r")),
            ("straße@localhost", "strasse@localhost", Some("strasse"), "localhost", None),
            ("user@[::1]", "user@[::1]", Some("user"), "[::1]", None),
        ] {
            let jid = Jid::parse(text).unwrap();
            assert_eq!(jid.as_str(), prepared);
            assert_eq!((jid.local(), jid.domain(), jid.resource()), (local, domain, resource), "{text}");
            assert_eq!(jid.to_bare().to_string(), prepared.split('/').next().unwrap());
        }
    }

    #[test]
    fn what_is_no_address_is_refused() {
        let long = format!("{}@localhost", "a".repeat(1024));
        for text in ["", "@localhost", "user@", "user@localhost/", "a b@localhost", "a@b@c", "user@host/\u{1f600}", &long] {
            assert!(Jid::parse(text).is_err(), "{text}");
        }
    }
}
