//! The client side of Raft's RPCs. Each group has a link to each peer, and all links to a peer share one connection.

mod snapshot_sender;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{BoxStream, Stream, StreamExt as _};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use prost::Message as _;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

use super::lazy::{AnswerTimes, LazyFollowers};
use super::leases::Leases;
use super::log_store::GroupLog;
use super::peer_stream::Streams;
use super::snapshot::{LastOutgoing, Snapshot};
use super::types::{RaftSnapshot, Types, Vote};
use super::{codec, fork};
use crate::NodeId;
use crate::node::held;
use crate::transport::{Channel, Transport};
use crate::wire;
use crate::wire::raft_client::RaftClient;

pub(crate) use snapshot_sender::SnapshotQueues;

/// The size of a snapshot chunk, well below the gRPC message limit.
pub(crate) const CHUNK_BYTES: usize = 1024 * 1024;

/// The timeout for resending entries and snapshot chunks. It is twice the time that a 1 Mbit/s link needs for all messages in
/// flight.
///
/// The timeout matters only if the peer is alive but its Raft group hangs. A silent peer is disconnected within seconds.
pub(crate) const DELIVERY_MAX: Duration = Duration::from_secs(60);

/// The group id of meta. Every node reads meta from its local replica, so the leader announces meta's commits at once.
pub(super) const META: u32 = 0;

/// Creates one group's `Link` to each peer.
#[derive(Clone)]
pub(crate) struct Network {
    pub transport: Arc<Transport>,
    pub streams: Arc<Streams>,
    pub leases: Arc<Mutex<Leases>>,
    pub lazy: Arc<LazyFollowers>,
    pub answer_times: AnswerTimes,
    pub node: NodeId,
    pub group: u32,
    pub log: GroupLog,
    pub outgoing: LastOutgoing,
    pub snapshot_queues: SnapshotQueues,
    /// Cancelled when the group stops.
    pub stop: CancellationToken,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _node: &openraft::EmptyNode) -> Link {
        Link { network: self.clone(), target: NodeId(target), is_for_heartbeats: false }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &openraft::EmptyNode) -> Link {
        Link { is_for_heartbeats: true, ..self.new_client(target, node).await }
    }
}

/// The client through which one Raft group sends its RPCs to one peer.
pub(crate) struct Link {
    network: Network,
    target: NodeId,
    is_for_heartbeats: bool,
}

impl Link {
    fn client(&self) -> Result<RaftClient<Channel>, Unreachable<Types>> {
        let unknown = || Unreachable::from_string(format!("node {} is not a peer of this node", self.target));
        self.network.transport.client(self.target).ok_or_else(unknown)
    }

    /// Makes one call with a deadline. The peer gets the deadline too, so that it stops working on an abandoned call.
    async fn call<T, C>(
        &self,
        action: RPCTypes,
        limit: Duration,
        call: impl FnOnce(RaftClient<Channel>) -> C,
    ) -> Result<T, RPCError<Types>>
    where
        C: Future<Output = Result<Response<T>, Status>>,
    {
        let timeout = || Timeout { action, id: self.network.node.0, target: self.target.0, timeout: limit };
        match tokio::time::timeout(limit, call(self.client()?)).await {
            Err(_) => Err(timeout().into()),
            Ok(Err(status)) if status.code() == Code::DeadlineExceeded => Err(timeout().into()),
            Ok(Err(status)) => Err(Unreachable::from_string(format!("node {}: {status}", self.target)).into()),
            Ok(Ok(response)) => Ok(response.into_inner()),
        }
    }

    /// Sends an append on the long-lived stream to the peer if that has capacity, and otherwise as a separate call.
    async fn append(&self, message: wire::AppendRequest) -> Result<wire::AppendReply, RPCError<Types>> {
        match self.network.streams.append(self.target, message) {
            Ok(answer) => match tokio::time::timeout(DELIVERY_MAX, answer).await {
                Ok(Ok(wire::to_leader::Answer::Append(reply))) => Ok(reply),
                _ => Err(self.unreachable("no response on the replication stream").into()),
            },
            Err(message) => {
                let _turn = self.network.transport.turn(self.target, message.encoded_len()).await;
                let request = limited(message, DELIVERY_MAX);
                let append = |mut client: RaftClient<Channel>| async move { client.append(request).await };
                Box::pin(self.call(RPCTypes::AppendEntries, DELIVERY_MAX, append)).await
            }
        }
    }

    /// Sends a heartbeat. openraft sends no further one to this peer until it has ended, so it ends at `limit`.
    async fn heartbeat(&self, message: wire::AppendRequest, limit: Duration) -> Result<wire::AppendReply, RPCError<Types>> {
        let reply = tokio::time::timeout(limit, self.append(message)).await;
        reply.map_err(|_| self.unreachable("no response to a heartbeat"))?
    }

    /// Fails while this leader must let the peer's lease expire.
    fn check_not_released(&self) -> Result<(), Unreachable<Types>> {
        if held(&self.network.leases).released.contains(&self.target) {
            return Err(self.unreachable("this leader is connected to no majority"));
        }
        Ok(())
    }

    async fn note_if_forked(&self, refusal: &str) {
        if refusal == fork::REFUSAL {
            self.network.log.note_fork(self.target).await;
        }
    }

