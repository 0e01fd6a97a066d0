mod copying;
mod damage;
mod floor;
mod imported;
mod merging;
mod model;
mod parties;
pub mod power;
mod replicas;
mod space;

use std::path::{Path, PathBuf};
use std::{fs, io};

use tempfile::TempDir;

use crate::archive::DAY_MS;
use crate::{
    Archive, Checked, Damage, Loss, Merge, MergeError, Party, Record, RecordPage, RecordQuery, SegmentCopy, SegmentInfo, names,
};

/// Some five records.
const SEGMENT_BYTES: u64 = 600;

/// In memory if there is a place for that: these tests sync a lot.
fn temp_dir() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

impl Archive {
    fn open_with(dir: &Path, segment_bytes_max: u64) -> io::Result<Self> {
        Self::open_sized(dir, segment_bytes_max, party_names)
    }
}

fn open(dir: &Path) -> Archive {
    Archive::open_with(dir, SEGMENT_BYTES).unwrap()
}

/// The first and the last byte of a body stand for its parties.
fn party_names(_owner: u64, body: &[u8]) -> Option<[&[u8]; 2]> {
    Some([body.get(..1)?, &body[body.len() - 1..]])
}

/// Every third entry has two records. Two owners take turns, a third one speaks seldom.
fn record(number: u64) -> Record {
    let (index, part) = (10 + number / 4 * 3 + (number % 4).min(2), u32::from(number % 4 == 3));
    let owner = if number % 7 == 6 { 3 } else { 1 + number % 2 };
    // So irregular that segments with other beginnings have other ends.
    let body = format!("message {number} ").repeat(1 + (number * number + number / 3) as usize % 7).into_bytes();
    Record { index, part, time_ms: 1000 + number * 10, owner, kind: number as u8 % 3, id_hash: number * 77, body }
}

fn records(count: u64) -> Vec<Record> {
    (0..count).map(record).collect()
}

fn feed(archive: &mut Archive, records: &[Record]) {
    records.iter().for_each(|record| archive.append(record).unwrap());
}

/// A synced archive with this many records.
fn example(count: u64) -> (TempDir, Archive) {
    let dir = temp_dir();
    let mut archive = open(dir.path());
    feed(&mut archive, &records(count));
    archive.sync().unwrap();
    (dir, archive)
}

fn all(owner: u64) -> RecordQuery {
    RecordQuery { owner, max: usize::MAX, ..RecordQuery::default() }
}

fn page(archive: &Archive, query: &RecordQuery) -> Result<RecordPage, Damage> {
    archive.reader().page(query)
}

/// Everything that can be read, in the order of the log.
fn content(archive: &Archive) -> Result<Vec<Record>, Damage> {
    let mut content = Vec::new();
    for owner in 1..=3 {
        content.extend(page(archive, &all(owner))?.records);
    }
    content.sort_by_key(|record| (record.index, record.part));
    Ok(content)
}

fn copy_dir(from: &Path) -> TempDir {
    let copy = temp_dir();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        fs::copy(&path, copy.path().join(path.file_name().unwrap())).unwrap();
    }
    copy
}

/// Flips the lowest bit of a byte.
fn flip(file: &Path, at: usize) {
    let mut bytes = fs::read(file).unwrap();
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();
}

fn segment_path(dir: &Path, info: &SegmentInfo) -> PathBuf {
    dir.join(&info.name)
}

/// Why the archive does not adopt a file.
fn refusal(archive: &mut Archive, name: &str, file: &Path) -> Damage {
    match archive.adopt_segment(name, file) {
        Err(MergeError::BadCopy(damage)) => damage,
        other => panic!("the file is not refused: {other:?}"),
    }
}

fn find_damage(archive: &mut Archive) {
    archive.all_segments().iter().for_each(|segment| drop(archive.verify(&segment.name)));
}

/// The intact records in all segments of these archives.
fn union<'a>(archives: impl IntoIterator<Item = &'a Archive>) -> Merge {
    let mut merge = Merge::default();
    for archive in archives {
        for segment in archive.all_segments() {
            let bytes = archive.reader().read_segment(&segment.name, 0, usize::MAX).unwrap();
            merge.add(SegmentCopy::parse(&bytes, segment.first));
        }
    }
    merge
}

