//! Reads the archive of any node, this one too, by the calls of `proto/archives.proto`.

use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use conclave_archive::{Digest, SegmentCopy, SegmentInfo, write_sparse};
use conclave_raft::directory::check_room;
use conclave_raft::{Channel, NodeId, RaftNode};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, Response, Status};
use tracing::debug;

use super::Archives;
use super::listing::Listing;
use super::transfer::wire::archives_client::ArchivesClient;
use super::transfer::wire::{self, archives_server};
use crate::storage::refill::Refill;

const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The timeout of a call for which the peer reads a whole segment, and may have to wait for its turn.
const SCAN_MAX: Duration = Duration::from_secs(30);

/// Fits the list of a shard with several terabytes.
const REPLY_BYTES_MAX: usize = 16 << 20;

/// How long to wait for a replica to apply an entry that another has applied. A whole replica takes no longer.
const CATCH_UP_MAX: Duration = Duration::from_secs(5);

const CATCH_UP_POLL: Duration = Duration::from_millis(100);

/// The archive of one shard at one node.
pub(super) struct Replica {
    pub node: NodeId,
    pub shard: u16,
    pub has: Listing,
    /// Whether the node is known to have left the shard, so that its archive no longer grows.
    pub is_former: bool,
    link: Link,
}

enum Link {
    Local(Box<Archives>),
    Remote(Box<ArchivesClient<Channel>>),
}

/// Makes the same call on either kind of link. The local writer may be busy for long, but it always answers.
macro_rules! call {
    ($link:expr, $method:ident, $request:expr, $limit:expr) => {
        match $link {
            Link::Local(archives) => archives_server::Archives::$method(&**archives, Request::new($request)).await,
            Link::Remote(client) => {
                let reply = timeout($limit, client.clone().$method($request)).await;
                reply.unwrap_or_else(|_| Err(Status::deadline_exceeded("request timed out")))
            }
        }
        .map(Response::into_inner)
    };
}

pub(super) fn why(status: Status) -> String {
    status.message().to_owned()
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
        check_room(&self.path, self.keep_free.saturating_add(piece.len() as u64))?;
        write_sparse(&file, piece, offset)?;
        // One sync of the whole segment would hold up those of the Raft log.
        file.sync_data()
    }
}

impl Archives {
    /// Fails with `NOT_FOUND` if the node has no archive of the shard.
    pub(super) async fn replica(&self, raft: &RaftNode, shard: u16, node: NodeId) -> Result<Replica, Status> {
        if node == raft.id() {
            return self.own_replica(shard, node).await;
        }

        let channel = raft.channel(node).ok_or_else(|| Status::unavailable("it is no longer a peer"))?;
        let client = ArchivesClient::new(channel).max_decoding_message_size(REPLY_BYTES_MAX);
        Replica::open(Link::Remote(Box::new(client)), node, shard).await
    }

    /// `me` is this node.
    pub(super) async fn own_replica(&self, shard: u16, me: NodeId) -> Result<Replica, Status> {
        Replica::open(Link::Local(Box::new(self.clone())), me, shard).await
    }
}

impl Replica {
    async fn open(link: Link, node: NodeId, shard: u16) -> Result<Replica, Status> {
        let mut replica = Replica { node, shard, has: Listing::default(), is_former: false, link };
        replica.refresh().await?;
        Ok(replica)
    }

    pub async fn list(&self) -> Result<Listing, Status> {
        let request = wire::ListRequest { shard: self.shard.into() };
        call!(&self.link, list, request, ANSWER_MAX).map(Listing::from)
    }

    pub async fn refresh(&mut self) -> Result<(), Status> {
        self.has = self.list().await?;
        Ok(())
    }

    /// Refreshes the list until it reaches this log index. Returns whether it did in time.
    pub async fn await_index(&mut self, index: u64) -> Result<bool, String> {
        let deadline = Instant::now() + CATCH_UP_MAX;
        while self.has.reach() < index && Instant::now() < deadline {
            sleep(CATCH_UP_POLL).await;
            self.refresh().await.map_err(why)?;
        }
        Ok(self.has.reach() >= index)
    }

