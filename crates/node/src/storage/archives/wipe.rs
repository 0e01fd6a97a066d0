//! Erases retracted messages, the messages of ended rooms, and those beyond a room's limits. A message in a damaged segment is
//! erased once an intact copy of the segment has been fetched.

use std::collections::BTreeMap;
use std::io;

use conclave_archive::{Archive, OwnerWipe, Record, imported_part};
use conclave_muc::archive::{both_archives, older_part};

use super::records::{TOMBSTONES, WIPES, Wipe};

/// A record's owner, log index and part, as [`Archive::wipe_all`] takes them.
type RecordKey = (u64, u64, u32);

/// The tombstones of retracted messages, by room. They contain nicks and reasons, so they are wiped when their room ends. The
/// archive finds them only by message, so each end of a room or an account would otherwise read them all.
///
/// Drop this cache when the archive adopts a segment.
#[derive(Default)]
pub(super) struct TombstoneCache {
    /// The log index from which the cache has all tombstones; `None` until a room ends.
    complete_from: Option<u64>,
    by_room: BTreeMap<u64, Vec<RecordKey>>,
}

impl TombstoneCache {
    /// Adds the tombstones among `records`. The caller must pass all records that it appends.
    pub fn note(&mut self, records: &[Record]) {
        if self.complete_from.is_none() {
            return;
        }

        for tombstone in records.iter().filter(|record| TOMBSTONES.contains(&record.owner)) {
            self.by_room.entry(tombstone.id_hash).or_default().push(key_of(tombstone));
        }
    }

    /// Reads the tombstones from the log index `from` on, as far as the cache lacks them.
    fn load(&mut self, archive: &Archive, from: u64) -> io::Result<()> {
        let unread = from..self.complete_from.unwrap_or(u64::MAX);
        if unread.is_empty() {
            return Ok(());
        }

        self.complete_from = Some(from);
        for tombstones in archive.records_of_owners(TOMBSTONES, from..=unread.end) {
            let mut tombstones = tombstones?;
            tombstones.retain(|tombstone| unread.contains(&tombstone.index));
            self.note(&tombstones);
        }
        Ok(())
    }
}

/// Repeats all erasures that the archive has recorded as `Wipe` records.
pub(crate) fn repeat_wipes(archive: &mut Archive) -> io::Result<()> {
    repeat_wipes_from(archive, 0)
}

/// Repeats the erasures that were recorded from the log index `from` on. A `Wipe` follows what it erases, so no earlier one
/// concerns a record in that range. The range must cover all segments that were adopted since the last call.
pub(super) fn repeat_wipes_from(archive: &mut Archive, from: u64) -> io::Result<()> {
    let mut tombstones = TombstoneCache::default();
    for records in archive.records_of_owners(WIPES..=u64::MAX, from..=u64::MAX) {
        for mut room in wipe(archive, &mut tombstones, records?.iter().filter_map(Wipe::of))? {
            while !archive.wipe_slice(&mut room)? {}
        }
    }
    archive.clear_unwiped()
}

/// Erases retracted messages at once. For an ended or trimmed room, it erases only the message tombstones and returns
/// `OwnerWipe`s. The caller must run each `OwnerWipe` to completion to erase the room's messages.
pub(super) fn wipe(
    archive: &mut Archive,
    tombstones: &mut TombstoneCache,
    wipes: impl IntoIterator<Item = Wipe>,
) -> io::Result<Vec<OwnerWipe>> {
    let mut records = Vec::new();
    let mut rooms = Vec::new();
    let mut ended_tombstones = Vec::new();
    for wipe in wipes {
        match wipe {
            Wipe::Message(ref kept) => {
                let [shown, feed_only] = both_archives(kept.archive);
                for (owner, part) in [(shown, 0), (shown, imported_part(&kept.message.stanza_id)), (feed_only, 0)] {
                    let message = archive.reader().find(owner, kept.index, part)?;
                    records.extend(message.as_ref().filter(|record| wipe.concerns(record)).map(key_of));
                }
            }
            Wipe::OfAccount { archive: owner, of, tombstone } => {
                for part in [0].into_iter().chain(tombstone.imported_id.as_deref().map(imported_part)) {
                    records.extend(archive.reader().find(owner, of, part)?.as_ref().map(key_of));
                }
            }
            // A room's archive id (`room`) is the log index of its first message, so the range starts there.
            Wipe::Room { archive: room, index } => {
                let owners = both_archives(room).into_iter().chain([older_part(room)]);
                rooms.extend(owners.map(|owner| archive.begin_wipe(owner, room..=index)));

                tombstones.load(archive, archive.segment_start(room))?;
                for part in [room, older_part(room)] {
                    ended_tombstones.extend(tombstones.by_room.remove(&part).unwrap_or_default());
                }
            }
            Wipe::Oldest(trim) => {
                rooms.extend(both_archives(trim.archive).map(|owner| archive.begin_wipe(owner, trim.messages.clone())));
                tombstones.load(archive, archive.segment_start(*trim.messages.start()))?;

                if let Some(of_room) = tombstones.by_room.get_mut(&trim.archive) {
                    ended_tombstones.extend(of_room.extract_if(.., |(owner, index, _)| trim.ends_tombstone(*owner, *index)));
                }
            }
        }
    }

    // A segment may have been damaged since. Its repair repeats the wipes.
    for (owner, index, part) in ended_tombstones {
        records.extend(archive.reader().find(owner, index, part)?.as_ref().map(key_of));
    }
    archive.wipe_all(&records).map(|_| rooms)
}

fn key_of(record: &Record) -> RecordKey {
    (record.owner, record.index, record.part)
}
