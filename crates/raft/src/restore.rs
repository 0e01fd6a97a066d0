//! Builds a data directory from a backup of another cluster. Each Raft group starts from its saved state, with this node as its
//! only voter.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::data_dir::DataDir;
use crate::log::Log;
use crate::state::{StateError, StateStore};
use crate::steps::Pair;
use crate::{GroupId, NodeId, OpenError, Sizes, consensus, disk, fatal};

/// A data directory that a restore is filling. The directory and its parent are kept only if [`Restoring::finish`] succeeds.
/// Otherwise they are removed, even when a disk failure ends the process.
pub struct Restoring {
    around: PathBuf,
    data_dir: DataDir,
    log: Log,
    state: StateStore,
    /// For each group, the index of the last entry that its restored state includes.
    groups: BTreeMap<GroupId, u64>,
    is_finished: bool,
}

impl Restoring {
    /// Creates the directory `name` inside the directory `around`. The caller must ensure that neither exists.
    ///
    /// # Errors
    /// [`OpenError`]. Both directories are then removed.
    pub fn begin(around: &Path, name: &str) -> Result<Restoring, OpenError> {
        fatal::set_unfinished(Some(around.to_owned()));
        let dir = &around.join(name);
        let data_dir = DataDir::begin(dir).inspect_err(|_| remove(around))?;
        let opened = || -> Result<(Log, StateStore), OpenError> {
            let log = Log::create(disk::log_settings(Sizes::default(), &data_dir)).map_err(|error| disk::log_error(error, ""))?;
            Ok((log, StateStore::open(dir).map_err(|error| disk::state_error(dir, error))?))
        };
        let (log, state) = opened().inspect_err(|_| remove(around))?;
        Ok(Restoring { around: around.to_owned(), data_dir, log, state, groups: BTreeMap::new(), is_finished: false })
    }

    /// Stores the state of a group. The group's log will continue after `index`.
    ///
    /// # Errors
    /// The first error in `pairs`, or a storage error. The caller must then drop this [`Restoring`].
    pub fn put<E: From<OpenError>>(
        &mut self,
        group: GroupId,
        index: u64,
        pairs: impl Iterator<Item = Result<Pair, E>>,
    ) -> Result<(), E> {
        let mut failed = None;
        let pairs = pairs.map(|pair| {
            pair.map_err(|error| {
                failed = Some(error);
                StateError::Closed
            })
        });
        // Leave the checkpoint's metadata empty for now. It contains the node id, which is not known until `finish`.
        let put = self.state.replace(group.0, index, bytes::Bytes::new(), pairs);
        failed.map_or(Ok(()), Err)?;
        put.map_err(|error| disk::state_error(&self.data_dir.path, error))?;
        self.groups.insert(group, index);
        Ok(())
    }

    /// Assigns the directory to a node, and syncs everything to disk.
    ///
    /// # Errors
    /// [`OpenError`]. The directory is then removed.
    pub fn finish(mut self, cluster: &str, node: NodeId) -> Result<(), OpenError> {
        let dir = self.data_dir.path.clone();
        for (group, index) in &self.groups {
            let beginning = consensus::beginning_at(*index);
            let note = consensus::alone_at(beginning.clone(), node);
            let note = note.map_err(|error| disk::unreadable(&dir, error.to_string()))?;
            let saved = self.state.save(group.0, *index, note, Vec::new(), Box::new(|_| {}));
            saved.map_err(|error| disk::state_error(&dir, error))?;
            self.log.purge(group.0, *index, beginning, None).map_err(|error| disk::log_error(error, ""))?;
        }
        self.state.clone().close();
        self.log.close();
        self.data_dir.give_to(cluster, node)?;
        self.is_finished = true;
        Ok(())
    }
}

impl Drop for Restoring {
    fn drop(&mut self) {
        if self.is_finished {
            fatal::set_unfinished(None);
            return;
        }
        self.state.clone().close();
        self.log.close();
        remove(&self.around);
    }
}

fn remove(around: &Path) {
    // A failed removal is harmless: the leftover directory has no identity file, so no node can start on it.
    let _ = std::fs::remove_dir_all(around);
    fatal::set_unfinished(None);
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::net::TcpListener;

    use super::*;
    use crate::transport::tests::{authority::TrialCa, settings};
    use crate::{Leader, RaftNode, Step, Stopped};

    const GROUP: GroupId = GroupId(5);
    const NODE: NodeId = NodeId(9);

    fn pairs() -> Vec<Pair> {
        (0..3_u8).map(|n| (Bytes::from(vec![n]), Bytes::from(vec![n; 9]))).collect()
    }

    fn made(around: &Path) -> Restoring {
        let mut restoring = Restoring::begin(around, "raft").unwrap();
        restoring.put::<OpenError>(GROUP, 700, pairs().into_iter().map(Ok)).unwrap();
        restoring
    }

    #[tokio::test]
    async fn a_group_goes_on_from_its_state_with_one_voter() {
        let root = tempfile::tempdir().unwrap();
        let around = root.path().join("around");
        made(&around).finish("new", NODE).unwrap();
        let stopped = Stopped::open(&around.join("raft")).unwrap();
        assert_eq!(stopped.replicas()[&GROUP].index, 700);
        assert_eq!((stopped.cluster(), stopped.faults().len()), ("new", 0));
        drop(stopped);
        for (start, first) in [(1, 701), (2, 703)] {
            let settings = settings(&around.join("raft"), TrialCa::new().identity("new", NODE));
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let node = RaftNode::open(settings, listener, Default::default()).await.unwrap();
            assert_eq!(node.0.disk.life.incarnation, start);
            let (group, mut applied) = node.start(GROUP).await.unwrap();
            let Some(Step::State { index: Some(700), pairs: mut found }) = applied.next().await else { panic!("no state") };
            found.sort();
            assert_eq!(found, pairs());
            let mut leader = group.leader();
            let leadership = loop {
                if let Leader::Us(leadership) = leader.changed().await.unwrap() {
                    break leadership;
                }
            };
            let index = group.propose(leadership, Bytes::from_static(b"next")).await.unwrap();
            assert_eq!(index, first + 1, "a leader's own entry comes first");
            node.shutdown().await;
        }
    }

    #[test]
    fn what_is_not_finished_is_removed() {
        let root = tempfile::tempdir().unwrap();
        let around = root.path().join("around");
        drop(made(&around));
        assert!(!around.exists());
        let mut restoring = made(&around);
        let cut = std::iter::once(Err(OpenError::Transport("cut".to_owned())));
        let put = restoring.put(GroupId(6), 1, pairs().into_iter().map(Ok).chain(cut));
        assert_eq!(put.unwrap_err().to_string(), "cut");
        drop(restoring);
        assert!(!around.exists());
    }
}
