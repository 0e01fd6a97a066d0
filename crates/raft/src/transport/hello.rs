//! The handshake between two nodes: how its messages are framed, and the rules by which a node accepts a peer's `Hello`.

use std::io;

use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::identity;
use super::refusal::Refusal;
use super::{Life, Remembered};
use crate::NodeId;
use crate::wire::Hello;

/// The version of the peer protocol. A peer with another version is rejected.
pub(super) const PROTOCOL: u32 = 1;

/// The maximum size of a handshake message. That is ample for a few names and numbers, or the reason for a rejection.
const FRAME_BYTES_MAX: u32 = 4096;

/// Why another node is missing from this node's table of peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// The node may have joined the cluster so recently that we have not learned of it yet.
    Unknown,
    /// The node was removed from the cluster, or its invitation to join the cluster expired. That is permanent, because node ids
    /// are never reused.
    Removed,
}

impl Absence {
    pub fn refusal(self, node: NodeId) -> Refusal {
        match self {
            Self::Unknown => Refusal::NotAMember(node),
            Self::Removed => Refusal::Removed(node),
        }
    }
}

/// The values for checking a peer's `Hello`: this node's identity, and its records for the peer's claimed node id.
#[derive(Debug, Clone)]
pub(super) struct Expected<'a> {
    pub cluster: &'a str,
    pub us: NodeId,
    /// The node that we dialled; `None` for an incoming connection.
    pub dialled: Option<NodeId>,
    /// Whether the peer's certificate is valid for the node id that it claims.
    pub certified: bool,
    /// Why the node is not in the peer table; `None` if it is.
    pub absent: Option<Absence>,
    pub remembered: Option<Remembered>,
}

/// Validates a peer's `Hello`. Returns what this node must remember to validate that peer's next `Hello`.
pub(super) fn check(hello: &Hello, expected: &Expected<'_>) -> Result<Remembered, Refusal> {
    let node = NodeId(hello.node);
    if hello.protocol != PROTOCOL {
        return Err(Refusal::Protocol { node, theirs: hello.protocol, ours: PROTOCOL });
    }
    if hello.cluster != expected.cluster {
        return Err(Refusal::Cluster { node, theirs: hello.cluster.clone(), ours: expected.cluster.to_owned() });
    }
    if hello.to != expected.us.0 {
        return Err(Refusal::NotUs { node, to: NodeId(hello.to), us: expected.us });
    }
    if let Some(dialled) = expected.dialled.filter(|dialled| *dialled != node) {
        return Err(Refusal::OtherNode { node, dialled });
    }
    if !expected.certified {
        return Err(Refusal::Certificate { node, name: identity::name(expected.cluster, node) });
    }
    if let Some(absence) = expected.absent {
        return Err(absence.refusal(node));
    }
    let now = read(hello)?;
    match &expected.remembered {
        None => Ok(now),
        Some(before) => same(node, before, now),
    }
}

/// Compares a peer with our earlier record of it, and rejects a replaced, copied or rolled-back data directory.
fn same(node: NodeId, before: &Remembered, now: Remembered) -> Result<Remembered, Refusal> {
    if now.storage != before.storage {
        return Err(Refusal::Storage { node, theirs: hex::encode(now.storage), ours: hex::encode(before.storage) });
    }
    if now.incarnation < before.incarnation {
        return Err(Refusal::Incarnation { node, theirs: now.incarnation, ours: before.incarnation });
    }
    if now.incarnation == before.incarnation {
        if now.life != before.life {
            return Err(Refusal::Life { node, incarnation: now.incarnation });
        }
        // The peer has not restarted, so it cannot have lost data. But a newer reply on another connection may have overtaken
        // this `Hello`. So keep the higher synced log position.
        return Ok(Remembered { synced: now.synced.max(before.synced), ..now });
    }
    if now.synced < before.synced {
        return Err(Refusal::Synced { node, theirs: now.synced, ours: before.synced });
    }
    Ok(now)
}

/// Compares this node with a peer's record of it. `synced` is the log's last synced frame, read after the record has arrived.
///
/// A refusal ends the process, so it needs proof. A power loss gives none, because a node reports only synced frames. Nor does a
/// missing start: an older version ran, the disk was full, or a crash loop has overwritten it.
pub(super) fn check_self(node: NodeId, us: &Life, synced: u64, seen: &Remembered) -> Result<(), Refusal> {
    let now = Remembered { storage: us.storage, incarnation: us.incarnation, life: us.life, synced, refused: false };
    same(node, seen, now)?;

    // A machine that was put back together with its memory has lost frames without a restart.
    if synced < seen.synced {
        return Err(Refusal::Synced { node, theirs: synced, ours: seen.synced });
    }

    for start in &us.starts {
        let incarnation = start.incarnation;
        if incarnation == seen.incarnation && start.life != seen.life {
            return Err(Refusal::Life { node, incarnation });
        }
        if incarnation > seen.incarnation && start.opened_at < seen.synced {
            return Err(Refusal::Opened { node, incarnation, opened_at: start.opened_at, acknowledged: seen.synced });
        }
    }
    Ok(())
}

fn read(hello: &Hello) -> Result<Remembered, Refusal> {
    let sixteen = |what: &str, bytes: &[u8]| {
        <[u8; 16]>::try_from(bytes).map_err(|_| Refusal::Malformed(format!("{what} has {} bytes instead of 16", bytes.len())))
    };
    if hello.incarnation == 0 {
        return Err(Refusal::Malformed("the incarnation must be at least 1".to_owned()));
    }
    let (storage, life) = (sixteen("the storage id", &hello.storage)?, sixteen("the run id", &hello.life)?);
    Ok(Remembered { storage, incarnation: hello.incarnation, life, synced: hello.synced, refused: false })
}

/// Writes a message with a 4-byte big-endian length prefix.
pub(super) async fn write_frame(stream: &mut (impl AsyncWrite + Unpin), message: &impl Message) -> io::Result<()> {
    let body = message.encode_to_vec();
    let length = u32::try_from(body.len()).ok().filter(|length| *length <= FRAME_BYTES_MAX);
    let length = length.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "the handshake message exceeds 4 KiB"))?;
    let mut frame = length.to_be_bytes().to_vec();
    frame.extend_from_slice(&body);
    stream.write_all(&frame).await?;
    stream.flush().await
}

/// Reads one length-prefixed message. Never reads past its end, because the following bytes belong to HTTP/2. An invalid message
/// yields [`io::ErrorKind::InvalidData`].
pub(super) async fn read_frame<M: Message + Default>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let length = stream.read_u32().await?;
    if length > FRAME_BYTES_MAX {
        let reason = format!("its declared length is {length} bytes; the maximum is {FRAME_BYTES_MAX}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    let mut body = vec![0; length as usize];
    stream.read_exact(&mut body).await?;
    M::decode(&*body).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