    fn unreachable(&self, why: &str) -> Unreachable<Types> {
        Unreachable::from_string(format!("node {}, group {}: {why}", self.target, self.network.group))
    }

    async fn vote_call(
        &self,
        pre_vote: bool,
        rpc: &VoteRequest<Types>,
        option: &RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let limit = option.hard_ttl();
        let request = limited(codec::write_vote_request(self.network.group, rpc), limit);
        let reply = self
            .call(RPCTypes::Vote, limit, |mut client| async move {
                if pre_vote { client.pre_vote(request).await } else { client.vote(request).await }
            })
            .await?;
        if reply.unknown_group || !reply.failed.is_empty() {
            let why = if reply.unknown_group { "the peer does not run this group" } else { &reply.failed };
            return Err(self.unreachable(why).into());
        }
        self.network.transport.observe(self.target, reply.synced);
        codec::read_vote_reply(&reply).map_err(|malformed| self.unreachable(&malformed.to_string()).into())
    }
}

fn limited<T>(message: T, limit: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(limit);
    request
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Snapshot;

    /// Only heartbeats get the timeout that openraft passes in. It is always one heartbeat interval, too short for large appends
    /// on a slow link.
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        use wire::append_reply::Outcome;
        if self.is_for_heartbeats {
            self.network.lazy.await_barrier(self.target, &self.network.leases).await;
        }
        self.check_not_released()?;

        let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
        if self.is_for_heartbeats && held(&self.network.leases).excuse(self.target, rpc.vote, Instant::now()) {
            return Ok(Ok(last));
        }

        let message = codec::write_append(self.network.group, &rpc);
        let sent_at = Instant::now();
        let reply = if self.is_for_heartbeats {
            self.heartbeat(message, option.hard_ttl()).await?
        } else {
            // openraft never cancels an append, and its task keeps the group's log open.
            let reply = self.network.stop.run_until_cancelled(self.append(message)).await;
            reply.ok_or_else(|| self.unreachable("the group has stopped"))??
        };
        self.network.transport.observe(self.target, reply.synced);

        let malformed = |why: &dyn std::fmt::Display| RPCError::from(self.unreachable(&why.to_string()));
        match reply.outcome {
            Some(Outcome::Done(_)) => {
                if !rpc.entries.is_empty() {
                    self.network.answer_times.record(self.target, sent_at.elapsed());
                }
                Ok(Ok(last))
            }
            Some(Outcome::Partial(id)) => Ok(Ok(Some(codec::read_log_id(&id)))),
            Some(Outcome::Conflict(_)) => match rpc.prev_log_id {
                Some(log_id) => Ok(Err(codec::read_conflict(log_id, &reply.hint))),
                None => Err(malformed(&"the peer reported a conflict before the first entry")),
            },
            Some(Outcome::Higher(vote)) => match codec::read_vote(Some(&vote)) {
                Ok(vote) => Ok(Err(AppendError::HigherVote(vote))),
                Err(error) => Err(malformed(&error)),
            },
            Some(Outcome::UnknownGroup(_)) => Err(malformed(&"the peer does not run this group")),
            Some(Outcome::Failed(why)) => {
                self.note_if_forked(&why).await;
                Err(malformed(&why))
            }
            None => Err(malformed(&"the peer sent an empty response to an append request")),
        }
    }

    /// While the follower's lease is valid, skips requests that only announce a commit. The follower learns of the commit from
    /// the next append or pulse. A [lazy](super::lazy) follower also waits for its entries.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let (leases, target, may_wait) = (self.network.leases.clone(), self.target, self.network.group != META);
        // The id of the last entry sent on this stream. Later requests can assume that the follower has this entry, because any
        // failure ends the stream.
        let mut sent = None;
        let needed = self.network.lazy.clone().pace(target, input).filter(move |request| {
            let only_commits = request.entries.is_empty() && sent.is_some() && request.prev_log_id == sent;
            sent = request.entries.last().map(|entry| entry.log_id).or(sent);
            ready(!(only_commits && may_wait && held(&leases).holds(target, request.vote, Instant::now())))
        });
        stream_append_sequential(self, needed, option)
    }

    async fn vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.vote_call(false, &rpc, &option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.vote_call(true, &rpc, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let Snapshot::Outgoing(outgoing) = snapshot.snapshot else {
            return Err(self.unreachable("there is no snapshot to send").into());
        };
        let sent = tokio::select! {
            closed = cancel => return Err(closed.into()),
            sent = self.send_snapshot(vote, outgoing) => sent,
        };
        match sent {
            Ok(vote) => Ok(SnapshotResponse { vote }),
            Err(RPCError::Timeout(timeout)) => Err(timeout.into()),
            Err(RPCError::Unreachable(unreachable)) => Err(unreachable.into()),
            Err(RPCError::Network(network)) => Err(network.into()),
            Err(RPCError::RemoteError(remote)) => Err(self.unreachable(&remote.to_string()).into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let limit = option.hard_ttl();
        let request = limited(codec::write_transfer(self.network.group, &req), limit);
        let reply =
            self.call(RPCTypes::TransferLeader, limit, |mut client| async move { client.transfer(request).await }).await?;
        if reply.refusal.is_empty() { Ok(Ok(())) } else { Err(self.unreachable(&reply.refusal).into()) }
    }
}
