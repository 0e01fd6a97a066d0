//! Backups read everything, of a node that runs and of nodes that do not.

use super::*;
use crate::Remains;

const COUNT: u64 = 24;

fn left(dirs: &[&TempDir]) -> Vec<Record> {
    Remains::of(dirs.iter().map(|dir| dir.path().to_owned())).unwrap().collect::<io::Result<_>>().unwrap()
}

#[test]
fn a_reader_gives_everything_in_its_order() {
    let (dir, archive) = example(COUNT);
    assert_eq!(union([&archive]).take_before(u64::MAX), records(COUNT));

    let last = archive.segments().pop().unwrap();
    let bytes = fs::read(segment_path(dir.path(), &last)).unwrap();
    assert!(SegmentCopy::parse(&bytes, last.first).is_intact(last.bytes));
    assert!(SegmentCopy::parse(&bytes, last.first - 1).records.is_empty());
}

#[test]
fn what_one_node_lost_another_one_has() {
    let ((one, archive), (other, _), (late, mut late_archive)) = (example(COUNT), example(COUNT), example(0));
    feed(&mut late_archive, &records(COUNT)[7..]);
    late_archive.sync().unwrap();
    let segments = archive.segments();
    // Each has lost something else. The third one began in the middle of a segment.
    fs::remove_file(segment_path(one.path(), &segments[1])).unwrap();
    let path = segment_path(other.path(), &segments[0]);
    flip(&path, 100);
    late_archive.set_missing(Some(12)).unwrap();
    assert_eq!(Remains::of([late.path().to_owned()]).unwrap().missing, Some(12));
    let outdated = example(2).0;
    assert_eq!(Remains::of([&late, &outdated].map(|dir| dir.path().to_owned())).unwrap().missing, Some(12));
    let mut remains = Remains::of([&one, &other, &late].map(|dir| dir.path().to_owned())).unwrap();
    assert_eq!(remains.by_ref().collect::<io::Result<Vec<_>>>().unwrap(), records(COUNT));
    assert_eq!((remains.damaged, remains.missing), (vec![path], None));
    assert_eq!(remains.newest, record(COUNT - 1).index);
    assert_eq!(left(&[&other]).len(), records(COUNT).len() - 1, "only the damaged record is lost");
    assert_eq!(archive.reader().damaged_segments(), Vec::<String>::new());
}

#[test]
fn what_was_wiped_on_one_node_does_not_come_back() {
    let ((one, mut archive), (other, _)) = (example(COUNT), example(COUNT));
    let gone = record(5);
    archive.wipe(gone.owner, gone.index, gone.part).unwrap();
    for dirs in [[&one, &other], [&other, &one]] {
        let mut expected = records(COUNT);
        expected[5].body.clear();
        assert_eq!(left(&dirs), expected);
    }
}
