//! The server side of Raft's RPCs. It passes each request to the replica of its group.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use futures_util::stream::{BoxStream, StreamExt as _};
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

use super::codec;
use super::failover;
use super::fork;
use super::peer_stream::WORDS_MAX;
use super::pulse;
use super::replica::Replica;
use super::snapshot_receiver::SnapshotReceiver;
use super::state_export;
use crate::GroupId;
use crate::log::Log;
use crate::recovery::NOT_HERE;
use crate::transport::Caller;
use crate::wire;

/// The replicas that run on this node.
#[derive(Clone, Default)]
pub(crate) struct Replicas(Arc<RwLock<BTreeMap<GroupId, Arc<Replica>>>>);

impl Replicas {
    pub fn get(&self, group: GroupId) -> Option<Arc<Replica>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned()
    }

    pub fn all(&self) -> Vec<Arc<Replica>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    pub fn insert(&self, replica: Arc<Replica>) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(replica.group, replica);
    }

    pub fn remove(&self, group: GroupId) -> Option<Arc<Replica>> {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&group)
    }
}

/// The gRPC service that answers the Raft requests of peers.
#[derive(Clone)]
pub(crate) struct Service {
    pub replicas: Replicas,
    pub log: Log,
    pub snapshots: Arc<SnapshotReceiver>,
}

fn caller<T>(request: &Request<T>) -> Result<Caller, Status> {
    // The listener sets this for every connection; a request without it did not come through the listener.
    request.extensions().get::<Caller>().cloned().ok_or_else(|| Status::unauthenticated("the connection has no peer identity"))
}

fn malformed(error: codec::Malformed) -> Status {
    Status::invalid_argument(error.to_string())
}

/// Rejects a request whose vote names a node other than the authenticated caller. No correct node sends such a request.
fn claims(vote: Option<&wire::Vote>, caller: &Caller) -> Result<(), Status> {
    match vote {
        Some(vote) if vote.node != caller.node.0 => {
            Err(Status::permission_denied(format!("node {} may not send requests on behalf of node {}", caller.node, vote.node)))
        }
        _ => Ok(()),
    }
}

/// Whether the replica may vote. An unexpired lease forbids it, unless `released` is set. `released` means that the leader is
/// dead or is transferring its leadership.
///
/// If the result is true, the replica stops granting leases until it hears from a leader again.
fn is_free_to_vote(replica: &Replica, released: bool) -> bool {
    let (vote, mut leases) = (replica.vote(), replica.leases());
    let is_free = released || !(replica.may_have_granted_lease() || leases.binds(vote, Instant::now()));
    if is_free {
        leases.withdraw();
    }
    is_free
}

#[tonic::async_trait]
impl wire::raft_server::Raft for Service {
    type LeadStream = BoxStream<'static, Result<wire::ToLeader, Status>>;

    async fn append(&self, request: Request<wire::AppendRequest>) -> Result<Response<wire::AppendReply>, Status> {
        self.appended(&caller(&request)?, request.into_inner()).await.map(Response::new)
    }

    async fn lead(&self, request: Request<Streaming<wire::ToFollower>>) -> Result<Response<Self::LeadStream>, Status> {
        let both = Arc::new((self.clone(), caller(&request)?));
        let answer = move |word: Result<wire::ToFollower, Status>| {
            let both = both.clone();
            async move { both.0.answered(&both.1, word?).await }
        };
        Ok(Response::new(request.into_inner().map(answer).buffer_unordered(WORDS_MAX).boxed()))
    }

    async fn vote(&self, request: Request<wire::VoteRequest>) -> Result<Response<wire::VoteReply>, Status> {
        let caller = caller(&request)?;
        let request = request.into_inner();
        claims(request.vote.as_ref(), &caller)?;
        let Some(replica) = self.replicas.get(GroupId(request.group)) else {
            return Ok(Response::new(wire::VoteReply { unknown_group: true, ..Default::default() }));
        };
        let mut vote = codec::read_vote_request(&request).map_err(malformed)?;

        // A voter normally refuses to vote if it recently heard from its leader. A transfer overrides that rule, unless an earlier
        // leader began it. So does this node's own proof that the leader is dead. The candidate's claim of a death is not enough.
        let followed = replica.vote();
        let is_transfer = vote.leadership_transfer_from.is_some_and(|from| from >= followed);
        let overrides_lease = is_transfer || failover::leader_is_dead(&replica, caller.node).await;
        vote.leadership_transfer_from = overrides_lease.then_some(followed);
        if replica.forgot_more_than(vote.last_log_id) || !is_free_to_vote(&replica, overrides_lease) {
            return Ok(Response::new(self.not_granted(&replica)));
        }
        let reply = match replica.raft.vote(vote).await {
            Ok(response) => codec::write_vote_reply(&response, self.log.synced_but_notes()),
            Err(error) => wire::VoteReply { failed: error.to_string(), ..Default::default() },
        };
        Ok(Response::new(reply))
    }

