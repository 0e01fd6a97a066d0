//! Reads a file piece by piece. If a replica fails, the next one continues at the same offset.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use conclave_files::{Blob, Object};
use sha2::{Digest, Sha256};

use super::Files;
use super::peers::Lane;

pub struct Download {
    files: Arc<Files>,
    blob: Blob,
    /// The bytes that are still to come.
    range: Range<u64>,
    source: Source,
    /// `None` if the download is not of the whole file.
    hasher: Option<Sha256>,
}

enum Source {
    /// The nodes that may have the blob, and how many of them have failed.
    Nodes(Vec<u32>, usize, Lane),
    Bucket(Box<Object>),
}

impl Download {
    pub(crate) fn from_replicas(files: &Arc<Files>, blob: Blob, range: Range<u64>) -> Download {
        Download::new(files, blob, range, Source::Nodes(files.sources(blob.shard), 0, Lane::Downloads))
    }

    pub(super) fn for_copy(files: &Arc<Files>, blob: Blob, nodes: Vec<u32>) -> Download {
        Download::new(files, blob, 0..blob.size, Source::Nodes(nodes, 0, Lane::Copies))
    }

    pub(crate) async fn from_bucket(files: &Arc<Files>, blob: Blob, range: Range<u64>, key: &str) -> io::Result<Download> {
        let bucket = files.bucket.as_ref().ok_or_else(|| io::Error::other("it is in a bucket, but `files_s3` is not set"))?;
        let object = bucket.get(key, range.clone()).await.inspect_err(|cause| files.count_bucket_failure(cause))?;
        Ok(Download::new(files, blob, range, Source::Bucket(Box::new(object))))
    }

    fn new(files: &Arc<Files>, blob: Blob, range: Range<u64>, source: Source) -> Download {
        Download { files: files.clone(), blob, hasher: (range == (0..blob.size)).then(Sha256::new), range, source }
    }

    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// `NotFound`: every source lacks the file. `InvalidData`, in place of the last piece: the file has a wrong hash. A new
    /// download then avoids the damaged copy.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.range.is_empty() {
            return Ok(None);
        }
        let mut piece = self.read().await?;
        piece.truncate(usize::try_from(self.range.end - self.range.start).unwrap_or(usize::MAX));
        self.range.start += piece.len() as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&piece);
        }
        if self.range.is_empty() && self.hasher.take().is_some_and(|hasher| hasher.finalize()[..] != self.blob.hash) {
            return Err(self.report_damage().await);
        }
        Ok(Some(piece))
    }

    async fn read(&mut self) -> io::Result<Bytes> {
        let (nodes, failed, lane) = match &mut self.source {
            Source::Bucket(object) => {
                let piece = object.piece().await.inspect_err(|cause| self.files.count_bucket_failure(cause))?;
                return piece.ok_or_else(|| ErrorKind::UnexpectedEof.into());
            }
            Source::Nodes(nodes, failed, lane) => (nodes, failed, lane),
        };
        let mut failure = io::Error::new(ErrorKind::NotFound, format!("no replica has an intact copy of {}", self.blob));
        while let Some(node) = nodes.get(*failed) {
            match self.files.read_at(*node, *lane, self.blob, self.range.clone()).await {
                Ok(piece) if !piece.is_empty() => return Ok(piece),
                Err(cause) if cause.kind() != ErrorKind::NotFound => failure = cause,
                _ => {}
            }
            *failed += 1;
        }
        Err(failure)
    }

    /// Makes each node that has sent pieces check its copy.
    async fn report_damage(&mut self) -> io::Error {
        if let Source::Nodes(nodes, failed, _) = &self.source {
            for node in nodes.iter().take(failed + 1) {
                self.files.verify_at(*node, self.blob).await;
            }
        }
        let damage = io::Error::new(ErrorKind::InvalidData, format!("a copy of {} is damaged", self.blob));
        self.files.note_failure("read a file", &damage);
        damage
    }
}
