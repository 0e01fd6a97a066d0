//! Restores a backup into an empty directory, which becomes the first node of a new cluster.
//!
//! The files are built in `DIR/restoring`, and moved into place at the end. The identity is moved last, and no node starts
//! before that.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt, chown};
use std::path::{Path, PathBuf};

use conclave_archive::Archive;
use conclave_cluster::shard::restore::{NameScan, as_recoverable, node_in, with_archive};
use conclave_config::FILES_S3_DELETES;
use conclave_files::restore_piece;
use conclave_meta::{Acme, Authority as SignedBy, Meta, MetaChange, MetaRefusal, NewCluster, Reconciled, UnixSeconds};
use conclave_raft::{GroupId, OpenError, Pair, Restoring};
use conclave_xmpp::sasl::{Decoy, ITERATIONS_DEFAULT};

use crate::membership::authority::Authority;
use crate::membership::creation::cluster_name;
use crate::membership::error::IdentityError;
use crate::membership::group_of;
use crate::membership::identity::{self, NodeRecord};
use crate::membership::{META, raft_id};
use crate::seed;
use crate::storage::backup::{
    ArchiveChunk, BackupError, BackupHeader, BackupReader, BackupSection, Contents, GroupHeader, name_of,
};
use crate::storage::{archives, files, new_history};

/// The subdirectory of the data directory in which a restore builds its files, before it moves them into place.
const UNFINISHED: &str = "restoring";

/// The subdirectory of the data directory that holds the Raft log and the state store.
const RAFT: &str = "raft";

/// The subdirectory of `UNFINISHED` in which the node's identity is built.
const NODE: &str = "node";

/// A new file system has this directory in its root. A data directory that contains nothing else counts as empty.
const OF_THE_SYSTEM: &str = "lost+found";

/// A node that was restored from a backup, and has not started yet.
pub struct Restored {
    pub node: u32,
    pub cluster: String,
    authority: Authority,
    pub head: BackupHeader,
    pub contents: Contents,
    /// The names of the API tokens. Like the console admins, they may have been revoked after the backup.
    pub api_tokens: Vec<String>,
    pub console_admins: Vec<String>,
    pub reconciled: Reconciled,
}

