//! Repairs archives from other replicas, while the node keeps serving. A replica that started from a snapshot fetches the
//! messages from before that snapshot. Damaged segments are fetched in the same way.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_archive::write_sparse;
use conclave_raft::directory::check_room;
use conclave_raft::fatal::{Cause, explained};
use conclave_raft::{Channel, NodeId};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, Response, Status};
use tracing::{debug, info, warn};

use super::{Archives, Found, Lack};
use crate::membership::Cluster;
use crate::telemetry::alarms::{Alarm, Alarms};

#[allow(missing_docs, clippy::all)]
pub(super) mod wire {
    tonic::include_proto!("conclave.archives.v1");
}

use wire::archives_client::ArchivesClient;
pub use wire::archives_server::ArchivesServer;

/// How often the node checks its archives for gaps and damage.
const LOOK: Duration = Duration::from_secs(1);

/// The maximum backoff between fetch attempts. The node keeps retrying, because a peer may have repaired its own copy.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// A damaged segment raises the alarm once the retry backoff reaches this value, which takes three failed fetches.
///
/// A missing segment raises the alarm later, at [`PAUSE_MAX`]. Missing segments are normal on a new replica, and its peers may
/// still be fetching them too.
const PAUSE_OF_ALARM: Duration = Duration::from_secs(8);

pub(super) const PIECE_BYTES: usize = 1024 * 1024;

/// The pause after each chunk of a fetched segment. It limits a fetch to 20 MB/s of network and disk bandwidth.
const PIECE_PAUSE: Duration = Duration::from_millis(50);

pub(super) const ANSWER_MAX: Duration = Duration::from_secs(10);

#[tonic::async_trait]
impl wire::archives_server::Archives for Archives {
    async fn list(&self, request: Request<wire::ListRequest>) -> Result<Response<wire::ListReply>, Status> {
        let found = self.find_for_peer(request.into_inner().shard).await?;
        Ok(Response::new(list(&found)))
    }

    async fn read(&self, request: Request<wire::ReadRequest>) -> Result<Response<wire::ReadReply>, Status> {
        let wire::ReadRequest { shard, name, offset } = request.into_inner();
        let reader = self.find_for_peer(shard).await?.reader;
        let read = tokio::task::spawn_blocking(move || reader.read_segment(&name, offset, PIECE_BYTES));
        let bytes = read.await.map_err(|cause| Status::internal(cause.to_string()))?;
        Ok(Response::new(wire::ReadReply { bytes: bytes.map_err(|cause| Status::not_found(cause.to_string()))? }))
    }
}

pub(super) fn list(Found { reader, last }: &Found) -> wire::ListReply {
    let segments = reader.segments().into_iter();
    let segments = segments.map(|info| wire::Segment { name: info.name, first: info.first, last: info.last, bytes: info.bytes });
    wire::ListReply { segments: segments.collect(), missing: reader.missing(), damaged: reader.damaged_segments(), last: *last }
}

impl Archives {
    async fn find_for_peer(&self, shard: u32) -> Result<Found, Status> {
        let shard = u16::try_from(shard).map_err(|_| Status::not_found("unknown shard"))?;
        let found =
            self.ask(move |files| files.find(shard)).await.ok_or_else(|| Status::unavailable("the node is shutting down"))?;
        found.ok_or_else(|| Status::not_found("this node has no replica of the shard"))
    }

    /// Fetches missing and damaged segments, for as long as the node runs.
    pub async fn fetch_missing(self, cluster: Cluster, alarms: Alarms) {
        // The retry state of each shard after a failed fetch: the time of the next attempt, and the next backoff.
        let mut pauses: BTreeMap<u16, (Instant, Duration)> = BTreeMap::new();
        loop {
            sleep(LOOK).await;
            let lacks = self.ask(|files| files.lacks()).await.unwrap_or_default();
            pauses.retain(|shard, _| lacks.iter().any(|(lacking, _)| lacking == shard));
            alarms.set(Alarm::ArchiveDamaged, alarm(&lacks, &pauses));
            for (shard, lack) in lacks {
                let (turn, pause) = pauses.get(&shard).copied().unwrap_or((Instant::now(), LOOK));
                if Instant::now() < turn {
                    continue;
                }
                if self.fetch_from_any(&cluster, shard, &lack).await {
                    pauses.remove(&shard);
                } else {
                    if pause == PAUSE_MAX {
                        warn!(
                            name: "archive_unhealed", shard, damaged = ?lack.damaged, missing_upto = lack.upto,
                            "cannot fetch the missing or damaged part of the archive from any other node. If no node has it, \
                             stop the node with the most complete archive and run `conclave cluster accept-loss --archives` \
                             there"
                        );
                    }
                    pauses.insert(shard, (Instant::now() + pause, PAUSE_MAX.min(2 * pause)));
                }
            }
        }
    }

