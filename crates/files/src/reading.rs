//! Reads and verifies blobs. No byte leaves a store unchecked.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use rustix::io::Errno;

use crate::checksums::BlobHasher;
use crate::store::read_piece;
use crate::{Blob, PIECE_BYTES, Store, blocking};

impl Store {
    /// Reads a range up to the end of the piece in which it begins. A missing or damaged blob gives `NotFound`.
    pub async fn read(self: &Arc<Self>, blob: Blob, range: Range<u64>) -> io::Result<Bytes> {
        let end = range.end.min(blob.size);
        if range.start >= end {
            return Ok(Bytes::new());
        }

        let offset = range.start - range.start % PIECE_BYTES as u64;
        let piece = match self.confirmed_piece(blob, offset).await? {
            Some(piece) => piece,
            None => self.clone().piece_after_rebuild(blob, offset).await?,
        };

        let end = end.min(offset + piece.len() as u64);
        Ok(piece.slice((range.start - offset) as usize..(end - offset) as usize))
    }

    /// Checks the hash of a blob, and rebuilds its checksums. The result decides whether the store has the blob.
    ///
    /// # Errors
    /// `NotFound`: the blob is missing or damaged. Any other error says nothing about the blob.
    pub async fn verify(self: &Arc<Self>, blob: Blob) -> io::Result<()> {
        self.verify_paced(blob, |_| async {}).await
    }

    /// Like [`Store::verify`]. After each piece, it calls `pause` with the size of that piece.
    pub async fn verify_paced<F: Future>(self: &Arc<Self>, blob: Blob, pause: impl Fn(u64) -> F) -> io::Result<()> {
        let mut hasher = BlobHasher::default();
        for offset in (0..blob.size).step_by(PIECE_BYTES) {
            let hash = move |store: &Store, piece: Bytes| {
                hasher.update(&piece);
                if offset + piece.len() as u64 == blob.size && hasher.hash() == blob.hash {
                    store.checksums.save(blob, &hasher);
                }
                hasher
            };
            hasher = self.with_piece(blob, offset, hash).await?;
            pause((blob.size - offset).min(PIECE_BYTES as u64)).await;
        }

        if hasher.hash() != blob.hash {
            return Err(self.note_damage(blob, "the file has a wrong hash"));
        }
        self.note_state(blob, true);
        Ok(())
    }

    /// `None` if the piece or its checksum is wrong, or if it has no checksum.
    async fn confirmed_piece(self: &Arc<Self>, blob: Blob, offset: u64) -> io::Result<Option<Bytes>> {
        if !self.has(&blob) {
            return Err(io::Error::new(ErrorKind::NotFound, "the node has no intact copy"));
        }
        self.with_piece(blob, offset, move |store, piece| store.checksums.confirm(blob, offset, &piece).then_some(piece)).await
    }

    async fn piece_after_rebuild(self: Arc<Self>, blob: Blob, offset: u64) -> io::Result<Bytes> {
        let turn = self.rebuilds.clone().acquire_owned().await;
        // Another reader may have rebuilt the checksums meanwhile.
        if let Some(piece) = self.confirmed_piece(blob, offset).await? {
            return Ok(piece);
        }

        // The task outlives a reader that times out. Otherwise a large blob might never get its checksums.
        let rebuild = tokio::spawn(async move {
            let _turn = turn;
            self.verify(blob).await?;
            self.confirmed_piece(blob, offset).await?.ok_or_else(|| io::Error::other("two reads of the file differ"))
        });
        rebuild.await?
    }

    /// Reads a piece, and passes it to `work` on the same blocking thread.
    async fn with_piece<T: Send + 'static>(
        self: &Arc<Self>,
        blob: Blob,
        offset: u64,
        work: impl FnOnce(&Store, Bytes) -> T + Send + 'static,
    ) -> io::Result<T> {
        let _turn = self.reads.acquire().await;
        let store = self.clone();
        let read = blocking(move || {
            let file = File::open(store.dir.join(blob.to_string()))?;
            Ok(work(&store, read_piece(&file, offset, blob.size)?))
        });

        read.await.map_err(|cause| match Errno::from_io_error(&cause) {
            Some(Errno::ACCESS | Errno::MFILE | Errno::NFILE | Errno::NOMEM) => cause,
            _ => self.note_damage(blob, &cause.to_string()),
        })
    }

    fn note_damage(&self, blob: Blob, what: &str) -> io::Error {
        self.note_state(blob, false);
        io::Error::new(ErrorKind::NotFound, what)
    }

    fn note_state(&self, blob: Blob, is_intact: bool) {
        let mut index = self.index();
        if index.blobs.get(&blob) == Some(&!is_intact) {
            index.note(blob, Some(is_intact));
        }
    }
}
