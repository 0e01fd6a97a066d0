//! Answers the gRPC calls of other nodes, see `proto/peers.proto`.

use std::sync::{Arc, Weak};

use conclave_meta::{Incarnation, MetaRequest, wire as codec};
use conclave_raft::{Caller, GroupId};
use tonic::{Request, Response, Status};

use super::decisions::{Outcome, decide};
use super::{Inner, number_of};
use crate::start_gate::StartGate;

#[allow(missing_docs, clippy::all)]
pub(super) mod wire {
    tonic::include_proto!("conclave.peers.v1");
}

use wire::ask_reply;
pub(super) use wire::meta_client::MetaClient;

use crate::locks::Locked;
pub(super) use wire::meta_server::MetaServer;

/// The gRPC service for meta. It answers `unavailable` until `open` is called.
#[derive(Clone, Default)]
pub(super) struct Service(Arc<StartGate<Weak<Inner>>>);

impl Service {
    /// Makes the service start answering gRPC calls, using the node state `inner`.
    pub fn open(&self, inner: &Arc<Inner>) {
        self.0.open(Arc::downgrade(inner));
    }

    fn inner(&self) -> Result<Arc<Inner>, Status> {
        self.0.upgrade()
    }
}

#[tonic::async_trait]
impl wire::meta_server::Meta for Service {
    async fn ask(&self, request: Request<wire::AskRequest>) -> Result<Response<wire::AskReply>, Status> {
        let inner = self.inner()?;
        let caller = caller(&request)?;
        let request = codec::decode_request(&request.get_ref().request);
        let request = request.map_err(|cause| Status::invalid_argument(cause.to_string()))?;
        // `Register` announces that a node has started. Only that node can know this, so no other may send it.
        if matches!(&request, MetaRequest::Register { node, .. } if *node != caller) {
            return Err(Status::permission_denied("a node can register only itself"));
        }
        let outcome = match decide(&inner, &request).await {
            Outcome::Judged { applied, outcome } => {
                ask_reply::Outcome::Judged(wire::Judged { applied, outcome: codec::encode_outcome(&outcome) })
            }
            Outcome::NotLeader(leader) => {
                ask_reply::Outcome::NotLeader(wire::NotLeader { leader: leader.map_or(0, |node| node.0) })
            }
            Outcome::Unknown(why) => ask_reply::Outcome::Unknown(why),
        };
        Ok(Response::new(wire::AskReply { outcome: Some(outcome) }))
    }

    async fn alive(&self, request: Request<wire::AliveRequest>) -> Result<Response<wire::AliveReply>, Status> {
        let inner = self.inner()?;
        let node = caller(&request)?;
        let leads = inner.meta_group.leads();
        if leads {
            let from = Incarnation { node, number: request.get_ref().incarnation };
            inner.liveness.locked().heard(from, inner.now());
        }
        Ok(Response::new(wire::AliveReply { leads }))
    }

    async fn members(&self, request: Request<wire::MembersRequest>) -> Result<Response<wire::MembersReply>, Status> {
        let inner = self.inner()?;
        let group = inner.raft.group(GroupId(request.get_ref().group));
        let Some(group) = group.filter(|group| group.leads()) else {
            return Ok(Response::new(wire::MembersReply::default()));
        };
        // The member list may include uncommitted changes, which the next leader could undo. So set `leads` only after a barrier.
        // The barrier proves that a majority follows this leader and has its whole log.
        let leads = group.read_barrier().await.is_ok();
        let status = group.status();
        let nodes = status.voters.iter().chain(&status.learners).map(|node| node.0).collect();
        Ok(Response::new(wire::MembersReply { leads, nodes }))
    }

    async fn nodes(&self, request: Request<wire::NodesRequest>) -> Result<Response<wire::NodesReply>, Status> {
        // The caller's timeout cancels this wait.
        let mut applied = self.inner()?.applied.clone();
        if applied.wait_for(|applied| *applied >= request.get_ref().applied).await.is_err() {
            return Err(Status::unavailable("the node is shutting down"));
        }

        let meta = self.inner()?.meta();
        let nodes = meta.topology().nodes().iter().map(|(node, entry)| wire::NodeAt { node: *node, peer: entry.peer.clone() });
        Ok(Response::new(wire::NodesReply { nodes: nodes.collect(), last_node: meta.topology().last_node() }))
    }
}

fn caller<T>(request: &Request<T>) -> Result<u32, Status> {
    let caller = request.extensions().get::<Caller>().and_then(|caller| number_of(caller.node));
    caller.ok_or_else(|| Status::unauthenticated("the connection has no peer identity"))
}
