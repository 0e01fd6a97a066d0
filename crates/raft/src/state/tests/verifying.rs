//! A start skips the large values, and their damage is found later.

use tokio::time::sleep;

use super::damage::with_sled;
use super::*;
use crate::state::sum::Sum;
use crate::state::verification::{FIRST_PASS_AFTER, PASS_PAUSE, PASS_PAUSE_MIN, STEP_BYTES, STEP_PAUSE};

/// A closed store with a small pair, a value of one chunk (1), and a value of three chunks (2).
fn filled() -> tempfile::TempDir {
    let (dir, store) = create();
    replace(&store, GROUP, 1, &Pairs::from([(value_key(1), value(100, 1)), (value_key(3), value(5000, 3))]));
    save(&store, GROUP, 2, vec![set("small", "x"), set_value(2, 10_000), (value_key(3), None)]);
    store.close();
    dir
}

fn remove_chunk(dir: &Path, key: &[u8], chunk: u32) {
    let chunk_key = record::PairLocation::of(GROUP, 1, key).chunk_key(chunk);
    with_sled(dir, |sled| assert!(sled.remove(chunk_key).unwrap().is_some()));
}

fn start(dir: &Path) -> Result<StateStore, StateError> {
    let store = open(dir);
    let loaded = store.load_all(&[GROUP], Scope::WithoutValues)?;
    assert!(as_map(&loaded[&GROUP]).contains_key(&b"small"[..]));
    Ok(store)
}

/// Like `Shared::live`, but returns the error that would end the process.
fn attempt<T>(store: &StateStore, work: impl FnOnce(&mut writer::Writer) -> Result<T, StateError>) -> Result<T, StateError> {
    database::guarded(&store.shared.path, || work(store.shared.writer().as_mut().unwrap()))
}

fn step(store: &StateStore) -> Result<bool, StateError> {
    attempt(store, |writer| verification::step(writer, GROUP))
}

fn header(store: &StateStore) -> head::Head {
    store.shared.writer().as_ref().unwrap().head(GROUP).unwrap().clone()
}

#[test]
fn a_start_skips_a_damaged_value_until_the_damage_is_found() {
    type Finder = fn(&Path) -> Option<StateError>;
    let pass: Finder = |dir| step(&open(dir)).err();
    let read: Finder = |dir| attempt(&open(dir), |writer| writer.read(GROUP, &value_key(2))).err();
    let inspection: Finder = |dir| open(dir).load_all(&[GROUP], Scope::All).err();
    let compaction: Finder = |dir| rewrite(dir).err();

    for (find, number, chunk) in [(pass, 1, 0), (pass, 2, 2), (read, 2, 1), (inspection, 1, 0), (compaction, 1, 0)] {
        let dir = filled();
        remove_chunk(dir.path(), &value_key(number), chunk);
        start(dir.path()).unwrap();

        assert!(matches!(find(dir.path()), Some(StateError::Damaged { .. })));
        assert!(matches!(start(dir.path()), Err(StateError::Damaged { .. })));
    }
}

#[test]
fn values_from_after_a_restore_are_skipped_and_verified_too() {
    let key = |number: u128| Bytes::from([crate::LARGE_PREFIX, &[0, 6, 99, 1], &number.to_be_bytes()].concat());
    let dir = filled();
    let store = start(dir.path()).unwrap();
    save(&store, GROUP, 3, vec![(key(1), Some(value(STEP_BYTES, 1))), (key(2), Some(value(10_000, 2)))]);
    assert_eq!([step(&store).unwrap(), step(&store).unwrap()], [true, false]);
    store.close();

    remove_chunk(dir.path(), &key(2), 1);
    let store = start(dir.path()).unwrap();
    assert!(step(&store).unwrap());
    assert!(matches!(step(&store), Err(StateError::Damaged { .. })));
}

#[test]
fn damage_that_the_pass_of_a_lone_node_finds_stops_neither_it_nor_its_next_start() {
    let dir = filled();
    remove_chunk(dir.path(), &value_key(2), 1);

    let has_more = attempt(&open(dir.path()), |writer| verification::step_alone(writer, GROUP)).unwrap();
    assert!(!has_more);
    start(dir.path()).unwrap();
}

#[test]
fn a_start_finds_that_a_small_pair_is_missing() {
    let dir = filled();
    remove_chunk(dir.path(), b"small", 0);
    assert!(matches!(start(dir.path()), Err(StateError::Damaged { .. })));
}

