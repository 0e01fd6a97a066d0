//! Stanza ids (XEP-0359 §3): the room gives each message a unique, unguessable id.
//!
//! | feature level | hexadecimal digits |
//! |---|---|
//! | 1 | 16: the log index. It locates the message without a lookup table, and makes a room's ids sortable |
//! | 2, 3 | the index, and 8 of a keyed hash of index and time |
//! | 4 | the index, 4 of that hash, 6 of a keyed hash of the sender, and a seal: 6 of a keyed hash of the rest |
//!
//! With the last format, the room can verify its own ids and their senders, however old, without reading the archive.

use compact_str::CompactString;
use conclave_xmpp::keyed_hash;

use crate::change::Entry;
use crate::room::Existing;

const PLACE_DIGITS: usize = 16;
const SENDER_AT: usize = 20;
const SEAL_AT: usize = 26;

/// Extracts the log index from a stanza id. This also succeeds for another room's id, so the caller must check that the message
/// at that index has this id.
pub fn place_of(id: &str) -> Option<u64> {
    let digits = id.get(..PLACE_DIGITS).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
    u64::from_str_radix(digits, 16).ok()
}

/// Whether an id has one of the formats from before feature level 4.
pub(crate) fn is_unsealed(id: &str) -> bool {
    matches!(id.len(), 16 | 24) && id.bytes().all(|digit| digit.is_ascii_hexdigit())
}

impl Existing {
    /// The stanza id for the message in `entry`. `sender` is an occupant id, or `None` for the room itself.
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

    /// Whether the id ends in a valid keyed hash, which proves that this room issued it. Ids from before feature level 4 never
    /// pass.
    pub(crate) fn has_sealed(&self, id: &str) -> bool {
        id.get(..SEAL_AT).is_some_and(|signed| self.sealed(signed) == id)
    }

    /// Whether the message with this stanza id was sent by `sender`, an occupant id. Only ids from feature level 4 on encode
    /// their sender.
    pub(crate) fn is_sent_by(&self, id: &str, sender: &str) -> bool {
        id.get(..SENDER_AT).is_some_and(|salted| id.starts_with(&self.signed(salted, sender)))
    }

    fn signed(&self, salted: &str, sender: &str) -> String {
        self.extended(salted, sender, SEAL_AT - SENDER_AT)
    }

    fn sealed(&self, signed: &str) -> String {
        self.extended(signed, "", 6)
    }

    /// Computes a keyed hash of `id` and `with`, and appends its first `digits` hexadecimal digits to `id`. `digits` is at most
    /// eight.
    fn extended(&self, id: &str, with: &str, digits: usize) -> String {
        let [a, b, c, d, ..] = keyed_hash(&self.occupant_key, &format!("{id} {with}"));
        format!("{id}{:0digits$x}", u32::from_be_bytes([a, b, c, d]) >> (32 - 4 * digits))
    }
}
