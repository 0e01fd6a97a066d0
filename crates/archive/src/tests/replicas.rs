//! Replicas take segments from each other, in pieces, and have the same files in the end.

use conclave_preload::Dice;

use super::*;

fn fetch(from: &Archive, info: &SegmentInfo, to: &Path) -> PathBuf {
    let (mut bytes, file) = (Vec::new(), to.join("fetched"));
    loop {
        let piece = from.reader().read_segment(&info.name, bytes.len() as u64, 100).unwrap();
        bytes.extend_from_slice(&piece);
        if piece.len() < 100 {
            break;
        }
    }
    assert_eq!(bytes.len() as u64, info.bytes);
    fs::write(&file, bytes).unwrap();
    file
}

/// Fetches what is not equal, the newest first.
fn follow(archive: &mut Archive, dir: &Path, whole: &Archive) {
    for info in whole.segments().iter().rev() {
        if !archive.segments().contains(info) {
            let file = fetch(whole, info, dir);
            archive.adopt_segment(&info.name, &file).unwrap();
        }
    }
}

fn assert_equal(archive: &mut Archive, dir: &Path, whole: &Archive, whole_dir: &Path) {
    assert_eq!((archive.segments(), archive.damaged()), (whole.segments(), vec![]));
    assert_eq!(content(archive), content(whole));
    for info in whole.segments() {
        assert_eq!(fs::read(segment_path(dir, &info)).unwrap(), fs::read(segment_path(whole_dir, &info)).unwrap());
        archive.verify(&info.name).unwrap();
    }
}

#[test]
fn equal_records_make_equal_files() {
    let ((one_dir, one), (other_dir, mut other)) = (example(40), example(25));
    drop(other);
    other = open(other_dir.path());
    feed(&mut other, &records(40));
    assert_equal(&mut other, other_dir.path(), &one, one_dir.path());
}

#[test]
fn a_replica_that_began_anywhere_becomes_whole() {
    for begin in 0..30 {
        let (whole_dir, mut whole) = example(30);
        let (dir, mut archive) = example(0);
        feed(&mut archive, &records(30)[begin..]);
        follow(&mut archive, dir.path(), &whole);
        assert_equal(&mut archive, dir.path(), &whole, whole_dir.path());
        feed(&mut archive, &records(40));
        feed(&mut whole, &records(40));
        assert_equal(&mut archive, dir.path(), &whole, whole_dir.path());
    }
}

#[test]
fn filling_a_gap_loads_the_archive_no_more_often_if_the_gap_is_longer() {
    let loads = [30, 120].map(|count| {
        let (whole_dir, whole) = example(count);
        let (dir, mut archive) = example(0);
        follow(&mut archive, dir.path(), &whole);
        assert_equal(&mut archive, dir.path(), &whole, whole_dir.path());
        archive.layout
    });
    assert_eq!(loads[0], loads[1]);
}

/// The replica was ahead of the one that it asks, or behind it.
#[test]
fn a_replica_keeps_what_the_other_one_lacks() {
    for (has, other_has) in [(30, 22), (30, 29), (22, 30)] {
        let (dir, mut archive) = example(0);
        feed(&mut archive, &records(has)[14..]);
        let (_other_dir, other) = example(other_has);
        follow(&mut archive, dir.path(), &other);
        let count = has.max(other_has);
        assert_eq!(content(&archive), Ok(records(count)));
        assert_eq!(archive.segments(), example(count).1.segments());
    }
}

#[test]
fn a_damaged_segment_is_replaced_while_the_log_goes_on() {
    let count = example(24).1.segments().len();
    for (at, is_header) in (0..count).flat_map(|at| [(at, true), (at, false)]) {
        let (whole_dir, mut whole) = example(24);
        let dir = copy_dir(whole_dir.path());
        let info = whole.segments()[at].clone();
        flip(&segment_path(dir.path(), &info), if is_header { 3 } else { 100 });
        let mut archive = open(dir.path());
        archive.verify(&info.name).unwrap_err();
        // The other replica is ahead when it gives the segment, and behind when it is taken.
        feed(&mut archive, &records(25));
        feed(&mut whole, &records(26));
        let file = fetch(&whole, &whole.segments()[at], dir.path());
        feed(&mut archive, &records(28));
        archive.adopt_segment(&info.name, &file).unwrap();
        feed(&mut whole, &records(33));
        feed(&mut archive, &records(33));
        assert_equal(&mut archive, dir.path(), &whole, whole_dir.path());
    }
}

