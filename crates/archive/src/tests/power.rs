//! The power goes after each step that the archive makes on the disk. Of what was not synced, anything may be lost.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::*;

#[derive(Debug, Clone)]
pub enum FileStep {
    Create(PathBuf),
    Write(PathBuf, u64, Vec<u8>),
    Cut(PathBuf, u64),
    Sync(PathBuf),
    Rename(PathBuf, PathBuf),
    Remove(PathBuf),
    SyncDir,
}

thread_local! {
    static STEPS: RefCell<Option<Vec<FileStep>>> = const { RefCell::new(None) };
}

/// `disk` says what it has done.
pub fn note(step: FileStep) {
    STEPS.with_borrow_mut(|steps| steps.iter_mut().for_each(|steps| steps.push(step.clone())));
}

/// Which steps an action takes.
fn steps_of(action: impl FnOnce()) -> Vec<FileStep> {
    STEPS.set(Some(Vec::new()));
    action();
    STEPS.take().unwrap()
}

/// What the power leaves of bytes that were written and not synced.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Unsynced {
    Lost,
    Kept,
    /// Only the last write. Zeros stand in front of it.
    OnlyLast,
}

#[derive(Clone, Default)]
struct Content {
    now: Vec<u8>,
    synced: Vec<u8>,
    last_write: Option<(u64, Vec<u8>)>,
}

impl Content {
    fn write(&mut self, offset: u64, bytes: &[u8]) {
        write(&mut self.now, offset, bytes);
        self.last_write = Some((offset, bytes.to_vec()));
    }

    fn after(&self, unsynced: Unsynced) -> Vec<u8> {
        match (unsynced, &self.last_write) {
            (Unsynced::Kept, _) => self.now.clone(),
            (Unsynced::OnlyLast, Some((offset, bytes))) => {
                let mut left = self.synced.clone();
                write(&mut left, *offset, bytes);
                left
            }
            _ => self.synced.clone(),
        }
    }
}

fn write(content: &mut Vec<u8>, offset: u64, bytes: &[u8]) {
    let end = offset as usize + bytes.len();
    content.resize(content.len().max(end), 0);
    content[offset as usize..end].copy_from_slice(bytes);
}

/// A directory whose disk forgets.
#[derive(Clone)]
struct Disk {
    contents: Vec<Content>,
    names: BTreeMap<PathBuf, usize>,
    synced_names: BTreeMap<PathBuf, usize>,
}

impl Disk {
    fn new(dir: &Path) -> Self {
        let (mut contents, mut names) = (Vec::new(), BTreeMap::new());
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            let now = fs::read(&path).unwrap();
            names.insert(path, contents.len());
            contents.push(Content { synced: now.clone(), now, last_write: None });
        }
        Self { contents, synced_names: names.clone(), names }
    }

    fn make(&mut self, step: &FileStep) {
        match step {
            FileStep::Create(path) => {
                self.names.insert(path.clone(), self.contents.len());
                self.contents.push(Content::default());
            }
            FileStep::Write(path, offset, bytes) => self.content(path).write(*offset, bytes),
            FileStep::Cut(path, length) => self.content(path).now.resize(*length as usize, 0),
            FileStep::Sync(path) => {
                let content = self.content(path);
                (content.synced, content.last_write) = (content.now.clone(), None);
            }
            FileStep::Rename(from, to) => {
                let content = self.names.remove(from).unwrap();
                self.names.insert(to.clone(), content);
            }
            FileStep::Remove(path) => drop(self.names.remove(path).unwrap()),
            FileStep::SyncDir => self.synced_names = self.names.clone(),
        }
    }

    fn content(&mut self, path: &Path) -> &mut Content {
        &mut self.contents[self.names[path]]
    }

    /// The files that a power loss leaves.
    fn after_power_loss(&self, unsynced: Unsynced, are_names_kept: bool) -> BTreeMap<&PathBuf, Vec<u8>> {
        let names = if are_names_kept { &self.names } else { &self.synced_names };
        names.iter().map(|(path, content)| (path, self.contents[*content].after(unsynced))).collect()
    }
}

