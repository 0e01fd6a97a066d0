//! The replica's end of the gRPC streams from edges. It hands each stream to the shard's task.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use conclave_cluster::wire::delivery::{Announcement, ToEdge, ToHome};
use conclave_meta::Incarnation;
use futures_util::{Stream, StreamExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response, Status, Streaming};
use tracing::debug;

use super::announcements::ANNOUNCE;
use super::bytes_codec::BytesCodec;
use super::{SUBSCRIBED_MAX, caller};
use crate::shards::shard_task::{EdgeStream, Replicas, ToShard};
use crate::tasks;
use crate::telemetry::metrics::Metrics;

pub const SUBSCRIBE: &str = "/conclave.delivery.v1.Delivery/Attend";

/// The size limit of a gRPC message. It must allow for the largest frames: a full room history, or a long list of rooms.
pub const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The gRPC service `conclave.delivery.v1.Delivery`, for the shards that have a replica on this node.
#[derive(Clone)]
pub struct DeliveryService {
    replicas: Arc<Replicas>,
    metrics: Arc<Metrics>,
}

impl DeliveryService {
    pub fn new(replicas: Arc<Replicas>, metrics: Arc<Metrics>) -> DeliveryService {
        DeliveryService { replicas, metrics }
    }

    async fn note_home(self, request: Request<Bytes>) -> Result<Response<Bytes>, Status> {
        let announcement =
            Announcement::decode(request.get_ref()).map_err(|undecodable| Status::invalid_argument(undecodable.to_string()))?;
        self.replicas.announced.note(caller(&request)?, announcement);
        Ok(Response::new(Announcement::answer().into()))
    }

    async fn subscribe(self, request: Request<Streaming<Bytes>>) -> Result<Response<ToEdges>, Status> {
        let node = caller(&request)?;
        let mut words = request.into_inner();
        let Some(ToHome::Subscribe(subscribe)) = next_word(&mut words).await? else {
            return Err(Status::invalid_argument("the first message from an edge must be Attend"));
        };
        let Some(shard) = self.replicas.get(subscribe.shard) else {
            let gone = ToEdge::NotHome { home: None };
            let only = tokio_stream::iter([Ok(Bytes::from(gone.encode_for(node)))]);
            return Ok(Response::new(Box::pin(only)));
        };
        let edge = Incarnation { node, number: subscribe.incarnation };
        let (stream, said) = EdgeStream::new(SUBSCRIBED_MAX);
        let stream_id = stream.stream_id;
        let _ = shard.send(ToShard::Opened(stream));
        let _ = shard.send(ToShard::Word { stream_id, edge, word: ToHome::Subscribe(subscribe) });
        tasks::spawn(hear(words, shard, edge, stream_id));
        let said = ReceiverStream::new(said).map(move |said| {
            let bytes = said.encode_for(node);
            if matches!(said, ToEdge::Frame { .. }) {
                self.metrics.frames_sent.inc();
                self.metrics.frame_bytes_sent.inc_by(bytes.len() as u64);
            }
            Ok(Bytes::from(bytes))
        });
        Ok(Response::new(Box::pin(said)))
    }
}

type ToEdges = Pin<Box<dyn Stream<Item = Result<Bytes, Status>> + Send>>;

/// Forwards the edge's messages to the shard's task until the edge's stream ends.
async fn hear(mut words: Streaming<Bytes>, shard: mpsc::UnboundedSender<ToShard>, edge: Incarnation, stream_id: u64) {
    loop {
        let word = match next_word(&mut words).await {
            Ok(Some(ToHome::Subscribe(_)) | None) => break,
            Ok(Some(word)) => word,
            Err(status) => {
                debug!(%edge, %status, "the stream from an edge failed");
                break;
            }
        };
        if shard.send(ToShard::Word { stream_id, edge, word }).is_err() {
            return;
        }
    }
    let _ = shard.send(ToShard::Left(stream_id));
}

async fn next_word(words: &mut Streaming<Bytes>) -> Result<Option<ToHome>, Status> {
    let Some(bytes) = words.message().await? else { return Ok(None) };
    ToHome::decode(&bytes).map(Some).map_err(|undecodable| Status::invalid_argument(undecodable.to_string()))
}

impl NamedService for DeliveryService {
    const NAME: &'static str = "conclave.delivery.v1.Delivery";
}

impl tower::Service<http::Request<Body>> for DeliveryService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = self.clone();
        Box::pin(async move {
            let mut grpc = Grpc::new(BytesCodec).max_decoding_message_size(MESSAGE_BYTES_MAX);
            Ok(match request.uri().path() {
                SUBSCRIBE => grpc.streaming(tower::service_fn(move |request| service.clone().subscribe(request)), request).await,
                ANNOUNCE => grpc.unary(tower::service_fn(move |request| service.clone().note_home(request)), request).await,
                _ => Status::unimplemented("unknown method").into_http(),
            })
        })
    }
}
