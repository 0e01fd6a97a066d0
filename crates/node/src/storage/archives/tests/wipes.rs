//! Wipes read what they concern, whatever else the archive has.

use std::ops::RangeInclusive;
use std::path::Path;

use conclave_archive::take_reads;
use conclave_muc::archive::{Archived, ArchivedMessage, Extent, MessageSource, Retention, feed_only_archive};
use conclave_muc::effect::GroupchatMessage;
use conclave_xmpp::Timestamp;
use tempfile::{TempDir, tempdir};

use super::feed_only::aside;
use super::{DAY_MS, kept, message, retracted, room};
use crate::storage::archives::files::Files;
use crate::storage::archives::records::{Wipe, records_of, tombstones_of};
use crate::storage::archives::source::{Room, Source};

const SHARD: u16 = 7;
const ROOM: u64 = 3;

fn start(dir: &Path, archived: u64) -> Files {
    let mut files = Files::new(dir.to_owned());
    files.begin(SHARD, archived);
    files
}

fn apply(files: &mut Files, log: &[Archived]) {
    files.keep(SHARD, &records_of(log), Vec::new());
    files.finish_wiping();
    while files.free_some() {}
}

/// An archive with this many retracted messages from entry 10 on, and then the messages 98 and 99.
fn aged(retractions: u64) -> TempDir {
    let dir = tempdir().unwrap();
    let mut files = start(dir.path(), 0);
    for index in (0..retractions).map(|number| 10 + 2 * number) {
        apply(&mut files, &[kept(index, "old"), retracted(index + 1, index)]);
    }
    apply(&mut files, &[kept(98, "a"), kept(99, "b")]);
    dir
}

/// An archive that has lost the segment of a retracted message. Only the tombstone says that a fetched copy must be wiped.
fn without_wiped_message() -> TempDir {
    let dir = aged(1);
    std::fs::remove_file(dir.path().join(format!("{SHARD}/{:020}.seg", 10))).unwrap();
    dir
}

/// Adopts a segment with this entry from a peer that has wiped nothing.
fn adopt(files: &mut Files, entry: Archived) {
    fetch(entry, |name, file| files.adopt(SHARD, name, file).unwrap());
}

fn fetch(entry: Archived, receive: impl FnOnce(&str, &Path)) {
    let dir = tempdir().unwrap();
    let mut peer = start(dir.path(), 0);
    peer.keep(SHARD, &records_of(&[entry]), Vec::new());

    let name = peer.reader(SHARD).segments().remove(0).name;
    receive(&name, &dir.path().join(SHARD.to_string()).join(&name));
}

fn ended(archive: u64, index: u64) -> Archived {
    Archived::Ended { archive, index, time: Timestamp(index * DAY_MS) }
}

fn is_wiped(files: &mut Files, owner: u64, index: u64) -> bool {
    files.reader(SHARD).get(owner, index, 0).unwrap().unwrap().body.is_empty()
}

#[test]
fn closing_a_gap_takes_no_more_reads_after_more_past_wipes() {
    let reads = [1, 6].map(|retractions| {
        let dir = aged(retractions);
        let mut files = start(dir.path(), 99);
        files.begin(SHARD, 101);
        apply(&mut files, &[retracted(102, 100)]);
        adopt(&mut files, retracted(101, 98));
        adopt(&mut files, kept(100, "c"));

        take_reads();
        files.narrow_gap(SHARD, 101, None, 0);
        let reads = take_reads();

        assert_eq!([98, 99, 100].map(|index| is_wiped(&mut files, ROOM, index)), [true, false, true]);
        reads
    });
    assert_eq!(reads[0], reads[1]);
}

#[test]
fn a_fetched_old_segment_brings_no_text_back_even_across_a_restart() {
    for restarts in [false, true] {
        let dir = without_wiped_message();
        let mut files = start(dir.path(), 99);
        files.begin(SHARD, 101);
        apply(&mut files, &[kept(102, "c")]);
        adopt(&mut files, kept(10, "old"));

        if restarts {
            files = start(dir.path(), 102);
        }
        files.narrow_gap(SHARD, 101, None, 0);
        assert!(is_wiped(&mut files, ROOM, 10), "restarts: {restarts}");
    }
}

#[test]
fn a_start_wipes_a_segment_that_was_adopted_just_before_a_crash() {
    let dir = without_wiped_message();
    let mut files = start(dir.path(), 99);
    fetch(kept(10, "old"), |name, file| files.mark_and_adopt(SHARD, name, file).unwrap());
    assert!(!is_wiped(&mut files, ROOM, 10));
    drop(files);

    // The report of the disk reads a stopped node's archive, with the marker in it.
    conclave_archive::usage_by_owner(&dir.path().join(SHARD.to_string())).unwrap();

    let mut files = start(dir.path(), 99);
    assert!(is_wiped(&mut files, ROOM, 10));
    assert!(!files.of(SHARD).1.is_unwiped());
}

