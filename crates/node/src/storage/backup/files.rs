//! Adds the uploaded files on the nodes' disks to a backup.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use conclave_cluster::shard::stored_files::file_in;
use conclave_files::{Blob, PIECE_BYTES};
use conclave_raft::{GroupState, Pair, RaftNode};
use sha2::{Digest, Sha256};

use super::collection::blocking;
use super::{FilePiece, Writer, group_of};
use crate::storage::files::{DIR, Download, Files, blob_on_disk};

/// How often a file is read at most: each of the three copies may be damaged.
const ATTEMPTS_MAX: usize = 3;

/// The blobs that a shard's state names.
pub(super) fn blobs_in(shard: u16, state: &GroupState) -> io::Result<Vec<Blob>> {
    state.pairs().filter_map(|pair| pair.map(|pair| blob_in(shard, &pair)).transpose()).collect()
}

/// The blob that a record of a shard's state names, if any.
pub(super) fn blob_in(shard: u16, (key, value): &Pair) -> Option<Blob> {
    blob_on_disk(shard, &file_in(key, value)?.1)
}

/// Writes the files that some node can give, and returns the others.
pub(super) async fn write_all<W: Write + Send + 'static>(
    mut writer: Writer<W>,
    files: &Arc<Files>,
    mut blobs: Vec<Blob>,
) -> io::Result<(Writer<W>, BTreeSet<Blob>)> {
    // In the order of their slots, new files do not come between old ones, which a store can then deduplicate.
    blobs.sort_unstable();

    let mut unread = BTreeSet::new();
    for blob in blobs {
        let is_written;
        (writer, is_written) = write(writer, files, blob).await?;
        unread.extend((!is_written).then_some(blob));
    }
    Ok((writer, unread))
}

/// How many of these files the cluster still has. The others have expired or were deleted during the backup.
pub(super) async fn count_stored(raft: &RaftNode, blobs: &BTreeSet<Blob>) -> u64 {
    let mut ended = blobs.clone();
    for shard in BTreeSet::from_iter(blobs.iter().map(|blob| blob.shard)) {
        let stored = match raft.acknowledged_state(group_of(shard)).await {
            Ok(state) => blocking(move || blobs_in(shard, &state)).await.ok(),
            Err(_) => None,
        };

        match stored {
            Some(stored) => stored.iter().for_each(|blob| _ = ended.remove(blob)),
            None => ended.retain(|blob| blob.shard != shard),
        }
    }
    (blobs.len() - ended.len()) as u64
}

/// Writes one file. Returns whether any node could give it.
async fn write<W: Write + Send + 'static>(
    mut writer: Writer<W>,
    files: &Arc<Files>,
    blob: Blob,
) -> io::Result<(Writer<W>, bool)> {
    for _ in 0..ATTEMPTS_MAX {
        let (mut download, mut offset) = (Download::from_replicas(files, blob, 0..blob.size), 0);
        let cause = loop {
            let piece = match download.next().await {
                Ok(Some(bytes)) => FilePiece { blob, offset, bytes },
                Ok(None) => return Ok((writer, true)),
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
    Ok((writer, false))
}

/// Writes files from the data directories of stopped nodes. Reports those without an intact copy through `say`, and returns their number.
pub(super) fn salvage_all(
    writer: &mut Writer<impl Write>,
    dirs: &[PathBuf],
    blobs: BTreeSet<Blob>,
    say: &mut dyn FnMut(String),
) -> io::Result<u64> {
    let mut lost = Vec::new();
    for blob in &blobs {
        if !salvage(writer, dirs, *blob)? {
            lost.push(blob);
        }
    }

    if let Some(first) = lost.first() {
        let share = format!("{} of {}", lost.len(), blobs.len());
        say(format!("the backup lacks {share} files, such as {DIR}/{first}: no directory has an intact, readable copy"));
    }
    Ok(lost.len() as u64)
}

/// Writes one file. Returns whether any directory has a copy with the right hash.
fn salvage(writer: &mut Writer<impl Write>, dirs: &[PathBuf], blob: Blob) -> io::Result<bool> {
    for dir in dirs {
        if write_if_intact(writer, &dir.join(DIR).join(blob.to_string()), blob)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Holds back the last piece of a damaged copy, so that a reader does not count it. Only a failed write is an error.
fn write_if_intact(writer: &mut Writer<impl Write>, path: &Path, blob: Blob) -> io::Result<bool> {
    let Ok(mut file) = File::open(path) else { return Ok(false) };
    let mut hash = Sha256::new();

    for offset in (0..blob.size).step_by(PIECE_BYTES) {
        let end = blob.size.min(offset + PIECE_BYTES as u64);
        let mut bytes = vec![0; (end - offset) as usize];
        if file.read_exact(&mut bytes).is_err() {
            return Ok(false);
        }

        hash.update(&bytes);
        if end == blob.size && hash.clone().finalize()[..] != blob.hash {
            return Ok(false);
        }
        writer.file(FilePiece { blob, offset, bytes: bytes.into() })?;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use conclave_files::restore_piece;

    use super::super::tests::head;
    use super::super::{BackupReader, BackupSection, Contents};
    use super::*;

    #[test]
    fn a_salvage_takes_the_copy_with_the_right_hash() {
        let intact = vec![7; 2 * PIECE_BYTES + 5];
        let blob = Blob { size: intact.len() as u64, hash: Sha256::digest(&intact).into(), ..Blob::default() };
        let flipped = [&[6], &intact[1..]].concat();

        let root = tempfile::tempdir().unwrap();
        for (name, bytes) in [("intact", &intact[..]), ("flipped", &flipped), ("cut", &intact[1..])] {
            restore_piece(&root.path().join(name).join(DIR), blob, 0, bytes).unwrap();
        }

        for names in ["intact flipped", "absent flipped cut intact", "cut flipped absent"] {
            let dirs: Vec<PathBuf> = names.split(' ').map(|name| root.path().join(name)).collect();
            let mut writer = Writer::begin(Vec::new(), &head()).unwrap();
            let is_salvaged = salvage(&mut writer, &dirs, blob).unwrap();
            assert_eq!(is_salvaged, names.contains("intact"));

            let backup = writer.end().unwrap();
            let (_, mut reader) = BackupReader::open(&backup[..]).unwrap();
            let restored = root.path().join(names).join(DIR);
            let mut contents = Contents::default();
            while let Some(BackupSection::File(piece)) = reader.next_section().unwrap() {
                contents.count_piece(&piece);
                restore_piece(&restored, blob, piece.offset, &piece.bytes).unwrap();
            }
            assert_eq!(contents.files, u64::from(is_salvaged), "{names}");
            assert_eq!(fs::read(restored.join(blob.to_string())).unwrap() == intact, is_salvaged, "{names}");
        }
    }
}
