//! Reads what is still intact in the directory of a stopped node, even if its log or its state database is corrupt.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::consensus::History;
use crate::data_dir::DataDir;
use crate::log::{self, Log, LogError, LogSettings};
use crate::state::{StateStore, ValueView};
use crate::steps::{Frozen, Pair};
use crate::{GroupId, InspectedEntry, NodeId, OpenError, Sizes, consensus, disk};

/// The maximum total size of the entries that are read from the log at once.
const PIECE_BYTES: usize = 1024 * 1024;

/// The term and index of a replica's last entry. The greater position is more up to date, as in a Raft election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The term in which the entry was written.
    pub term: u64,
    /// The log index of the replica's last entry.
    pub index: u64,
}

/// The data directory of a stopped node, locked by this process.
pub struct Stopped {
    data_dir: DataDir,
    pub(crate) log: Option<Log>,
    pub(crate) state: Option<StateStore>,
    replicas: BTreeMap<GroupId, Stored>,
    histories: BTreeMap<GroupId, History>,
    faults: Vec<String>,
    /// Holds the intact part of a corrupt log. It is the last field, so that the log closes before it is deleted.
    _log_copy: Option<TempDir>,
}

/// The positions of one group's checkpoint and last usable entry.
#[derive(Clone, Copy)]
struct Stored {
    checkpoint: Option<Position>,
    last: Position,
}

impl Stopped {
    /// Opens the directory, and makes the repairs that a starting node would make, such as dropping a torn last write. Unlike a
    /// start, it does not increment the `incarnation` counter stored in the directory.
    ///
    /// # Errors
    /// [`OpenError`], if the directory is in use, was written by a newer version, or is not a data directory.
    pub fn open(dir: &Path) -> Result<Stopped, OpenError> {
        if !dir.is_dir() {
            let source = std::io::ErrorKind::NotFound.into();
            return Err(OpenError::Io { what: "find", path: dir.to_owned(), source });
        }
        let data_dir = DataDir::inspect(dir)?;
        let mut faults = Vec::new();
        let log_settings = disk::log_settings(Sizes::default(), &data_dir);
        let (log, _log_copy) = match Log::open(log_settings.clone()) {
            Ok(log) => (Some(log), None),
            Err(error) => {
                let intact = matches!(error, LogError::Damaged { .. }).then(|| open_intact(log_settings, dir)).flatten();
                let used = if intact.is_some() { "the entries before the damage" } else { "only its checkpoints" };
                faults.push(format!("{error}; using {used}"));
                intact.unzip()
            }
        };

        let state = StateStore::open(dir).map_err(|error| faults.push(format!("{error}; using only its log"))).ok();
        let mut stopped =
            Stopped { data_dir, log, state, replicas: BTreeMap::new(), histories: BTreeMap::new(), faults, _log_copy };
        stopped.find();
        Ok(stopped)
    }

    /// The cluster that the node belonged to.
    pub fn cluster(&self) -> &str {
        &self.data_dir.record.cluster
    }

    /// The node that owned the directory.
    pub fn node(&self) -> NodeId {
        self.data_dir.record.node
    }

    /// Error messages for the operator: one for each part of the data directory that cannot be read.
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    /// The last usable entry of each group. Groups with neither a checkpoint nor a usable log are absent.
    pub fn replicas(&self) -> BTreeMap<GroupId, Position> {
        self.replicas.iter().map(|(group, stored)| (*group, stored.last)).collect()
    }

    /// Returns the index and the key-value pairs of a group's last checkpoint. If there is no checkpoint, returns `None` and no
    /// pairs; the log then has all of the group's entries. Large values are verified, but left to [`Stopped::with_values`].
    ///
    /// # Errors
    /// The checkpoint is corrupt or cannot be read.
    pub fn checkpoint(&self, group: GroupId) -> Result<(Option<u64>, Vec<Pair>), OpenError> {
        let Some(state) = self.state.as_ref().filter(|_| self.has_checkpoint(group)) else { return Ok((None, Vec::new())) };
        let loaded = state.load(group.0).map_err(|error| disk::state_error(self.dir(), error))?;
        Ok(loaded.map_or((None, Vec::new()), |stored| (Some(stored.index), stored.pairs)))
    }

