//! Large values, which stay on disk.

use super::*;

const KEY: &str = "value/00000000000000000001";

fn with_value() -> (tempfile::TempDir, StateStore, StateHash) {
    let (dir, store) = create();
    let hash = save(&store, GROUP, 1, vec![set("small", "x"), set(KEY, value(20_000, 1))]);
    (dir, store, hash)
}

#[test]
fn a_large_value_is_verified_but_not_loaded() {
    let (dir, store, hash) = with_value();
    store.close();
    let store = open(dir.path());
    let stored = store.load(GROUP).unwrap().unwrap();
    assert_eq!((stored.pairs, stored.hash), (vec![("small".into(), "x".into())], hash));
    assert_eq!(store.read(GROUP, KEY.as_bytes()).unwrap(), Some(value(20_000, 1)));
    assert_eq!(store.read(GROUP + 1, KEY.as_bytes()).unwrap(), None);
}

#[test]
fn only_an_earlier_view_has_a_value_that_a_checkpoint_deleted() {
    let (_dir, store, _) = with_value();
    let earlier = ValueView::of(&store, GROUP);
    save(&store, GROUP, 2, vec![remove(KEY)]);
    assert_stored(&store, GROUP, 2, &Pairs::from([("small".into(), "x".into())]));
    assert_eq!(earlier.complete((KEY.into(), Bytes::new())).unwrap().1, value(20_000, 1));
    assert!(ValueView::of(&store, GROUP).complete((KEY.into(), Bytes::new())).is_err());
}

#[test]
fn a_missing_value_fails_the_snapshot() {
    let (dir, store, _) = with_value();
    let view = ValueView::of(&store, GROUP);
    let pairs = [KEY, "value/2"].into_iter().map(|key| view.complete((key.into(), Bytes::new())));
    let error = SnapshotFile::try_write(dir.path(), GROUP, 1, note(1), pairs).unwrap_err();
    assert!(error.to_string().contains("value/2"), "{error}");
}

#[test]
fn a_read_waits_neither_for_the_writer_nor_for_the_lock_of_a_batch() {
    let (dir, store, _) = with_value();
    replace(&store, GROUP, 2, &Pairs::from([(KEY.into(), value(20_000, 1))]));
    let other = sled::Config::new().path(dir.path().join("other")).flush_every_ms(None).open().unwrap();

    let _writer = store.shared.writer();
    // All databases of a process share the lock that a transaction holds.
    let read: sled::transaction::TransactionResult<_> = other.transaction(|_| {
        let store = store.clone();
        let (done, told) = mpsc::channel();
        std::thread::spawn(move || drop(done.send(store.read(GROUP, KEY.as_bytes()).unwrap())));
        Ok(told.recv_timeout(PATIENCE))
    });
    assert_eq!(read.unwrap().unwrap(), Some(value(20_000, 1)));
}

#[test]
fn a_read_beside_deletions_and_replacements_gets_a_whole_value_or_none() {
    let (dir, store) = create();
    let kept = value(40_000, 1);
    let deleted = value(40_000, 2);
    let both = Pairs::from([(value_key(1), kept.clone()), (value_key(2), deleted.clone())]);
    replace(&store, GROUP, 0, &both);

    std::thread::scope(|threads| {
        let writing = threads.spawn(|| {
            for index in 1..=10 {
                save(&store, GROUP, index, vec![(value_key(2), None), set_value(3, 40_000)]);
                replace(&store, GROUP, index, &both);
            }
        });
        while !writing.is_finished() {
            assert_eq!(store.read(GROUP, &value_key(1)).unwrap().unwrap(), kept);
            assert!(store.read(GROUP, &value_key(2)).unwrap().is_none_or(|read| read == deleted));
        }
    });

    store.close();
    assert_eq!(open(dir.path()).load(GROUP).unwrap().unwrap().hash, hash_of(&both));
}