    async fn fetch_from_any(&self, cluster: &Cluster, shard: u16, lack: &Lack) -> bool {
        let voters = cluster.meta().borrow().placement(shard).map(|placement| placement.voters.clone()).unwrap_or_default();
        // The names of the segments that are already done. Each peer may supply different segments, so all attempts share this
        // set.
        let mut whole = BTreeSet::new();
        for node in voters.into_iter().filter(|node| *node != cluster.me().borrow().node) {
            let Some(channel) = cluster.raft().channel(NodeId(node.into())) else { continue };
            match self.fetch(shard, lack, channel, &mut whole).await {
                Ok(()) => {
                    info!(name: "archive_fetched", shard, "the archive is complete again; fetched from node {node}");
                    return true;
                }
                Err(why) if Cause::of(&why) == Cause::Refused => {
                    warn!(shard, node, "cannot fetch the archive: {}", explained(&why))
                }
                Err(why) => debug!(shard, node, "cannot fetch the archive: {why}"),
            }
        }
        false
    }

    /// Fetches a shard's missing or damaged archive segments from one peer, the newest first. Skips the segments that this node
    /// already has, so that a retry continues where the last attempt failed.
    async fn fetch(&self, shard: u16, lack: &Lack, channel: Channel, whole: &mut BTreeSet<String>) -> Result<(), String> {
        // The size limit must fit a chunk of `PIECE_BYTES` plus its encoding overhead.
        let mut peer = ArchivesClient::new(channel).max_decoding_message_size(2 * PIECE_BYTES);
        let asked = timeout(ANSWER_MAX, peer.list(wire::ListRequest { shard: shard.into() })).await;
        let has = asked.map_err(|_| "request timed out".to_owned())?.map_err(|status| status.message().to_owned())?.into_inner();
        check_reach(&has, lack)?;
        let found = self.ask(move |files| files.find(shard)).await.flatten().ok_or("this node has no replica of the shard")?;
        let here: BTreeMap<String, u64> = found.reader.segments().into_iter().map(|info| (info.name, info.bytes)).collect();
        let is_here = |segment: &wire::Segment| here.get(&segment.name).is_some_and(|bytes| *bytes >= segment.bytes);
        let wanted = |segment: &&wire::Segment| is_wanted(lack, &segment.name, segment.first) && !is_here(segment);
        // Skip a segment if the local archive has already expired or evicted its records. Installing a segment may evict more
        // records, so the check runs before each fetch.
        let is_deleted = |segment: &wire::Segment| segment.last <= found.reader.forgotten();
        for segment in has.segments.iter().rev().filter(wanted).filter(|segment| !is_deleted(segment)) {
            // Download into a temporary file. It is on the archives' file system so that it can be moved into the shard's
            // directory.
            let file = self.dir.join(format!("{shard}.fetched"));
            let keep_free = self.disk_reserve.load(Ordering::Relaxed) / 2;
            receive(&mut peer, shard, segment, &file, keep_free).await.map_err(|unreceived| unreceived.why)?;
            let name = segment.name.clone();
            self.ask(move |files| files.adopt(shard, &name, &file)).await.ok_or("the node is shutting down")??;
        }
        whole.extend(has.segments.iter().map(|segment| segment.name.clone()));
        check_all_came(&has, lack, whole)?;
        let upto = lack.upto;
        self.ask(move |files| files.complete(shard, upto)).await.ok_or_else(|| "the node is shutting down".to_owned())
    }
}

/// The text of the `ArchiveDamaged` alarm. It is `Some` only after repeated attempts to repair an archive have failed.
fn alarm(lacks: &[(u16, Lack)], pauses: &BTreeMap<u16, (Instant, Duration)>) -> Option<String> {
    let is_unhealed = |(shard, lack): &&(u16, Lack)| {
        let pause_min = if lack.damaged.is_empty() { PAUSE_MAX } else { PAUSE_OF_ALARM };
        pauses.get(shard).is_some_and(|(_, pause)| *pause >= pause_min)
    };
    let shards: Vec<String> = lacks.iter().filter(is_unhealed).map(|(shard, _)| shard.to_string()).collect();
    (!shards.is_empty()).then(|| {
        format!(
            "a part of the archive of shard {} is damaged or missing, and cannot be fetched from another node. If all nodes run \
             and have free disk space, stop the one with the most complete archive and run `conclave cluster accept-loss \
             --archives` there",
            shards.join(", ")
        )
    })
}

fn is_wanted(lack: &Lack, name: &String, first: u64) -> bool {
    lack.upto.is_some_and(|upto| first <= upto) || lack.damaged.contains(name)
}

