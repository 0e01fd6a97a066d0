//! The task that replicates the journal to a standby. It executes the outputs of the [`HolderDriver`].

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;

use conclave_cluster::journal::holder::{HolderDriver, HolderOutput, LIGHT_EVERY, NextBatch, PATIENCE_MAX};
use conclave_cluster::wire::journal::encode;
use conclave_raft::Progress;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use tracing::debug;

use super::fetch::Peers;
use super::wire::keeper_client::KeeperClient;
use super::{JournalWriter, Marks, wire};
use crate::locks::Locked;
use crate::peer_calls::{CallError, call};
use crate::sessions::session::table::SessionTable;
use crate::tasks;
use crate::telemetry::metrics::Counter;
use crate::ticks;

/// How many times this node asks a former standby to drop its outdated copy of the journal. Each try gets [`PATIENCE_MAX`]. If
/// all fail, the standby drops the copy by itself a minute after the grace period.
const FORGET_TRIES: usize = 20;

/// Replicates the journal until it is closed. `process` identifies this process, and is unique in the cluster.
pub(crate) async fn run(journal: Arc<JournalWriter>, sessions: Arc<SessionTable>, peers: Peers, process: u64, sent: Counter) {
    let closed = journal.closed.clone();
    let replicator =
        Replicator { journal, sessions, peers, process, sent, driver: HolderDriver::default(), link: None, marks: Vec::new() };
    closed.run_until_cancelled(replicator.run()).await;
}

struct Replicator {
    journal: Arc<JournalWriter>,
    sessions: Arc<SessionTable>,
    peers: Peers,
    process: u64,
    /// Counts the batches.
    sent: Counter,
    driver: HolderDriver,
    link: Option<Link>,
    /// The marks of the batch that the standby has just confirmed.
    marks: Marks,
}

struct Link {
    batches: mpsc::Sender<wire::Told>,
    confirmations: Streaming<wire::Nothing>,
    progress: Arc<Progress>,
}

impl Replicator {
    async fn run(mut self) {
        let (mut light, peers) = (ticks::every(LIGHT_EVERY), self.peers.clone());
        loop {
            self.peers.meta.mark_unchanged();
            self.driver.note_candidates(peers.successors(), !self.journal.is_empty());
            self.driver.reconsider(|node| peers.risk(node), ticks::elapsed());
            if let Some(next) = self.carry_out() {
                self.tell(&peers, next).await;
            } else if let Some(due) = self.driver.deadline() {
                // Even a timer that has expired can take a millisecond.
                if ticks::elapsed() < due {
                    ticks::reaches(Some(due)).await;
                }
                self.driver.wake(ticks::elapsed());
            } else {
                tokio::select! {
                    changed = self.peers.meta.changed() => if changed.is_err() { return },
                    () = broken(self.link.as_mut()) => self.driver.link_broke(),
                    () = self.journal.urgent.notified(), if self.driver.can_hurry() => self.driver.hurry(),
                    _ = light.tick(), if self.link.is_some() && !self.journal.is_empty() => {
                        self.driver.tick(self.journal.is_touched(), self.journal.positions());
                    }
                }
            }
        }
    }

    /// Executes the driver's outputs, up to a batch that is to be sent.
    fn carry_out(&mut self) -> Option<NextBatch> {
        *self.journal.waits_since.locked() = self.driver.waits_since().map(ticks::instant);
        loop {
            match self.driver.next_output()? {
                HolderOutput::Send(next) => return Some(next),
                HolderOutput::SetMode(mode) => self.journal.set_mode(mode, &self.sessions),
                HolderOutput::Release(number) => self.journal.release(number, std::mem::take(&mut self.marks)),
                HolderOutput::Close => self.link = None,
                HolderOutput::Forget { node, number } => {
                    tasks::spawn(forget(self.peers.clone(), node, wire::Former { process: self.process, number }));
                }
            }
        }
    }

    /// Sends one journal batch to the standby, and tells the driver the outcome.
    async fn tell(&mut self, peers: &Peers, next: NextBatch) {
        let (batch, marks) = self.journal.batch(&next, &self.sessions);
        let (began, incarnation) = (ticks::elapsed(), peers.me.borrow().number);
        let told = wire::Told { process: self.process, incarnation, batch: encode(&batch) };
        let patience = self.driver.sending(&batch, told.batch.len(), began);
        self.sent.inc();

        let (link, standby) = (self.link.take(), next.standby.node);
        let progress = link.as_ref().map(|link| link.progress.clone()).unwrap_or_default();
        let outcome = self.during(progress.timeout(patience, send(peers, link, standby, &progress, told))).await;
        let has_timed_out = outcome.is_none();
        match outcome.unwrap_or_else(|| Err(Status::deadline_exceeded(format!("timed out waiting for node {standby}")))) {
            Ok(link) => {
                (self.link, self.marks) = (Some(link), marks);
                self.driver.confirmed(ticks::elapsed());
            }
            Err(status) => {
                debug!(%status, "the standby did not acknowledge the session journal; trying the next node");
                self.driver.failed(has_timed_out);
            }
        }
        // Clients wait for this, so it comes before the batch is freed.
        self.carry_out();
    }

    /// Runs the driver while a batch is under way. The driver asks for no second batch in that time.
    async fn during<T>(&mut self, call: impl Future<Output = T>) -> T {
        let mut call = pin!(call);
        loop {
            self.carry_out();
            tokio::select! {
                biased;
                outcome = &mut call => return outcome,
                () = ticks::reaches(self.driver.deadline()) => self.driver.wake(ticks::elapsed()),
            }
        }
    }
}

/// Sends a batch and waits until it is confirmed. Opens a new stream to the standby if `link` is `None`.
async fn send(
    peers: &Peers,
    link: Option<Link>,
    standby: u32,
    progress: &Arc<Progress>,
    told: wire::Told,
) -> Result<Link, Status> {
    let ended = || Status::unavailable("the stream is closed");
    let mut link = match link {
        Some(link) => link.batches.try_send(told).map(|()| link).map_err(|_| ended())?,
        None => {
            let (batches, receiver) = mpsc::channel(1);
            batches.try_send(told).map_err(|_| ended())?;
            let confirmations = peers.tracked_client(standby, progress)?.keep(ReceiverStream::new(receiver)).await?.into_inner();
            Link { batches, confirmations, progress: progress.clone() }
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
        let again = sleep(PATIENCE_MAX);
        match call(&peers.raft, node, PATIENCE_MAX, async move |channel| KeeperClient::new(channel).forget(former).await).await {
            Ok(_) | Err(CallError::UnknownPeer) => return,
            Err(CallError::TimedOut | CallError::Failed(_)) => again.await,
        }
    }
}
