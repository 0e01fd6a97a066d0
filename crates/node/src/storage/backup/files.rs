//! Adds the uploaded files on the nodes' disks to a backup.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use conclave_cluster::shard::stored_files::file_in;
use conclave_files::Blob;
use conclave_raft::GroupState;

use super::collection::blocking;
use super::{FilePiece, Writer};
use crate::storage::files::{Download, Files, blob_on_disk};

/// How often a file is read at most: each of the three copies may be damaged.
const ATTEMPTS_MAX: usize = 3;

/// The blobs that a shard's state names.
pub(super) fn blobs_in(shard: u16, state: &GroupState) -> io::Result<Vec<Blob>> {
    let blob = |key: &[u8], value: &[u8]| blob_on_disk(shard, &file_in(key, value)?.1);
    state.pairs().filter_map(|pair| pair.map(|(key, value)| blob(&key, &value)).transpose()).collect()
}

/// Writes one file. If no node can give it, the backup goes on without it; its reader counts such files.
pub(super) async fn write<W: Write + Send + 'static>(
    mut writer: Writer<W>,
    files: &Arc<Files>,
    blob: Blob,
) -> io::Result<Writer<W>> {
    for _ in 0..ATTEMPTS_MAX {
        let (mut download, mut offset) = (Download::from_replicas(files, blob, 0..blob.size), 0);
        let cause = loop {
            let piece = match download.next().await {
                Ok(Some(bytes)) => FilePiece { blob, offset, bytes },
                Ok(None) => return Ok(writer),
                Err(cause) => break cause,
            };
            offset += piece.bytes.len() as u64;
            writer = blocking(move || writer.file(piece).map(|()| writer)).await?;
        };
        if cause.kind() != ErrorKind::InvalidData {
            files.note_failure("back up a file", &cause);
            break;
        }
    }
    Ok(writer)
}
