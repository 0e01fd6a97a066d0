//! The calls of `proto/archives.proto`, at both ends.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use conclave_archive::write_sparse;
use conclave_raft::directory::check_room;
use conclave_raft::{Channel, NodeId, RaftNode};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use super::{Archives, Found};
use crate::storage::refill::Refill;

#[allow(missing_docs, clippy::all)]
pub(super) mod wire {
    tonic::include_proto!("conclave.archives.v1");
}

use wire::archives_client::ArchivesClient;
pub use wire::archives_server::ArchivesServer;

/// A copy has one piece under way, so Raft never waits behind more than this on the connection.
const PIECE_BYTES: usize = 1024 * 1024;

const ANSWER_MAX: Duration = Duration::from_secs(10);

#[tonic::async_trait]
impl wire::archives_server::Archives for Archives {
    async fn list(&self, request: Request<wire::ListRequest>) -> Result<Response<wire::ListReply>, Status> {
        let found = self.find_for_peer(request.into_inner().shard).await?;
        Ok(Response::new(list(&found)))
    }

    async fn read(&self, request: Request<wire::ReadRequest>) -> Result<Response<wire::ReadReply>, Status> {
        let wire::ReadRequest { shard, name, offset } = request.into_inner();
        let reader = self.find_for_peer(shard).await?.reader;
        let read = spawn_blocking(move || reader.read_segment(&name, offset, PIECE_BYTES));
        let bytes = read.await.map_err(|cause| Status::internal(cause.to_string()))?;
        Ok(Response::new(wire::ReadReply { bytes: bytes.map_err(|cause| Status::not_found(cause.to_string()))? }))
    }
}

pub(super) fn list(Found { reader, last }: &Found) -> wire::ListReply {
    // Read the gap first. If it closes meanwhile, an incomplete list must not pass for a complete one.
    let missing = reader.missing();
    let segments = reader.segments().into_iter();
    let segments = segments.map(|info| wire::Segment { name: info.name, first: info.first, last: info.last, bytes: info.bytes });
    wire::ListReply { segments: segments.collect(), missing, damaged: reader.damaged_segments(), last: *last }
}

impl Archives {
    async fn find_for_peer(&self, shard: u32) -> Result<Found, Status> {
        let shard = u16::try_from(shard).map_err(|_| Status::not_found("unknown shard"))?;
        let found =
            self.ask(move |files| files.find(shard)).await.ok_or_else(|| Status::unavailable("the node is shutting down"))?;
        found.ok_or_else(|| Status::not_found("this node has no replica of the shard"))
    }
}

pub(super) struct Unreceived {
    pub why: String,
    /// Whether the peer's copy of the segment is damaged or missing. If so, retrying at that peer is useless.
    pub is_damaged: bool,
}

impl Unreceived {
    fn passing(why: String) -> Unreceived {
        Unreceived { why, is_damaged: false }
    }
}

/// The archive of another node's replica.
pub(super) struct PeerArchive {
    pub node: NodeId,
    pub shard: u16,
    pub has: wire::ListReply,
    client: ArchivesClient<Channel>,
}

/// Where the copy of a segment goes.
#[derive(Clone)]
pub(super) struct Destination {
    pub path: PathBuf,
    /// The copy fails if it would leave fewer bytes of the disk free.
    pub keep_free: u64,
}

impl Destination {
    fn write(&self, piece: &[u8], offset: u64) -> io::Result<()> {
        let file = File::options().write(true).create(true).truncate(offset == 0).open(&self.path)?;
        check_room(&self.path, self.keep_free + piece.len() as u64)?;
        write_sparse(&file, piece, offset)?;
        // One sync of the whole segment would hold up those of the Raft log.
        file.sync_data()
    }
}

impl PeerArchive {
    pub async fn list(raft: &RaftNode, node: NodeId, shard: u16) -> Result<PeerArchive, String> {
        let channel = raft.channel(node).ok_or("it is no longer a peer")?;
        // The size limit must fit a piece and its encoding.
        let mut client = ArchivesClient::new(channel).max_decoding_message_size(2 * PIECE_BYTES);

        let reply = timeout(ANSWER_MAX, client.list(wire::ListRequest { shard: shard.into() })).await;
        let has = reply.map_err(|_| "request timed out")?.map_err(|status| status.message().to_owned())?.into_inner();
        Ok(PeerArchive { node, shard, has, client })
    }

    /// Copies a segment at the pace of `refill`, and passes the size of each piece to `count`. Deletes the copy on failure.
    pub async fn receive(
        &self,
        segment: &wire::Segment,
        to: Destination,
        refill: &Refill,
        count: impl Fn(u64),
    ) -> Result<(), Unreceived> {
        let failed = |cause: io::Error| Unreceived::passing(format!("{}: {cause}", to.path.display()));
        let received = async {
            let mut offset = 0;
            while offset < segment.bytes {
                let piece = self.read(segment, offset).await?;
                let bytes = piece.len() as u64;

                let to = to.clone();
                let written = spawn_blocking(move || to.write(&piece, offset)).await;
                written.unwrap_or_else(|cause| Err(cause.into())).map_err(failed)?;

                offset += bytes;
                count(bytes);
                refill.pause_after(bytes).await;
            }
            Ok(())
        };
        // If the deletion fails, the next copy overwrites the file.
        received.await.inspect_err(|_| drop(std::fs::remove_file(&to.path)))
    }

    async fn read(&self, segment: &wire::Segment, offset: u64) -> Result<Vec<u8>, Unreceived> {
        let request = wire::ReadRequest { shard: self.shard.into(), name: segment.name.clone(), offset };
        let reply = timeout(ANSWER_MAX, self.client.clone().read(request)).await;
        let reply = reply.map_err(|_| Unreceived::passing("request timed out".to_owned()))?;
        let refused =
            |status: Status| Unreceived { why: status.message().to_owned(), is_damaged: status.code() == Code::NotFound };
        let mut piece = reply.map_err(refused)?.into_inner().bytes;

        // Ignore bytes beyond the size that the peer listed: its newest segment may have grown since then.
        piece.truncate(usize::try_from(segment.bytes - offset).unwrap_or(usize::MAX));
        if piece.is_empty() {
            let why = format!("{} is truncated at byte {offset}; expected {} bytes", segment.name, segment.bytes);
            return Err(Unreceived::passing(why));
        }
        Ok(piece)
    }
}
