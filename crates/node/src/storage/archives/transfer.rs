//! Answers the calls of `proto/archives.proto`.

use std::future::ready;
use std::io;

use conclave_archive::Archive;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use super::Archives;
use super::listing::Listing;

#[allow(missing_docs, clippy::all)]
pub(super) mod wire {
    tonic::include_proto!("conclave.archives.v1");
}

pub use wire::archives_server::ArchivesServer;

/// A copy has one piece under way, so Raft never waits behind more than this on the connection.
const PIECE_BYTES: usize = 1024 * 1024;

/// How many digests and checks a node works on at once for its peers. Each may hold a segment in memory.
pub(super) const SCANS_MAX: usize = 2;

#[tonic::async_trait]
impl wire::archives_server::Archives for Archives {
    async fn list(&self, request: Request<wire::ListRequest>) -> Result<Response<wire::ListReply>, Status> {
        let listing = self.with_archive(shard_of(request.into_inner().shard)?, Listing::of).await?;
        Ok(Response::new(listing.into()))
    }

    async fn read(&self, request: Request<wire::ReadRequest>) -> Result<Response<wire::ReadReply>, Status> {
        let wire::ReadRequest { shard, name, offset, even_damaged } = request.into_inner();
        let reader = self.with_archive(shard_of(shard)?, Archive::reader).await?;

        let read = blocking(move || {
            let bytes = reader.read_segment(&name, offset, PIECE_BYTES)?;
            let is_gone = offset == 0 && bytes.is_empty();
            if !even_damaged && (is_gone || reader.damaged_segments().contains(&name)) {
                return Err(io::Error::new(io::ErrorKind::NotFound, format!("segment {name} is damaged")));
            }
            Ok(bytes)
        });
        Ok(Response::new(wire::ReadReply { bytes: read.await? }))
    }

    async fn digest(&self, request: Request<wire::DigestRequest>) -> Result<Response<wire::DigestReply>, Status> {
        let wire::DigestRequest { shard, first, last } = request.into_inner();
        let reader = self.with_archive(shard_of(shard)?, Archive::reader).await?;

        let _turn = self.scanning.acquire().await;
        let digest = blocking(move || reader.digest(&(first..=last))).await?;
        Ok(Response::new(wire::DigestReply { digest: digest.0.to_le_bytes().to_vec() }))
    }

    async fn verify(&self, request: Request<wire::VerifyRequest>) -> Result<Response<wire::VerifyReply>, Status> {
        let wire::VerifyRequest { shard, name } = request.into_inner();
        let _turn = self.scanning.acquire().await;
        self.check_segment(shard_of(shard)?, name, &mut |_| ready(())).await.map_err(Status::unavailable)?;
        Ok(Response::new(wire::VerifyReply {}))
    }
}

impl Archives {
    /// Runs `read` on the writer thread. `NOT_FOUND` promises that this node has no record of the shard.
    pub(super) async fn with_archive<T: Send + 'static>(&self, shard: u16, read: fn(&Archive) -> T) -> Result<T, Status> {
        let answer = self.ask(move |files| match files.shards.get(&shard) {
            Some(archive) => Ok(read(archive)),
            None if files.dir.join(shard.to_string()).try_exists().unwrap_or(true) => {
                Err(Status::unavailable("the node has not opened the archive yet"))
            }
            None => Err(Status::not_found("this node has no replica of the shard")),
        });
        answer.await.ok_or_else(|| Status::unavailable("the node is shutting down"))?
    }
}

fn shard_of(number: u32) -> Result<u16, Status> {
    u16::try_from(number).map_err(|_| Status::not_found("unknown shard"))
}

async fn blocking<T: Send + 'static>(read: impl FnOnce() -> io::Result<T> + Send + 'static) -> Result<T, Status> {
    let outcome = spawn_blocking(read).await.unwrap_or_else(|cause| Err(cause.into()));
    outcome.map_err(|cause| match cause.kind() {
        io::ErrorKind::NotFound => Status::not_found(cause.to_string()),
        _ => Status::unavailable(cause.to_string()),
    })
}