/// Merges the `foreign` records in the range of `segment`, and accepts no loss.
fn merge_in(archive: &mut Archive, foreign: &Merge, segment: &SegmentInfo) -> Result<(), MergeError> {
    let plan = archive.plan_merge(foreign, segment.first..=segment.last, Loss::Refused)?;
    if plan.is_needed() {
        archive.install(plan)?;
    }
    Ok(())
}

#[test]
fn a_new_archive_is_empty() {
    let dir = temp_dir();
    let mut archive = open(&dir.path().join("a/b"));
    assert_eq!((archive.last(), archive.segments(), archive.damaged()), (None, vec![], vec![]));
    let empty = RecordPage { records: vec![], complete: true };
    assert_eq!(page(&archive, &all(1)), Ok(empty));
    assert_eq!(archive.reader().get(1, 5, 0), Ok(None));
    assert!(!archive.wipe(1, 5, 0).unwrap());
    archive.truncate_from(0).unwrap();
    assert_eq!(archive.forget_before(u64::MAX).unwrap(), 0);
    archive.sync().unwrap();
    assert_eq!(open(&dir.path().join("a/b")).last(), None);
}

#[test]
fn pages_go_both_ways() {
    let (_dir, archive) = example(50);
    let own: Vec<_> = records(50).into_iter().filter(|record| record.owner == 1).collect();
    assert!(archive.segments().len() > 5);
    let (mut after, mut seen) = (None, 0);
    loop {
        let found = page(&archive, &RecordQuery { owner: 1, after, max: 4, ..RecordQuery::default() }).unwrap();
        let end = (seen + 4).min(own.len());
        assert_eq!(found.records, own[seen..end]);
        assert_eq!(found.complete, end == own.len());
        (seen, after) = (end, found.records.last().map(|last| (last.index, last.part)));
        if found.complete {
            break;
        }
    }
    let newest = page(&archive, &RecordQuery { owner: 1, backwards: true, max: 3, ..RecordQuery::default() }).unwrap();
    assert_eq!(newest.records, own[own.len() - 3..]);
    assert!(!newest.complete);
    let none = page(&archive, &RecordQuery { owner: 1, max: 0, ..RecordQuery::default() }).unwrap();
    assert_eq!((none.records.len(), none.complete), (0, false));
    assert_eq!(archive.reader().count(1), own.len() as u64);
}

#[test]
fn the_log_repeats_itself_after_a_start() {
    let (dir, mut archive) = example(20);
    let (last, before) = (archive.last(), archive.segments());
    drop(archive);
    archive = open(dir.path());
    assert_eq!(archive.last(), last);
    feed(&mut archive, &records(20)[7..]);
    assert_eq!(archive.segments(), before);
    feed(&mut archive, &records(25));
    assert_eq!(content(&archive), Ok(records(25)));
}

#[test]
fn a_reader_on_another_thread_sees_all_that_was_appended() {
    let (_dir, mut archive) = example(0);
    let reader = archive.reader();
    let (told, hears) = std::sync::mpsc::channel();
    let thread = std::thread::spawn(move || {
        for count in hears {
            let page = reader.page(&RecordQuery { backwards: true, ..all(1) }).unwrap();
            let expected: Vec<_> = records(count).into_iter().filter(|record| record.owner == 1).collect();
            assert_eq!(page.records[..expected.len()], expected);
        }
    });
    for number in 0..300 {
        archive.append(&record(number)).unwrap();
        told.send(number + 1).unwrap();
    }
    drop(told);
    thread.join().unwrap();
}