/// Checks that the peer has all the records that this node is missing. The peer's archive must also be complete, because an
/// incomplete archive may have different segment boundaries.
fn check_reach(has: &wire::ListReply, lack: &Lack) -> Result<(), String> {
    if has.missing.is_some() {
        return Err("the peer's archive is incomplete too".to_owned());
    }
    if lack.upto.is_some_and(|upto| has.last < upto) {
        return Err(format!("the peer's archive ends at entry {}", has.last));
    }
    Ok(())
}

fn check_all_came(has: &wire::ListReply, lack: &Lack, whole: &BTreeSet<String>) -> Result<(), String> {
    let first = |name: &str| name.split('.').next().and_then(|first| first.parse().ok()).unwrap_or(0);
    if let Some(name) = has.damaged.iter().find(|name| is_wanted(lack, name, first(name)) && !whole.contains(*name)) {
        return Err(format!("the peer's segment {name} is damaged"));
    }
    match lack.damaged.iter().find(|name| !whole.contains(*name)) {
        Some(name) => Err(format!("the peer has no segment {name}")),
        None => Ok(()),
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

/// Copies a peer's segment into a file. Fails if that would leave less than `keep_free` bytes free. Deletes the file on failure.
pub(super) async fn receive(
    peer: &mut ArchivesClient<Channel>,
    shard: u16,
    segment: &wire::Segment,
    path: &Path,
    keep_free: u64,
) -> Result<(), Unreceived> {
    let failed = |cause: std::io::Error| Unreceived::passing(format!("{}: {cause}", path.display()));
    let received = async {
        let file = File::create(path).map_err(failed)?;
        let mut offset = 0;
        while offset < segment.bytes {
            let request = wire::ReadRequest { shard: shard.into(), name: segment.name.clone(), offset };
            let piece =
                timeout(ANSWER_MAX, peer.read(request)).await.map_err(|_| Unreceived::passing("request timed out".to_owned()))?;
            let refused =
                |status: Status| Unreceived { why: status.message().to_owned(), is_damaged: status.code() == Code::NotFound };
            let mut bytes = piece.map_err(refused)?.into_inner().bytes;
            // Ignore bytes beyond the size that the peer listed: its newest segment may have grown since then.
            bytes.truncate(usize::try_from(segment.bytes - offset).unwrap_or(usize::MAX));
            if bytes.is_empty() {
                let why = format!("{} is truncated at byte {offset}; expected {} bytes", segment.name, segment.bytes);
                return Err(Unreceived::passing(why));
            }
            check_room(path, keep_free + bytes.len() as u64)
                .and_then(|()| write_sparse(&file, &bytes, offset))
                .map_err(failed)?;
            offset += bytes.len() as u64;
            sleep(PIECE_PAUSE).await;
        }
        Ok(())
    };
    // Delete the partial file after an error. If the deletion fails, the next download overwrites the file.
    received.await.inspect_err(|_| drop(std::fs::remove_file(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(has: &wire::ListReply, lack: &Lack) -> Result<(), String> {
        check_reach(has, lack)?;
        check_all_came(has, lack, &has.segments.iter().map(|segment| segment.name.clone()).collect())
    }

    #[test]
    fn an_archive_is_whole_when_each_segment_has_come_from_some_peer() {
        let name = |first: u64| format!("{first:020}.seg");
        let segments = [1, 50].map(|first| wire::Segment { name: name(first), first, last: first + 40, bytes: 1 });
        let whole = wire::ListReply { segments: segments.into(), missing: None, damaged: Vec::new(), last: 90 };
        let missing = Lack { upto: Some(60), damaged: Vec::new() };
        let damaged = Lack { upto: None, damaged: vec![name(50)] };
        assert_eq!((check(&whole, &missing), check(&whole, &damaged)), (Ok(()), Ok(())));
        let lacks = |has: wire::ListReply, lack: &Lack| check(&has, lack).unwrap_err();
        assert_eq!(
            lacks(wire::ListReply { missing: Some(3), ..whole.clone() }, &damaged),
            "the peer's archive is incomplete too"
        );
        assert_eq!(lacks(wire::ListReply { last: 59, ..whole.clone() }, &missing), "the peer's archive ends at entry 59");
        let hurt = wire::ListReply { damaged: vec![name(1)], segments: whole.segments[1..].to_vec(), ..whole.clone() };
        assert_eq!(lacks(hurt.clone(), &missing), format!("the peer's segment {} is damaged", name(1)));
        assert_eq!(check(&hurt, &damaged), Ok(()), "it still has what is damaged here");
        assert_eq!(check_all_came(&hurt, &missing, &[name(1), name(50)].into()), Ok(()), "another peer has given it");
        let shorter = wire::ListReply { segments: whole.segments[..1].to_vec(), ..whole.clone() };
        assert_eq!(lacks(shorter, &damaged), format!("the peer has no segment {}", name(50)));
        let forgotten = wire::ListReply { segments: Vec::new(), ..whole };
        assert_eq!(check(&forgotten, &missing), Ok(()), "everything was too old to be kept");
    }
}