    pub async fn digest(&self, indexes: &RangeInclusive<u64>) -> Result<Digest, String> {
        let request = wire::DigestRequest { shard: self.shard.into(), first: *indexes.start(), last: *indexes.end() };
        let reply = call!(&self.link, digest, request, SCAN_MAX).map_err(why)?;
        let bytes = reply.digest.try_into().map_err(|_| "the digest has the wrong length")?;
        Ok(Digest(u128::from_le_bytes(bytes)))
    }

    /// Makes the node check a segment that has arrived damaged, so that it repairs its copy. Returns an error text for the reader.
    pub async fn report_damage(&self, segment: &SegmentInfo) -> String {
        let request = wire::VerifyRequest { shard: self.shard.into(), name: segment.name.clone() };
        if let Err(status) = call!(&self.link, verify, request, SCAN_MAX) {
            // The node's next scrub finds the damage too.
            debug!(shard = self.shard, node = self.node.0, "cannot report the damage of {}: {}", segment.name, why(status));
        }
        changed(segment)
    }

    /// Reads the intact records of a segment at the pace of `refill`. Reports any damage that the node has not listed.
    pub async fn read(&self, segment: &SegmentInfo, refill: &Refill) -> Result<SegmentCopy, String> {
        let mut bytes = Vec::new();
        while let Some(piece) = self.read_piece(segment, bytes.len() as u64).await? {
            bytes.extend_from_slice(&piece);
            if matches!(self.link, Link::Remote(_)) {
                refill.pause_after(piece.len() as u64).await;
            }
        }

        let first = segment.first;
        let copy = spawn_blocking(move || SegmentCopy::parse(&bytes, first)).await.map_err(|cause| cause.to_string())?;
        if !segment.is_damaged && !copy.is_all_of(segment) {
            self.report_damage(segment).await;
        }
        Ok(copy)
    }

    /// Copies a segment to a file at the pace of `refill`, and passes the size of each piece to `count`.
    pub async fn download(
        &self,
        segment: &SegmentInfo,
        to: &Destination,
        refill: &Refill,
        count: impl Fn(u64),
    ) -> Result<(), String> {
        let mut offset = 0;
        while let Some(piece) = self.read_piece(segment, offset).await? {
            let bytes = piece.len() as u64;
            let destination = to.clone();
            let written = spawn_blocking(move || destination.write(&piece, offset)).await;
            written.unwrap_or_else(|cause| Err(cause.into())).map_err(|cause| format!("{}: {cause}", to.path.display()))?;

            offset += bytes;
            count(bytes);
            refill.pause_after(bytes).await;
        }

        if offset < segment.bytes { Err(self.report_damage(segment).await) } else { Ok(()) }
    }

    /// `None` at the listed length, or where the node's copy ends before that.
    async fn read_piece(&self, segment: &SegmentInfo, offset: u64) -> Result<Option<Vec<u8>>, String> {
        if offset >= segment.bytes {
            return Ok(None);
        }

        let request = wire::ReadRequest { shard: self.shard.into(), name: segment.name.clone(), offset, even_damaged: true };
        let mut piece = match call!(&self.link, read, request, ANSWER_MAX) {
            Err(status) if status.code() == Code::NotFound => return Ok(None),
            reply => reply.map_err(why)?.bytes,
        };

        // The newest segment may have grown since it was listed.
        piece.truncate(usize::try_from(segment.bytes - offset).unwrap_or(usize::MAX));
        Ok(Some(piece).filter(|piece| !piece.is_empty()))
    }
}

/// The error text for a segment that has not arrived as it was listed.
pub(super) fn changed(segment: &SegmentInfo) -> String {
    format!("its segment {} is damaged, or changed while it was read", segment.name)
}
