//! The data directory. Its identity file names the node and counts the node's starts. Its lock excludes other processes.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};

use crate::directory::{self, DEFAULT_MODE, Durability, replace_file};
use crate::open_error::advice;
use crate::{NodeId, OpenError, formats};

/// The name of the file that says which node owns the directory.
const IDENTITY: &str = "identity";

/// The identity file's first line, up to the version number. Future formats must keep that line and the final checksum line.
const FIRST_LINE: &str = "conclave data directory, format ";

/// The format version that this code writes.
const FORMAT: u32 = 1;

/// A data directory that this process has locked.
pub(crate) struct DataDir {
    pub path: PathBuf,
    pub record: Record,
    /// The lock file. The directory stays locked while this file is open; `None` once the lock is released.
    lock: Option<File>,
}

/// The contents of the identity file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub cluster: String,
    pub node: NodeId,
    /// A random id that distinguishes this directory from a recreated one, or from another node's.
    pub storage: [u8; 16],
    /// How often the node has started on this directory, including the current start.
    pub incarnation: u64,
    /// Whether the log and the state store have been created. Until then, the node has no data to lose.
    pub complete: bool,
    /// The node has no peer, so its data has no other replica.
    pub alone: bool,
}

impl DataDir {
    /// Locks the directory and increments its count of node starts. Initialises the directory if it is missing or empty.
    pub fn open(path: &Path, cluster: &str, node: NodeId, accept_loss: &str) -> Result<Self, OpenError> {
        directory::make(path).map_err(OpenError::io("create the directory", path))?;
        let lock = lock(path)?;
        let record = match read(path, accept_loss)? {
            Some(record) if record.cluster != cluster || record.node != node => {
                return Err(OpenError::OtherNode { dir: path.to_owned(), cluster: record.cluster, node: record.node });
            }
            Some(record) => Record { incarnation: record.incarnation + 1, ..record },
            None => fresh(path, cluster, node, accept_loss)?,
        };
        // Snapshots may have filled the disk, so they go before the first write.
        crate::disk::delete_leftovers(path)?;
        write(path, &record)?;
        Ok(Self { path: path.to_owned(), record, lock: Some(lock) })
    }

    /// Locks an existing directory for inspection or repair, unless a newer version wrote it. Does not count as a start.
    pub fn inspect(path: &Path) -> Result<Self, OpenError> {
        let lock = lock(path)?;
        let missing = || OpenError::Damaged {
            file: path.join(IDENTITY),
            offset: None,
            reason: "the file is missing".to_owned(),
            advice: "It identifies the node that owns the data: check that this is the right directory".to_owned(),
        };
        let record = read(path, "")?.ok_or_else(missing)?;
        formats::refuse_newer(path)?;
        Ok(Self { path: path.to_owned(), record, lock: Some(lock) })
    }

    /// Creates a directory for a restore. It has no identity file yet, because the cluster and node id are not known.
    pub fn begin(path: &Path) -> Result<Self, OpenError> {
        directory::make(path).map_err(OpenError::io("create the directory", path))?;
        let lock = lock(path)?;
        let record = Record { incarnation: 0, ..fresh(path, "", NodeId(0), "")? };
        Ok(Self { path: path.to_owned(), record, lock: Some(lock) })
    }

    /// Writes the identity of a restored directory, so that the node can start on it.
    pub fn give_to(&mut self, cluster: &str, node: NodeId) -> Result<(), OpenError> {
        self.record = Record { cluster: cluster.to_owned(), node, complete: true, ..self.record.clone() };
        self.write()
    }

    /// Records that the log and the state store exist. From now on, their absence counts as corruption.
    pub fn set_complete(&mut self) -> Result<(), OpenError> {
        self.record.complete = true;
        self.write()
    }

    /// Records whether the node is without peers.
    pub fn set_alone(&mut self, alone: bool) -> Result<(), OpenError> {
        self.record.alone = alone;
        self.write()
    }

    /// Releases the lock. The caller must have closed all files in the directory.
    pub fn give_back(&mut self) {
        self.lock = None;
    }

    /// Writes the identity file. Does nothing once the lock is released, because another process may then own the directory.
    fn write(&self) -> Result<(), OpenError> {
        if self.lock.is_some() { write(&self.path, &self.record) } else { Ok(()) }
    }

    pub fn log(&self) -> PathBuf {
        self.path.join("log")
    }
}

fn lock(path: &Path) -> Result<File, OpenError> {
    let file = path.join("lock");
    let io = |source| OpenError::Io { what: "lock", path: file.clone(), source };
    let lock = File::options().create(true).truncate(false).write(true).open(&file).map_err(io)?;
    match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(lock),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(OpenError::InUse { dir: path.to_owned() }),
        Err(error) => Err(io(error.into())),
    }
}

/// Creates a new identity. Fails if a log or a state store exists, because that means the identity file was lost.
fn fresh(path: &Path, cluster: &str, node: NodeId, accept_loss: &str) -> Result<Record, OpenError> {
    if path.join("log").exists() || path.join("state").exists() {
        let reason = "the file is missing, but the directory contains a log or a state database".to_owned();
        return Err(OpenError::Damaged { file: path.join(IDENTITY), offset: None, reason, advice: advice(false, accept_loss) });
    }
    let mut storage = [0; 16];
    let filled = getrandom::fill(&mut storage).map_err(|error| io::Error::other(error.to_string()));
    filled.map_err(OpenError::io("generate a random id for", path))?;
    Ok(Record { cluster: cluster.to_owned(), node, storage, incarnation: 1, complete: false, alone: true })
}

