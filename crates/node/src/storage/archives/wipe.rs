//! Erases retracted messages and the messages of ended rooms. A message in a damaged segment is erased once an intact copy of the
//! segment has been fetched.

use std::collections::BTreeSet;
use std::io;

use conclave_archive::{Archive, OwnerWipe};

use super::records::{WIPES, Wipe, tombstones_of};

/// Repeats all erasures that the archive has recorded as `Wipe` records.
pub(crate) fn repeat_wipes(archive: &mut Archive) -> io::Result<()> {
    for records in archive.records_of_owners(WIPES..=u64::MAX, 0..=u64::MAX) {
        for mut room in wipe(archive, records?.iter().filter_map(Wipe::of))? {
            while !archive.wipe_slice(&mut room)? {}
        }
    }
    Ok(())
}

/// Erases retracted messages at once. For an ended room, it erases only the message tombstones and returns an `OwnerWipe`. The
/// caller must run each `OwnerWipe` to completion to erase the room's messages.
pub(super) fn wipe(archive: &mut Archive, wipes: impl IntoIterator<Item = Wipe>) -> io::Result<Vec<OwnerWipe>> {
    let (mut records, mut rooms, mut ended, mut last) = (Vec::new(), Vec::new(), BTreeSet::new(), 0);
    for wipe in wipes {
        match wipe {
            Wipe::Message(ref kept) => {
                records.extend(archive.reader().find(kept.archive, kept.index, 0)?.filter(|record| wipe.concerns(record)));
            }
            // A room's archive id (`room`) is the log index of its first message, so the range starts there.
            Wipe::Room { archive: room, index } => {
                rooms.push(archive.begin_wipe(room, room..=index));
                ended.insert(room);
                last = last.max(index);
            }
        }
    }
    // The tombstones of retracted messages contain nicks and reasons, so they are wiped when their room ends.
    if let Some(&first) = ended.first() {
        for tombstones in archive.records_of_owners(tombstones_of(first)..=tombstones_of(last), first..=last) {
            records.extend(tombstones?.into_iter().filter(|tombstone| ended.contains(&tombstone.id_hash)));
        }
    }
    let places: Vec<_> = records.iter().map(|record| (record.owner, record.index, record.part)).collect();
    archive.wipe_all(&places).map(|_| rooms)
}
