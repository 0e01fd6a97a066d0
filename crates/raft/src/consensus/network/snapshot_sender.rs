//! Sends a snapshot to a replica that lacks purged entries.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::RPCError;
use openraft::network::RPCTypes;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{sleep, timeout};

use super::{CHUNK_BYTES, DELIVERY_MAX, Link, META, limited};
use crate::NodeId;
use crate::consensus::codec;
use crate::consensus::snapshot::Outgoing;
use crate::consensus::types::{Types, Vote};
use crate::node::{blocking, held};
use crate::state::SnapshotFile;
use crate::wire::{SnapshotChunk, SnapshotReply};

/// The pause before a leader asks again a peer that is absent, busy or installing.
const POLL_PAUSE: Duration = Duration::from_millis(100);

/// The pause before a leader repeats an offer that the peer has refused.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);

/// After this time, a leader offers a new snapshot instead. It may be smaller.
const REFUSAL_WAIT_MAX: Duration = Duration::from_secs(300);

enum Transfer {
    /// The peer has installed the snapshot, or knows a newer leader. This is its vote.
    Ended(Vote),
    Refused {
        offer: SnapshotChunk,
        why: String,
    },
}

/// Queues the shards' snapshots for each peer. The peer takes one at a time, so further files would only fill this node's disk.
#[derive(Clone, Default)]
pub(crate) struct SnapshotQueues(Arc<Mutex<BTreeMap<NodeId, Arc<tokio::sync::Mutex<()>>>>>);

impl SnapshotQueues {
    async fn wait_for_turn(&self, peer: NodeId) -> OwnedMutexGuard<()> {
        let queue = held(&self.0).entry(peer).or_default().clone();
        queue.lock_owned().await
    }
}

impl Link {
    /// Returns the peer's vote, once the peer has installed the snapshot or knows a newer leader.
    pub(super) async fn send_snapshot(&self, vote: Vote, outgoing: Outgoing) -> Result<Vote, RPCError<Types>> {
        if !self.peer_runs_group(vote).await {
            // The peer may be away for days. openraft retries with a new snapshot after the error.
            drop(outgoing);
            while !self.peer_runs_group(vote).await {
                sleep(POLL_PAUSE).await;
            }
            return Err(self.unreachable("the peer was absent when the snapshot was made").into());
        }

        match self.send_in_turn(vote, outgoing).await? {
            Transfer::Ended(peer_vote) => Ok(peer_vote),
            Transfer::Refused { offer, why } => {
                let _ = timeout(REFUSAL_WAIT_MAX, self.await_acceptance(offer)).await;
                Err(self.unreachable(&why).into())
            }
        }
    }

    /// Keeps the file only if the transfer breaks off. A peer without space refuses the snapshots of all its shards, and their
    /// files would fill this disk too.
    async fn send_in_turn(&self, vote: Vote, outgoing: Outgoing) -> Result<Transfer, RPCError<Types>> {
        let _sending = self.network.outgoing.sending();
        let _turn = match self.network.group {
            META => None,
            _ => Some(self.network.snapshot_queues.wait_for_turn(self.target).await),
        };

        let file = outgoing.file().await.ok_or_else(|| self.unreachable("could not write the snapshot"))?;
        let transfer = self.send_file(vote, &file).await?;
        self.network.outgoing.clear();
        Ok(transfer)
    }

    /// Repeats a refused offer, which needs no file, until the peer answers otherwise.
    async fn await_acceptance(&self, offer: SnapshotChunk) {
        loop {
            sleep(REFUSAL_PAUSE).await;
            let is_refused = self.send_chunk(offer.clone()).await.is_ok_and(|reply| !reply.failed.is_empty());
            if !is_refused {
                return;
            }
        }
    }

    async fn peer_runs_group(&self, vote: Vote) -> bool {
        self.send_chunk(self.empty_chunk(vote)).await.is_ok_and(|reply| !reply.unknown_group)
    }

    /// Sends a file in chunks, starting at the offset that the peer has reached.
    async fn send_file(&self, vote: Vote, file: &SnapshotFile) -> Result<Transfer, RPCError<Types>> {
        // A chunk without data asks for the offset: the peer may have data from an interrupted transfer.
        let poll = SnapshotChunk { name: file.name().to_owned(), size: file.size, ..self.empty_chunk(vote) };
        let mut chunk = poll.clone();
        loop {
            let reply = self.send_chunk(chunk).await?;
            if reply.busy || reply.installing {
                sleep(POLL_PAUSE).await;
                chunk = poll.clone();
                continue;
            }

            if reply.unknown_group {
                return Err(self.unreachable("the peer does not run this group").into());
            }
            if !reply.failed.is_empty() {
                self.note_if_forked(&reply.failed).await;
                return Ok(Transfer::Refused { offer: poll, why: reply.failed });
            }
            if let Some(higher) = &reply.higher {
                let higher = codec::read_vote(Some(higher));
                return higher.map(Transfer::Ended).map_err(|malformed| self.unreachable(&malformed.to_string()).into());
            }
            if reply.installed {
                return Ok(Transfer::Ended(vote));
            }

            let bytes = self.read_chunk(file.clone(), reply.received).await?;
            chunk = SnapshotChunk { offset: reply.received, bytes, ..poll.clone() };
        }
    }

    fn empty_chunk(&self, vote: Vote) -> SnapshotChunk {
        SnapshotChunk { group: self.network.group, vote: Some(codec::write_vote(&vote)), ..Default::default() }
    }

    async fn read_chunk(&self, file: SnapshotFile, offset: u64) -> Result<Bytes, RPCError<Types>> {
        let read = blocking(move || file.chunk(offset, CHUNK_BYTES)).await;
        read.map_err(|error| self.unreachable(&format!("could not read the snapshot to send: {error}")).into())
    }

    async fn send_chunk(&self, chunk: SnapshotChunk) -> Result<SnapshotReply, RPCError<Types>> {
        self.check_not_released()?;

        let _turn = self.network.transport.turn(self.target, chunk.bytes.len()).await;
        let request = limited(chunk, DELIVERY_MAX);
        self.call(RPCTypes::InstallSnapshot, DELIVERY_MAX, |mut client| async move { client.send_snapshot(request).await }).await
    }
}