fn render(record: &Record) -> String {
    let storage = hex::encode(record.storage);
    let Record { cluster, node, incarnation, complete, alone, .. } = record;
    let body = format!(
        "{FIRST_LINE}{FORMAT}\ncluster = {cluster}\nnode = {node}\nstorage = {storage}\nincarnation = {incarnation}\ncomplete = {complete}\nalone = {alone}\n"
    );
    let checksum = crc32fast::hash(body.as_bytes());
    format!("{body}checksum = {checksum:08x}\n")
}

/// Returns the identity file's format version, and the lines between the version line and the checksum line. Returns `None` if
/// the text is corrupt.
fn open_text(text: &str) -> Option<(u32, std::str::Lines<'_>)> {
    let (body, checksum) = text.strip_suffix('\n')?.rsplit_once("checksum = ")?;
    if format!("{:08x}", crc32fast::hash(body.as_bytes())) != checksum {
        return None;
    }
    let mut lines = body.lines();
    let format = lines.next()?.strip_prefix(FIRST_LINE)?.parse().ok()?;
    Some((format, lines))
}

fn parse(mut lines: std::str::Lines<'_>) -> Option<Record> {
    let mut value = |key: &str| lines.next()?.strip_prefix(key)?.strip_prefix(" = ").map(str::to_owned);
    let (cluster, node, storage) = (value("cluster")?, value("node")?.parse().ok()?, value("storage")?);
    let (incarnation, complete) = (value("incarnation")?.parse().ok()?, value("complete")?.parse().ok()?);
    let alone = value("alone")?.parse().ok()?;
    let bytes: Option<Vec<u8>> = (0..16).map(|n| u8::from_str_radix(storage.get(2 * n..2 * n + 2)?, 16).ok()).collect();
    Some(Record { cluster, node: NodeId(node), storage: bytes?.try_into().ok()?, incarnation, complete, alone })
}

fn read(dir: &Path, accept_loss: &str) -> Result<Option<Record>, OpenError> {
    let file = dir.join(IDENTITY);
    match fs::read(&file) {
        Ok(bytes) => {
            let text = std::str::from_utf8(&bytes).ok().and_then(open_text);
            let record = match text {
                Some((format, _)) if format > FORMAT => {
                    let what = format!("it has format {format}, but this version reads format {FORMAT}");
                    return Err(OpenError::Newer { file, what });
                }
                Some((FORMAT, lines)) => parse(lines),
                _ => None,
            };
            let reason = "the file is corrupt".to_owned();
            record.map(Some).ok_or(OpenError::Damaged { file, offset: None, reason, advice: advice(false, accept_loss) })
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(OpenError::Io { what: "read", path: file, source }),
    }
}

/// Replaces the identity file atomically.
fn write(dir: &Path, record: &Record) -> Result<(), OpenError> {
    let file = dir.join(IDENTITY);
    replace_file(&file, render(record).as_bytes(), DEFAULT_MODE, Durability::Synced).map_err(OpenError::io("write", &file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_are_counted_and_the_directory_stays_whose_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let first = DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap().record;
        assert_eq!(first.incarnation, 1);
        let second = DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap().record;
        assert_eq!((second.incarnation, second.storage), (2, first.storage));
        assert!(matches!(DataDir::open(dir.path(), "c", NodeId(2), "repair"), Err(OpenError::OtherNode { .. })));
        assert!(matches!(DataDir::open(dir.path(), "d", NodeId(1), "repair"), Err(OpenError::OtherNode { .. })));
    }

    #[test]
    fn one_process_at_a_time() {
        let dir = tempfile::tempdir().unwrap();
        let held = DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap();
        assert!(matches!(DataDir::open(dir.path(), "c", NodeId(1), "repair"), Err(OpenError::InUse { .. })));
        drop(held);
        let mut held = DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap();
        held.give_back();
        let next = DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap();
        held.set_alone(false).unwrap();
        assert_eq!(read(dir.path(), "repair").unwrap(), Some(next.record), "who has given it back leaves it alone");
    }

    #[test]
    fn every_flipped_byte_and_every_cut_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        drop(DataDir::open(dir.path(), "c", NodeId(1), "repair").unwrap());
        let file = dir.path().join(IDENTITY);
        let whole = fs::read(&file).unwrap();
        for at in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 1;
            fs::write(&file, &bytes).unwrap();
            assert!(matches!(read(dir.path(), "repair"), Err(OpenError::Damaged { .. })), "byte {at}");
            fs::write(&file, &whole[..at]).unwrap();
            assert!(matches!(read(dir.path(), "repair"), Err(OpenError::Damaged { .. })), "cut at {at}");
        }
        fs::write(&file, &whole).unwrap();
        assert!(read(dir.path(), "repair").unwrap().is_some());
    }

    #[test]
    fn a_log_without_an_identity_is_damage() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("log")).unwrap();
        assert!(matches!(DataDir::open(dir.path(), "c", NodeId(1), "repair"), Err(OpenError::Damaged { .. })));
    }
}
