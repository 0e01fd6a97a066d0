//! The names of guests, who log in without an account (XEP-0175).

use crate::jid::{BareJid, Jid};

const PREFIX: &str = "guest-";
/// The random digits of a name. 128 bits do not collide.
const DIGITS: usize = 32;

impl Jid {
    /// Whether the localpart is `guest-` and 32 hex digits, whatever the domain.
    pub fn has_guest_name(&self) -> bool {
        let digits = self.local().and_then(|name| name.strip_prefix(PREFIX)).unwrap_or_default();
        digits.len() == DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    }
}

impl BareJid {
    /// The address of a new guest. `domain` must be normalised, and `random` must have at least 16 bytes.
    pub fn of_guest(random: &[u8], domain: &str) -> BareJid {
        let digits = hex::encode(&random[..DIGITS / 2]);
        BareJid::from_stored(&format!("{PREFIX}{digits}@{domain}"))
    }
}
