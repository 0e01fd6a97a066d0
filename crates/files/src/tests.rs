use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use conclave_preload::Dice;

use super::*;

fn open(dir: &Path, share: u64, spare: u64) -> Arc<Store> {
    Store::open(dir.join("files"), move || Space { share, spare }).unwrap()
}

async fn begin(store: &Arc<Store>, size: u64) -> Result<Draft, ErrorKind> {
    Draft::begin(store, Blob { size, ..Blob::default() }).await.map_err(|cause| cause.kind())
}

async fn put(store: &Arc<Store>, text: &'static str) -> Result<Blob, ErrorKind> {
    let mut draft = begin(store, text.len() as u64).await?;
    draft.write(text.into()).await.unwrap();
    let blob = draft.blob();
    draft.keep().await.map(|()| blob).map_err(|cause| cause.kind())
}

#[test]
fn a_blob_has_exactly_one_name() {
    let mut dice = Dice::new(363);
    for _ in 0..1000 {
        let hash = [(); 32].map(|()| dice.throw() as u8);
        let blob = Blob { shard: dice.below(1024), slot: (dice.throw(), dice.below(9)), size: dice.throw(), hash };
        let mut name = blob.to_string();
        assert_eq!(Blob::parse(&name), Some(blob));
        name.insert(dice.below(name.len() + 1), *dice.pick(&['.', '/', '-', '+', 'é', '\n', 'A']));
        assert_eq!(Blob::parse(&name), None, "{name}");
    }
}

#[tokio::test]
async fn drafts_count_towards_both_limits_until_they_are_dropped() {
    for (share, spare) in [(10, 99), (99, 10)] {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path(), share, spare);
        let mut draft = begin(&store, 6).await.unwrap();
        assert_eq!(put(&store, "12345").await, Err(ErrorKind::StorageFull));
        assert!(draft.write("1234567".into()).await.is_err(), "too long");
        assert!(draft.keep().await.is_err(), "too short");
        assert_eq!((store.room(), fs::read_dir(dir.path().join("files/drafts")).unwrap().count()), (10, 0));
    }
}

#[tokio::test]
async fn a_restart_keeps_the_blobs_and_deletes_the_drafts() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 99, 99);
    let blob = put(&store, "picture").await.unwrap();
    std::mem::forget(begin(&store, 6).await);
    let store = open(dir.path(), 99, 99);
    assert_eq!(store.read(blob, 3..99).await.unwrap(), "ture");
    assert_eq!((store.bytes(), fs::read_dir(dir.path().join("files/drafts")).unwrap().count()), (7, 0));
}

#[tokio::test]
async fn a_damaged_blob_counts_as_missing_but_stays_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 99, 99);
    let blob = put(&store, "picture").await.unwrap();
    for (content, is_intact) in [("pictuRe", false), ("pict", false), ("picture", true)] {
        fs::write(dir.path().join(format!("files/{blob}")), content).unwrap();
        store.verify(blob).await;
        assert_eq!((store.read(blob, 0..1).await.is_ok(), store.blobs(0), store.bytes()), (is_intact, vec![blob], 7));
    }
}

#[tokio::test]
async fn one_slot_cannot_fill_the_disk_with_failed_uploads() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 99, 99);
    for (text, is_kept) in [("a", true), ("b", true), ("c", true), ("d", false), ("b", true)] {
        assert_eq!(put(&store, text).await.is_ok(), is_kept, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_s3_server_times_out_and_no_error_has_a_key() {
    let (dir, silent) = (tempfile::tempdir().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let (keys, url) = (dir.path().join("keys"), format!("http://{}", silent.local_addr().unwrap()));
    let settings = BucketSettings { url: &url, name: "b", region: "r", keys_file: &keys, uses_proxy: false };
    let bucket = |text| fs::write(&keys, text).map(|()| Bucket::new(&settings)).unwrap();
    let refusal = bucket("hidden").err().unwrap();
    assert!(refusal.contains("must have the access key id") && !refusal.contains("hidden"), "{refusal}");
    let (bucket, began) = (bucket("hidden hidden").unwrap(), tokio::time::Instant::now());
    let draft = begin(&open(dir.path(), 9, 9), 0).await.unwrap();
    for failure in [bucket.put("k", &draft).await, bucket.get("k", 0..1).await.map(drop), bucket.delete_below("k").await] {
        let text = failure.unwrap_err().to_string();
        assert!(text.contains("the S3 server") && !text.contains("hidden"), "{text}");
    }
    assert_eq!(began.elapsed().as_secs(), 30);
}
