//! Implements openraft's log storage for one group, on the node's shared log.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
use futures_util::{Stream, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};

use super::codec;
use super::types::{Entry, LogId, Payload, Proposal, Types, Vote};
use crate::log::{Log, sync_signal};
use crate::{GroupId, InspectedEntry, NodeId};

/// The key under which the shared log stores a group's vote.
const VOTE: u64 = 1;

/// The reserved group id under which the log keeps the votes of deleted replicas (see `forget`). Such a replica may rejoin its
/// group, and must not vote twice in a term.
const FORGOTTEN: u32 = GroupId::RESERVED + 1;

/// The reserved group id under which the log keeps the last log id of each deleted replica (see `forget`).
///
/// This node may rejoin the group with an empty log. A peer with an outdated membership may then ask for its vote. The kept log
/// id lets this node refuse candidates that are behind the deleted replica.
const FORGOTTEN_LAST: u32 = GroupId::RESERVED + 2;

/// The reserved group id under which the log notes the peers that have another history. The key is the peer's id, and the value is
/// the first group that showed it.
const FORKED: u32 = GroupId::RESERVED + 3;

/// The reserved group id under which the log keeps the marks of `expiry`.
pub(super) const EXPIRY: u32 = GroupId::RESERVED + 4;

/// The maximum bytes of entries in one message to a peer. It leaves room for overhead below the gRPC message limit.
const MESSAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The maximum bytes of entries read at once for applying. It bounds the memory of a group that catches up.
const APPLY_BYTES_MAX: usize = 1024 * 1024;

/// The log and vote of one group.
#[derive(Clone)]
pub(crate) struct GroupLog {
    log: Log,
    group: u32,
}

impl GroupLog {
    pub fn new(log: Log, group: u32) -> Self {
        Self { log, group }
    }

    /// Deletes the group's log, but keeps its vote and last log id. Deletes nothing if the last log id cannot be read.
    pub async fn forget(&self) -> io::Result<()> {
        if let Some(vote) = self.log.slot(self.group, VOTE) {
            self.set(FORGOTTEN, u64::from(self.group), vote).await;
        }
        // The replica may have been deleted before, and may not have caught up since it rejoined. The log id saved by that
        // deletion is then the higher one, so keep it.
        if let Some(last) = self.last()?.max(self.forgotten_last()?) {
            self.set(FORGOTTEN_LAST, u64::from(self.group), codec::encode_log_id(&last)).await;
        }
        let (done, synced) = sync_signal();
        self.log.forget(self.group, done);
        let _ = synced.await;
        Ok(())
    }

    /// If this node once deleted its replica of the group, returns the last log id of that replica.
    pub fn forgotten_last(&self) -> io::Result<Option<LogId>> {
        Ok(self.log.slot(FORGOTTEN_LAST, u64::from(self.group)).map(codec::decode_log_id).transpose()?)
    }

    /// The last log id, even if that entry is purged.
    fn last(&self) -> io::Result<Option<LogId>> {
        match self.log.extent(self.group).last {
            Some(last) => Ok(self.read(last, last + 1, usize::MAX)?.pop().map(|entry| entry.log_id)),
            None => self.purged(),
        }
    }

    /// Drops the entries from index `from` on. Waits until that is on disk, as the next append or snapshot may rely on it.
    async fn truncate(&self, from: u64) -> io::Result<()> {
        let (done, synced) = sync_signal();
        self.log.truncate(self.group, from, done).map_err(io::Error::other)?;
        synced.await.map_err(|_| io::Error::other("the log has been closed"))
    }

    /// Waits until all earlier writes to the log are on disk.
    pub async fn on_disk(&self) -> io::Result<()> {
        self.truncate(u64::MAX).await
    }

    /// Empties the group's log if it conflicts with `state`, the id of the last applied entry. The log conflicts if it has a
    /// different entry at that index.
    ///
    /// Nothing is lost. The entries before the conflict are already applied, and the others were never committed.
    pub async fn agree_with(&self, state: &LogId) -> io::Result<()> {
        let extent = self.log.extent(self.group);
        if extent.last.is_none_or(|last| last < state.index) || state.index < extent.first {
            return Ok(());
        }
        let there = self.read(state.index, state.index + 1, usize::MAX)?.pop();
        if there.is_some_and(|entry| entry.log_id == *state) { Ok(()) } else { self.truncate(extent.first).await }
    }

    /// Notes that `peer` has another history. The note is durable, because that peer exits.
    pub async fn note_fork(&self, peer: NodeId) {
        if !has_forked(&self.log, peer) {
            self.set(FORKED, peer.0, Bytes::copy_from_slice(&self.group.to_be_bytes())).await;
        }
    }

