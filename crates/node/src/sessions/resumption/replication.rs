//! The task that replicates the journal to a standby, one batch at a time, and picks another standby after a timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::meta::Meta;
use conclave_cluster::wire::journal::encode;
use conclave_raft::Progress;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use tracing::debug;

use super::fetch::Peers;
use super::{JournalWriter, Mode, wire};
use crate::locks::Locked;
use crate::sessions::session::table::SessionTable;
use crate::ticks;

/// The minimum interval between batches. Under load, a batch then has the stanzas of many frames.
const BATCH_EVERY: Duration = Duration::from_millis(2);

/// The interval for replicating changes that are not urgent: the edges' log positions, and the clients' acknowledgements.
const LIGHT_EVERY: Duration = Duration::from_secs(1);

/// The lower bound of the timeout for a standby. Within the timeout, the standby must receive the next chunk of a journal batch,
/// or confirm the batch.
const PATIENCE_MIN: Duration = Duration::from_millis(250);

/// The longest time that the holder delays a stanza while it waits for a standby to mirror it. This is long enough to fail over
/// to another standby.
const WITHHELD_MAX: Duration = Duration::from_millis(500);

/// The upper limit of the timeout for a standby's reply. The timeout doubles each time it expires, so that slow links still work.
const PATIENCE_MAX: Duration = Duration::from_secs(5);

/// A journal batch of at least this size may get a longer timeout. On a 2 Mbit/s link, such a batch would use up the shortest
/// timeout, `PATIENCE_MIN`.
const LONG_BYTES: usize = 64 * 1024;

/// The pause before the holder looks for a standby again, after it has tried all nodes without success.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// How many times this node asks a former standby to drop its outdated copy of the journal. Each try gets [`PATIENCE_MAX`]. If
/// all fail, the standby drops the copy by itself a minute after the grace period.
const FORGET_TRIES: usize = 20;

/// Replicates the journal until it is closed. `process` identifies this process, and is unique in the cluster.
pub(crate) async fn run(journal: Arc<JournalWriter>, sessions: Arc<SessionTable>, peers: Peers, process: u64) {
    let (meta, closed) = (peers.meta.clone(), journal.closed.clone());
    let (link, former, patience) = (None, BTreeSet::new(), PATIENCE_MIN);
    let replicator = Replicator { journal, sessions, peers, meta, process, link, standby: 0, former, failed: 0, patience };
    closed.run_until_cancelled(replicator.run()).await;
}

struct Replicator {
    journal: Arc<JournalWriter>,
    sessions: Arc<SessionTable>,
    peers: Peers,
    meta: watch::Receiver<Arc<Meta>>,
    process: u64,
    link: Option<Link>,
    /// The node to which the last batch was sent.
    standby: u32,
    /// The nodes that may have a copy of the journal, including the current standby. A node leaves this set once it is told to
    /// drop its copy.
    former: BTreeSet<u32>,
    /// How many standbys have failed in a row.
    failed: usize,
    patience: Duration,
}

struct Link {
    standby: Incarnation,
    batches: mpsc::Sender<wire::Told>,
    confirmations: Streaming<wire::Nothing>,
    /// The log index that each shard's edge has delivered, as last sent to the standby.
    positions: BTreeMap<u16, u64>,
    progress: Arc<Progress>,
    /// How long the last batch of at least `LONG_BYTES` took. Only such batches reveal the link's bandwidth.
    long_took: Duration,
}

impl Replicator {
    async fn run(mut self) {
        let (mut ticks, mut next) = (ticks::every(LIGHT_EVERY), Instant::now());
        loop {
            self.meta.mark_unchanged();
            let candidates = self.peers.successors();
            self.link.take_if(|link| !candidates.contains(&link.standby));
            match (candidates.is_empty(), self.journal.mode()) {
                (true, _) => self.journal.set_mode(Mode::Alone, &self.sessions),
                (false, Mode::Alone) => self.journal.set_mode(Mode::Withholding, &self.sessions),
                (false, _) => {}
            }
            let lacks_standby = self.link.is_none() && (!self.journal.is_empty() || !self.former.is_empty());
            if !lacks_standby || candidates.is_empty() {
                tokio::select! {
                    changed = self.meta.changed() => if changed.is_ok() { continue } else { return },
                    () = broken(self.link.as_mut()) => self.link = None,
                    () = self.journal.urgent.notified(), if !candidates.is_empty() => {}
                    _ = ticks.tick(), if self.link.is_some() && !self.journal.is_empty() => if !self.has_news() { continue },
                }
            }
            if Instant::now() < next {
                sleep_until(next).await;
            }
            next = Instant::now() + BATCH_EVERY;
            if let Err(status) = self.tell(&candidates).await {
                debug!(%status, "the standby did not acknowledge the session journal; trying the next node");
                self.failed += 1;
                if self.failed >= candidates.len() {
                    self.journal.set_mode(Mode::Late, &self.sessions);
                    next += AGAIN_AFTER;
                }
            }
        }
    }