/// Cuts the power after each of the steps, in each way, and hands over what is left.
fn each_loss(mut disk: Disk, steps: &[FileStep], mut check: impl FnMut(&Path, usize, &str)) {
    for (count, step) in steps.iter().enumerate() {
        disk.make(step);

        // Most ways leave the same files, which need only one check.
        let mut outcomes = BTreeMap::new();
        for unsynced in [Unsynced::Lost, Unsynced::Kept, Unsynced::OnlyLast] {
            for are_names_kept in [true, false] {
                let way = format!("bytes {unsynced:?}, names kept: {are_names_kept}");
                outcomes.insert(disk.after_power_loss(unsynced, are_names_kept), way);
            }
        }

        for (files, way) in outcomes {
            let left = temp_dir();
            for (path, bytes) in files {
                fs::write(left.path().join(path.file_name().unwrap()), bytes).unwrap();
            }
            check(left.path(), count + 1, &format!("step {count}: {step:?}, {way}"));
        }
    }
}

/// Runs `action` on the synced directory `dir`, and hands over what each possible power loss during it leaves.
pub fn each_loss_during(dir: &Path, action: impl FnOnce(), mut check: impl FnMut(&Path, &str)) {
    let before = Disk::new(dir);
    each_loss(before, &steps_of(action), |dir, _, what| check(dir, what));
}

/// Opens what is left, repeats the log, and compares with an archive that never lost its power.
fn goes_on(dir: &Path, repeated: &[Record], whole: &Archive, what: &str) {
    let mut archive = open(dir);
    assert_eq!(archive.damaged(), [], "{what}");
    feed(&mut archive, repeated);
    assert_eq!(archive.segments(), whole.segments(), "{what}");
    assert_eq!(content(&archive), content(whole), "{what}");
    for segment in archive.segments() {
        archive.verify(&segment.name).unwrap();
    }
}

#[test]
fn closing_segments_and_syncing() {
    let (dir, mut archive) = example(3);
    let before = Disk::new(dir.path());
    // Pairs of a step count and the number of records that were synced by then.
    let mut durable = vec![(0, 3)];
    let steps = steps_of(|| {
        for number in 3..22 {
            archive.append(&record(number)).unwrap();
            if number % 4 == 0 {
                archive.sync().unwrap();
                durable.push((STEPS.with_borrow(|steps| steps.as_ref().unwrap().len()), number + 1));
            }
        }
    });
    assert!(archive.segments().len() > 3);
    let (_whole_dir, whole) = example(30);
    each_loss(before, &steps, |dir, count, what| {
        let synced = durable.iter().rev().find(|(steps, _)| *steps <= count).unwrap().1;
        let last = open(dir).last();
        assert!(last >= Some((record(synced - 1).index, record(synced - 1).part)), "{what}: {last:?}");
        goes_on(dir, &records(30)[synced as usize..], &whole, what);
    });
}

#[test]
fn cutting_what_the_log_lost() {
    let (dir, mut archive) = example(24);
    archive.append(&record(24)).unwrap();
    let before = Disk::new(dir.path());
    let cut = record(9).index;
    let steps = steps_of(|| archive.truncate_from(cut).unwrap());
    let kept: Vec<_> = records(24).into_iter().filter(|record| record.index < cut).collect();
    let (_whole_dir, mut whole) = example(0);
    feed(&mut whole, &kept);
    let other = Record { index: cut, part: 0, body: b"said after the loss".to_vec(), ..record(0) };
    whole.append(&other).unwrap();
    each_loss(before, &steps, |dir, _, what| {
        // The log still ends there, so the next start cuts again.
        let mut archive = open(dir);
        assert_eq!(archive.damaged(), [], "{what}");
        archive.truncate_from(cut).unwrap();
        drop(archive);
        goes_on(dir, &[&kept[kept.len() - 2..], std::slice::from_ref(&other)].concat(), &whole, what);
    });
}

#[test]
fn forgetting_some_segments_or_all() {
    for time_ms in [1150, u64::MAX] {
        let (dir, mut archive) = example(24);
        let before = Disk::new(dir.path());
        let steps = steps_of(|| assert!(archive.forget_before(time_ms).unwrap() > 1));
        assert_eq!(archive.last(), example(24).1.last());
        each_loss(before, &steps, |dir, _, what| {
            let mut archive = open(dir);
            assert_eq!(archive.damaged(), [], "{what}");
            archive.forget_before(time_ms).unwrap();
            drop(archive);
            // Nothing that was forgotten comes back with the log.
            goes_on(dir, &records(24)[18..], &archive_after(time_ms).1, what);
        });
    }
}