#[test]
fn a_start_counts_the_bytes_of_the_values_that_it_skips() {
    let dir = filled();
    let counted = header(&start(dir.path()).unwrap()).bytes;

    with_sled(dir.path(), |sled| {
        let records = sled.scan_prefix(record::group_prefix(GROUP)).map(Result::unwrap);
        let bytes: usize = records.map(|(key, chunk)| key.len() + chunk.len()).sum();
        assert_eq!(counted, Some(bytes as u64));
    });
}

#[test]
fn a_start_replaces_a_sum_that_is_absent_corrupt_stale_or_wrong() {
    let dir = filled();
    let intact = header(&open(dir.path()));
    let stale = intact.values.unwrap().encode(GROUP, StateHash::default());
    let wrong = Sum::default().encode(GROUP, intact.hash);

    for stored in [None, Some(b"corrupt".to_vec()), Some(stale), Some(wrong)] {
        with_sled(dir.path(), |sled| {
            sled.remove(Sum::key(GROUP)).unwrap();
            if let Some(stored) = stored {
                sled.insert(Sum::key(GROUP), stored).unwrap();
            }
        });
        assert_ne!(header(&open(dir.path())), intact);

        start(dir.path()).unwrap();
        assert_eq!(header(&open(dir.path())), intact);
    }
}

#[test]
fn a_small_pair_among_the_values_is_loaded() {
    let dir = filled();
    let store = open(dir.path());
    let key = "data/\0\0\0\0/roster";
    save(&store, GROUP, 3, vec![set(key, "x"), set("value/unusual", "y")]);

    let loaded = store.load_all(&[GROUP], Scope::WithoutValues).unwrap();
    assert_eq!(as_map(&loaded[&GROUP]), Pairs::from([(key.into(), "x".into()), ("small".into(), "x".into())]));
    assert!(!step(&store).unwrap());
}

#[test]
fn a_start_removes_the_mark_of_an_intact_store() {
    let dir = filled();
    let mark = dir.path().join("state/damaged");
    std::fs::write(&mark, "").unwrap();

    start(dir.path()).unwrap();
    assert!(!mark.exists());
}

#[test]
fn checkpoints_and_replacements_during_a_pass_are_no_damage() {
    let (_dir, store) = create();
    save(&store, GROUP, 1, vec![set_value(10, STEP_BYTES), set_value(20, 100)]);
    assert!(step(&store).unwrap());

    let changes = vec![set_value(5, STEP_BYTES), (value_key(10), None), set_value(11, 100), (value_key(20), None)];
    save(&store, GROUP, 2, changes);
    assert!(!step(&store).unwrap());

    assert!(step(&store).unwrap());
    replace(&store, GROUP, 3, &Pairs::from([(value_key(1), value(100, 1))]));
    assert!(!step(&store).unwrap());
}

#[tokio::test(start_paused = true)]
async fn the_pass_begins_late_pauses_between_steps_and_repeats() {
    let (_dir, store) = create();
    save(&store, GROUP, 1, vec![set_value(10, STEP_BYTES)]);
    crate::tasks::spawn(verify_values(store.clone(), || false));

    let mut positions = Vec::new();
    for pause in [FIRST_PASS_AFTER - STEP_PAUSE / 2, STEP_PAUSE, STEP_PAUSE, PASS_PAUSE, STEP_PAUSE] {
        sleep(pause).await;
        positions.push(header(&store).verified.next.within);
    }
    assert_eq!(positions, [0, 11, 0, 0, 11]);
}

#[tokio::test(start_paused = true)]
async fn a_missed_value_starts_a_pass_but_not_within_the_minimum_pause() {
    let (_dir, store) = create();
    save(&store, GROUP, 1, vec![set_value(10, STEP_BYTES)]);
    crate::tasks::spawn(verify_values(store.clone(), || false));

    let mut positions = Vec::new();
    for pause in [STEP_PAUSE / 2, STEP_PAUSE, STEP_PAUSE, PASS_PAUSE_MIN] {
        assert_eq!(store.read_expected(GROUP, &value_key(9)).unwrap(), None);
        sleep(pause).await;
        positions.push(header(&store).verified.next.within);
    }
    assert_eq!(positions, [11, 0, 0, 11]);
}