#[test]
fn a_segment_is_checked_before_it_is_adopted() {
    let (dir, mut archive) = example(24);
    let info = archive.segments()[1].clone();
    let bytes = fs::read(segment_path(dir.path(), &info)).unwrap();
    let file = dir.path().join("fetched");
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 0x10;
        fs::write(&file, flipped).unwrap();
        assert_eq!(refusal(&mut archive, &info.name, &file).file, file, "byte {at}");
    }
    fs::write(&file, &bytes).unwrap();
    assert_eq!(refusal(&mut archive, &names::segment_name(info.first + 1), &file).file, file);
    archive.adopt_segment(&info.name, &file).unwrap();
    assert_eq!(content(&archive), Ok(records(24)));
}

#[test]
fn a_wiped_body_stays_wiped_on_its_way() {
    let ((_whole_dir, mut whole), (dir, mut archive)) = (example(24), example(0));
    let wiped = record(15);
    assert!(whole.wipe(wiped.owner, wiped.index, wiped.part).unwrap());
    feed(&mut archive, &records(24)[17..]);
    follow(&mut archive, dir.path(), &whole);
    let expected = Record { body: Vec::new(), ..wiped.clone() };
    assert_eq!(archive.reader().get(wiped.owner, wiped.index, wiped.part), Ok(Some(expected)));
    assert_eq!(archive.segments(), example(24).1.segments());
}

/// A replica fell so far behind that it got the state of the rooms, and the log only from there on.
#[test]
fn a_gap_is_not_passed_over_until_it_is_filled() {
    let (whole_dir, whole) = example(40);
    for had in [0, 3, 9, 14] {
        let (dir, mut archive) = example(had);
        let upto = record(20).index;
        archive.set_missing(Some(upto)).unwrap();
        archive = open(dir.path());
        feed(&mut archive, &records(40)[21..]);
        assert_eq!((archive.missing(), archive.damaged().len()), (Some(upto), 1));
        let own: Vec<_> = records(40)[21..].iter().filter(|record| record.owner == 1).cloned().collect();
        let newest = RecordQuery { owner: 1, backwards: true, max: own.len(), ..RecordQuery::default() };
        let found = page(&archive, &newest).unwrap();
        assert_eq!((found.records.as_slice(), found.complete), (&own[..], false));
        let damage = page(&archive, &RecordQuery { max: own.len() + 1, ..newest.clone() }).unwrap_err();
        assert_eq!(damage.what, format!("records up to index {upto} are missing until they are fetched from another replica"));
        let oldest = RecordQuery { backwards: false, max: 1, ..newest };
        assert_eq!(page(&archive, &oldest), Err(damage.clone()));
        let lacks = record(15);
        assert_eq!(archive.reader().get(lacks.owner, lacks.index, lacks.part), Err(damage));
        assert_eq!(page(&archive, &RecordQuery { after: Some((upto, u32::MAX)), ..oldest }).unwrap().records, own[..1]);
        follow(&mut archive, dir.path(), &whole);
        archive.set_missing(None).unwrap();
        assert_equal(&mut archive, dir.path(), &whole, whole_dir.path());
        assert_equal(&mut open(dir.path()), dir.path(), &whole, whole_dir.path());
    }
}

#[test]
fn a_damaged_mark_of_a_gap_hides_all_that_is_there() {
    let (dir, mut archive) = example(20);
    archive.set_missing(Some(11)).unwrap();
    let path = dir.path().join("missing");
    let good = fs::read(&path).unwrap();
    for at in 0..good.len() {
        let mut flipped = good.clone();
        flipped[at] ^= 1;
        fs::write(&path, flipped).unwrap();
        assert_eq!(open(dir.path()).missing(), Some(record(19).index), "byte {at}");
        fs::write(&path, &good[..at]).unwrap();
        assert_eq!(open(dir.path()).missing(), Some(record(19).index), "cut to {at}");
    }
}

#[test]
fn nothing_is_appended_while_a_segment_is_half_in_its_place() {
    let ((_whole_dir, whole), (dir, mut archive)) = (example(30), example(0));
    feed(&mut archive, &records(30)[11..]);
    let info = whole.segments()[2].clone();
    let file = fetch(&whole, &info, dir.path());
    // The first segment cannot be moved aside.
    let obstacle = segment_path(dir.path(), &archive.segments()[0]).with_extension(names::OLD);
    fs::create_dir(&obstacle).unwrap();
    archive.adopt_segment(&info.name, &file).unwrap_err();
    assert!(archive.append(&record(30)).unwrap_err().to_string().contains("when the archive is next opened"));
    archive.sync().unwrap_err();
    fs::remove_dir(obstacle).unwrap();
    assert_eq!(content(&open(dir.path())).unwrap()[2..], records(30)[13..]);
}