    /// Completes a state that was built on the group's checkpoint: reads the large values that `pairs` leaves empty.
    pub fn with_values(&self, group: GroupId, pairs: Frozen) -> impl Iterator<Item = std::io::Result<Pair>> + use<> {
        let values = self.state.as_ref().map(|state| ValueView::of(state, group.0));
        pairs.map(move |pair| match &values {
            Some(values) => values.complete(pair),
            None => Ok(pair),
        })
    }

    /// The entries after the checkpoint. The last ones may not be committed. The iterator ends after an error.
    pub fn entries(&self, group: GroupId) -> impl Iterator<Item = Result<InspectedEntry, OpenError>> {
        let stored = self.replicas.get(&group).copied();
        let mut next = stored.map(|stored| stored.checkpoint.map_or(0, |checkpoint| checkpoint.index + 1));
        let last = stored.map_or(0, |stored| stored.last.index);
        std::iter::from_fn(move || {
            let from = next.filter(|from| *from <= last)?;
            let read = consensus::entries(self.log.as_ref()?, group.0, from, PIECE_BYTES);
            next = read.as_ref().ok().and_then(|piece| piece.last()).map(|entry| entry.index + 1);
            Some(match read {
                Ok(piece) => piece.into_iter().map(Ok).collect::<Vec<_>>(),
                Err(error) => vec![Err(disk::unreadable(self.dir(), error.to_string()))],
            })
        })
        .flatten()
    }

    /// A log index by which the two directories have applied different entries of `group`. Only their checkpoints count: later
    /// entries may rightly differ, if they were never committed.
    pub fn contradicts(&self, other: &Stopped, group: GroupId) -> Option<u64> {
        let fork = self.histories.get(&group)?.fork_from(other.histories.get(&group)?)?;
        Some(fork.ours.index.max(fork.theirs.index))
    }

    fn has_checkpoint(&self, group: GroupId) -> bool {
        self.replicas.get(&group).is_some_and(|stored| stored.checkpoint.is_some())
    }

    pub(crate) fn dir(&self) -> &PathBuf {
        &self.data_dir.path
    }

    fn find(&mut self) {
        let notes = self.state.as_ref().map(StateStore::notes).unwrap_or_default();
        let logged = self.log.iter().flat_map(Log::groups);
        let groups: std::collections::BTreeSet<u32> =
            logged.chain(notes.keys().copied()).filter(|group| *group < GroupId::RESERVED).collect();
        for group in groups {
            let history = notes.get(&group).and_then(|(_, note)| consensus::decode_history(note.clone()).ok());
            self.histories.insert(GroupId(group), history.unwrap_or_default());

            let note = notes.get(&group).and_then(|(_, note)| consensus::position(note.clone()).ok().flatten());
            let checkpoint = note.map(|(term, index)| Position { term, index });
            if let Some(last) = self.last_after(group, checkpoint).or(checkpoint) {
                self.replicas.insert(GroupId(group), Stored { checkpoint, last });
            }
        }
    }

    /// The position of the log's last entry. Returns `None` if the log conflicts with the checkpoint, or if entries between the
    /// two are missing.
    fn last_after(&self, group: u32, checkpoint: Option<Position>) -> Option<Position> {
        let log = self.log.as_ref()?;
        let extent = log.extent(group);
        let next = checkpoint.map_or(0, |checkpoint| checkpoint.index + 1);
        let last = extent.last.filter(|last| *last >= next && extent.first <= next)?;
        let at =
            |index: u64| consensus::entries(log, group, index, 1).ok()?.first().filter(|entry| entry.index == index).cloned();
        // Compare the checkpoint's term with the log's term at the same index. If they differ, the log's entries from there on
        // were never committed.
        let contradicts = |checkpoint: Position| at(checkpoint.index).is_some_and(|entry| entry.term != checkpoint.term);
        if checkpoint.is_some_and(contradicts) {
            return None;
        }
        at(last).map(|entry| Position { term: entry.term, index: entry.index })
    }
}

/// Opens a copy of the intact part of a corrupt log. The copy stays in `dir`, which no other user can read.
fn open_intact(corrupt: LogSettings, dir: &Path) -> Option<(Log, TempDir)> {
    let copy = TempDir::with_prefix_in("log.intact-", dir).ok()?;
    let log = log::copy_intact(corrupt, copy.path()).and_then(Log::open).ok()?;
    Some((log, copy))
}
