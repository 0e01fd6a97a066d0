//! A rewrite frees space, and a crash in it loses nothing.

use std::fs;

use super::*;
use crate::state::rewrite::{COPY, exchange, write_copy};

fn database_bytes(dir: &Path) -> u64 {
    fs::metadata(dir.join("state/db")).unwrap().len()
}

fn filled(pairs: &Pairs) -> tempfile::TempDir {
    let (dir, store) = create();
    replace(&store, GROUP, 1, pairs);
    store.close();
    dir
}

#[test]
fn a_rewrite_is_advised_after_a_deletion_and_frees_the_space() {
    let kept = some_pairs(100, 5000);
    let (dir, store) = create();
    replace(&store, GROUP + 1, 1, &some_pairs(200, 100_000));
    replace(&store, GROUP, 1, &kept);
    store.forget(GROUP + 1).unwrap();
    store.close();

    let before = database_bytes(dir.path());
    assert!(reclaimable_bytes(dir.path()) > before / 2, "{before}");

    rewrite(dir.path()).unwrap();
    assert!(database_bytes(dir.path()) < before / 4, "{before}");
    assert_eq!(reclaimable_bytes(dir.path()), 0);
    assert_stored(&open(dir.path()), GROUP, 1, &kept);
}

#[test]
fn checkpoints_count_the_same_bytes_as_a_start() {
    let live = |store: &StateStore| store.shared.writer().as_ref().unwrap().live_bytes();
    let (dir, store) = create();
    replace(&store, GROUP, 1, &some_pairs(10, 5000));
    save(&store, GROUP, 2, vec![remove("key 1"), set("key 2", "short"), set("new", value(9000, 0)), remove("absent")]);
    let counted = live(&store).unwrap();
    store.close();

    let store = open(dir.path());
    assert_eq!(live(&store), None);
    store.load(GROUP).unwrap();
    assert_eq!(live(&store), Some(counted));
}

#[test]
fn after_a_crash_at_any_step_the_store_is_whole_and_can_be_rewritten() {
    type Step = fn(&Path);
    let copy: Step = |dir| write_copy(dir).unwrap();
    let swap: Step = |dir| exchange(dir).unwrap();
    let tear: Step = |dir| fs::write(dir.join(COPY).join("db"), "torn").unwrap();

    for steps in [&[copy, tear][..], &[copy], &[copy, swap], &[copy, swap, tear]] {
        let mut pairs = some_pairs(20, 5000);
        let dir = filled(&pairs);
        steps.iter().for_each(|step| step(dir.path()));

        // An older version starts without deleting the copy. The next rewrite must not take a deleted key from that.
        let store = open(dir.path());
        assert_stored(&store, GROUP, 1, &pairs);
        save(&store, GROUP, 2, vec![(pairs.pop_first().unwrap().0, None)]);
        store.close();

        rewrite(dir.path()).unwrap();
        assert!(!dir.path().join(COPY).exists());
        assert_stored(&open(dir.path()), GROUP, 2, &pairs);
    }
}

#[test]
fn a_store_that_lacks_a_record_is_not_rewritten() {
    let dir = filled(&some_pairs(3, 10));
    damage::with_sled(dir.path(), |sled| {
        let first = sled.scan_prefix(record::group_prefix(GROUP)).keys().next().unwrap().unwrap();
        sled.remove(first).unwrap();
    });

    assert!(matches!(rewrite(dir.path()), Err(StateError::Damaged { .. })));
}
