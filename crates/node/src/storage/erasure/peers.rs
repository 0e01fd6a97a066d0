//! Asks all nodes what they keep for an undo, or tells them to erase it: see `proto/erasure.proto`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_archive::usage_by_owner;
use conclave_cluster::erasure::{Hold, HoldCause};
use conclave_meta::{Limit, NodeEntry};
use conclave_muc::archive::older_part;
use conclave_raft::Channel;
use tonic::{Request, Response, Status};

use super::{Erasure, Overdue};
use crate::peer_calls::call_all;
use crate::start_gate::StartGate;
use crate::storage::archives;
use wire::erasure_client::ErasureClient;
use wire::erasure_server::ErasureServer;
use wire::overdue::Cause;

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.erasure.v1");
}

/// The timeout for a node's answer. Measuring an archive reads the indexes of its shard.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Answers the other nodes, once it is opened.
#[derive(Clone, Default)]
pub struct ErasureService(Arc<StartGate<Weak<Erasure>>>);

/// The archive of a room.
#[derive(Clone, Copy)]
pub struct ArchiveAt {
    pub shard: u16,
    pub id: u64,
}

/// Of each figure, the highest among the nodes that have answered.
#[derive(Default)]
pub struct Described {
    pub overdue: BTreeMap<Limit, Overdue>,
    /// In the order of the request.
    pub archive_bytes: Vec<u64>,
    /// The nodes that have not answered, ascending.
    pub silent: Vec<u32>,
}

struct Replies<T> {
    given: Vec<T>,
    silent: Vec<u32>,
}

impl ErasureService {
    pub fn server(&self) -> ErasureServer<ErasureService> {
        ErasureServer::new(self.clone())
    }

    pub fn open(&self, erasure: &Arc<Erasure>) {
        self.0.open(Arc::downgrade(erasure));
    }
}

#[tonic::async_trait]
impl wire::erasure_server::Erasure for ErasureService {
    async fn describe(&self, request: Request<wire::DescribeRequest>) -> Result<Response<wire::DescribeReply>, Status> {
        self.0.upgrade()?.describe_here(request.into_inner()).await.map(Response::new)
    }

    async fn release(&self, request: Request<wire::ReleaseRequest>) -> Result<Response<wire::ReleaseReply>, Status> {
        self.0.upgrade()?.release_here(request.get_ref()).map(Response::new)
    }
}

impl Erasure {
    /// Measures `archives`, and with `limits` also the overdue data, on all nodes that answer.
    pub async fn describe(self: &Arc<Self>, limits: bool, archives: &[ArchiveAt]) -> Described {
        let request = describe_request(limits, archives);
        let own = self.clone().describe_here(request.clone()).await;
        let send = async move |channel| ErasureClient::new(channel).describe(request).await;

        let Replies { given, silent } = self.with_peers(own, send).await;
        let mut described = Described { archive_bytes: vec![0; archives.len()], silent, ..Described::default() };
        for reply in given {
            for overdue in reply.overdue.iter().filter_map(read_overdue) {
                let known = described.overdue.entry(overdue.limit).or_insert(overdue);
                *known = Overdue { hold: known.hold.max(overdue.hold), bytes: known.bytes.max(overdue.bytes), ..overdue };
            }
            for (known, bytes) in described.archive_bytes.iter_mut().zip(reply.archive_bytes) {
                *known = bytes.max(*known);
            }
        }
        described
    }

    /// The size of each of `archives` on this node.
    pub async fn measure(self: &Arc<Self>, archives: &[ArchiveAt]) -> Vec<u64> {
        self.clone().describe_here(describe_request(false, archives)).await.map(|reply| reply.archive_bytes).unwrap_or_default()
    }

    /// Makes all nodes erase by `limit`, if it still has this `value`. Fails with the nodes that have not confirmed that.
    pub async fn release_everywhere(&self, limit: Limit, value: u64) -> Result<(), Vec<u32>> {
        self.cluster.wait_for_peers().await;

        let request = wire::ReleaseRequest { limit: limit.key().to_owned(), value };
        let own = self.release_here(&request);
        let send = async move |channel| ErasureClient::new(channel).release(request).await;

        let Replies { silent, .. } = self.with_peers(own, send).await;
        if silent.is_empty() { Ok(()) } else { Err(silent) }
    }

