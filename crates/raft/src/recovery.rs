//! Fetches a group's state from a peer after this replica has lost its own. The replica cannot rebuild the state from its log,
//! because the oldest entries are purged.

use std::path::Path;
use std::time::Duration;

use tonic::Request;

use crate::consensus::{CHUNK_BYTES, DELIVERY_MAX};
use crate::node::blocking;
use crate::snapshot_progress::IncomingProgress;
use crate::stall::ProgressCounter;
use crate::state::{Incoming, SnapshotFile};
use crate::transport::Transport;
use crate::{GroupId, NodeId, wire};

/// The pause before a replica asks all peers again, if none of them could supply a snapshot.
const ROUND: Duration = Duration::from_millis(500);

/// A replica asks all peers for its lost state, in rounds. It gives up if no peer runs the group for this many rounds in a row.
/// That leaves the peers half a minute to start.
const STRANGE_ROUNDS_MAX: u32 = 60;

/// In place of a snapshot's name, this asks a peer how far it is with writing.
pub(crate) const PROGRESS: &str = "progress";

pub(crate) const STALLED: &str = "it makes no progress with its snapshot; check its disk";

/// The error with which a peer answers if it does not run the group.
pub(crate) const NOT_HERE: &str = "this node does not run the group";

/// Asks the peers in turn for a snapshot that includes the entry `at_least`. Returns `None` if no peer runs the group.
///
/// Any peer's snapshot will do, since it holds only committed entries. There is no timeout, because this replica cannot run
/// without a state.
pub(crate) async fn fetch(
    transport: &Transport,
    dir: &Path,
    group: GroupId,
    at_least: u64,
    progress: &IncomingProgress,
) -> Option<SnapshotFile> {
    let (mut rounds, mut strange) = (0_u32, 0);
    while strange < STRANGE_ROUNDS_MAX {
        let mut all_strange = true;
        let mut failures = Vec::new();
        for node in transport.peers().into_keys() {
            match fetch_from(transport, dir, group, node, Some(at_least), &progress.count_from(group, 0)).await {
                Ok(file) if file.index >= at_least => return Some(file),
                Ok(file) => {
                    all_strange = false;
                    tracing::info!(%group, %node, index = file.index, at_least, "this peer's snapshot is too old");
                }
                Err(reason) => {
                    all_strange &= reason == NOT_HERE;
                    tracing::debug!(%group, %node, reason, "could not fetch a snapshot from this peer");
                    failures.push(format!("node {node}: {reason}"));
                }
            }
        }
        if rounds.is_multiple_of(20) {
            tracing::warn!(%group, at_least, ?failures, "this group's local state is lost; waiting for a peer that has it");
        }
        rounds += 1;
        strange = if all_strange { strange + 1 } else { 0 };
        tokio::time::sleep(ROUND).await;
    }
    None
}

/// Asks `node` for a snapshot that includes the log entry `at_least`. If `at_least` is `None`, the snapshot includes every entry
/// acknowledged before this call.
pub(crate) async fn fetch_from(
    transport: &Transport,
    dir: &Path,
    group: GroupId,
    node: NodeId,
    at_least: Option<u64>,
    progress: &ProgressCounter,
) -> Result<SnapshotFile, String> {
    let acknowledged = at_least.is_none();
    let mut client = transport.client(node).ok_or("no longer a peer")?;
    let mut incoming: Option<(String, Incoming)> = None;
    loop {
        let (name, offset) = incoming.as_ref().map_or((String::new(), 0), |(name, incoming)| (name.clone(), incoming.received()));
        let mut request =
            Request::new(wire::FetchRequest { group: group.0, name, offset, at_least: at_least.unwrap_or(0), acknowledged });
        let reply = if incoming.is_none() {
            // The peer writes the whole file before it answers. This call takes no turn, because appends need them meanwhile.
            // If the peer dies or freezes, the connection fails.
            tokio::select! {
                reply = client.fetch_snapshot(request) => reply,
                () = progress.follow_until_stalled(|| written_by(transport, group, node)) => return Err(STALLED.to_owned()),
            }
        } else {
            request.set_timeout(DELIVERY_MAX);
            let _turn = transport.turn(node, CHUNK_BYTES).await;
            tokio::time::timeout(DELIVERY_MAX, client.fetch_snapshot(request)).await.map_err(|_| "no response")?
        };

        let reply = reply.map_err(|status| status.to_string())?.into_inner();
        if !reply.failed.is_empty() {
            return Err(reply.failed);
        }
        let (name, mut part) = match incoming.take() {
            Some(begun) => begun,
            None => {
                (reply.name.clone(), Incoming::begin(dir, group.0, &reply.name, reply.size).map_err(|error| error.to_string())?)
            }
        };
        let (bytes, size) = (reply.bytes, reply.size);
        let before = part.received();
        let (part, received) = blocking(move || part.write(offset, &bytes).map(|received| (part, received))).await?;
        if received >= size {
            let progress = progress.clone();
            return blocking(move || part.finish(&progress)).await;
        }
        if received == before && offset == before {
            return Err("the peer sent no data".to_owned());
        }
        progress.advance();
        incoming = Some((name, part));
    }
}

/// How many pairs `node` has written to snapshots of the group; 0 if it does not say.
pub(crate) async fn written_by(transport: &Transport, group: GroupId, node: NodeId) -> u64 {
    let Some(mut client) = transport.client(node) else { return 0 };
    let request = wire::FetchRequest { group: group.0, name: PROGRESS.to_owned(), ..Default::default() };
    client.fetch_snapshot(request).await.map_or(0, |reply| reply.into_inner().written)
}
