//! Stanza ids (XEP-0359 §3): the room gives each message a unique, unguessable id.
//!
//! | feature level | parts of the id (length in hexadecimal digits) |
//! |---|---|
//! | 1 | The log index (16). It locates the message without a lookup table, and makes a room's ids sortable |
//! | 2, 3 | The index (16), and a keyed hash of index and time (8) |
//! | 4 | The index (16), and three keyed hashes: of index and time (4), of the sender (6), of all digits before (6, the *seal*) |
//! | 21 | In a line that is not archived, the end of the previous line's id replaces the hash of index and time |
//! | 22 | While the room archives nothing, the end of the last archived line's id does |
//!
//! From an id of level 4 alone, the room can verify that it issued the id and who sent the message. It need not read the archive.

use std::sync::Arc;

use compact_str::{CompactString, ToCompactString};
pub use conclave_xmpp::archive::place_of;
use conclave_xmpp::keyed_hash::HashKey;

use crate::change::Entry;
use crate::room::RoomState;

const SALT_AT: usize = 16;
const SENDER_AT: usize = 20;
const SEAL_AT: usize = 26;
const DIGITS: usize = 32;

impl RoomState {
    /// The stanza id for the message in `entry`. If `is_keyed` is false, the id is only the log index, without keyed hashes.
    /// `sender` is an occupant id, or `None` for the room itself.
    pub(crate) fn stanza_id(&self, entry: &Entry, is_keyed: bool, sender: Option<&str>) -> CompactString {
        let place = filled(String::with_capacity(DIGITS), &entry.index.to_be_bytes(), SALT_AT);
        if !is_keyed {
            return place.into();
        }

        let key = self.hash_key();
        let time = entry.time.0.to_compact_string();
        if !entry.archives {
            return extended(key, place, &time, SALT_AT + 8).into();
        }
        let hashed = [(&*time, SENDER_AT), (sender.unwrap_or_default(), SEAL_AT), ("", DIGITS)];
        hashed.into_iter().fold(place, |id, (with, length)| extended(key, id, with, length)).into()
    }

    /// The stanza id for a line that is not archived. A client may mark it as read, and a count then stops at the previous line.
    pub(crate) fn unstored_id(&self, entry: &Entry, sender: &str) -> Option<CompactString> {
        self.id_naming(end_of(&self.history.iter().last()?.stanza_id)?, entry, sender)
    }

    /// The same while the room archives nothing. The history goes on, so each line passes the name on to the next.
    pub(crate) fn id_in_pause(&self, entry: &Entry, sender: &str) -> Option<CompactString> {
        let previous = self.history.iter().last()?;
        let id = previous.stanza_id.as_str();

        let time = previous.time.0.to_compact_string();
        let salted = extended(self.hash_key(), id.get(..SALT_AT)?.into(), &time, SENDER_AT);
        let names_another = self.has_sealed(id) && !id.starts_with(&salted);

        self.id_naming(if names_another { &id[SALT_AT..SENDER_AT] } else { end_of(id)? }, entry, sender)
    }

    fn id_naming(&self, name: &str, entry: &Entry, sender: &str) -> Option<CompactString> {
        name.bytes().all(|digit| digit.is_ascii_hexdigit()).then_some(())?;

        let salted = filled(String::with_capacity(DIGITS), &entry.index.to_be_bytes(), SALT_AT) + name;
        let signed = extended(self.hash_key(), salted, sender, SEAL_AT);
        Some(extended(self.hash_key(), signed, "", DIGITS).into())
    }

    /// Whether the id ends in a valid keyed hash, which proves that this room issued it. Ids from before feature level 4 never
    /// pass.
    pub(crate) fn has_sealed(&self, id: &str) -> bool {
        id.get(..SEAL_AT).is_some_and(|signed| extended(self.hash_key(), signed.into(), "", DIGITS) == id)
    }

    /// Whether the message with this stanza id was sent by `sender`, an occupant id. Only ids from feature level 4 on encode
    /// their sender.
    pub(crate) fn is_sent_by(&self, id: &str, sender: &str) -> bool {
        id.get(..SENDER_AT).is_some_and(|salted| id.starts_with(&extended(self.hash_key(), salted.into(), sender, SEAL_AT)))
    }

    fn hash_key(&self) -> &HashKey {
        self.derived.prepared_key.get_or_init(|| Arc::new(HashKey::new(&self.occupant_key)))
    }
}

/// The digits by which the id of a later line names this one.
fn end_of(id: &str) -> Option<&str> {
    id.get(id.len().checked_sub(SENDER_AT - SALT_AT)?..)
}

/// Extends `id` to `length` with a keyed hash of `id` and `with`.
fn extended(key: &HashKey, id: String, with: &str, length: usize) -> String {
    let hash = key.hash(&[&id, " ", with]);
    filled(id, &hash, length)
}

/// Extends `id` to `length` with the first hexadecimal digits of `bytes`.
fn filled(mut id: String, bytes: &[u8], length: usize) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).take(length - id.len());
    id.extend(digits.filter_map(|digit| char::from_digit(digit.into(), 16)));
    id
}
