//! Evictions under a ceiling. Sizes are in messages of about 100 kB.

use super::super::mark_restored;
use super::*;

const MESSAGE_BYTES: u64 = 100_000;

/// The writer of a node that has opened these shards, one after the other.
fn start(dir: &Path, setting: u64, shards: &[u16]) -> Files {
    let mut files = Files::new(dir.to_owned());
    files.limit(setting * MESSAGE_BYTES);
    for shard in shards {
        files.begin(*shard, 0);
        while files.free_some() {}
    }
    files
}

/// Appends messages with one job, and cleans up.
fn write(files: &mut Files, shard: u16, count: u64) {
    let first = files.of(shard).1.last().map_or(1, |(index, _)| index + 1);
    let record = |index| Record { index, time_ms: index, owner: 1, body: vec![1; MESSAGE_BYTES as usize], ..Record::default() };
    files.keep(shard, &Vec::from_iter((first..first + count).map(record)), Vec::new());
    while files.free_some() {}
}

/// The estimate of the copy is far too low.
fn copy(files: &mut Files, shard: u16, count: u64) {
    files.freeing.admit_copy(shard, count * MESSAGE_BYTES / 2);
    write(files, shard, count);
}

fn size(files: &mut Files) -> u64 {
    files.measure_all();
    files.freeing.size() / MESSAGE_BYTES
}

fn limit(files: &Files) -> u64 {
    files.freeing.ceiling.limit().unwrap() / MESSAGE_BYTES
}

#[test]
fn restored_archives_survive_restarts_and_writes() {
    let dir = tempfile::tempdir().unwrap();
    let mut files = start(dir.path(), 0, &[1, 2]);
    write(&mut files, 1, 45);
    write(&mut files, 2, 45);
    drop(files);
    mark_restored(dir.path()).unwrap();

    for expected in [93, 96, 99] {
        let mut files = start(dir.path(), 50, &[1, 2]);
        write(&mut files, 1, 3);
        assert_eq!((size(&mut files), limit(&files)), (expected, 100));
    }
}

#[test]
fn the_ceiling_is_on_disk_before_the_copy() {
    let dir = tempfile::tempdir().unwrap();
    start(dir.path(), 50, &[1]).freeing.admit_copy(1, 90 * MESSAGE_BYTES);

    let mut after_crash = Ceiling::read(dir.path());
    after_crash.follow_setting(50 * MESSAGE_BYTES, 90 * MESSAGE_BYTES);
    assert_eq!(after_crash.limit(), Some(100 * MESSAGE_BYTES));
}

#[test]
fn the_ceiling_rises_with_copies_and_sinks_as_shards_leave() {
    let dir = tempfile::tempdir().unwrap();
    let mut files = start(dir.path(), 30, &[1, 2, 3]);
    for (shard, expected) in [(1, (18, 30)), (2, (36, 40)), (3, (54, 60))] {
        copy(&mut files, shard, 18);
        assert_eq!((size(&mut files), limit(&files)), expected);
    }
    assert_eq!(files.freeing.room(), 0);

    for (shard, expected) in [(1, 40), (2, 30)] {
        files.forget(shard);
        assert_eq!(limit(&files), expected);
    }
}

#[test]
fn an_eviction_lowers_the_ceiling_by_a_tenth_unless_a_move_is_pending() {
    for (awaits_moves, setting, expected) in [(true, 50, 98..=100), (false, 50, 88..=90), (false, 85, 85..=85)] {
        let dir = tempfile::tempdir().unwrap();
        let mut files = start(dir.path(), setting, &[1]);
        files.freeing.awaits_moves = awaits_moves;
        copy(&mut files, 1, 90);

        write(&mut files, 1, 11);
        assert!(expected.contains(&limit(&files)), "{}", limit(&files));

        let left = size(&mut files);
        write(&mut files, 1, 2);
        assert_eq!(size(&mut files), left + 2, "the next messages evict nothing");
    }
}

#[test]
fn a_lower_setting_frees_space_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let mut files = start(dir.path(), 20, &[1]);
    copy(&mut files, 1, 40);

    for (setting, expected) in [(20, 40..=40), (30, 40..=40), (20, 17..=18)] {
        files.limit(setting * MESSAGE_BYTES);
        while files.free_some() {}
        assert!(expected.contains(&size(&mut files)), "{setting}");
    }
}
