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
