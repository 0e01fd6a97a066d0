use std::fs;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use conclave_preload::Dice;

use super::*;
use crate::draft::SYNC_BYTES;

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
async fn on_a_disk_that_has_filled_up_a_draft_stops_after_its_allocated_blocks() {
    let dir = tempfile::tempdir().unwrap();
    let spare = Arc::new(AtomicU64::new(u64::MAX));
    let reported = spare.clone();
    let store = Store::open(dir.path().join("files"), move || Space { share: u64::MAX, spare: reported.load(Relaxed) }).unwrap();

    let mut draft = begin(&store, 3 * SYNC_BYTES).await.unwrap();
    draft.write("1".into()).await.unwrap();
    assert_eq!(fs::metadata(dir.path().join("files/drafts/1")).unwrap().len(), SYNC_BYTES);

    spare.store(2 * SYNC_BYTES + 7, Relaxed);
    assert_eq!(store.room(), 7, "the disk counts the allocated blocks already");

    spare.store(0, Relaxed);
    draft.write(vec![0; SYNC_BYTES as usize - 1].into()).await.unwrap();
    assert_eq!(draft.write("1".into()).await.unwrap_err().kind(), ErrorKind::StorageFull);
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
        assert_eq!(store.verify(blob).await.is_ok(), is_intact);
        assert_eq!((store.read(blob, 0..1).await.is_ok(), store.blobs(0), store.bytes()), (is_intact, vec![blob], 7));
    }
}

/// A store with one blob, which arrived in portions of random sizes.
struct Stored {
    dir: tempfile::TempDir,
    store: Arc<Store>,
    blob: Blob,
    content: Vec<u8>,
}

impl Stored {
    async fn new(size: usize, dice: &mut Dice) -> Stored {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path(), u64::MAX, u64::MAX);
        let mut content = Vec::from_iter(0..251).repeat(size / 251 + 1);
        content.truncate(size);

        let mut draft = begin(&store, size as u64).await.unwrap();
        for portion in content.chunks(1000 + dice.below(2 * PIECE_BYTES)) {
            draft.write(portion.to_vec().into()).await.unwrap();
        }
        let blob = draft.blob();
        draft.keep().await.unwrap();
        Stored { dir, store, blob, content }
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join(format!("files/{}", self.blob))
    }

    fn side_file(&self) -> PathBuf {
        self.dir.path().join(format!("files/sums/{}", self.blob))
    }

    fn flip(&self, offset: usize) {
        let mut changed = self.content.clone();
        changed[offset] ^= 1;
        fs::write(self.path(), changed).unwrap();
    }

    /// Panics if the store returns other bytes than it got.
    async fn read(&self, mut range: Range<usize>) -> Result<(), ErrorKind> {
        while !range.is_empty() {
            let piece = self.store.read(self.blob, range.start as u64..range.end as u64).await.map_err(|cause| cause.kind())?;
            assert!(!piece.is_empty() && self.content[range.clone()].starts_with(&piece), "{range:?}");
            range.start += piece.len();
        }
        Ok(())
    }
}

#[tokio::test]
async fn a_range_has_the_uploaded_bytes_or_fails() {
    let mut dice = Dice::new(30);
    for size in [1, PIECE_BYTES, PIECE_BYTES + 1, 2 * PIECE_BYTES, 1_000_000] {
        for loses_side_file in [false, true] {
            let stored = Stored::new(size, &mut dice).await;
            let flipped = dice.below(size);
            let range = dice.below(flipped + 1)..size - dice.below(size - flipped);
            assert_eq!(stored.read(range.clone()).await, Ok(()));

            stored.flip(flipped);
            if loses_side_file {
                assert_eq!(fs::remove_file(stored.side_file()).is_ok(), size > PIECE_BYTES);
            }
            assert_eq!(stored.read(range).await, Err(ErrorKind::NotFound), "byte {flipped} of {size}");
            assert!(!stored.store.has(&stored.blob));
        }
    }
}

#[tokio::test]
async fn a_bad_side_file_is_rebuilt_and_costs_no_blob() {
    let stored = Stored::new(1_000_000, &mut Dice::new(31)).await;
    let original = fs::read(stored.side_file()).unwrap();

    for content in [None, Some(&original[..7]), Some(&[0; 16])] {
        match content {
            Some(content) => fs::write(stored.side_file(), content).unwrap(),
            None => fs::remove_file(stored.side_file()).unwrap(),
        }
        assert_eq!(stored.read(500_000..1_000_000).await, Ok(()));
        assert_eq!(fs::read(stored.side_file()).unwrap(), original);
    }
}

#[tokio::test]
async fn a_blob_is_hashed_only_once_if_its_side_file_cannot_be_written() {
    let stored = Stored::new(1_000_000, &mut Dice::new(32)).await;
    fs::remove_file(stored.side_file()).unwrap();
    fs::create_dir(stored.side_file()).unwrap();
    assert_eq!(stored.read(0..1).await, Ok(()));

    stored.flip(0);
    assert_eq!(stored.read(500_000..1_000_000).await, Ok(()));
    assert_eq!(stored.read(0..1).await, Err(ErrorKind::NotFound));
}

#[tokio::test]
async fn a_side_file_lasts_as_long_as_its_blob() {
    let removed = Stored::new(300_000, &mut Dice::new(33)).await;
    removed.store.remove(removed.blob).unwrap();
    assert!(!removed.side_file().exists());

    let orphaned = Stored::new(300_000, &mut Dice::new(34)).await;
    open(orphaned.dir.path(), 0, 0);
    assert!(orphaned.side_file().exists());

    fs::remove_file(orphaned.path()).unwrap();
    open(orphaned.dir.path(), 0, 0);
    assert!(!orphaned.side_file().exists());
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
