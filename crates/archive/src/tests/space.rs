//! Space on the disk comes back: that of an owner whose records are wiped, and that of the oldest records.

use super::*;
use crate::{OwnerUsage, evict, usage_by_owner};

const KIB: u64 = 1024;

/// One record a millisecond.
pub fn sized(index: u64, owner: u64, bytes: usize) -> Record {
    Record { index, owner, time_ms: index, body: vec![b'x'; bytes], ..Record::default() }
}

/// Segments of 1 MiB.
pub fn large(dir: &Path) -> Archive {
    Archive::open_with(dir, 1024 * KIB).unwrap()
}

fn indexes(archive: &Archive, owner: u64) -> Vec<u64> {
    page(archive, &all(owner)).unwrap().records.iter().map(|record| record.index).collect()
}

fn assert_intact(archive: &mut Archive) {
    archive.segments().iter().for_each(|segment| archive.verify(&segment.name).unwrap());
    assert_eq!(archive.damaged(), []);
}

#[test]
fn a_wiped_owner_gives_back_its_space_and_the_segments_keep_their_ends() {
    for (count, bytes) in [(100, 30_000), (6000, 400)] {
        let dirs = [temp_dir(), temp_dir()];
        let [mut wiped, mut whole] = dirs.each_ref().map(|dir| large(dir.path()));
        let log = (1..=count).map(|index| if index % (count / 10) == 0 { sized(index, 2, 100) } else { sized(index, 1, bytes) });
        let log: Vec<Record> = log.collect();
        feed(&mut wiped, &log);
        feed(&mut whole, &log);
        wiped.wipe_owner(1, 0..=count).unwrap();
        assert!(wiped.disk_bytes() < whole.disk_bytes() / 8, "{} of {} bytes stay", wiped.disk_bytes(), whole.disk_bytes());
        let later: Vec<Record> = (count + 1..count + 50).map(|index| sized(index, 2, 30_000)).collect();
        let mut wiped = large(dirs[0].path());
        feed(&mut wiped, &later);
        feed(&mut whole, &later);
        assert_intact(&mut wiped);
        assert_eq!(page(&wiped, &all(2)), page(&whole, &all(2)));
        assert!(page(&wiped, &all(1)).unwrap().records.iter().all(|record| record.body.is_empty()));
        let ends = |archive: &Archive| archive.segments().iter().map(|at| (at.first, at.last, at.bytes)).collect::<Vec<_>>();
        assert_eq!(ends(&wiped), ends(&whole));
    }
}

#[test]
fn an_eviction_between_the_slices_of_a_wipe_harms_no_record() {
    let dir = temp_dir();
    let mut archive = large(dir.path());
    let log: Vec<Record> = (1..=5000).map(|index| sized(index, if index > 4990 { 2 } else { 1 }, 100)).collect();
    feed(&mut archive, &log);
    let mut wipe = archive.begin_wipe(1, 0..=5000);
    assert!(!archive.wipe_slice(&mut wipe).unwrap());
    assert!(evict(&mut [&mut archive], 100 * KIB, u64::MAX).unwrap());
    while !archive.wipe_slice(&mut wipe).unwrap() {}
    assert_intact(&mut archive);
    assert_eq!(page(&archive, &all(2)).unwrap().records, log[4990..]);
}

#[test]
fn the_oldest_records_of_all_archives_go_first() {
    let dirs = [temp_dir(), temp_dir()];
    let [mut busy, mut quiet] = dirs.each_ref().map(|dir| large(dir.path()));
    for index in 1..=1000 {
        (if index % 10 == 0 { &mut quiet } else { &mut busy }).append(&sized(index, 1, 4000)).unwrap();
    }
    let limit = 300 * KIB;
    while let Some(excess) = (busy.disk_bytes() + quiet.disk_bytes()).checked_sub(limit).filter(|excess| *excess > 0) {
        assert!(evict(&mut [&mut busy, &mut quiet], excess + 30 * KIB, u64::MAX).unwrap());
    }
    let mut kept = [indexes(&busy, 1), indexes(&quiet, 1)].concat();
    assert!((kept[0] - 2..kept[0]).contains(&busy.floor()));
    assert_eq!(busy.reader().count(1) + quiet.reader().count(1), kept.len() as u64);
    kept.sort_unstable();
    assert!((55..75).contains(&kept.len()) && kept.ends_with(&(945..=1000).collect::<Vec<_>>()), "{kept:?}");
    assert!(kept[0] > 900, "{kept:?}");
    for (dir, archive) in dirs.iter().zip([busy, quiet]) {
        let mut again = large(dir.path());
        assert_intact(&mut again);
        assert_eq!(indexes(&again, 1), indexes(&archive, 1));
    }
}

#[test]
fn zeros_that_an_older_version_wrote_count_as_space_that_is_freed() {
    let dir = temp_dir();
    let mut archive = large(dir.path());
    feed(&mut archive, &(1..=40).map(|index| sized(index, 1, 40_000)).collect::<Vec<_>>());
    (1..=20).for_each(|index| assert!(archive.wipe(1, index, 0).unwrap()));
    let path = super::segment_path(dir.path(), &archive.segments()[0]);
    std::fs::write(&path, std::fs::read(&path).unwrap()).unwrap();
    assert!(evict(&mut [&mut archive], 700 * KIB, u64::MAX).unwrap());
    assert!(indexes(&archive, 1).ends_with(&(21..=40).collect::<Vec<_>>()));
}

#[test]
fn usage_is_counted_in_closed_and_open_segments() {
    let (dir, _archive) = example(30);
    let own: Vec<u64> = records(30).iter().filter(|record| record.owner == 1).map(|record| record.body.len() as u64).collect();
    let expected = OwnerUsage { records: own.len() as u64, bytes: own.iter().map(|bytes| bytes + 56).sum() };
    assert_eq!(usage_by_owner(dir.path()).unwrap()[&1], expected);
}

#[test]
fn a_merge_needs_disk_for_all_but_the_wiped_bodies_of_a_block_or_more() {
    let dir = temp_dir();
    let mut peer = large(dir.path());
    feed(&mut peer, &[sized(1, 1, 4095), sized(2, 1, 4096), sized(3, 1, 50_000), sized(4, 1, 30_000)]);
    (1..=3).for_each(|index| assert!(peer.wipe(1, index, 0).unwrap()));
    let expected = peer.segments()[0].bytes - 4096 - 50_000;

    let (_empty_dir, empty) = example(0);
    let plan = |archive: &Archive| archive.plan_merge(&union([&peer]), 1..=4, Loss::Refused).unwrap();
    assert_eq!((plan(&empty).disk_bytes(), plan(&empty).growth()), (expected, expected));
    assert_eq!(plan(&peer).growth(), expected.saturating_sub(peer.disk_bytes()));
}
