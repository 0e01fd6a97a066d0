//! Receives and installs the snapshots that leaders send. The shards take turns, so that one check of the free space holds for
//! the whole install. Meta does not wait for them, because a node cannot start without it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::network::META;
use super::replica::Replica;
use super::snapshot::Snapshot;
use super::snapshot_turn::{SnapshotTurn, TurnGuard, Wait};
use super::types::{RaftSnapshot, Vote};
use super::{codec, fork};
use crate::directory::{FREE_MIN, Volume};
use crate::log::Log;
use crate::node::{blocking, held};
use crate::snapshot_progress::IncomingProgress;
use crate::state::Incoming;
use crate::tasks;
use crate::wire::{SnapshotChunk, SnapshotReply};

/// A snapshot needs this many times its size: once for the file, and twice for its records in the state store.
const SPACE_FACTOR: u64 = 3;

/// How long a call waits for its chunk to be stored or installed. The work then goes on, and the leader polls for the result.
/// It is just below the timeout of the call.
const REPLY_MAX: Duration = Duration::from_secs(50);

/// A refused snapshot is forgotten if its leader has not offered it again for this long.
const REFUSAL_MAX: Duration = Duration::from_secs(60);

/// The disk space that this node lacks for the snapshots that it has refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotShortage {
    /// The number of groups whose snapshot does not fit.
    pub groups: usize,
    /// The free bytes that the largest of them needs, including the disk reserve.
    pub needed_bytes: u64,
}

struct Refusal {
    at: Instant,
    needed_bytes: u64,
}

pub(crate) struct SnapshotReceiver {
    /// The data directory, below which incoming snapshots are written.
    dir: PathBuf,
    log: Log,
    meta_turn: SnapshotTurn,
    shard_turn: SnapshotTurn,
    refusals: Mutex<BTreeMap<u32, Refusal>>,
    pub progress: IncomingProgress,
}

impl SnapshotReceiver {
    pub fn new(dir: PathBuf, log: Log) -> Arc<Self> {
        Arc::new(Self {
            dir,
            log,
            meta_turn: SnapshotTurn::default(),
            shard_turn: SnapshotTurn::default(),
            refusals: Mutex::default(),
            progress: IncomingProgress::default(),
        })
    }

    pub fn shortage(&self) -> Option<SnapshotShortage> {
        let mut refusals = held(&self.refusals);
        refusals.retain(|_, refusal| refusal.at.elapsed() < REFUSAL_MAX);

        let needed_bytes = refusals.values().map(|refusal| refusal.needed_bytes).max()?;
        Some(SnapshotShortage { groups: refusals.len(), needed_bytes })
    }

    /// Stores one chunk of a leader's snapshot. After the last chunk, installs the snapshot.
    pub async fn receive(self: Arc<Self>, replica: Arc<Replica>, vote: Vote, chunk: SnapshotChunk) -> SnapshotReply {
        let ours = replica.vote();
        if ours > vote {
            return outvoted(ours);
        }
        if chunk.name.is_empty() {
            return failed("the snapshot has no name".to_owned());
        }
        if held(&replica.installed).as_ref() == Some(&chunk.name) {
            return installed(chunk.size);
        }

        let turn = if chunk.group == META { &self.meta_turn } else { &self.shard_turn };
        let guard = match turn.acquire(&chunk, Instant::now()) {
            Ok(guard) => guard,
            Err(wait) => return waiting(wait),
        };

        // The task keeps the turn until its work ends, even if the leader gives up the call.
        let task = tasks::spawn(async move { self.store(&replica, vote, chunk, guard).await });
        match tokio::time::timeout(REPLY_MAX, task).await {
            Ok(Ok(stored)) => stored.unwrap_or_else(failed),
            Ok(Err(panic)) => failed(panic.to_string()),
            Err(_) => waiting(Wait::Installing),
        }
    }

    async fn store(
        self: Arc<Self>,
        replica: &Replica,
        vote: Vote,
        chunk: SnapshotChunk,
        guard: TurnGuard,
    ) -> Result<SnapshotReply, String> {
        let name = chunk.name.clone();
        let size = chunk.size;
        let receiver = self.clone();
        let incoming = blocking(move || receiver.write(&chunk)).await?;

        let progress = self.progress.count_from(replica.group, incoming.received());
        if incoming.received() < size {
            guard.keep_turn(Instant::now());
            return Ok(SnapshotReply { received: incoming.received(), ..Default::default() });
        }

        let file = blocking(move || incoming.finish(&progress)).await?;
        let history = codec::decode_history(file.note.clone()).map_err(|error| error.to_string())?;
        fork::check_snapshot(replica, vote, &history)?;

        let meta = codec::decode_applied(file.note.clone()).map_err(|error| error.to_string())?;
        let snapshot = RaftSnapshot { meta, snapshot: Snapshot::Received(file) };
        let response = replica.raft.install_full_snapshot(vote, snapshot).await.map_err(|fatal| fatal.to_string())?;
        self.progress.end(replica.group);
        if response.vote > vote {
            return Ok(outvoted(response.vote));
        }

        *held(&replica.installed) = Some(name);
        Ok(installed(size))
    }

    /// Appends a chunk to its file. Checks the free space each time, because the archives and the log grow meanwhile.
    fn write(&self, chunk: &SnapshotChunk) -> Result<Incoming, String> {
        let mut incoming = Incoming::open(&self.dir, chunk.group, &chunk.name, chunk.size).map_err(|error| error.to_string())?;
        if let Err(reason) = self.check_space(chunk, incoming.received()) {
            incoming.discard();
            return Err(reason);
        }

        incoming.write(chunk.offset, &chunk.bytes).map_err(|error| error.to_string())?;
        Ok(incoming)
    }

    fn check_space(&self, chunk: &SnapshotChunk, received: u64) -> Result<(), String> {
        // Meta may use the reserve: the commands that free space reach this node through it.
        let reserve = if chunk.group == META { 0 } else { self.log.reserve() };
        let needed_bytes = reserve.max(FREE_MIN).saturating_add(chunk.size.saturating_mul(SPACE_FACTOR));
        let free = Volume::free_at(&self.dir).saturating_add(received);
        if free >= needed_bytes {
            held(&self.refusals).remove(&chunk.group);
            return Ok(());
        }

        let reason = format!("the snapshot needs {needed_bytes} free bytes, but the disk has {free}; enlarge it, or free space");
        let earlier = held(&self.refusals).insert(chunk.group, Refusal { at: Instant::now(), needed_bytes });
        if earlier.is_none() {
            tracing::warn!(group = chunk.group, "refused a snapshot: {reason}");
        }
        Err(reason)
    }
}

fn outvoted(ours: Vote) -> SnapshotReply {
    SnapshotReply { higher: Some(codec::write_vote(&ours)), ..Default::default() }
}

fn installed(size: u64) -> SnapshotReply {
    SnapshotReply { received: size, installed: true, ..Default::default() }
}

fn failed(reason: String) -> SnapshotReply {
    SnapshotReply { failed: reason, ..Default::default() }
}

fn waiting(wait: Wait) -> SnapshotReply {
    match wait {
        Wait::Busy => SnapshotReply { busy: true, ..failed("the node is receiving another snapshot".to_owned()) },
        Wait::Installing => SnapshotReply { installing: true, ..failed("the node is installing this snapshot".to_owned()) },
    }
}