#[test]
fn bad_input_is_refused_with_its_name() {
    let (dir, mut archive) = example(20);
    let long = Record { index: 900, body: vec![7; (4 << 20) + 1], ..record(0) };
    let refused = archive.append(&long).unwrap_err();
    assert_eq!(refused.to_string(), "the body of record 900 has 4194305 bytes; the limit is 4194304");
    for name in ["../../etc/passwd", "", "00000000000000000011.seg"] {
        assert_eq!(archive.reader().read_segment(name, 0, 9).unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!(archive.verify(name).unwrap_err().what, format!("segment {name:?} does not exist"));
    }
    let file = dir.path().join("file");
    fs::write(&file, "no segment").unwrap();
    let damage = refusal(&mut archive, "../x.seg", &file);
    assert_eq!((damage.file, damage.what.as_str()), (file.clone(), "invalid segment name \"../x.seg\""));
    let damage = refusal(&mut archive, &names::segment_name(10), &file);
    assert_eq!((damage.file, damage.what.as_str()), (file, "the file is truncated in its header"));
    assert_eq!(content(&archive), Ok(records(20)));
}

#[test]
fn files_of_a_newer_version_stay_as_they_are() {
    let (dir, archive) = example(20);
    let path = segment_path(dir.path(), &archive.segments()[1]);
    let first = names::first_of(&path).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[8] = 2;
    let sum = crc32fast::hash(&[&first.to_le_bytes(), &bytes[..12]].concat());
    bytes[12..16].copy_from_slice(&sum.to_le_bytes());
    fs::write(&path, &bytes).unwrap();
    let refused = Archive::open(dir.path()).unwrap_err().to_string();
    assert!(
        refused.contains("the file was written by a newer version: it has format 2, but this version reads format 1"),
        "{refused}"
    );
    assert_eq!(fs::read(&path).unwrap(), bytes);
}

#[test]
fn all_bodies_of_an_owner_are_wiped() {
    let (dir, mut archive) = example(30);
    let (own, others): (Vec<_>, Vec<_>) = records(30).into_iter().partition(|record| record.owner == 1);
    assert_eq!(archive.wipe_owner(1, 0..=u64::MAX).unwrap(), own.len() as u64);
    assert_eq!(archive.wipe_owner(1, 0..=u64::MAX).unwrap(), own.len() as u64);
    assert_eq!(archive.wipe_owner(77, 0..=u64::MAX).unwrap(), 0);
    assert!(page(&archive, &all(1)).unwrap().records.iter().all(|record| record.body.is_empty()));
    assert_eq!(page(&archive, &all(2)).unwrap().records.len(), others.iter().filter(|record| record.owner == 2).count());
    let files: Vec<_> = archive.segments().iter().flat_map(|info| fs::read(segment_path(dir.path(), info)).unwrap()).collect();
    for record in own {
        assert!(!files.windows(record.body.len()).any(|bytes| bytes == record.body));
    }
    assert_eq!(archive.segments(), example(30).1.segments());
}

#[test]
fn replicas_that_forget_a_quiet_day_at_different_moments_have_the_same_segments() {
    let ((_early_dir, mut early), (late_dir, _)) = (example(2), example(2));
    let mut late = open(late_dir.path());
    let tomorrow = [Record { time_ms: 86_400_000, ..record(2) }];
    assert_eq!(early.forget_before(5000).unwrap(), 1);
    feed(&mut early, &tomorrow);
    feed(&mut late, &tomorrow);
    assert_eq!(late.forget_before(5000).unwrap(), 1);
    assert_eq!((late.segments(), content(&open(late_dir.path()))), (early.segments(), Ok(tomorrow.to_vec())));
}

/// An archive with a record of one owner on each of these days.
fn of_days(days: &[u64]) -> (TempDir, Archive, Vec<Record>) {
    let (dir, mut archive) = example(0);
    let dated: Vec<Record> =
        days.iter().zip(0..).map(|(day, number)| Record { time_ms: day * DAY_MS, owner: 1, ..record(2 * number) }).collect();
    feed(&mut archive, &dated);
    (dir, archive, dated)
}

#[test]
fn a_day_that_was_dated_in_the_future_expires_with_the_next_one() {
    let (_dir, mut archive, dated) = of_days(&[1, 366, 2, 3]);
    let extent = archive.reader().extent(1, (3 * DAY_MS, 4 * DAY_MS), u64::MAX).unwrap();
    assert_eq!(extent.after, Some((dated[2].index, 0)));
    assert_eq!(archive.expire(2 * DAY_MS, 4 * DAY_MS).unwrap(), 1);
    assert_eq!(archive.expire(3 * DAY_MS, 4 * DAY_MS).unwrap(), 2);
    assert_eq!(content(&archive), Ok(dated[3..].to_vec()));
}

#[test]
fn a_day_that_was_dated_in_the_past_takes_no_younger_one_with_it() {
    let (_dir, mut archive, _) = of_days(&[365, 1, 366]);
    assert_eq!(archive.expire(300 * DAY_MS, 366 * DAY_MS).unwrap(), 0);
    assert_eq!(archive.reader().extent(1, (300 * DAY_MS, 366 * DAY_MS), u64::MAX).unwrap().after, None);
}

#[test]
fn evicting_a_day_of_the_future_leaves_the_present_of_other_archives() {
    let ((_one, mut ahead, _), (_other, mut right, today)) = (of_days(&[366, 367]), of_days(&[2]));
    assert!(crate::evict(&mut [&mut ahead, &mut right], u64::MAX, 2 * DAY_MS).unwrap());
    assert_eq!(content(&right), Ok(today));
}

#[test]
fn the_extent_has_the_newest_records_by_age_and_by_count() {
    let (_dir, mut archive) = example(50);
    let own: Vec<_> = records(50).into_iter().filter(|record| record.owner == 1).collect();
    for (start_ms, max) in (990..1520).step_by(10).flat_map(|start_ms| (0..25).map(move |max| (start_ms, max))) {
        let count = own.iter().filter(|record| record.time_ms >= start_ms).count().min(max);
        let after = own.iter().rev().nth(count).map(|record| (record.index, record.part));
        assert_eq!(
            archive.reader().extent(1, (start_ms, u64::MAX), max as u64),
            Ok(crate::RecordExtent { after, count: Some(count as u64) })
        );
    }
    archive.set_missing(Some(5)).unwrap();
    assert_eq!(archive.reader().extent(1, (0, u64::MAX), 9).unwrap().count, None);
}

#[test]
fn the_records_of_one_time_are_found_across_segments() {
    let dir = temp_dir();
    let mut archive = open(dir.path());
    let dated = |index| Record { index, time_ms: index / 20, owner: 1 + index % 2, body: vec![1; 60], ..Record::default() };
    feed(&mut archive, &Vec::from_iter((1..50).map(dated)));
    assert!(archive.segments().len() > 5);

    let reader = archive.reader();
    assert_eq!(reader.indexes_at(1, 1, 100).unwrap(), Vec::from_iter((20..40).step_by(2)));
    assert_eq!(reader.indexes_at(2, 2, 4).unwrap(), [41, 43, 45, 47]);
    assert!(reader.indexes_at(1, 3, 100).unwrap().is_empty());
}

#[test]
fn a_quiet_room_takes_no_more_reads_in_a_larger_archive() {
    let reads = [20, 200].map(|days| {
        let (dir, mut written) = example(0);
        for day in 1..=days {
            let owner = if day == 1 || day == days / 2 { 1 } else { 100 + day };
            written.append(&Record { index: day, time_ms: day * DAY_MS, owner, ..record(0) }).unwrap();
        }
        written.sync().unwrap();
        let mut reopened = open(dir.path());

        crate::take_reads();
        for archive in [&written, &reopened] {
            assert_eq!(page(archive, &RecordQuery { backwards: true, ..all(1) }).unwrap().records.len(), 2);
            assert_eq!(archive.reader().extent(1, (days * DAY_MS, u64::MAX), 10).unwrap().count, Some(0));
        }
        assert_eq!(reopened.wipe_owner(1, 0..=u64::MAX).unwrap(), 2);
        crate::take_reads()
    });
    assert_eq!(reads[0], reads[1]);
}

#[test]
fn neighbours_in_a_segment_share_reads() {
    let dir = temp_dir();
    let mut archive = Archive::open_with(dir.path(), 1 << 20).unwrap();
    let sized = |index, owner, bytes| Record { index, owner, body: vec![index as u8; bytes], ..record(0) };

    // The second half of the room's records lies behind a long record of another room. Its last one needs a further read.
    let first_half = Vec::from_iter((1..=20).map(|index| sized(index, 1, 300)));
    let second_half = Vec::from_iter((22..=41).map(|index| sized(index, 1, if index < 41 { 2000 } else { 9000 })));
    feed(&mut archive, &first_half);
    feed(&mut archive, &[sized(21, 2, 5000)]);
    feed(&mut archive, &second_half);
    archive.sync().unwrap();

    crate::take_reads();
    assert_eq!(page(&archive, &all(1)).unwrap().records, [first_half, second_half].concat());
    assert_eq!(crate::take_reads(), 3);
}
