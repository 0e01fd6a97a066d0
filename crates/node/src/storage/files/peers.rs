//! The calls of `proto/files.proto`, at both ends. A call to this node itself needs no connection.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use conclave_files::Blob;
use conclave_raft::NodeId;
use tokio::sync::Semaphore;
use tonic::{Code, Request, Response, Status};

use super::copies::Purpose;
use super::{Files, MissingFiles};
use crate::locks::Locked;
use crate::membership::number_of;
use crate::peer_calls::{CallError, call};
use crate::planted::{self, Bug};
use crate::start_gate::StartGate;
use wire::files_client::FilesClient;
use wire::files_server::{self, FilesServer};

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.files.v1");
}

/// The maximum number of blobs in one call, which then has about 100 kB.
pub(super) const NAMES_MAX: usize = 1000;

/// The maximum number of pieces under way from one peer, in each lane. Raft uses the same connection.
const PIECES_MAX: usize = 2;

const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The timeout for a call that reads a whole file: this long for its turn, and a second for each `BYTES_PER_SECOND_MIN`.
const TURN_MAX: Duration = Duration::from_secs(30);
const BYTES_PER_SECOND_MIN: u64 = 500_000;

/// What a piece is for. The downloads of strangers must not delay copies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Copies,
    Downloads,
}

type Reply<T> = Result<Response<T>, Status>;

/// Answers the other nodes, once it is opened.
#[derive(Clone, Default)]
pub struct FilesService(Arc<StartGate<Arc<Files>>>);

impl FilesService {
    pub fn server(&self) -> FilesServer<FilesService> {
        FilesServer::new(self.clone())
    }

    pub fn open(&self, files: &Arc<Files>) {
        self.0.open(files.clone());
    }

    /// Whether the shard's files allow the removal of its voter `old`. A starting node cannot tell yet.
    pub(crate) async fn allows_removal(&self, shard: u16, old: NodeId, staying: &[NodeId]) -> bool {
        let Ok(files) = self.files() else { return false };
        let Some(old) = number_of(old) else { return true };
        let staying: Vec<u32> = staying.iter().copied().filter_map(number_of).collect();
        if old == files.me {
            return files.is_dispensable(shard, &staying).await;
        }

        let request = wire::MayGoRequest { shard: shard.into(), staying };
        let send = async move |channel| FilesClient::new(channel).may_go(request).await;
        matches!(call(files.cluster.raft(), old, TURN_MAX, send).await, Ok(_) | Err(CallError::UnknownPeer))
    }

    /// What each replica on this node lacks. A starting node has no replicas yet.
    pub(crate) async fn missing(&self) -> BTreeMap<u16, MissingFiles> {
        let Ok(files) = self.files() else { return BTreeMap::new() };
        files.missing().await
    }

    /// The shards without a replica here whose files this node has yet to hand over.
    pub(crate) fn leftovers(&self) -> BTreeSet<u16> {
        let Ok(files) = self.files() else { return BTreeSet::new() };
        let shards = files.cluster.meta().borrow().topology().shards();
        (0..shards).filter(|shard| !files.cluster.keeps(*shard) && !files.store.blobs(*shard).is_empty()).collect()
    }

    pub(crate) fn files(&self) -> Result<&Arc<Files>, Status> {
        self.0.get()
    }
}

#[tonic::async_trait]
impl files_server::Files for FilesService {
    async fn fetch(&self, request: Request<wire::FetchRequest>) -> Reply<wire::Done> {
        let (files, blob) = (self.files()?, parse(&request.get_ref().blob)?);
        if !files.cluster.keeps(blob.shard) {
            return Err(Status::unavailable("the node has no replica of the shard"));
        }
        // The caller may delete its copy after the reply, so an earlier copy counts only if it is still intact.
        let needs_check = files.store.has(&blob) && !planted::is(Bug::GoesUnscrubbed);
        if needs_check && !files.verify_here(blob).await && files.store.has(&blob) {
            return Err(Status::unavailable("the node cannot read its copy"));
        }

        let sources = [request.get_ref().from].into_iter().chain(files.sources(blob.shard)).collect();
        files.fetch(blob, sources, Purpose::Upload).await.map_err(status)?;
        Ok(Response::new(wire::Done {}))
    }

    async fn read(&self, request: Request<wire::ReadRequest>) -> Reply<wire::Piece> {
        let wire::ReadRequest { blob, offset, end } = request.into_inner();
        Ok(Response::new(wire::Piece { bytes: self.files()?.read_here(parse(&blob)?, offset..end).await.map_err(status)? }))
    }

