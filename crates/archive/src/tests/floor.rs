//! The floor tells records that were deleted on purpose from lost ones.

use super::power::each_loss_during;
use super::space::{large, sized};
use super::*;
use crate::{evict, floor_in};

fn log() -> Vec<Record> {
    (1..=30).map(|index| sized(index, 1, 4000)).collect()
}

fn filled() -> (TempDir, Archive) {
    let dir = temp_dir();
    let mut archive = large(dir.path());
    feed(&mut archive, &log());
    archive.sync().unwrap();
    (dir, archive)
}

fn evict_ten(archive: &mut Archive) {
    assert!(evict(&mut [archive], 40_000, u64::MAX).unwrap());
}

#[test]
fn no_power_loss_leaves_a_record_missing_above_the_floor() {
    let (dir, mut archive) = filled();
    let check = |dir: &Path, what: &str| {
        let left = large(dir);
        assert!([0, 10].contains(&left.floor()), "{what}");
        assert!(content(&left).unwrap().ends_with(&log()[left.floor() as usize..]), "{what}");
    };
    each_loss_during(dir.path(), || evict_ten(&mut archive), check);
    assert_eq!(archive.floor(), 10);
}

#[test]
fn the_floor_follows_what_an_older_version_has_deleted() {
    let (dir, mut archive) = filled();
    let path = dir.path().join("floor");
    evict_ten(&mut archive);
    let outdated = fs::read(&path).unwrap();
    evict_ten(&mut archive);

    for bytes in [&outdated[..], &outdated[..7], &[0xff; 20]] {
        fs::write(&path, bytes).unwrap();
        assert_eq!(floor_in(dir.path()).unwrap(), 20);
    }

    archive.forget_before(u64::MAX).unwrap();
    fs::remove_file(&path).unwrap();
    assert_eq!(floor_in(dir.path()).unwrap(), 30);
}

#[test]
fn neither_a_gap_nor_an_accepted_loss_raises_the_floor() {
    let (dir, mut archive) = example(0);
    archive.set_missing(Some(20)).unwrap();
    feed(&mut archive, &log()[20..]);
    assert_eq!(floor_in(dir.path()).unwrap(), 0);

    archive.accept_loss().unwrap();
    assert_eq!(floor_in(dir.path()).unwrap(), 0);
}

#[test]
fn a_merge_neither_spreads_an_eviction_nor_undoes_it() {
    let ((dir, mut whole), (_evicted_dir, mut evicted)) = (filled(), filled());
    let segment = whole.segments().remove(0);
    evict_ten(&mut evicted);
    for both in [[&whole, &evicted], [&evicted, &whole]] {
        assert_eq!(union(both).take_before(u64::MAX), log());
    }
    assert_eq!(whole.reader().digest(&(11..=30)).unwrap(), evicted.reader().digest(&(11..=30)).unwrap());

    merge_in(&mut evicted, &union([&whole]), &segment).unwrap();
    assert_eq!(content(&evicted).unwrap(), log()[10..]);

    flip(&segment_path(dir.path(), &segment), 100_000);
    merge_in(&mut whole, &union([&evicted]), &segment).unwrap();
    assert_eq!(content(&whole).unwrap(), log());

    // The filler is exactly as long as the records that only this replica had.
    crate::disk::File::open_to_write(&segment_path(dir.path(), &segment)).unwrap().cut(20).unwrap();
    assert!(matches!(merge_in(&mut whole, &union([&evicted]), &segment), Err(MergeError::Incomplete { lacking: 20, .. })));
}

#[test]
fn expiry_gives_up_nothing_that_a_gap_still_lacks() {
    let (_dir, mut archive) = example(0);
    archive.set_missing(Some(20)).unwrap();
    feed(&mut archive, &log()[20..22]);
    assert_eq!((archive.forget_before(u64::MAX).unwrap(), archive.floor()), (2, 0));
}
