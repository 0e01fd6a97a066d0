//! What only old log entries and old state need. An entry must fold to the same state for ever, so none of this may change.

use compact_str::CompactString;

use crate::features::slow_mode::SlowedSender;
use crate::room::RoomState;

/// How many ids of announcements the entries from before feature level 18 leave in a room.
const ANNOUNCED_MAX: usize = 64;

/// How many waiting senders the entries from before feature level 18 leave in a room.
const SPEAKERS_MAX: usize = 1000;

/// Remembers the id of an announcement from before feature level 18.
pub(crate) fn note_announced(existing: &mut RoomState, id: &CompactString) {
    existing.announced.enqueue_mut(id.clone());
    if existing.announced.len() > ANNOUNCED_MAX {
        existing.announced.dequeue_mut();
    }
}

/// Whether an announcement from before feature level 18 had this id.
pub(crate) fn was_announced(existing: &RoomState, id: &str) -> bool {
    existing.announced.iter().any(|known| known == id)
}

/// Records the sender of a message from before feature level 18, and forgets the senders whose wait is over.
pub(crate) fn note_speaker(existing: &mut RoomState, speaker: SlowedSender, has_waited: impl Fn(&SlowedSender) -> bool) {
    let speakers = &mut existing.legacy_speakers;
    speakers.enqueue_mut(speaker);
    while speakers.len() > SPEAKERS_MAX || speakers.peek().is_some_and(&has_waited) {
        speakers.dequeue_mut();
    }
}

/// The latest record that [`note_speaker`] has made for this occupant id.
pub(crate) fn speaker<'a>(existing: &'a RoomState, id: &str) -> Option<&'a SlowedSender> {
    existing.legacy_speakers.iter().filter(|speaker| &*speaker.id == id).last()
}

/// Moves the records of [`note_speaker`] to [`RoomState::speakers`].
pub(crate) fn convert_speakers(existing: &mut RoomState) {
    for earlier in &std::mem::take(&mut existing.legacy_speakers) {
        existing.speakers.push(earlier.clone());
    }
}

/// Whether the room may have issued `id` before feature level 4. Such an id has 16 or 24 hexadecimal digits, and cannot be
/// verified. Only a room without a `created` time is that old.
pub(crate) fn may_be_unsealed_id(existing: &RoomState, id: &str) -> bool {
    existing.created.is_none() && matches!(id.len(), 16 | 24) && id.bytes().all(|digit| digit.is_ascii_hexdigit())
}
