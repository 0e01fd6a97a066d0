//! Durable records of peers. The handshake uses them to detect that a restarted peer has lost data.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use super::hello::{Expected, check};
use super::refusal::Refusal;
use crate::node::held;
use crate::tasks;
use crate::wire::{self, Hello};
use crate::{Later, NodeId};

/// The durable record of one peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Remembered {
    /// The random id of the peer's data directory.
    pub storage: [u8; 16],
    /// How many times the peer has started on its data directory.
    pub incarnation: u64,
    /// The random id that the peer's latest known process generated at startup.
    pub life: [u8; 16],
    /// How far the peer has synced its Raft log, by its own report. The value is a disk frame's sequence number.
    pub synced: u64,
    /// Whether the peer has since come with an old or foreign directory. This only raises an alarm: no handshake depends on it.
    pub refused: bool,
}

impl Remembered {
    pub fn to_wire(&self) -> wire::Peer {
        wire::Peer {
            storage: Bytes::copy_from_slice(&self.storage),
            incarnation: self.incarnation,
            life: Bytes::copy_from_slice(&self.life),
            synced: self.synced,
            refused: self.refused,
        }
    }

    /// `None` if an id has the wrong length.
    pub fn from_wire(record: &wire::Peer) -> Option<Self> {
        Some(Self {
            storage: record.storage.as_ref().try_into().ok()?,
            incarnation: record.incarnation,
            life: record.life.as_ref().try_into().ok()?,
            synced: record.synced,
            refused: record.refused,
        })
    }
}

/// The durable storage for the records of peers.
pub(crate) trait Memory: Send + Sync {
    /// The stored record of a peer, if any.
    fn recall(&self, node: NodeId) -> Option<Remembered>;
    /// Stores a peer's record. The future completes once the record is on disk.
    fn remember(&self, node: NodeId, peer: Remembered) -> Later<'_, ()>;
    /// The sequence number of the last synced disk frame in this node's Raft log.
    fn synced(&self) -> u64;
}

/// The records of all known peers. Their synced log positions are updated in memory first, and stored on disk later.
pub(super) struct Acquaintances {
    memory: Arc<dyn Memory>,
    interval: Duration,
    heard: Mutex<BTreeMap<NodeId, Heard>>,
    /// Held during each write of a record, so that an older record cannot replace a newer one.
    writing: tokio::sync::Mutex<()>,
}

/// How far a peer has reported its log as synced, and when we last stored our record of that peer.
struct Heard {
    synced: u64,
    written: Instant,
    /// Whether a task is already scheduled to write this peer's record to disk.
    due: bool,
}

impl Heard {
    fn written(synced: u64) -> Self {
        Self { synced, written: Instant::now(), due: false }
    }

    /// Notes that a write of the peer's record has begun. Clears `due`, so the peer's next higher `synced` schedules a new write.
    fn begin_write(&mut self) {
        *self = Self::written(self.synced);
    }
}

impl Acquaintances {
    pub fn new(memory: Arc<dyn Memory>, interval: Duration) -> Self {
        Self { memory, interval, heard: Mutex::default(), writing: tokio::sync::Mutex::default() }
    }

    /// The sequence number of the last synced disk frame in this node's Raft log.
    pub fn synced(&self) -> u64 {
        self.memory.synced()
    }

    /// Checks a peer's `Hello`. If it is accepted, stores the peer's record before returning. Call this only after the peer has
    /// checked itself against the old record, which may be the only evidence of a rollback.
    pub async fn admit(&self, hello: &Hello, mut expected: Expected<'_>) -> Result<Remembered, Refusal> {
        let node = NodeId(hello.node);
        let writing = self.writing.lock().await;
        expected.remembered = self.recall(node);
        let now = check(hello, &expected)?;
        if expected.remembered.as_ref() == Some(&now) {
            held(&self.heard).entry(node).or_insert_with(|| Heard::written(now.synced));
        } else {
            self.write(node, now.clone()).await;
        }
        drop(writing);
        Ok(now)
    }

    /// Notes that a peer came with an old or foreign directory. The note is durable, because that peer does not call again.
    pub async fn mark_refused(&self, node: NodeId) {
        let _writing = self.writing.lock().await;
        if let Some(before) = self.recall(node).filter(|before| !before.refused) {
            self.write(node, Remembered { refused: true, ..before }).await;
        }
    }

    /// Records how far a peer has synced its log. Handshakes use the new value at once, and it is written to disk within
    /// `remember_interval`.
    pub fn observe(self: &Arc<Self>, node: NodeId, synced: u64) {
        let Some(written) = self.raise(node, synced) else { return };
        let all = self.clone();
        tasks::spawn(async move {
            tokio::time::sleep_until(written + all.interval).await;
            let _writing = all.writing.lock().await;
            if let Some(now) = all.recall(node) {
                all.write(node, now).await;
            }
        });
    }

    /// Raises a peer's `synced` in memory. `Some` tells the caller to schedule a disk write, and holds the time of the previous
    /// write. `None` means that nothing changed or a write is already scheduled.
    fn raise(&self, node: NodeId, synced: u64) -> Option<Instant> {
        let mut heard = held(&self.heard);
        // Ignore peers that have not passed a handshake.
        let entry = heard.get_mut(&node)?;
        if synced <= entry.synced {
            return None;
        }
        entry.synced = synced;
        (!std::mem::replace(&mut entry.due, true)).then_some(entry.written)
    }

    /// The record of a peer. It never pairs one start with the frame of a later start, which would look like a rollback. So this
    /// reads `heard` before the stored record, and `write` changes them in the opposite order.
    pub fn recall(&self, node: NodeId) -> Option<Remembered> {
        let heard = held(&self.heard).get(&node).map_or(0, |heard| heard.synced);
        let stored = self.memory.recall(node)?;
        Some(Remembered { synced: stored.synced.max(heard), ..stored })
    }

    async fn write(&self, node: NodeId, now: Remembered) {
        let synced = now.synced;
        held(&self.heard).entry(node).or_insert_with(|| Heard::written(0)).begin_write();
        self.memory.remember(node, now).await;
        held(&self.heard).entry(node).and_modify(|heard| heard.synced = heard.synced.max(synced));
    }
}
