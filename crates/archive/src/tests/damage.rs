//! Whatever happens to the files: what comes back is what was written, or the answer names the file.

use conclave_preload::Dice;

use super::space::{large, sized};
use super::*;

const COUNT: u64 = 24;

/// The content of each segment that is whole can be read, and nothing that was not written. Gives the named damage.
fn check(dir: &Path, what: &str) -> Vec<Damage> {
    let archive = open(dir);
    let expected = records(COUNT);
    let mut named = archive.damaged();
    for record in &expected {
        match archive.reader().get(record.owner, record.index, record.part) {
            Ok(found) => assert_eq!(found.as_ref(), Some(record), "{what}"),
            Err(damage) => named.push(damage),
        }
    }
    for owner in 1..=3 {
        let own: Vec<_> = expected.iter().filter(|record| record.owner == owner).cloned().collect();
        match page(&archive, &all(owner)) {
            Ok(page) => assert_eq!(page.records, own, "{what}"),
            Err(damage) => named.push(damage),
        }
    }
    named.dedup();
    named
}

/// Damages a copy of the file at every `step`th byte, in each way. `check` gets the copy's directory and the offset.
fn damage_every(step: usize, file: &str, original: &Path, mut check: impl FnMut(&Path, u64, &str)) {
    let bytes = fs::read(original.join(file)).unwrap();
    let mut with = |bytes: &[u8], at: usize, what: &str| {
        let dir = copy_dir(original);
        fs::write(dir.path().join(file), bytes).unwrap();
        check(dir.path(), at as u64, what);
    };
    for at in (0..bytes.len()).step_by(step) {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1 << (at % 8);
        with(&flipped, at, &format!("{file}: byte {at} flipped"));
        with(&bytes[..at], at, &format!("{file}: cut to {at} bytes"));
    }
    with(&[&bytes[..], b"more"].concat(), bytes.len(), &format!("{file}: longer"));
}

/// Where the records of a segment begin, and where the last one ends.
fn bounds(path: &Path) -> Vec<u64> {
    let mut scan = crate::segment_file::Scan::new(path, names::first_of(path).unwrap()).unwrap();
    let mut bounds = vec![0, scan.offset];
    while scan.next().unwrap().is_some() {
        bounds.push(scan.offset);
    }
    bounds
}

fn is_suspect(archive: &Archive, info: &SegmentInfo) -> bool {
    let Some(mut check) = archive.reader().check(&info.name) else { return true };
    std::iter::repeat_with(|| check.step(100)).find(|step| !matches!(step, Checked::Bytes(_))) == Some(Checked::Suspect)
}

#[test]
fn a_check_notices_a_bad_index_and_ignores_new_records() {
    let (dir, mut archive) = example(COUNT);
    let segments = archive.segments();
    flip(&segment_path(dir.path(), &segments[0]).with_extension(names::INDEX), 170);
    assert!(is_suspect(&archive, &segments[0]));

    let mut check = archive.reader().check(&segments.last().unwrap().name).unwrap();
    feed(&mut archive, &records(COUNT + 9));
    check.step(SEGMENT_BYTES * 2);
    assert_eq!(check.step(1), Checked::Intact);
}

/// The record or header that has this byte.
fn begin_of(bounds: &[u64], at: u64) -> u64 {
    *bounds.iter().rev().find(|begin| **begin <= at).unwrap()
}

#[test]
fn each_byte_of_a_closed_segment() {
    let (dir, archive) = example(COUNT);
    let info = archive.segments()[1].clone();
    let others: Vec<_> = archive.segments().into_iter().filter(|other| *other != info).collect();
    let bounds = bounds(&segment_path(dir.path(), &info));
    damage_every(1, &info.name, dir.path(), |dir, at, what| {
        let path = segment_path(dir, &info);
        let named = check(dir, what);
        assert!(named.iter().all(|damage| damage.file == path), "{what}: {named:?}");
        let mut archive = open(dir);
        assert!(is_suspect(&archive, &info) && !is_suspect(&archive, &others[0]), "{what}");
        let damage = archive.verify(&info.name).unwrap_err();
        assert_eq!((&damage.file, damage.byte), (&path, begin_of(&bounds, at)), "{what}: {damage}");
        assert_eq!((archive.damaged()[0].file.clone(), archive.segments()), (path, others.clone()), "{what}");
        if what.contains("flipped") {
            let is_refused = |record: &&Record| archive.reader().get(record.owner, record.index, record.part).is_err();
            assert_eq!(
                records(COUNT).iter().filter(is_refused).count(),
                usize::from(at >= bounds[1]),
                "{what}: it costs one record"
            );
        }
    });
}

