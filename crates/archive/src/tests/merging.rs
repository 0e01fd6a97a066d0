//! Any damage, order and power loss yields the union of the intact records, and nothing that was wiped returns.

use conclave_preload::Dice;

use super::power::each_loss_during;
use super::space::{large, sized};
use super::*;
use crate::record::{HEAD_BYTES, RecordHeader};
use crate::segment_file::HEADER_BYTES;
use crate::{Conflict, Digest, Remains};

const COUNT: u64 = 16;

/// A replica with random wipes and damage.
struct Harmed {
    dir: TempDir,
    archive: Archive,
    /// The records that the damage has spared. It is worked out from the offsets, without reading the files.
    spared: Vec<Record>,
}

impl Harmed {
    fn new(dice: &mut Dice) -> Self {
        let (dir, mut archive) = example(COUNT);
        let wiped = record(dice.below(COUNT));
        archive.wipe(wiped.owner, wiped.index, wiped.part).unwrap();

        let mut spared = Vec::new();
        for segment in archive.segments() {
            let damaged = harm(dice, &segment_path(dir.path(), &segment));
            let mut offset = HEADER_BYTES;
            for mut record in records(COUNT).into_iter().filter(|record| (segment.first..=segment.last).contains(&record.index)) {
                let start = offset;
                offset += RecordHeader::of(&record).whole_bytes() as usize;

                // No checksum covers a wiped body, but the file must not end in it.
                let is_cut = damaged.end == usize::MAX;
                let end = if record == wiped && !is_cut { start + HEAD_BYTES } else { offset };
                if record == wiped {
                    record.body.clear();
                }
                spared.extend((damaged.end <= start || end <= damaged.start).then_some(record));
            }
        }

        if dice.below(2_u32) == 0 {
            archive = open(dir.path());
        }
        find_damage(&mut archive);
        Self { dir, archive, spared }
    }
}

/// Returns the damaged bytes.
fn harm(dice: &mut Dice, path: &Path) -> std::ops::Range<usize> {
    let bytes = fs::read(path).unwrap();
    let at = dice.below(bytes.len());
    match dice.below(7_u32) {
        0 => {
            fs::remove_file(path).unwrap();
            0..usize::MAX
        }
        1 | 2 => {
            fs::write(path, &bytes[..at]).unwrap();
            at..usize::MAX
        }
        3..6 => {
            flip(path, at);
            at..at + 1
        }
        _ => 0..0,
    }
}

fn expected(replicas: &[Harmed]) -> Vec<Record> {
    let mut all: Vec<Record> = replicas.iter().flat_map(|replica| replica.spared.clone()).collect();
    all.sort_by_key(|record| (record.index, record.part, record.body.len()));
    all.dedup_by_key(|record| (record.index, record.part));
    all
}

/// Merges each of the original segments' ranges, as far as that needs no accepted loss.
fn repair(archive: &mut Archive, foreign: &Merge, segments: &[SegmentInfo]) {
    for segment in segments {
        let merged = merge_in(archive, foreign, segment);
        assert!(matches!(merged, Ok(()) | Err(MergeError::Incomplete { .. })), "{merged:?}");
    }
}

fn rounds(default: u64) -> u64 {
    std::env::var("CONCLAVE_ROUNDS").map_or(default, |rounds| rounds.parse().unwrap())
}

#[test]
fn damage_ends_by_itself_exactly_if_each_record_is_intact_somewhere() {
    let segments = example(COUNT).1.segments();
    for seed in 0..rounds(60) {
        let mut dice = Dice::new(seed);
        let mut replicas = [(); 3].map(|()| Harmed::new(&mut dice));
        let expected = expected(&replicas);

        let remains = Remains::of(replicas.iter().map(|replica| replica.dir.path().to_owned())).unwrap();
        assert_eq!(remains.collect::<io::Result<Vec<_>>>().unwrap(), expected, "seed {seed}");

        let foreign = union(replicas[1..].iter().map(|replica| &replica.archive));
        let archive = &mut replicas[0].archive;
        repair(archive, &foreign, &segments);
        if expected.len() == COUNT as usize {
            assert_eq!((content(archive).unwrap(), &archive.segments()), (expected, &segments), "seed {seed}");
        } else {
            assert_ne!(archive.damaged(), [], "seed {seed}");
        }
    }
}

#[test]
fn merges_and_accepted_losses_in_any_order_yield_the_union() {
    let segments = example(COUNT).1.segments();
    for seed in 0..rounds(60) {
        let mut dice = Dice::new(seed);
        let mut replicas = [(); 3].map(|()| Harmed::new(&mut dice));
        let expected = expected(&replicas);

        for _ in 0..8 {
            let foreign = union([&dice.pick(&replicas).archive]);
            let Harmed { dir, archive, .. } = &mut replicas[dice.below(3_usize)];
            match dice.below(4_u32) {
                0 => drop(archive.accept_loss().unwrap()),
                1 => *archive = open(dir.path()),
                _ => repair(archive, &foreign, &segments),
            }
        }

        for at in 0..replicas.len() {
            find_damage(&mut replicas[at].archive);
            replicas[at].archive.accept_loss().unwrap();
            let foreign = union(replicas.iter().map(|replica| &replica.archive));
            repair(&mut replicas[at].archive, &foreign, &segments);
            assert_eq!(content(&open(replicas[at].dir.path())).unwrap(), expected, "seed {seed}");
        }
    }
}

