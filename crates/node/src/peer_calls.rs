//! Unary gRPC calls to other nodes. Streams and Raft's own calls do not pass here.

use std::time::Duration;

use conclave_raft::{Channel, NodeId, RaftNode};
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::{Response, Status};

/// Why a call has no reply.
#[derive(Debug)]
pub enum CallError {
    /// The node is not a peer of this one, so nothing was sent.
    UnknownPeer,
    /// The peer may still carry the request out.
    TimedOut,
    /// The peer has refused the request or lacks the call, or the connection is down.
    Failed(Status),
}

/// Names a node, by Raft's id or by meta's number.
pub trait PeerId: Copy {
    fn node_id(self) -> NodeId;
}

impl PeerId for NodeId {
    fn node_id(self) -> NodeId {
        self
    }
}

impl PeerId for u32 {
    fn node_id(self) -> NodeId {
        NodeId(self.into())
    }
}

/// Runs `send` on the channel to `node`. The timeout `within` begins at the first poll.
///
/// The future does not borrow `raft`, so it can be spawned.
pub fn call<P, S, T>(
    raft: &RaftNode,
    node: P,
    within: Duration,
    send: S,
) -> impl Future<Output = Result<T, CallError>> + use<P, S, T>
where
    P: PeerId,
    S: AsyncFnOnce(Channel) -> Result<Response<T>, Status>,
{
    let channel = raft.channel(node.node_id());

    async move {
        let channel = channel.ok_or(CallError::UnknownPeer)?;
        let reply = timeout(within, send(channel)).await.map_err(|_| CallError::TimedOut)?;
        reply.map(Response::into_inner).map_err(CallError::Failed)
    }
}

/// Makes the same call to all `nodes` at once. Returns each node with its outcome, in the order of `nodes`.
pub async fn call_all<P, S, T>(raft: &RaftNode, nodes: &[P], within: Duration, send: S) -> Vec<(P, Result<T, CallError>)>
where
    P: PeerId,
    S: AsyncFnOnce(Channel) -> Result<Response<T>, Status> + Clone,
{
    let calls: Vec<_> = nodes.iter().map(|node| call(raft, *node, within, send.clone())).collect();
    let outcomes = join_all(calls).await;
    nodes.iter().copied().zip(outcomes).collect()
}
