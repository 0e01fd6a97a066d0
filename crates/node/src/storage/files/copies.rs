//! Keeps each file on a majority of its shard's voters.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::files::CopyFate;
use conclave_files::{Blob, Draft};
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, TryFutureExt};
use tokio::time::timeout;

use super::peers::NAMES_MAX;
use super::{Download, Files};
use crate::locks::Locked;
use crate::planted::{self, Bug};
use crate::tasks;

/// How long the last voter may go on copying once a majority has the file. After that, its repair takes over.
const STRAGGLER_MAX: Duration = Duration::from_secs(10);

/// The voters of a shard, and its voters after the move that is under way. As in joint consensus, a new file needs a majority of
/// both.
#[derive(PartialEq, Eq)]
pub(crate) struct Quorum([Vec<u32>; 2]);

impl Quorum {
    pub(super) fn nodes(&self) -> BTreeSet<u32> {
        self.0.iter().flatten().copied().collect()
    }

    fn is_met_by(&self, holders: &[u32]) -> bool {
        self.0.iter().all(|voters| voters.iter().filter(|node| holders.contains(node)).count() > voters.len() / 2)
    }
}

/// Why a node copies a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Another node waits for the copy.
    Upload,
    /// The copy gives way to talk.
    Repair,
}

impl Files {
    /// The quorum of a shard, as far as meta knows it.
    pub(crate) fn quorum(&self, shard: u16) -> Quorum {
        let meta = self.cluster.meta().borrow().clone();
        let at = meta.topology().placement(shard).cloned().unwrap_or_default();

        // The learners of a sole voter get their votes only when they have all files.
        let is_alone = meta.topology().keeps_sole_voter(&at.voters, &at.target);
        let future = if is_alone { at.voters.clone() } else { meta.topology().future_voters(&at) };
        Quorum([if at.voters.is_empty() { future.clone() } else { at.voters }, future])
    }

    /// Has the replicas fetch a blob from this node. Returns when a quorum has synced it. `held` is dropped after the last call.
    pub(crate) async fn spread(self: &Arc<Self>, blob: Blob, quorum: &Quorum, held: impl Send + 'static) -> io::Result<()> {
        if planted::is(Bug::FileUncopied) {
            return Ok(());
        }
        let fetch = |node| self.clone().fetch_at(node, blob).map_ok(move |()| node);
        let mut calls: FuturesUnordered<_> = quorum.nodes().into_iter().map(fetch).collect();
        let (mut holders, mut failure) = (Vec::new(), io::Error::other("the shard has no replicas"));
        while !quorum.is_met_by(&holders) {
            match calls.next().await {
                Some(Ok(node)) => holders.push(node),
                Some(Err(cause)) if failure.kind() != ErrorKind::StorageFull => failure = cause,
                Some(Err(_)) => {}
                None => return Err(failure),
            }
        }
        tasks::spawn(async move {
            let _ = timeout(STRAGGLER_MAX, calls.count()).await;
            drop(held);
        });
        Ok(())
    }

    /// Copies a blob from `sources` to this disk, unless no record will ever name it.
    pub(super) async fn fetch(self: &Arc<Self>, blob: Blob, sources: Vec<u32>, purpose: Purpose) -> io::Result<()> {
        let fate = self.replicas.locked().get(&blob.shard).map(|state| state.fate(&blob));
        if self.store.has(&blob) || fate == Some(CopyFate::Garbage) {
            return Ok(());
        }
        let _turn = self.fetches.acquire().await;
        let mut draft = Draft::begin(&self.store, blob).await?;
        let mut download = Download::for_copy(self, blob, sources);
        while let Some(piece) = download.next().await? {
            let bytes = piece.len() as u64;
            draft.write(piece).await?;
            if purpose == Purpose::Repair {
                self.refill.count_received(bytes);
                self.refill.pause_after(bytes).await;
            }
        }

        draft.keep().await?;
        if purpose == Purpose::Repair {
            self.refill.count_kept(blob.size);
        }
        Ok(())
    }

    /// Whether a majority of `staying` has each of the shard's files that this node has.
    pub(super) async fn is_dispensable(self: &Arc<Self>, shard: u16, staying: &[u32]) -> bool {
        let Some(state) = self.replicas.locked().get(&shard).cloned() else { return false };
        // The blobs of open slots count too: this replica may be the last to learn that their uploads were acknowledged.
        let mut blobs = self.store.blobs(shard);
        blobs.retain(|blob| self.store.has(blob) && state.fate(blob) != CopyFate::Garbage);
        for blobs in blobs.chunks(NAMES_MAX) {
            let mut copies = BTreeMap::<Blob, usize>::new();
            for node in staying {
                self.held_at(*node, blobs).await.into_iter().flatten().for_each(|blob| *copies.entry(blob).or_default() += 1);
            }
            if let Some(blob) = blobs.iter().find(|blob| copies.get(blob).is_none_or(|copies| *copies <= staying.len() / 2)) {
                // No repair fetches the blob of a failed upload, which would delay the move until its slot expires.
                if state.fate(blob) == CopyFate::Undecided {
                    let _ = self.spread(*blob, &self.quorum(shard), ()).await;
                }
                return false;
            }
        }
        true
    }
}