#[test]
fn no_power_loss_in_a_merge_costs_an_intact_record_or_hides_a_loss() {
    let segments = example(COUNT).1.segments();
    for seed in 0..rounds(60) / 20 {
        let mut dice = Dice::new(seed);
        let mut replicas = [(); 2].map(|()| Harmed::new(&mut dice));
        let expected = expected(&replicas);
        let foreign = union([&replicas[1].archive]);
        let heal = |archive: &mut Archive| {
            repair(archive, &foreign, &segments);
            archive.accept_loss().unwrap();
            repair(archive, &foreign, &segments);
        };

        let check = |dir: &Path, what: &str| {
            let mut left = open(dir);
            find_damage(&mut left);
            assert_eq!(left.missing(), None, "seed {seed}, {what}");
            if left.damaged().is_empty() && left.reader().uncompared() == 0 {
                assert_eq!(content(&left).unwrap().len(), COUNT as usize, "seed {seed}, {what}");
            }

            heal(&mut left);
            assert_eq!(content(&left).unwrap(), expected, "seed {seed}, {what}");
        };
        let Harmed { dir, archive, .. } = &mut replicas[0];
        each_loss_during(dir.path(), || heal(archive), check);
    }
}

#[test]
fn an_adopted_copy_with_fewer_records_costs_none() {
    let ((dir, mut archive), (short_dir, mut short)) = (example(COUNT), example(COUNT));
    let segment = short.segments().remove(1);
    flip(&segment_path(short_dir.path(), &segment), 300);
    find_damage(&mut short);
    short.accept_loss().unwrap();

    let file = dir.path().join("fetched");
    fs::copy(segment_path(short_dir.path(), &segment), &file).unwrap();
    archive.adopt_segment(&segment.name, &file).unwrap();
    assert_eq!(content(&archive).unwrap(), records(COUNT));
}

#[test]
fn the_filler_of_a_wipe_takes_the_place_of_its_records_and_of_no_others() {
    let log: Vec<Record> = (1..=100).map(|index| sized(index, if index % 40 == 0 { 2 } else { 1 }, 4000)).collect();
    let dirs = [temp_dir(), temp_dir()];
    let [mut wiped, mut late] = dirs.each_ref().map(|dir| large(dir.path()));
    feed(&mut wiped, &log);
    feed(&mut late, &log);
    wiped.wipe_owner(1, 0..=100).unwrap();

    let segment = late.segments().remove(0);
    assert!(!wiped.plan_merge(&union([&late]), 1..=100, Loss::Refused).unwrap().is_needed());

    flip(&segment_path(dirs[1].path(), &segment), 50_000);
    merge_in(&mut late, &union([&wiped]), &segment).unwrap();
    assert_eq!((content(&late), late.segments()), (content(&wiped), wiped.segments()));
    assert!(late.disk_bytes() < segment.bytes / 4);
}

#[test]
fn different_records_at_one_position_change_nothing() {
    let ((dir, mut archive), (other_dir, mut other)) = (example(3), example(2));
    other.append(&Record { body: b"another history".to_vec(), ..record(2) }).unwrap();
    let conflict = Conflict { index: record(2).index };

    let merged = merge_in(&mut archive, &union([&other]), &other.segments()[0]);
    assert!(matches!(merged, Err(MergeError::Conflict(found)) if found == conflict), "{merged:?}");
    assert_eq!(content(&archive).unwrap(), records(3));

    let mut remains = Remains::of([&dir, &other_dir].map(|dir| dir.path().to_owned())).unwrap();
    assert_eq!((remains.by_ref().count(), remains.conflict), (3, Some(conflict)));
}

#[test]
fn a_digest_depends_on_the_unwiped_records_and_not_on_their_segments() {
    let (_dir, mut archive) = example(COUNT);
    let other_dir = temp_dir();
    let mut other = large(other_dir.path());
    feed(&mut other, &records(COUNT)[1..]);
    let digest = |archive: &Archive| archive.reader().digest(&(0..=u64::MAX)).unwrap();
    assert_ne!(digest(&archive), digest(&other));

    archive.wipe(1, record(0).index, 0).unwrap();
    assert_eq!(digest(&archive), digest(&other));
    assert_eq!(
        other.reader().digest(&(11..=11)).unwrap(),
        Digest(0x4ff3_d176_fd8d_d0aa_c381_99df_82b3_e3b9),
        "released versions compute this value"
    );
}

#[test]
fn damage_changes_only_the_digests_that_cover_it() {
    let dir = temp_dir();
    let mut archive = large(dir.path());
    feed(&mut archive, &Vec::from_iter((1..=3).map(|index| sized(index, 1, 4000))));
    archive.sync().unwrap();

    let digests = || [1, 2, 3].map(|index| archive.reader().digest(&(index..=index)).unwrap().0);
    let intact = digests();
    assert!(!intact.contains(&0));

    let path = dir.path().join(&archive.segments()[0].name);
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
    assert_eq!(digests(), [intact[0], 0, intact[2]]);
}