    async fn describe_here(self: Arc<Self>, request: wire::DescribeRequest) -> Result<wire::DescribeReply, Status> {
        let describe = move || {
            let overdue = if request.limits { self.overdue(0, usize::MAX) } else { Vec::new() };

            let usage_of = |shard: u32| usage_by_owner(&self.dir.join(archives::DIR).join(shard.to_string())).unwrap_or_default();
            let shards = BTreeSet::from_iter(request.archives.iter().map(|archive| archive.shard));
            let usages = BTreeMap::from_iter(shards.into_iter().map(|shard| (shard, usage_of(shard))));
            let bytes = |archive: &wire::Archive| {
                let parts = [archive.id, older_part(archive.id)];
                parts.iter().filter_map(|part| usages[&archive.shard].get(part)).map(|usage| usage.bytes).sum()
            };

            wire::DescribeReply {
                overdue: overdue.into_iter().map(wire_overdue).collect(),
                archive_bytes: request.archives.iter().map(bytes).collect(),
            }
        };
        tokio::task::spawn_blocking(describe).await.map_err(|cause| Status::internal(cause.to_string()))
    }

    fn release_here(&self, request: &wire::ReleaseRequest) -> Result<wire::ReleaseReply, Status> {
        let limit = Limit::named(&request.limit).ok_or_else(|| Status::invalid_argument("unknown limit"))?;
        if self.value_of(limit) != request.value {
            return Err(Status::failed_precondition("the limit has another value here"));
        }

        self.release(limit);
        Ok(wire::ReleaseReply {})
    }

    /// Does not ask a node that meta knows to be down, because one that hangs would cost the whole timeout.
    async fn with_peers<S, T>(&self, own: Result<T, Status>, send: S) -> Replies<T>
    where
        S: AsyncFnOnce(Channel) -> Result<Response<T>, Status> + Clone,
    {
        let meta = self.cluster.meta().borrow().clone();
        let (running, down): (Vec<u32>, Vec<u32>) =
            self.cluster.peers().into_iter().partition(|peer| meta.topology().nodes().get(peer).is_some_and(NodeEntry::runs));

        let outcomes = call_all(self.cluster.raft(), &running, ANSWER_MAX, send).await;
        let mut replies = Vec::from_iter(outcomes.into_iter().map(|(peer, reply)| (peer, reply.ok())));
        replies.extend(down.into_iter().map(|peer| (peer, None)));
        replies.push((self.cluster.me().borrow().node, own.ok()));

        replies.sort_by_key(|(node, _)| *node);
        let silent = Vec::from_iter(replies.iter().filter(|(_, reply)| reply.is_none()).map(|(node, _)| *node));
        Replies { given: replies.into_iter().filter_map(|(_, reply)| reply).collect(), silent }
    }
}

fn describe_request(limits: bool, archives: &[ArchiveAt]) -> wire::DescribeRequest {
    let archives = archives.iter().map(|archive| wire::Archive { shard: archive.shard.into(), id: archive.id }).collect();
    wire::DescribeRequest { limits, archives }
}

fn wire_overdue(Overdue { limit, hold, bytes }: Overdue) -> wire::Overdue {
    let cause = match hold.cause {
        HoldCause::NewReplica => None,
        HoldCause::Clock => Some(Cause::Clock(true)),
        HoldCause::Lowered(former) => Some(Cause::LoweredFrom(former)),
    };
    wire::Overdue { limit: limit.key().to_owned(), cause, left_ms: hold.left_ms, bytes }
}

fn read_overdue(overdue: &wire::Overdue) -> Option<Overdue> {
    let cause = match overdue.cause {
        None => HoldCause::NewReplica,
        Some(Cause::Clock(_)) => HoldCause::Clock,
        Some(Cause::LoweredFrom(former)) => HoldCause::Lowered(former),
    };
    Some(Overdue { limit: Limit::named(&overdue.limit)?, hold: Hold { cause, left_ms: overdue.left_ms }, bytes: overdue.bytes })
}