    async fn pre_vote(&self, request: Request<wire::VoteRequest>) -> Result<Response<wire::VoteReply>, Status> {
        let caller = caller(&request)?;
        let request = request.into_inner();
        claims(request.vote.as_ref(), &caller)?;
        let Some(replica) = self.replicas.get(GroupId(request.group)) else {
            return Ok(Response::new(wire::VoteReply { unknown_group: true, ..Default::default() }));
        };
        let vote = codec::read_vote_request(&request).map_err(malformed)?;
        let ours = replica.vote();
        if replica.forgot_more_than(vote.last_log_id)
            || replica.may_have_granted_lease()
            || replica.leases().binds(ours, Instant::now())
        {
            return Ok(Response::new(self.not_granted(&replica)));
        }
        let reply = match replica.raft.pre_vote(vote).await {
            Ok(response) => codec::write_vote_reply(&response, self.log.synced_but_notes()),
            Err(error) => wire::VoteReply { failed: error.to_string(), ..Default::default() },
        };
        Ok(Response::new(reply))
    }

    async fn transfer(&self, request: Request<wire::TransferRequest>) -> Result<Response<wire::TransferReply>, Status> {
        let caller = caller(&request)?;
        let request = request.into_inner();
        claims(request.from.as_ref(), &caller)?;
        let refusal = match self.replicas.get(GroupId(request.group)) {
            None => NOT_HERE.to_owned(),
            Some(replica) => {
                if replica.heard_leader() == Some(caller.node) {
                    replica.leases().withdraw();
                }
                match replica.raft.handle_transfer_leader(codec::read_transfer(&request).map_err(malformed)?).await {
                    Ok(Ok(())) => String::new(),
                    Ok(Err(error)) => error.to_string(),
                    Err(error) => error.to_string(),
                }
            }
        };
        Ok(Response::new(wire::TransferReply { refusal }))
    }

    async fn send_snapshot(&self, request: Request<wire::SnapshotChunk>) -> Result<Response<wire::SnapshotReply>, Status> {
        let caller = caller(&request)?;
        let chunk = request.into_inner();
        claims(chunk.vote.as_ref(), &caller)?;
        let Some(replica) = self.replicas.get(GroupId(chunk.group)) else {
            return Ok(Response::new(wire::SnapshotReply { unknown_group: true, ..Default::default() }));
        };
        let vote = codec::read_vote(chunk.vote.as_ref()).map_err(malformed)?;
        Ok(Response::new(self.snapshots.clone().receive(replica, vote, chunk).await))
    }

    async fn fetch_snapshot(&self, request: Request<wire::FetchRequest>) -> Result<Response<wire::FetchReply>, Status> {
        caller(&request)?;
        let request = request.into_inner();
        let reply = match self.replicas.get(GroupId(request.group)) {
            None => Err(NOT_HERE.to_owned()),
            Some(replica) => state_export::give(&replica, &request).await,
        };
        Ok(Response::new(reply.unwrap_or_else(|failed| wire::FetchReply { failed, ..Default::default() })))
    }
}

impl Service {
    async fn answered(&self, caller: &Caller, word: wire::ToFollower) -> Result<wire::ToLeader, Status> {
        use wire::{to_follower::Word, to_leader::Answer};
        let answer =
            match word.word.ok_or_else(|| Status::invalid_argument("the message is neither a pulse nor an append request"))? {
                Word::Append(request) => Answer::Append(self.appended(caller, request).await?),
                Word::Pulse(pulse) => {
                    let applying = pulse::applying(&self.replicas, &pulse);
                    let groups = pulse::answer(&self.replicas, caller.node, pulse);
                    Answer::Promise(wire::Promise { groups, applying, synced: self.log.synced_but_notes() })
                }
            };
        Ok(wire::ToLeader { number: word.number, answer: Some(answer) })
    }

    async fn appended(&self, caller: &Caller, request: wire::AppendRequest) -> Result<wire::AppendReply, Status> {
        use wire::append_reply::Outcome;
        claims(request.vote.as_ref(), caller)?;
        let reply =
            |outcome| Ok(wire::AppendReply { outcome: Some(outcome), hint: Vec::new(), synced: self.log.synced_but_notes() });
        let Some(replica) = self.replicas.get(GroupId(request.group)) else { return reply(Outcome::UnknownGroup(wire::Done {})) };
        let (request, came) = (codec::read_append(request).map_err(malformed)?, Instant::now());

        let ids = request.entries.iter().map(|entry| entry.log_id).chain(request.prev_log_id);
        if let Err(refusal) = fork::check_entries(&replica, request.vote, ids) {
            return reply(Outcome::Failed(refusal));
        }

        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let (vote, committed) = (request.vote, request.leader_commit.min(last));
        let response = match replica.raft.append_entries(request).await {
            Ok(response) => response,
            Err(error) => return reply(Outcome::Failed(error.to_string())),
        };
        if response == Ok(last) && replica.leases().appended(vote, committed, came) {
            pulse::switch_election_timer(&replica);
        }
        Ok(wire::AppendReply {
            hint: codec::write_conflict_hint(&response),
            ..reply(codec::write_append_reply(&response, last))?
        })
    }

    /// Builds a reply that refuses a vote request, without asking openraft. The reply states this replica's stored vote and last
    /// log id. The candidate will retry.
    fn not_granted(&self, replica: &Replica) -> wire::VoteReply {
        let last = replica.last().max(replica.forgotten_last).as_ref().map(codec::write_log_id);
        let vote = Some(codec::write_vote(&replica.vote()));
        wire::VoteReply { vote, last, synced: self.log.synced_but_notes(), ..Default::default() }
    }
}