fn archive_after(time_ms: u64) -> (TempDir, Archive) {
    let (dir, mut archive) = example(24);
    archive.forget_before(time_ms).unwrap();
    (dir, archive)
}

#[test]
fn wiping_a_body() {
    let (dir, mut archive) = example(24);
    let before = Disk::new(dir.path());
    let wiped = record(4);
    let steps = steps_of(|| assert!(archive.wipe(wiped.owner, wiped.index, wiped.part).unwrap()));
    let file = segment_path(dir.path(), &archive.segments()[0]);
    assert!(!fs::read(file).unwrap().windows(9).any(|bytes| bytes == b"message 4"));
    each_loss(before, &steps, |dir, _, what| {
        let mut left = open(dir);
        let found = left.reader().get(wiped.owner, wiped.index, wiped.part).unwrap().unwrap();
        assert!(found == wiped || found.body.is_empty(), "{what}");
        assert!(left.wipe(wiped.owner, wiped.index, wiped.part).unwrap());
        drop(left);
        goes_on(dir, &[], &archive, what);
    });
}

/// A replica that began in the middle takes a segment that begins and ends where none of its own does.
#[test]
fn adopting_a_segment_that_reaches_into_others() {
    let (whole_dir, whole) = example(36);
    let mut tried = 0;
    for begin in (1..30).step_by(3) {
        let (dir, mut archive) = example(0);
        feed(&mut archive, &records(36)[begin..]);
        archive.sync().unwrap();
        let own = archive.segments();
        let reaches = |info: &SegmentInfo| {
            own[0].first < info.first && own.iter().all(|own| own.first != info.first && own.last != info.last)
        };
        let Some(info) = whole.segments().into_iter().find(reaches) else { continue };
        tried += 1;
        let file = dir.path().join("fetched");
        fs::copy(segment_path(whole_dir.path(), &info), &file).unwrap();
        let before = Disk::new(dir.path());
        let steps = steps_of(|| archive.adopt_segment(&info.name, &file).unwrap());
        each_loss(before, &steps, |dir, _, what| {
            let archive = open(dir);
            assert_eq!(archive.damaged(), [], "{what}");
            assert_eq!(content(&archive).unwrap(), records(36)[begin..], "{what}");
        });
        assert!(archive.segments().contains(&info));
    }
    assert!(tried > 2, "{tried}");
}

#[test]
fn going_on_with_less() {
    let (dir, archive) = example(24);
    let damaged = [archive.segments()[0].clone(), archive.segments().pop().unwrap()];
    drop(archive);
    damaged.iter().for_each(|info| flip(&segment_path(dir.path(), info), 20));
    let before = Disk::new(dir.path());
    let mut archive = open(dir.path());
    damaged.iter().for_each(|info| drop(archive.verify(&info.name).unwrap_err()));
    let steps = steps_of(|| assert_eq!(archive.accept_loss().unwrap().len(), 2));
    let left = content(&archive).unwrap();
    assert_eq!(left.len(), 22);
    each_loss(before, &steps, |dir, _, what| {
        let mut archive = open(dir);
        damaged.iter().for_each(|info| drop(archive.verify(&info.name)));
        archive.accept_loss().unwrap();
        assert_eq!(content(&archive).unwrap(), left, "{what}");
    });
}

#[test]
fn writing_fillers() {
    let dir = temp_dir();
    let open = |dir: &Path| Archive::open_with(dir, 200_000).unwrap();
    let mut archive = open(dir.path());
    let owner = |index| if index % 100 == 0 { 2 } else { 1 };
    let log: Vec<_> = (1..=300).map(|index| Record { index, owner: owner(index), body: vec![7; 900], ..record(0) }).collect();
    feed(&mut archive, &log);
    archive.sync().unwrap();
    let (before, kept) = (Disk::new(dir.path()), page(&archive, &all(2)));
    let steps = steps_of(|| assert!(archive.wipe_owner(1, 0..=300).unwrap() < 20));
    each_loss(before, &steps, |dir, _, what| {
        let mut left = open(dir);
        assert_eq!((left.damaged(), page(&left, &all(2))), (vec![], kept.clone()), "{what}");
        left.wipe_owner(1, 0..=300).unwrap();
        left.segments().iter().for_each(|segment| left.verify(&segment.name).unwrap());
        assert!(page(&left, &all(1)).unwrap().records.iter().all(|record| record.body.is_empty()), "{what}");
    });
}