#[test]
fn damage_while_a_segment_is_moved_aside_costs_one_record() {
    let (dir, mut archive) = example(20);
    let path = segment_path(dir.path(), &archive.segments()[2]);
    archive.truncate_from(names::first_of(&path).unwrap()).unwrap();
    let copy = example(20);
    let mut bytes = fs::read(copy.0.path().join(path.file_name().unwrap())).unwrap();
    bytes[100] ^= 1;
    fs::write(path.with_extension(names::OLD), &bytes).unwrap();
    let count = archive.reader().count(1) + archive.reader().count(2) + archive.reader().count(3);
    let moved = copy.1.segments()[2].clone();
    let aside = records(20).iter().filter(|record| (moved.first..=moved.last).contains(&record.index)).count();
    let mut archive = open(dir.path());
    assert_eq!(archive.missing(), archive.last().map(|last| last.0));
    archive.set_missing(None).unwrap();
    assert_eq!(content(&archive).unwrap().len(), count as usize + aside - 1);
}

/// A replica with gaps and damage, which fetches now and then from one that is ahead or behind.
struct Troubled {
    dir: TempDir,
    archive: Archive,
    /// How far its log is.
    next: u64,
}

impl Troubled {
    fn step(&mut self, dice: &mut Dice, whole: &Archive, whole_next: u64) {
        match dice.below(12) {
            0 => self.archive = open(self.dir.path()),
            1 => self.archive.sync().unwrap(),
            2 => self.damage(dice),
            3 => self.lose_entries(dice, whole_next),
            4 | 5 => drop(self.fetch_one(dice, whole)),
            6 => find_damage(&mut self.archive),
            _ => self.advance(1 + dice.below(4_u64)),
        }
    }

    fn advance(&mut self, count: u64) {
        (self.next..self.next + count).for_each(|number| self.archive.append(&record(number)).unwrap());
        self.next += count;
    }

    /// A byte of any file changes while the node is off.
    fn damage(&mut self, dice: &mut Dice) {
        self.archive.sync().unwrap();
        let mut files: Vec<_> = fs::read_dir(self.dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        files.retain(|file| file.extension().is_some_and(|end| end == names::SEGMENT || end == names::INDEX));
        files.sort();
        if !files.is_empty() {
            let file = dice.pick(&files);
            let mut bytes = fs::read(file).unwrap();
            let at = dice.below(bytes.len());
            bytes[at] ^= 1 << dice.below(8_u32);
            fs::write(file, bytes).unwrap();
        }
        self.archive = open(self.dir.path());
    }

    /// The log of others goes on without it, and it gets the state instead.
    fn lose_entries(&mut self, dice: &mut Dice, whole_next: u64) {
        // A state is that after an entry, so the log goes on with the first record of one.
        let next = (self.next + 1 + dice.below(9_u64)).next_multiple_of(4);
        if next <= whole_next {
            self.archive.set_missing(Some(record(next - 1).index)).unwrap();
            self.next = next;
        }
    }

    /// What arrives may be refused: the other one may have less, and other segments may be damaged, too.
    fn fetch_one(&mut self, dice: &mut Dice, whole: &Archive) -> Result<(), MergeError> {
        let infos = whole.segments();
        if infos.is_empty() {
            return Ok(());
        }
        let info = dice.pick(&infos);
        let file = fetch(whole, info, self.dir.path());
        self.archive.adopt_segment(&info.name, &file)
    }
}

/// The long form: `CONCLAVE_ROUNDS=2000 cargo test -p conclave-archive any_trouble`
#[test]
fn any_trouble_is_healed_by_a_whole_replica() {
    let rounds = std::env::var("CONCLAVE_ROUNDS").map_or(40, |rounds| rounds.parse().unwrap());
    for seed in 0..rounds {
        println!("seed {seed}");
        let mut dice = Dice::new(seed);
        let ((whole_dir, mut whole), (dir, archive)) = (example(0), example(0));
        let (mut troubled, mut whole_next) = (Troubled { dir, archive, next: 0 }, 0);
        for _ in 0..60 {
            let count = dice.below(5_u64);
            (whole_next..whole_next + count).for_each(|number| whole.append(&record(number)).unwrap());
            whole_next += count;
            troubled.step(&mut dice, &whole, whole_next);
        }
        let all = whole_next.max(troubled.next);
        feed(&mut whole, &records(all));
        troubled.advance(all - troubled.next);
        find_damage(&mut troubled.archive);
        for damaged in troubled.archive.all_segments().iter().filter(|segment| segment.is_damaged) {
            let plan = troubled.archive.plan_merge(&union([&whole]), damaged.first..=damaged.last, Loss::Accepted).unwrap();
            troubled.archive.install(plan).unwrap();
        }
        follow(&mut troubled.archive, troubled.dir.path(), &whole);
        troubled.archive.set_missing(None).unwrap();
        assert_equal(&mut troubled.archive, troubled.dir.path(), &whole, whole_dir.path());
    }
}