    pub fn has_voted(&self) -> bool {
        self.log.slot(self.group, VOTE).is_some()
    }

    /// Restores the group's vote if it has none. The vote comes from an earlier replica on this node: `forget` saved it when
    /// deleting that replica.
    pub async fn remember(&self) {
        if let (None, Some(vote)) = (self.log.slot(self.group, VOTE), self.log.slot(FORGOTTEN, u64::from(self.group))) {
            self.set(self.group, VOTE, vote).await;
        }
    }

    /// Stores `value` under the key `slot`, and waits until it is on disk. Returns false if the log is closed.
    async fn set(&self, group: u32, slot: u64, value: Bytes) -> bool {
        let (done, synced) = sync_signal();
        self.log.room().await;
        self.log.set(group, slot, value, done).is_ok() && synced.await.is_ok()
    }

    /// The log id of the last purged entry.
    pub fn purged(&self) -> io::Result<Option<LogId>> {
        let note = self.log.extent(self.group).purged.map(|(_, note)| note);
        Ok(note.map(codec::decode_log_id).transpose()?)
    }

    fn read(&self, from: u64, to: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let entries = self.log.read(self.group, from..to, bytes_max).map_err(io::Error::other)?;
        entries.into_iter().map(|(_, bytes)| codec::decode_entry(bytes).map_err(Into::into)).collect()
    }
}

pub(crate) fn has_forked(log: &Log, peer: NodeId) -> bool {
    log.slot(FORKED, peer.0).is_some()
}

/// Reads a group's entries from index `from` on, for inspection. Stops at `bytes_max`, but never omits the first entry.
pub(crate) fn entries(log: &Log, group: u32, from: u64, bytes_max: usize) -> io::Result<Vec<InspectedEntry>> {
    let entries = GroupLog::new(log.clone(), group).read(from, u64::MAX, bytes_max)?;
    let inspected = entries.into_iter().map(|entry| InspectedEntry {
        index: entry.log_id.index,
        term: entry.log_id.leader_id.term,
        proposal: match entry.payload {
            Payload::Normal(Proposal(bytes)) => Some(bytes),
            Payload::Blank | Payload::Membership(_) => None,
        },
    });
    Ok(inspected.collect())
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(to) => *to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

impl RaftLogReader<Types> for GroupLog {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (from, to) = bounds(&range);
        self.read(from, to, usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, from: u64, to: u64) -> io::Result<Vec<Entry>> {
        self.read(from, to, MESSAGE_BYTES_MAX)
    }

    async fn entries_stream<R>(&mut self, range: R) -> impl Stream<Item = io::Result<Entry>> + Send
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (from, to) = bounds(&range);
        let log = self.clone();
        let pieces = stream::unfold(Some(from), move |from| {
            let log = log.clone();
            async move {
                let from = from.filter(|from| *from < to)?;
                match log.read(from, to, APPLY_BYTES_MAX) {
                    Ok(entries) if entries.is_empty() => None,
                    Ok(entries) if entries[0].log_id.index != from => {
                        let gap =
                            format!("entry {from} is no longer in the log, which continues at entry {}", entries[0].log_id.index);
                        Some((vec![Err(io::Error::new(io::ErrorKind::NotFound, gap))], None))
                    }
                    Ok(entries) => {
                        let next = from + entries.len() as u64;
                        Some((entries.into_iter().map(Ok).collect::<Vec<_>>(), Some(next)))
                    }
                    Err(error) => Some((vec![Err(error)], None)),
                }
            }
        });
        Box::pin(futures_util::StreamExt::flat_map(pieces, stream::iter))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.log.slot(self.group, VOTE).map(codec::decode_vote).transpose()?)
    }
}

impl RaftLogStorage<Types> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState { last_purged_log_id: self.purged()?, last_log_id: self.last()? })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let synced = self.set(self.group, VOTE, codec::encode_vote(vote)).await;
        if synced { Ok(()) } else { Err(io::Error::other("the log has been closed")) }
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries = entries.into_iter().map(|entry| (entry.log_id.index, codec::encode_entry(&entry))).collect();
        self.log.room().await;
        // The callback always reports success, because a disk failure ends the process.
        let done = Box::new(move || flushed.io_completed(Ok(())));
        self.log.append(self.group, entries, Some(done)).map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.truncate(last.map_or(0, |last| last.index + 1)).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.log.purge(self.group, upto.index, codec::encode_log_id(&upto), None).map_err(io::Error::other)
    }
}
