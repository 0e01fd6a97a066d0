//! Encodes a list as one record, if it is short enough.

use prost::Message;

/// The most bytes of a packed list, all of which each change rewrites. It is part of the stored format, so it never changes.
pub(crate) const LIST_BYTES_MAX: usize = 16 * 1024;

/// Concatenates `parts`, which Protocol Buffers then read as one message. Gives up at the limit, however long the list is. `None`
/// also if there is no part.
pub(super) fn encode(parts: impl Iterator<Item = impl Message>) -> Option<Vec<u8>> {
    let mut record = Vec::new();
    for part in parts {
        record.extend(part.encode_to_vec());
        if record.len() > LIST_BYTES_MAX {
            return None;
        }
    }
    (!record.is_empty()).then_some(record)
}