#[test]
fn each_byte_of_the_open_segment() {
    let (dir, archive) = example(COUNT);
    let info = archive.segments().pop().unwrap();
    let last = archive.last();
    let bounds = bounds(&segment_path(dir.path(), &info));
    damage_every(1, &info.name, dir.path(), |dir, at, what| {
        let path = segment_path(dir, &info);
        let mut archive = open(dir);
        assert_eq!(archive.last(), last, "{what}");
        if at < info.bytes {
            let damage = archive.damaged().remove(0);
            assert_eq!((&damage.file, damage.byte), (&path, begin_of(&bounds, at)), "{what}: {damage}");
            assert!(page(&archive, &all(1)).is_err(), "{what}");
        } else {
            // What came after the mark was never synced.
            assert_eq!(check(dir, what), []);
        }
        // The log continues after it. Older segments are served.
        feed(&mut archive, &records(COUNT + 9));
        let first = records(1).remove(0);
        assert_eq!(archive.reader().get(first.owner, first.index, first.part), Ok(Some(first)), "{what}");
        archive.sync().unwrap();
        assert_eq!(open(dir).last(), archive.last(), "{what}");
    });
}

#[test]
fn each_byte_of_an_index_is_made_again() {
    let (dir, archive) = example(COUNT);
    let info = archive.segments()[1].clone();
    let index = Path::new(&info.name).with_extension(names::INDEX);
    let good = fs::read(dir.path().join(&index)).unwrap();
    damage_every(1, index.to_str().unwrap(), dir.path(), |dir, _, what| {
        assert_eq!(check(dir, what), []);
        let mut archive = open(dir);
        archive.verify(&info.name).unwrap();
        assert_eq!(fs::read(dir.join(&index)).unwrap(), good, "{what}");
    });
}

#[test]
fn a_rebuilt_index_hides_no_cut_between_two_records() {
    let (original, archive) = example(COUNT);
    let info = archive.segments()[1].clone();
    let cut = bounds(&segment_path(original.path(), &info))[2];
    let index = Path::new(&info.name).with_extension(names::INDEX);

    // Opening the archive reads the index's owners. Only a query reads its entries.
    for (at, what) in [(110, "an owner"), (170, "an entry")] {
        let dir = copy_dir(original.path());
        let path = segment_path(dir.path(), &info);
        fs::File::options().write(true).open(&path).unwrap().set_len(cut).unwrap();
        flip(&dir.path().join(&index), at);

        check(dir.path(), what);

        let damage = open(dir.path()).verify(&info.name).unwrap_err();
        assert_eq!((damage.file, damage.byte), (path, cut), "{what}");
    }
}

#[test]
fn a_segment_that_has_lost_its_index_is_compared_with_other_replicas() {
    let (original, archive) = example(COUNT);
    let index = Path::new(&archive.segments()[1].name).with_extension(names::INDEX);
    assert_eq!(open(copy_dir(original.path()).path()).reader().uncompared(), 0);

    let dir = copy_dir(original.path());
    flip(&dir.path().join(&index), 9);

    assert_eq!(open(dir.path()).reader().uncompared(), 1);
    assert_eq!(open(dir.path()).reader().uncompared(), 1, "the request outlasts the rebuilt index");
}

#[test]
fn each_byte_of_the_mark() {
    let (dir, _archive) = example(COUNT);
    damage_every(1, "synced", dir.path(), |dir, _, what| {
        let named = check(dir, what);
        assert_eq!(named, [Damage::new(&dir.join("synced"), 0, "checksum mismatch in the sync marker")], "{what}");
        let mut archive = open(dir);
        archive.append(&record(COUNT)).unwrap();
        archive.sync().unwrap();
        assert_eq!(open(dir).damaged(), []);
    });
}

#[test]
fn files_that_are_gone() {
    let (dir, archive) = example(COUNT);
    for (info, with_index) in archive.segments().into_iter().flat_map(|info| [(info.clone(), false), (info, true)]) {
        let copy = copy_dir(dir.path());
        let path = segment_path(copy.path(), &info);
        fs::remove_file(&path).unwrap();
        if with_index && info.closed {
            fs::remove_file(path.with_extension(names::INDEX)).unwrap();
        }
        let named = check(copy.path(), &info.name);
        assert!(!named.is_empty() && named.iter().all(|damage| damage.file == path), "{named:?}");
        let archive = open(copy.path());
        assert_eq!(archive.last(), Some((record(COUNT - 1).index, record(COUNT - 1).part)));
    }
}

#[test]
fn a_page_that_does_not_touch_the_damage_is_served() {
    let (dir, archive) = example(COUNT);
    let info = archive.segments()[2].clone();
    drop(archive);
    fs::write(segment_path(dir.path(), &info), "nothing").unwrap();
    fs::remove_file(segment_path(dir.path(), &info).with_extension(names::INDEX)).unwrap();
    let archive = open(dir.path());
    let all: Vec<_> = records(COUNT).into_iter().filter(|record| record.owner == 1).collect();
    let after = all.iter().filter(|record| record.index > info.last).count();
    let newest = RecordQuery { owner: 1, backwards: true, max: after, ..RecordQuery::default() };
    let found = page(&archive, &newest).unwrap();
    assert_eq!((found.records.as_slice(), found.complete), (&all[all.len() - after..], false));
    let damage = page(&archive, &RecordQuery { max: after + 1, ..newest }).unwrap_err();
    assert_eq!(
        damage.to_string(),
        format!("{}, byte 0: the file is truncated in its header", segment_path(dir.path(), &info).display())
    );
    assert!(page(&archive, &RecordQuery { owner: 1, max: 1, ..RecordQuery::default() }).is_ok());
}

