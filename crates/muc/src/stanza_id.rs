//! XEP-0359 §3: the room's id of a message is unique, and nobody can guess it.
//!
//! | level | hexadecimal digits |
//! |---|---|
//! | 1 | 16: the place in the log. It leads to the message without a table, and puts the ids of a room in order |
//! | 2, 3 | the place, and 8 of a keyed hash of place and time |
//! | 4 | the place, 4 of that hash, 6 that stand for the sender, and 6 that seal the rest |
//!
//! By the last form the room knows its own ids and their senders, however old they are, and reads no archive for that.

use compact_str::CompactString;
use conclave_xmpp::keyed_hash;

use crate::change::Entry;
use crate::room::Existing;

const PLACE_DIGITS: usize = 16;
const SENDER_AT: usize = 20;
const SEAL_AT: usize = 26;

/// The place in the log that a stanza id names. An id of another room names one, too, so the message there has to be compared.
pub fn place_of(id: &str) -> Option<u64> {
    let digits = id.get(..PLACE_DIGITS).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
    u64::from_str_radix(digits, 16).ok()
}

/// Whether an id has one of the forms from before level 4.
pub(crate) fn is_unsealed(id: &str) -> bool {
    matches!(id.len(), 16 | 24) && id.bytes().all(|digit| digit.is_ascii_hexdigit())
}

impl Existing {
    /// The id of the message of an entry. `sender` is an occupant id, or `None` for the room itself.
    pub(crate) fn stanza_id(&self, entry: &Entry, is_keyed: bool, sender: Option<&str>) -> CompactString {
        let place = format!("{:016x}", entry.index);
        if !is_keyed {
            return place.into();
        }
        let salted = self.extended(&place, &entry.time.0.to_string(), if entry.archives { 4 } else { 8 });
        if !entry.archives {
            return salted.into();
        }
        self.sealed(&self.signed(&salted, sender.unwrap_or_default())).into()
    }

    /// Whether this room has given a message this id, at level 4 or later.
    pub(crate) fn has_sealed(&self, id: &str) -> bool {
        id.get(..SEAL_AT).is_some_and(|signed| self.sealed(signed) == id)
    }

    /// Whether a sealed id is that of a message of the occupant with this occupant id.
    pub(crate) fn is_sent_by(&self, id: &str, sender: &str) -> bool {
        id.get(..SENDER_AT).is_some_and(|salted| id.starts_with(&self.signed(salted, sender)))
    }

    fn signed(&self, salted: &str, sender: &str) -> String {
        self.extended(salted, sender, SEAL_AT - SENDER_AT)
    }

    fn sealed(&self, signed: &str) -> String {
        self.extended(signed, "", 6)
    }

    /// Appends up to eight digits of a hash of the id so far and of `with`.
    fn extended(&self, id: &str, with: &str, digits: usize) -> String {
        let [a, b, c, d, ..] = keyed_hash(&self.occupant_key, &format!("{id} {with}"));
        format!("{id}{:0digits$x}", u32::from_be_bytes([a, b, c, d]) >> (32 - 4 * digits))
    }
}
