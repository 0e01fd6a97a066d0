//! The bytes of uploaded files, on a node's disk and in an S3 bucket. Nothing here holds a whole file in memory, and no failed
//! write ends the process. This crate knows nothing of accounts, logs or other nodes.

#![warn(missing_docs)]

mod blob;
mod bucket;
mod checksums;
mod draft;
mod probes;
mod reading;
mod store;
#[cfg(test)]
mod tests;

use std::io;

pub use blob::Blob;
pub use bucket::{Bucket, BucketSettings, Object};
pub use draft::Draft;
pub use probes::probe_folder;
pub use store::{DRAFTS, Space, Store, restore_piece};

/// How much of a file is read, written or sent at a time. A pulse of Raft waits behind such a piece for 2 ms at 1 Gbit/s.
pub const PIECE_BYTES: usize = 256 * 1024;

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
