//! Records and blocks with valid checksums and invalid content, as a faulty memory can write them.

use conclave_preload::Dice;

use super::damage::with_sled;
use super::*;

/// Changes one of the first bytes, where the lengths are, or cuts the bytes there.
fn garble(dice: &mut Dice, bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let at = dice.below(bytes.len().min(64));
    match dice.below(4_u32) {
        0 => bytes.truncate(at),
        _ => bytes[at] ^= 1 + dice.below(u8::MAX),
    }
    bytes
}

/// Why a store does not load after `change`, which gets the group's header.
fn refusal_after(change: impl FnOnce(&sled::Db, head::Head)) -> String {
    let (dir, store) = create();
    save(&store, GROUP, 1, vec![set("a", "1")]);
    let head = store.shared.writer().as_ref().unwrap().head(GROUP).unwrap().clone();
    store.close();

    with_sled(dir.path(), |sled| change(sled, head));
    StateStore::open(dir.path()).and_then(|store| store.load(GROUP)).unwrap_err().to_string()
}

#[test]
fn a_huge_count_of_pairs_is_refused_without_allocating_it() {
    let error = refusal_after(|sled, head| {
        sled.insert(head::Head::key(GROUP), head::Head { count: 1 << 60, ..head }.encode(GROUP)).unwrap();
    });
    assert!(error.contains("pairs, but 1 were found"), "{error}");
}

#[test]
fn a_marker_does_not_delete_the_current_state() {
    let error = refusal_after(|sled, head| {
        let key = head::sweep_key(GROUP, head.generation);
        sled.insert(&key, record::seal(&key, &[])).unwrap();
    });
    assert!(error.contains("its current state is marked for deletion"), "{error}");
}

#[test]
fn a_garbled_chunk_gives_an_error_and_never_a_panic() {
    let value = value(9000, 0);
    let place = record::PairLocation::of(GROUP, 1, b"key");
    for seed in 0..500 {
        let mut dice = Dice::new(seed);
        let mut chunks = record::encode(place, StateHash::of_pair(b"key", &value), b"key", &value);
        let (key, chunk) = &mut chunks[dice.below(3_usize)];
        *chunk = record::seal(key, &garble(&mut dice, record::unseal(key, chunk).unwrap()));
        let _ = record::key_and_digest(key, chunk);

        let mut assembly = record::Assembly::default();
        let taken = chunks.iter().try_for_each(|(key, chunk)| assembly.take(key, chunk).map(|_| ()));
        assert!(taken.and(assembly.end()).is_err(), "seed {seed}");
    }
}

#[test]
fn a_garbled_block_gives_an_error_and_never_a_panic() {
    const TRAILER_BYTES: usize = 76;
    let dir = tempfile::tempdir().unwrap();
    let file = SnapshotFile::write(dir.path(), GROUP, 5, note(5), some_pairs(4, 3).into_iter()).unwrap();
    let bytes = file.chunk(0, usize::MAX).unwrap();

    let head = block::encode_head(block::FORMAT, &block::Subject { group: GROUP, index: 5, note: note(5) });
    let (pairs, trailer) = bytes[head.len() + 8..].split_last_chunk::<TRAILER_BYTES>().unwrap();

    for seed in 0..300 {
        let pairs = garble(&mut Dice::new(seed), pairs);
        let length = (pairs.len() as u32).to_be_bytes();
        let checksum = block::block_crc(length, &pairs).to_be_bytes();

        let path = dir.path().join(seed.to_string());
        std::fs::write(&path, [&head[..], &length, &checksum, &pairs, trailer].concat()).unwrap();
        assert!(matches!(SnapshotFile::open(&path), Err(StateError::Damaged { .. })), "seed {seed}");
    }
}