    fn has_news(&self) -> bool {
        let has_moved = |link: &Link| self.journal.moved_positions(&link.positions).next().is_some();
        self.journal.is_touched() || self.link.as_ref().is_some_and(has_moved)
    }

    /// Sends one journal batch to the standby, and waits for the confirmation. If there is no standby, tries the next node in
    /// `candidates`.
    async fn tell(&mut self, candidates: &[Incarnation]) -> Result<(), Status> {
        let link = self.link.take();
        let mut positions = link.as_ref().map(|link| link.positions.clone()).unwrap_or_default();
        let (batch, marks) = self.journal.batch(&positions, link.is_none().then_some(&*self.sessions));
        positions.extend(&batch.positions);
        let (began, incarnation) = (Instant::now(), self.peers.me.borrow().number);
        let told = wire::Told { process: self.process, incarnation, batch: encode(&batch) };
        let next = candidates.iter().position(|candidate| candidate.node == self.standby).map_or(0, |last| last + 1);
        let standby = link.as_ref().map_or(candidates[next % candidates.len()], |link| link.standby);
        self.standby = standby.node;
        self.former.insert(standby.node);
        let late = *self.journal.waits_since.locked().get_or_insert(began) + WITHHELD_MAX;
        let (progress, long_took) = link.as_ref().map(|link| (link.progress.clone(), link.long_took)).unwrap_or_default();
        let is_long = told.batch.len() >= LONG_BYTES;
        let patience = if is_long { self.patience.max(4 * long_took).min(PATIENCE_MAX) } else { self.patience };
        let confirmed = {
            let mut confirmed = pin!(progress.timeout(patience, send(&self.peers, link, standby, &progress, told)));
            tokio::select! {
                biased;
                confirmed = &mut confirmed => confirmed,
                () = sleep_until(late) => {
                    self.journal.set_mode(Mode::Late, &self.sessions);
                    confirmed.await
                }
            }
        };
        let Some(link) = confirmed else {
            self.patience = (2 * self.patience).min(PATIENCE_MAX);
            return Err(Status::deadline_exceeded(format!("timed out waiting for node {}", standby.node)));
        };
        self.link = Some(Link { positions, long_took: if is_long { began.elapsed() } else { long_took }, ..link? });
        marks.into_iter().for_each(|mark| mark.confirm());
        self.journal.confirmed.send_replace(batch.number);
        (self.failed, *self.journal.waits_since.locked()) = (0, None);
        self.patience = (4 * began.elapsed()).clamp(PATIENCE_MIN, PATIENCE_MAX);
        if began.elapsed() < WITHHELD_MAX {
            self.journal.set_mode(Mode::Withholding, &self.sessions);
        }
        let former = wire::Former { process: self.process, number: batch.number };
        for node in self.former.iter().filter(|node| **node != standby.node) {
            tokio::spawn(forget(self.peers.clone(), *node, former));
        }
        self.former.retain(|node| *node == standby.node);
        Ok(())
    }
}

/// Sends a batch and waits until it is confirmed. Opens a new stream to the standby if `link` is `None`.
async fn send(
    peers: &Peers,
    link: Option<Link>,
    standby: Incarnation,
    progress: &Arc<Progress>,
    told: wire::Told,
) -> Result<Link, Status> {
    let ended = || Status::unavailable("the stream is closed");
    let mut link = match link {
        Some(link) => link.batches.try_send(told).map(|()| link).map_err(|_| ended())?,
        None => {
            let (batches, receiver) = mpsc::channel(1);
            batches.try_send(told).map_err(|_| ended())?;
            let confirmations =
                peers.tracked_client(standby.node, progress)?.keep(ReceiverStream::new(receiver)).await?.into_inner();
            Link {
                standby,
                batches,
                confirmations,
                positions: BTreeMap::new(),
                progress: progress.clone(),
                long_took: Duration::ZERO,
            }
        }
    };
    link.confirmations.message().await?.ok_or_else(ended)?;
    Ok(link)
}

/// Waits until the stream to the standby breaks. A standby sends nothing between batches, so even a message counts as a break.
async fn broken(link: Option<&mut Link>) {
    match link {
        Some(link) => drop(link.confirmations.message().await),
        None => pending().await,
    }
}

async fn forget(peers: Peers, node: u32, former: wire::Former) {
    for _ in 0..FORGET_TRIES {
        let Ok(mut client) = peers.client(node) else { return };
        let again = sleep(PATIENCE_MAX);
        if timeout(PATIENCE_MAX, client.forget(former)).await.is_ok_and(|told| told.is_ok()) {
            return;
        }
        again.await;
    }
}
