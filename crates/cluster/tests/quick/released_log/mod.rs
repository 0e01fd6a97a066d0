//! Entries of an earlier level make the same records in every version. Replicas of several versions must keep the same bytes, and a
//! node applies its log again after every start. `tests/released/README.md` says what the logs hold.

pub mod digest;

use std::fs;
use std::path::Path;

use conclave_testkit::fixtures::{Fixture, unpack_all};

/// Each log, with the first feature level that has recorded it.
const LOGS: [(&str, u32); 4] = [("scenarios", 1), ("killed", 1), ("phones", 12), ("imports", 13)];

/// The archives of all releases.
pub fn releases() -> impl Iterator<Item = Fixture> {
    unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released"))
}

#[test]
fn entries_of_earlier_levels_make_the_records_that_they_made_then() {
    let mut releases: Vec<Fixture> = releases().collect();
    releases.sort_by_key(level_of);
    let newest = releases.iter().rev().take(crate::RELEASES_APPLIED);

    // A thread for each release would starve the nodes of other tests.
    let applied: usize = newest.map(check).sum();
    assert!(releases.len() >= 10, "only {} releases", releases.len());
    assert!(applied >= LOGS.len(), "only {applied} logs");
}

fn level_of(release: &Fixture) -> u32 {
    fs::read_to_string(release.path().join("level")).unwrap().trim().parse().unwrap()
}

/// Applies the logs of a release, and returns their number.
fn check(release: &Fixture) -> usize {
    let level = level_of(release);
    let mut applied = 0;
    for (name, _) in LOGS.into_iter().filter(|(_, since)| level >= *since) {
        let log = release.path().join(name);
        let then = fs::read_to_string(log.with_extension("digest")).unwrap();
        let now = digest::digest(&fs::read(log.with_extension("entries")).unwrap());
        assert_eq!(now, then.trim(), "the log `{name}` of {}", release.commit);
        applied += 1;
    }
    applied
}