#[test]
fn the_ends_of_archives_share_one_search_for_tombstones() {
    let dir = aged(3);
    let mut files = start(dir.path(), 99);
    apply(&mut files, &[ended(5, 100), retracted(101, 98), ended(6, 102)]);
    assert!(!is_wiped(&mut files, tombstones_of(10), 11));

    files.keep(SHARD, &records_of(&[ended(4, 103)]), Vec::new());
    take_reads();
    files.finish_wiping();
    assert_eq!(take_reads(), 0);

    apply(&mut files, &[retracted(104, 99), ended(ROOM, 105)]);
    for (message, tombstone) in [(10, 11), (98, 101), (99, 104)] {
        assert!(is_wiped(&mut files, tombstones_of(message), tombstone), "the tombstone of {message}");
    }
}

#[test]
fn a_retraction_and_the_end_of_a_room_also_wipe_what_is_stored_for_the_feed() {
    let dir = tempdir().unwrap();
    let mut files = start(dir.path(), 0);
    apply(&mut files, &[aside(3), aside(4)]);

    for (wipe, expected) in [(retracted(5, 3), [true, false]), (ended(ROOM, 6), [true, true])] {
        apply(&mut files, &[wipe]);
        assert_eq!([3, 4].map(|index| is_wiped(&mut files, feed_only_archive(ROOM), index)), expected);
    }
}

fn trimmed(index: u64, messages: RangeInclusive<u64>) -> Archived {
    Archived::Trimmed { archive: ROOM, index, time: Timestamp(index * DAY_MS), messages }
}

/// The message is on the day of entry 3, so that all such messages share a segment.
fn kept_with_others(index: u64, text: &str) -> Archived {
    let message = GroupchatMessage { time: Timestamp(3 * DAY_MS), ..message(index, text) };
    Archived::Kept(ArchivedMessage { archive: ROOM, index, message: message.into(), sender: None })
}

#[test]
fn a_trim_wipes_up_to_its_bound_with_the_tombstones_and_what_is_stored_for_the_feed() {
    let dir = tempdir().unwrap();
    let mut files = start(dir.path(), 0);
    let log = [kept(3, "a"), aside(4), kept(5, "b"), kept(6, "c"), aside(7), kept(8, "d"), retracted(9, 3), retracted(10, 8)];
    apply(&mut files, &log);

    let trim = trimmed(11, 3..=5);
    let wipe = Wipe::of(&records_of(std::slice::from_ref(&trim))[0]).unwrap();
    apply(&mut files, &[trim]);

    for record in records_of(&log) {
        let is_covered = [3, 4, 5, 9].contains(&record.index);
        assert_eq!(is_wiped(&mut files, record.owner, record.index), is_covered || record.index == 8, "{record:?}");
        assert_eq!(wipe.concerns(&record), is_covered, "a salvage and {record:?}");
    }
}

#[test]
fn a_fetched_segment_brings_no_trimmed_text_back() {
    let dir = tempdir().unwrap();
    apply(&mut start(dir.path(), 0), &[kept(3, "a"), kept(4, "b"), kept(5, "c"), trimmed(6, 3..=3), trimmed(7, 4..=4)]);
    std::fs::remove_file(dir.path().join(format!("{SHARD}/{:020}.seg", 3))).unwrap();

    let mut files = start(dir.path(), 7);
    adopt(&mut files, kept(3, "a"));
    assert_eq!([3, 4, 5].map(|index| is_wiped(&mut files, ROOM, index)), [true, true, false]);
}

#[test]
fn queries_begin_behind_a_trim_before_and_after_its_wipe() {
    let dir = tempdir().unwrap();
    let mut files = start(dir.path(), 0);
    let text = "x".repeat(4000);
    apply(&mut files, &Vec::from_iter((3..=200).map(|index| kept_with_others(index, &text))));

    let jid = room();
    let source = Source {
        reader: files.reader(SHARD),
        owner: Room { jid: &jid, trimmed: conclave_muc::trimming::PartEnds { live: 150, older: 0 } },
        archive: ROOM,
        is_merged: false,
    };
    for changes in [&[][..], &[trimmed(201, 3..=150)]] {
        apply(&mut files, changes);

        for (messages_max, after) in [(None, 150), (Some(60), 150), (Some(10), 190)] {
            let extent = source.extent(Retention { since: None, messages_max }).unwrap();
            assert_eq!(extent, Extent { after: Some(after), count: Some(200 - after) });
        }
    }

    assert!(source.reader.count(ROOM) < 100, "no filler has freed the space");
    assert_eq!([150, 151].map(|index| is_wiped(&mut files, ROOM, index)), [true, false]);
}
