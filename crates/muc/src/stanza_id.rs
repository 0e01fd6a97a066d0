//! Stanza ids (XEP-0359 §3): the room gives each message a unique, unguessable id.
//!
//! | feature level | parts of the id (length in hexadecimal digits) |
//! |---|---|
//! | 1 | The log index (16). It locates the message without a lookup table, and makes a room's ids sortable |
//! | 2, 3 | The index (16), and a keyed hash of index and time (8) |
//! | 4 | The index (16), and three keyed hashes: of index and time (4), of the sender (6), of all digits before (6, the *seal*) |
//!
//! From an id of level 4 alone, the room can verify that it issued the id and who sent the message. It need not read the archive.

use compact_str::CompactString;
pub use conclave_xmpp::archive::place_of;
use conclave_xmpp::keyed_hash;

use crate::change::Entry;
use crate::room::Existing;

const SENDER_AT: usize = 20;
const SEAL_AT: usize = 26;

/// Whether `id` looks like a stanza id from before feature level 4: 16 or 24 hexadecimal digits.
pub(crate) fn is_unsealed(id: &str) -> bool {
    matches!(id.len(), 16 | 24) && id.bytes().all(|digit| digit.is_ascii_hexdigit())
}

impl Existing {
    /// The stanza id for the message in `entry`. If `is_keyed` is false, the id is only the log index, without keyed hashes.
    /// `sender` is an occupant id, or `None` for the room itself.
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