    async fn lacks(&self, request: Request<wire::Blobs>) -> Reply<wire::Blobs> {
        let (store, mut blobs) = (&self.files()?.store, request.into_inner());
        blobs.names.retain(|name| !Blob::parse(name).is_some_and(|blob| store.has(&blob)));
        Ok(Response::new(blobs))
    }

    async fn verify(&self, request: Request<wire::Blobs>) -> Reply<wire::Done> {
        for name in request.into_inner().names {
            self.files()?.verify_here(parse(&name)?).await;
        }
        Ok(Response::new(wire::Done {}))
    }

    async fn may_go(&self, request: Request<wire::MayGoRequest>) -> Reply<wire::Done> {
        let wire::MayGoRequest { shard, staying } = request.into_inner();
        let shard = u16::try_from(shard).map_err(|_| Status::invalid_argument("unknown shard"))?;
        if !self.files()?.is_dispensable(shard, &staying).await {
            return Err(Status::failed_precondition("the other voters lack files"));
        }
        Ok(Response::new(wire::Done {}))
    }
}

impl Files {
    /// Has `node` copy a blob from this node.
    pub(super) async fn fetch_at(self: Arc<Self>, node: u32, blob: Blob) -> io::Result<()> {
        if node == self.me {
            return self.fetch(blob, self.sources(blob.shard), Purpose::Upload).await;
        }
        let request = wire::FetchRequest { blob: blob.to_string(), from: self.me };
        let send = async move |channel| FilesClient::new(channel).fetch(request).await;
        call(self.cluster.raft(), node, time_for(blob), send).await.map(drop).map_err(|error| io_error(node, error))
    }

    pub(super) async fn read_at(&self, node: u32, lane: Lane, blob: Blob, range: Range<u64>) -> io::Result<Bytes> {
        if node == self.me {
            return self.read_here(blob, range).await;
        }
        let lane = self.lanes.locked().entry((node, lane)).or_insert_with(|| Arc::new(Semaphore::new(PIECES_MAX))).clone();
        let request = wire::ReadRequest { blob: blob.to_string(), offset: range.start, end: range.end };
        let send = async move |channel| {
            let _turn = lane.acquire().await;
            FilesClient::new(channel).read(request).await
        };

        let piece = call(self.cluster.raft(), node, ANSWER_MAX, send).await.map_err(|error| io_error(node, error))?;
        Ok(piece.bytes)
    }

    /// Those of at most [`NAMES_MAX`] blobs that another node has.
    pub(super) async fn held_at(&self, node: u32, blobs: &[Blob]) -> io::Result<Vec<Blob>> {
        let request = wire::Blobs { names: blobs.iter().map(Blob::to_string).collect() };
        let send = async move |channel| FilesClient::new(channel).lacks(request).await;
        let reply = call(self.cluster.raft(), node, ANSWER_MAX, send).await.map_err(|error| io_error(node, error))?;

        let lacking = BTreeSet::from_iter(reply.names);
        Ok(blobs.iter().filter(|blob| !lacking.contains(&blob.to_string())).copied().collect())
    }

    pub(super) async fn verify_at(&self, node: u32, blob: Blob) {
        if node == self.me {
            self.verify_here(blob).await;
        } else {
            let request = wire::Blobs { names: vec![blob.to_string()] };
            let send = async move |channel| FilesClient::new(channel).verify(request).await;
            // After a failure, the next reader finds the damage again.
            let _ = call(self.cluster.raft(), node, time_for(blob), send).await;
        }
    }
}

fn time_for(blob: Blob) -> Duration {
    TURN_MAX + Duration::from_secs(blob.size / BYTES_PER_SECOND_MIN)
}

fn parse(name: &str) -> Result<Blob, Status> {
    Blob::parse(name).ok_or_else(|| Status::invalid_argument("invalid name of a blob"))
}

/// The errors that keep their meaning between nodes.
const ERRORS: [(ErrorKind, Code); 2] = [(ErrorKind::NotFound, Code::NotFound), (ErrorKind::StorageFull, Code::ResourceExhausted)];

fn status(cause: io::Error) -> Status {
    Status::new(
        ERRORS.iter().find(|(kind, _)| *kind == cause.kind()).map_or(Code::Unavailable, |(_, code)| *code),
        cause.to_string(),
    )
}

fn io_error(node: u32, error: CallError) -> io::Error {
    match error {
        CallError::UnknownPeer => io::Error::other(format!("node {node} is no peer")),
        CallError::TimedOut => io::Error::other(format!("node {node}: request timed out")),
        CallError::Failed(status) => {
            let kind = ERRORS.iter().find(|(_, code)| *code == status.code()).map_or(ErrorKind::Other, |(kind, _)| *kind);
            io::Error::new(kind, format!("node {node}: {}", status.message()))
        }
    }
}