/// Why a restore failed. A failed restore leaves the data directory unchanged.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The data directory is not empty. The fields are its path and the name of a file in it. A restore never overwrites data.
    #[error("{} is not empty: it has {:?}. Restoring needs an empty directory", .0.display(), .1)]
    NotEmpty(PathBuf, String),
    #[error("could not {0} {path}: {2}", path = .1.display())]
    Directory(&'static str, PathBuf, io::Error),
    #[error("the backup {0}")]
    Backup(#[from] BackupError),
    #[error("could not write the archive of {0}: {1}")]
    Archive(String, io::Error),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// Meta has no unused node id left for the restored node.
    #[error("{0}")]
    Meta(#[from] MetaRefusal),
}

/// What the new cluster gets besides the backup.
#[derive(Default)]
pub struct Extras {
    /// The peer address of its first node, `host:port`.
    pub peer: Option<String>,
    /// The certificate and the ACME account of the old cluster.
    pub acme: Option<Acme>,
}

/// Makes an empty directory the first node of a new cluster.
///
/// # Errors
/// [`RestoreError`]. The directory is unchanged.
pub fn restore(dir: &Path, extras: Extras, from: impl Read) -> Result<Restored, RestoreError> {
    check_empty(dir)?;
    let (head, mut reader) = BackupReader::open(from)?;
    let unfinished = Unfinished { dir: dir.to_owned(), was_there: dir.is_dir() };
    conclave_raft::directory::make(dir).map_err(failed("make", dir))?;
    let built = Restoring::begin(&unfinished.path(), RAFT)?;
    let restored = fill(built, &unfinished.path(), head, &mut reader, &extras)?;
    reader.close()?;

    // This node has all shards until others join, but `archive_bytes_max` was chosen for its share of them.
    let archives = unfinished.path().join(archives::DIR);
    if archives.exists() {
        archives::mark_restored(&archives).map_err(failed("write", &archives))?;
    }

    let record = NodeRecord::new(restored.cluster.clone(), restored.node, extras.peer, BTreeMap::new());
    let identity = restored.authority.certify(record).map_err(IdentityError::Certificate)?;
    identity::store(&unfinished.path().join(NODE), &identity, None)?;
    unfinished.put_in_place()?;
    Ok(restored)
}

/// Writes all groups of the backup into the new directory, each shard as soon as it is read. The new node needs a higher number
/// than any node in the shards. Meta assigns that number, so it is written last.
fn fill(
    mut built: Restoring,
    into: &Path,
    head: BackupHeader,
    reader: &mut BackupReader<impl Read>,
    extras: &Extras,
) -> Result<Restored, RestoreError> {
    let (mut contents, mut last_node, mut meta) = (Contents::default(), 0, None);
    let mut scan = NameScan::default();
    let mut archive = None;
    while let Some(section) = reader.next_section()? {
        let GroupHeader { group, index } = match section {
            BackupSection::Archive(archived) => {
                contents.count_archived(&archived);
                append(&mut archive, &into.join(archives::DIR), &archived)?;
                continue;
            }
            BackupSection::File(piece) => {
                contents.count_piece(&piece);
                restore_piece(&into.join(files::DIR), piece.blob, piece.offset, &piece.bytes).map_err(failed("write", into))?;
                continue;
            }
            BackupSection::Group(group) => group,
        };
        let upto = end(archive.take(), group)?;
        contents.groups.insert(group);
        let shard = (0..head.shards).find(|shard| group_of(*shard) == group);
        let pairs = reader.pairs().map(|pair| {
            let (key, mut value) = pair?;
            contents.count(group, &key, &value);
            if let Some(shard) = shard {
                last_node = last_node.max(node_in(&key, &value).map_err(|cause| unreadable(group, &cause))?);
                scan.note(shard, &key, &value).map_err(|cause| unreadable(group, &cause))?;
                value = with_archive(&key, &value, upto).map_err(|cause| unreadable(group, &cause))?.into();
                value = as_recoverable(&key, &value).map_err(|cause| unreadable(group, &cause))?.into();
            }
            Ok::<Pair, RestoreError>((key, value))
        });
        if group == META {
            meta = Some((index, pairs.collect::<Result<Vec<_>, _>>()?));
        } else {
            built.put(group, new_history::continuation(index), pairs)?;
        }
    }
    let (index, records) = meta.ok_or_else(|| unreadable(META, &"they are missing"))?;
    let mut meta = Meta::read(&records).map_err(|cause| unreadable(META, &cause))?;
    for change in meta.migration().unwrap_or_default() {
        meta.apply(&change);
    }

    let reconciled =
        meta.reconcile(scan.names(), head.salvaged, &Decoy { secret: seed::fresh(), iterations: ITERATIONS_DEFAULT });

    if let Some(acme) = &extras.acme {
        meta.apply(&MetaChange::Acme(acme.clone().into()));
    }

    // This may be a trial with the bucket of a cluster that still runs.
    meta.apply(&MetaChange::Service([(FILES_S3_DELETES.to_owned(), false.to_string())].into()));

    let cluster = cluster_name();
    let authority = Authority::new(&cluster).map_err(IdentityError::Certificate)?;
    let (meta, node) = meta.restored(NewCluster {
        name: cluster.clone(),
        authority: SignedBy { certificate: authority.certificate.clone(), key: authority.key.clone() },
        peer: extras.peer.clone().unwrap_or_default(),
        shards: (0..head.shards).filter(|shard| contents.groups.contains(&group_of(*shard))).collect(),
        last_node,
        backed_up: UnixSeconds(head.time),
    })?;
    let records = meta.records().into_iter().map(|(key, value)| Ok::<Pair, RestoreError>((key.into(), value.into())));
    built.put(META, index, records)?;
    built.finish(&cluster, raft_id(node))?;

    let api_tokens = meta.api_tokens().keys().cloned().collect();
    let admins = meta.accounts().after(None).filter(|account| meta.is_console_admin(account));
    let console_admins = admins.map(ToString::to_string).collect();
    Ok(Restored { node, cluster, authority, head, contents, api_tokens, console_admins, reconciled })
}

/// Appends a chunk of records from the backup to its shard's archive. The shard's first chunk opens the archive.
fn append(archive: &mut Option<(GroupId, Archive)>, into: &Path, archived: &ArchiveChunk) -> Result<(), RestoreError> {
    if archive.as_ref().is_none_or(|(group, _)| *group != archived.group) {
        end(archive.take(), archived.group)?;
        let dir = into.join((archived.group.0 - 1).to_string());
        *archive = Some((archived.group, archives::open_archive(&dir).map_err(failed("write", &dir))?));
    }
    let Some((_, archive)) = archive else { return Ok(()) };
    archived.records.iter().try_for_each(|record| archive.append(record)).map_err(failed("write", into))
}

/// Finishes restoring the archive of `group`. Call this on reaching the group's state, which follows its archive in the backup.
/// Returns the archive's last log index, or `None` if the group has no archive.
fn end(archive: Option<(GroupId, Archive)>, group: GroupId) -> Result<Option<u64>, RestoreError> {
    let Some((of, mut archive)) = archive else { return Ok(None) };
    if of != group {
        return Err(unreadable(of, &"the backup has its archive, but not its state"));
    }
    // Erase all retracted messages again. The backup may combine records from several replicas, and one of them may not have
    // erased a message yet.
    archives::repeat_wipes(&mut archive)
        .and_then(|()| archive.sync())
        .map_err(|cause| RestoreError::Archive(name_of(group), cause))?;
    Ok(Some(archive.last().map_or(0, |(index, _)| index)))
}

fn unreadable(group: GroupId, cause: &dyn std::fmt::Display) -> RestoreError {
    BackupError::Damaged { place: name_of(group), reason: cause.to_string() }.into()
}

fn failed(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> RestoreError {
    move |cause| RestoreError::Directory(what, path.to_owned(), cause)
}

/// Whether a restore into `dir` is under way, or was interrupted. A node would take that directory for an empty one.
pub fn is_unfinished(dir: &Path) -> bool {
    dir.join(UNFINISHED).exists() && !identity::directory(dir).exists()
}

/// Refuses a directory that contains data. Removes the leftovers of an interrupted restore.
fn check_empty(dir: &Path) -> Result<(), RestoreError> {
    let entries = match fs::read_dir(dir) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(failed("list", dir))?,
    };
    let names = entries.map(|entry| entry.map(|entry| entry.file_name())).collect::<io::Result<Vec<_>>>();
    let names = names.map_err(failed("list", dir))?;
    let has = |name: &str| names.iter().any(|found| found == name);
    let left: &[&str] = if is_unfinished(dir) { &[UNFINISHED, RAFT, archives::DIR, files::DIR] } else { &[] };
    let is_data = |name: &&std::ffi::OsString| {
        *name != OF_THE_SYSTEM && !left.iter().any(|left| *name == left) && !is_of_a_waiting_node(&dir.join(name))
    };
    if let Some(name) = names.iter().find(is_data) {
        return Err(RestoreError::NotEmpty(dir.to_owned(), name.to_string_lossy().into_owned()));
    }
    for path in left.iter().filter(|name| has(name)).map(|name| dir.join(name)) {
        fs::remove_dir_all(&path).map_err(failed("remove", &path))?;
    }
    Ok(())
}

/// Whether `path` is a socket or an empty archive directory. A node that started but never joined a cluster leaves these behind,
/// and they hold no data.
fn is_of_a_waiting_node(path: &Path) -> bool {
    let is_empty = || fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
    fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket()) || path.ends_with(archives::DIR) && is_empty()
}

/// A guard for the temporary directory in which a restore builds its files. Dropping the guard removes that directory.
struct Unfinished {
    dir: PathBuf,
    was_there: bool,
}

impl Unfinished {
    fn path(&self) -> PathBuf {
        self.dir.join(UNFINISHED)
    }

    /// Moves the restored files into place. Root often runs the restore, while the node runs as another user. So the files first
    /// get the same owner as the data directory.
    fn put_in_place(&self) -> Result<(), RestoreError> {
        let (made, owner) = (self.path(), fs::metadata(&self.dir).map_err(failed("read the metadata of", &self.dir))?);
        // Never make root the owner of the files. Root may own the data directory, as on a Kubernetes volume. But the node then
        // runs as another user, and has access through its Unix group.
        if owner.uid() != 0 && fs::metadata(&made).map_err(failed("read the metadata of", &made))?.uid() != owner.uid() {
            give(&made, owner.uid(), owner.gid()).map_err(failed("change the owner of the files in", &made))?;
        }
        let moved = [archives::DIR, files::DIR]
            .into_iter()
            .filter(|part| made.join(part).exists())
            .try_for_each(|part| fs::rename(made.join(part), self.dir.join(part)))
            .and_then(|()| fs::rename(made.join(RAFT), self.dir.join(RAFT)))
            .and_then(|()| File::open(&self.dir)?.sync_all())
            .and_then(|()| fs::rename(made.join(NODE).join("identity"), self.dir.join("identity")))
            .and_then(|()| File::open(&self.dir)?.sync_all());
        moved.map_err(failed("move the new files to", &self.dir))
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // Ignore a failure: the next restore removes any leftovers.
        let _ = fs::remove_dir_all(self.path());
        if !self.was_there {
            // This restore created the data directory, so remove it if the restore failed. After a success the directory is not
            // empty, and `remove_dir` leaves it.
            let _ = fs::remove_dir(&self.dir);
        }
    }
}

fn give(path: &Path, user: u32, group: u32) -> io::Result<()> {
    if path.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| give(&entry?.path(), user, group))?;
    }
    chown(path, Some(user), Some(group))
}
