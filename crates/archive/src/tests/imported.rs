//! Records of another server.

use super::*;
use crate::imported::{NEAR_RECORDS, SEGMENT_FRACTION};
use crate::imported_part;

const TODAY_MS: u64 = 1000 * DAY_MS;

fn live(index: u64) -> Record {
    Record { index, time_ms: TODAY_MS, owner: 1, body: vec![1; 700], ..Record::default() }
}

/// One for each day.
fn imported(index: u64) -> Record {
    Record {
        index,
        part: imported_part(&index.to_string()),
        time_ms: index * DAY_MS,
        owner: 2,
        body: vec![2; 40],
        ..Record::default()
    }
}

fn records() -> impl Iterator<Item = Record> {
    [live(1)].into_iter().chain((2..=30).map(imported)).chain([Record { time_ms: TODAY_MS, ..imported(31) }, live(32)])
}

fn mixed(reopens: bool) -> (TempDir, Archive) {
    let dir = temp_dir();
    let open = || Archive::open_with(dir.path(), SEGMENT_FRACTION * SEGMENT_BYTES).unwrap();
    let mut archive = open();
    for record in records() {
        archive.append(&record).and_then(|()| archive.sync()).unwrap();
        archive = if reopens { open() } else { archive };
    }
    (dir, archive)
}

#[test]
fn old_days_share_a_segment_whether_or_not_a_replica_restarts() {
    let [steady, restarted] = [false, true].map(|reopens| mixed(reopens).1.reader().segments());
    assert_eq!((steady.len(), &steady), (6, &restarted));
}

#[test]
fn a_batch_makes_the_same_segments_as_single_records() {
    let dir = temp_dir();
    let mut archive = Archive::open_with(dir.path(), SEGMENT_FRACTION * SEGMENT_BYTES).unwrap();
    archive.append_all(&Vec::from_iter(records())).unwrap();
    assert_eq!(archive.reader().get(1, 32, 0).unwrap(), Some(live(32)));
    archive.sync().unwrap();
    assert_eq!(archive.reader().segments(), mixed(false).1.reader().segments());
}

#[test]
fn a_key_is_found_in_any_segment_but_only_for_its_owner() {
    let (_dir, archive) = mixed(false);
    for (owner, key, expected) in
        [(2, "30", vec![30]), (2, "2", vec![2]), (2, "17", vec![17]), (2, "99", vec![]), (1, "2", vec![])]
    {
        let mut found = Vec::new();
        let note = |record: &Record| {
            found.push(record.index);
            true
        };
        archive.reader().find_imported(&[owner], &[imported_part(key)].into(), note).unwrap();
        assert_eq!(found, expected, "{owner} {key}");
    }
}

#[test]
fn old_records_expire_although_young_ones_of_others_precede_them() {
    let (_dir, archive) = mixed(false);
    let extent = archive.reader().extent(2, (21 * DAY_MS, TODAY_MS), u64::MAX).unwrap();
    assert_eq!((extent.after.map(|(index, _)| index), extent.count), (Some(20), Some(11)));
}

#[test]
fn an_import_does_not_make_the_earlier_records_of_its_shard_seem_old() {
    let ((_dir, mut with_import), other_dir) = (mixed(false), temp_dir());
    let mut other = open(other_dir.path());
    feed(&mut other, &[Record { time_ms: TODAY_MS / 2, ..live(1) }, live(2)]);
    assert!(crate::evict(&mut [&mut with_import, &mut other], u64::MAX, TODAY_MS).unwrap());
    assert_eq!([with_import, other].map(|archive| archive.reader().count(1)), [2, 1]);
}

#[test]
fn the_ties_of_imported_records_are_found_across_segments() {
    let dir = temp_dir();
    let mut archive = Archive::open_with(dir.path(), SEGMENT_FRACTION * SEGMENT_BYTES).unwrap();
    for index in 1..60 {
        archive.append(&Record { time_ms: index / 20 * DAY_MS, ..imported(index) }).unwrap();
    }
    archive.sync().unwrap();

    let reader = archive.reader();
    assert!(reader.segments().len() > 6);
    assert_eq!(reader.indexes_at(2, DAY_MS, 100).unwrap(), Vec::from_iter(20..40));
    assert_eq!(reader.indexes_at(2, DAY_MS, 3).unwrap(), [20, 21, 22]);
}

#[test]
fn a_search_begins_near_the_last_find_and_visits_each_record_once() {
    let near = u64::from(NEAR_RECORDS);
    let (middle, last) = (2 * near, 4 * near);
    let dir = temp_dir();
    let mut archive = Archive::open_with(dir.path(), SEGMENT_FRACTION * 1024 * 1024).unwrap();
    archive.append_all(&Vec::from_iter((1..=last).map(imported))).unwrap();
    archive.sync().unwrap();

    let reader = archive.reader();
    reader.find_imported(&[2], &[imported_part(&middle.to_string())].into(), |_| true).unwrap();

    let nearby = [middle - near, middle + near];
    let distant = [1, middle - near - 1, middle + near + 1, last];
    let parts = nearby.iter().chain(&distant).map(|index| imported_part(&index.to_string())).collect();
    let mut visited = Vec::new();
    let note = |record: &Record| {
        visited.push(record.index);
        false
    };
    reader.find_imported(&[2], &parts, note).unwrap();
    assert_eq!(visited, [&nearby[..], &distant].concat());
}

#[test]
fn a_search_begins_where_a_sifted_page_has_ended() {
    let end = 3 * u64::from(NEAR_RECORDS);
    let dir = temp_dir();
    let mut archive = Archive::open_with(dir.path(), SEGMENT_FRACTION * 1024 * 1024).unwrap();
    archive.append_all(&Vec::from_iter((1..=2 * end).map(imported))).unwrap();
    archive.sync().unwrap();

    let reader = archive.reader();
    let query = RecordQuery { owner: 2, max: end as usize, ..RecordQuery::default() };
    reader.sifted_page(&query, |_| false).unwrap();

    let parts = [1, end].iter().map(|index| imported_part(&index.to_string())).collect();
    let mut visited = Vec::new();
    let note = |record: &Record| {
        visited.push(record.index);
        false
    };
    reader.find_imported(&[2], &parts, note).unwrap();
    assert_eq!(visited, [end, 1]);
}