#[test]
fn a_lone_node_goes_on_with_what_can_be_read() {
    let (dir, archive) = example(COUNT);
    let last = archive.last();
    for info in [&archive.segments()[1], archive.segments().last().unwrap()] {
        damage_every(5, &info.name, dir.path(), |dir, _, what| {
            let mut archive = open(dir);
            let damage = archive.verify(&info.name).err();
            let file = |damage: Damage| damage.file;
            assert_eq!(archive.accept_loss().unwrap().into_iter().map(file).next(), damage.map(file), "{what}");
            let left = content(&archive).unwrap();
            assert!(left.iter().all(|record| records(COUNT).contains(record)), "{what}");
            // A damaged byte costs one record; a truncated file costs those after the cut.
            assert!(left.len() as u64 + 1 >= COUNT || what.contains("cut"), "{what}: {}", left.len());
            assert_eq!(archive.last(), last, "{what}");
            feed(&mut archive, &records(COUNT + 5));
            archive.sync().unwrap();
            let archive = open(dir);
            assert_eq!((archive.damaged(), content(&archive).unwrap().len()), (vec![], left.len() + 5), "{what}");
        });
    }
}

/// Overwrites a range of the file with one byte or with another of its ranges, or cuts the file.
fn garble(dice: &mut Dice, path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let at = dice.below(bytes.len());
    let length = dice.below(bytes.len() - at) + 1;
    match dice.below(3_u32) {
        0 => bytes[at..at + length].fill(*dice.pick(&[0, 0xff])),
        1 => bytes.copy_within(..length, at),
        _ => bytes.truncate(at),
    }
    fs::write(path, bytes).unwrap();
}

#[test]
fn damage_in_several_files_gives_no_panic_and_no_wrong_record() {
    let written = records(COUNT + 5);
    for seed in 0..200 {
        let mut dice = Dice::new(seed);
        let (dir, mut archive) = example(COUNT);
        archive.raise_floor(3).unwrap();
        archive.set_missing(Some(5)).unwrap();

        let mut files: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        files.sort();
        for _ in 0..4 {
            let file = files.remove(dice.below(files.len()));
            garble(&mut dice, &file);
        }
        if seed % 2 == 0 {
            archive = open(dir.path());
        }

        crate::usage_by_owner(dir.path()).unwrap();
        archive.reader().digest(&(0..=u64::MAX)).unwrap();
        let mut remains = crate::Remains::of([dir.path().to_owned()]).unwrap();
        assert!(remains.all(|record| written.contains(&record.unwrap())), "seed {seed}");

        feed(&mut archive, &written);
        find_damage(&mut archive);
        archive.accept_loss().unwrap();
        assert!(content(&archive).unwrap().iter().all(|record| written.contains(record)), "seed {seed}");
    }
}

#[test]
fn an_index_row_with_a_valid_checksum_and_an_impossible_range_is_rebuilt() {
    let (dir, archive) = example(COUNT);
    let path = segment_path(dir.path(), &archive.segments()[0]).with_extension(names::INDEX);
    let mut bytes = fs::read(&path).unwrap();
    let mut checksum = crc32fast::Hasher::new_with_initial(crate::record::word(&bytes, 12));

    let first_row = &mut bytes[104..124];
    first_row[8..16].fill(0xff);
    checksum.update(&0_u64.to_le_bytes());
    checksum.update(&first_row[..16]);
    first_row[16..].copy_from_slice(&checksum.finalize().to_le_bytes());

    fs::write(&path, bytes).unwrap();
    assert_eq!(check(dir.path(), "an impossible range"), []);
}

#[test]
fn an_eviction_does_not_hide_that_a_segment_was_cut_between_two_records() {
    let dir = temp_dir();
    let mut archive = large(dir.path());
    feed(&mut archive, &Vec::from_iter((1..=30).map(|index| sized(index, 1, 40_000))));
    let closed = archive.segments().remove(0);
    let path = segment_path(dir.path(), &closed);
    crate::disk::File::open_to_write(&path).unwrap().cut(bounds(&path)[20]).unwrap();

    crate::evict(&mut [&mut archive], 100_000, u64::MAX).unwrap();
    for archive in [archive, large(dir.path())] {
        assert_eq!(archive.reader().damaged_segments(), [closed.name.as_str()]);
    }
}

#[test]
fn a_wipe_erases_no_other_record_if_the_file_does_not_match_its_index() {
    let ((dir, mut archive), (other_dir, mut other)) = (example(0), example(0));
    feed(&mut archive, &[sized(1, 1, 9), sized(2, 1, 9)]);
    feed(&mut other, &[sized(1, 1, 9), sized(3, 2, 9)]);
    let name = names::segment_name(1);
    let bytes = fs::read(other_dir.path().join(&name)).unwrap();
    fs::write(dir.path().join(&name), &bytes).unwrap();

    archive.wipe(1, 2, 0).unwrap();
    assert_eq!(fs::read(dir.path().join(&name)).unwrap(), bytes);
    assert_eq!(archive.reader().damaged_segments(), [name]);
}
