//! The edge's end of a subscription stream. The other end is a replica of the shard, on this node or another.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use conclave_cluster::wire::delivery::{Subscribe, ToEdge, ToHome};
use conclave_meta::Incarnation;
use conclave_raft::{NodeId, RaftNode};
use futures_util::StreamExt;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Status, Streaming};

use super::SUBSCRIBED_MAX;
use super::bytes_codec::BytesCodec;
use super::replica_end::{MESSAGE_BYTES_MAX, SUBSCRIBE};
use crate::shards::shard_task::{EdgeStream, Replicas, ToShard};
use crate::telemetry::metrics::Metrics;

/// How long a node may take to accept a stream.
const ACCEPT_MAX: Duration = Duration::from_secs(1);

/// The edge's subscription to one replica of a shard. Dropping it closes the stream.
#[derive(Debug)]
pub enum HomeStream {
    Here {
        shard: mpsc::UnboundedSender<ToShard>,
        edge: Incarnation,
        /// The stream's id, unique within the process.
        stream_id: u64,
        said: mpsc::Receiver<ToEdge>,
    },
    There {
        /// Messages to the replica. The channel needs no bound, because each session may leave only a limited number of requests
        /// unanswered.
        words: mpsc::UnboundedSender<Bytes>,
        /// Messages from the replica. Boxed, so that `Here`, the usual variant, stays small.
        said: Box<Streaming<Bytes>>,
        metrics: Arc<Metrics>,
    },
}

impl HomeStream {
    /// Subscribes to a shard at a node. That node's first message tells whether it is the shard's home.
    pub async fn begin(
        node: u32,
        me: Incarnation,
        subscribe: Subscribe,
        raft: &RaftNode,
        replicas: &Replicas,
        metrics: &Arc<Metrics>,
    ) -> Result<HomeStream, Status> {
        if node == me.node {
            let shard =
                replicas.get(subscribe.shard).ok_or_else(|| Status::not_found("this node has no replica of the shard"))?;
            let (stream, said) = EdgeStream::new(SUBSCRIBED_MAX);
            let stream_id = stream.stream_id;
            let _ = shard.send(ToShard::Opened(stream));
            let _ = shard.send(ToShard::Word { stream_id, edge: me, word: ToHome::Subscribe(subscribe) });
            return Ok(HomeStream::Here { shard, edge: me, stream_id, said });
        }
        let channel =
            raft.channel(NodeId(node.into())).ok_or_else(|| Status::not_found("the target node is not a known peer"))?;
        let (words, receiver) = mpsc::unbounded_channel();
        let _ = words.send(Bytes::from(ToHome::Subscribe(subscribe).encode()));
        let mut grpc = Grpc::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let request = tonic::Request::new(UnboundedReceiverStream::new(receiver));
        let call = grpc.streaming(request, PathAndQuery::from_static(SUBSCRIBE), BytesCodec);
        let answer =
            timeout(ACCEPT_MAX, call).await.map_err(|_| Status::deadline_exceeded("the subscription request timed out"))??;
        Ok(HomeStream::There { words, said: Box::new(answer.into_inner()), metrics: metrics.clone() })
    }

    /// The next message from the replica; `None` if the stream has ended or failed, or if the message cannot be decoded.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<ToEdge>> {
        match self {
            HomeStream::Here { said, .. } => said.poll_recv(context),
            HomeStream::There { said, metrics, .. } => said.poll_next_unpin(context).map(|said| {
                let bytes = said?.ok()?;
                let length = bytes.len() as u64;
                match ToEdge::decode(bytes) {
                    Ok(said) => {
                        if matches!(said, ToEdge::Frame { .. }) {
                            metrics.frames_received.inc();
                            metrics.frame_bytes_received.inc_by(length);
                        }
                        Some(said)
                    }
                    Err(undecodable) => {
                        tracing::error!(
                            %undecodable,
                            "cannot decode a message from the shard's home; check whether that node runs a newer version"
                        );
                        None
                    }
                }
            }),
        }
    }

    /// Sends a message to the replica. If the replica is gone, the message is lost, and the edge retries its requests at the next
    /// home.
    pub fn say(&self, word: ToHome) {
        match self {
            HomeStream::Here { shard, edge, stream_id, .. } => {
                let _ = shard.send(ToShard::Word { stream_id: *stream_id, edge: *edge, word });
            }
            HomeStream::There { words, .. } => {
                let _ = words.send(word.encode().into());
            }
        }
    }
}

impl Drop for HomeStream {
    fn drop(&mut self) {
        if let HomeStream::Here { shard, stream_id, .. } = self {
            let _ = shard.send(ToShard::Left(*stream_id));
        }
    }
}
