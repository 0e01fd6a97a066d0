//! One task for each replica of a shard on this node. It passes events to the replica's driver.

mod commits;
mod group;
mod jobs;
mod outputs;
mod replay;
mod replicas;
mod streams;
mod teams;

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::Bounce;
use conclave_cluster::erasure::{Cutoffs, Erasable};
use conclave_cluster::home::{Counting, Directory, JobResult};
use conclave_cluster::replica::driver::{self, Moment, ReplicaDriver};
use conclave_cluster::shard::restore::last_change;
use conclave_cluster::wire::delivery::ToHome;
use conclave_meta::{Incarnation, Meta};
use conclave_raft::{Applied, Group, Leader, Leadership, RaftNode, Step};
use conclave_xmpp::BareJid;
use futures_util::future::OptionFuture;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::membership::Cluster;
use crate::rare_events::RareEvents;
use crate::shards::backend::Asker;
use crate::shards::home_settings::{NodeHomeSettings, backend_settings_of};
use crate::shards::letters;
use crate::shards::probes::Probes;
use crate::storage::archives::Archives;
use crate::storage::erasure::Erasure;
use crate::storage::files::{Files, ReplicaFiles};
use crate::telemetry::alarms::Alarm;
use crate::telemetry::metrics::{Metrics, Refused};
use crate::{tasks, ticks, vital};
use commits::AfterBatch;
use group::Proposals;
use replay::Replay;
pub use replicas::{ReplicaFigures, Replicas};
pub use streams::EdgeStream;
use streams::EdgeStreams;

#[derive(Debug)]
pub enum ToShard {
    Opened(EdgeStream),
    /// A message from an edge.
    Word {
        stream_id: u64,
        edge: Incarnation,
        word: ToHome,
    },
    Left(u64),
    JobFinished(Box<JobResult>),
    /// An operator's request for a shard whose timestamps are in the future. New entries get the current time again.
    RewindTime,
}

/// Reports that a shard has removed the data of a deleted account. Holds the account, the number that meta gave the deletion, and
/// the shard.
pub type Cleared = (BareJid, u64, u16);

/// A batch of envelopes on its way from one shard to another.
pub struct Dispatch {
    pub from: u16,
    pub to: u16,
    pub batch: Box<RequestKind>,
}

/// A count of rooms for which the home of `shard` waits.
pub struct PendingCount {
    pub shard: u16,
    pub asked: Counting,
    /// The setting `rooms_max`.
    pub rooms_max: u64,
}

#[derive(Clone)]
pub struct ShardContext {
    pub replicas: Arc<Replicas>,
    pub raft: RaftNode,
    pub cluster: Cluster,
    pub me: watch::Receiver<Incarnation>,
    pub meta: watch::Receiver<Arc<Meta>>,
    /// A watch of meta that fires only when the live incarnations, the deleted accounts or the groups change.
    pub lives: watch::Receiver<Arc<Meta>>,
    /// The queue of the task that returns undelivered user-to-user stanzas to their senders.
    pub bounces: mpsc::Sender<Bounce>,
    pub letters: mpsc::Sender<letters::Posted>,
    pub offline_copies: mpsc::Sender<conclave_muc::OfflineCopies>,
    /// The queue needs no bound, because a home has one batch under way for each shard.
    pub envelopes: mpsc::UnboundedSender<Dispatch>,
    pub cleared: mpsc::Sender<Cleared>,
    pub terms: watch::Receiver<NodeHomeSettings>,
    /// The queue of the task that counts rooms.
    pub counts: mpsc::Sender<PendingCount>,
    /// The setting `resume_buffer_bytes`.
    pub ring_bytes: usize,
    pub metrics: Arc<Metrics>,
    pub archives: Archives,
    pub files: Arc<Files>,
    pub erasure: Arc<Erasure>,
    pub probes: Probes,
    pub asker: Option<Arc<dyn Asker>>,
}

/// Starts the task of a replica. The task ends when the group is stopped on this node.
pub fn start(shared: ShardContext, shard: u16, group: Group, applied: Applied) {
    // The channel needs no bound, because each session can have only a limited number of requests pending.
    let (inbox, receiver) = mpsc::unbounded_channel();
    shared.replicas.put(shard, inbox);
    let terms = shared.terms.borrow().clone();
    let me = *shared.me.borrow();
    let mut driver = ReplicaDriver::new(me, terms.home, terms.service, ticks::now());

    let replica = driver.replica_mut();
    replica.count_in(shared.replicas.ledger.clone());
    replica.count_rooms_in(shared.replicas.quota.clone(), shard);
    replica.count_writes_in(shared.replicas.unsaved.clone());
    replica.share_generations_in(shared.replicas.generations.clone());
    replica.set_ring_bytes(shared.ring_bytes);

    let task = ShardTask {
        driver,
        reading_values: Arc::default(),
        proposals: Proposals::of(group.clone(), shared.metrics.raft_rounds.clone()),
        shared,
        shard,
        group,
        leadership: None,
        announced: 0,
        streams: EdgeStreams::default(),
        barrier: None,
        early_checkpoint: None,
        is_packing: false,
        replay: Replay::Over,
        proposed_at: VecDeque::new(),
        bounced: VecDeque::new(),
        rests: false,
        tend_at: Instant::now() + FIRST_TEND,
    };
    vital::spawn("the replica task of a shard", task.run(receiver, applied));
}

enum Event {
    Refused(Leadership),
    Step(Step),
    Leader(Leader),
    Barrier(u64, bool),
    Meta,
    Settings,
    Me,
    Word(ToShard),
    Tick,
    Stopped,
}

type BarrierRound = Pin<Box<dyn Future<Output = (u64, bool)> + Send>>;

struct ShardTask {
    shared: ShardContext,
    shard: u16,
    group: Group,
    driver: ReplicaDriver<Leadership>,
    /// Held during a read of large values. The store serves one read at a time, so further threads would only wait.
    reading_values: Arc<Mutex<()>>,
    proposals: Proposals,
    /// The last seen value of `driver.leadership()`. The task uses it to detect and log that this node is becoming the home.
    leadership: Option<Leadership>,
    /// The last epoch in which this replica has announced itself as the home.
    announced: u64,
    streams: EdgeStreams,
    barrier: Option<BarrierRound>,
    /// The last checkpoint that this task has asked for.
    early_checkpoint: Option<JoinHandle<Option<u64>>>,
    /// Whether the packing of the shard was under way at the last tick.
    is_packing: bool,
    replay: Replay,
    /// The time at which each uncommitted entry was proposed, oldest first.
    proposed_at: VecDeque<Instant>,
    /// Undelivered stanzas wait here while the queue of the bounce task is full. A node's crash can cause many bounces at once.
    bounced: VecDeque<Bounce>,
    /// Whether the task is idle: no event has arrived since the last tick, and no work is due. An idle task ticks at the slower
    /// `REST` interval.
    rests: bool,
    /// When the task next deletes expired messages from the archive and verifies one of its files.
    tend_at: Instant,
}

/// How many queued events of one kind a task handles before it polls the other kinds. Polling them costs as much as a request.
pub(crate) const EVENTS_AT_ONCE: usize = 256;

const TICK: Duration = Duration::from_millis(driver::TICK);
const REST: Duration = Duration::from_millis(driver::REST);

/// How often a replica expires old messages.
const TEND: Duration = Duration::from_secs(60 * 60);

/// When that first happens after a start, by which time the shard has a home. A node may never run for a whole hour.
const FIRST_TEND: Duration = Duration::from_secs(10);

impl ShardTask {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<ToShard>, mut applied: Applied) {
        let mut changes = RareEvents::new();
        changes.watch(self.shared.lives.clone(), |_| Event::Meta);
        changes.watch(self.shared.terms.clone(), |_| Event::Settings);
        changes.watch(self.shared.me.clone(), |_| Event::Me);

        let mut leader = self.group.leader();
        let alarm = sleep_until(ticks::next(TICK));
        tokio::pin!(alarm);
        self.note_cutoffs();
        self.note_meta();
        self.note_backend_settings();
        loop {
            let event = tokio::select! {
                biased;
                leadership = self.proposals.submit_until_refused() => Event::Refused(leadership),
                step = applied.next() => step.map_or(Event::Stopped, Event::Step),
                change = leader.changed() => change.map_or(Event::Stopped, Event::Leader),
                Some((round, passed)) = OptionFuture::from(self.barrier.as_mut()) => Event::Barrier(round, passed),
                Some(change) = changes.next() => change,
                word = inbox.recv() => word.map_or(Event::Stopped, Event::Word),
                () = &mut alarm => Event::Tick,
            };
            let (is_tick, is_word) = (matches!(event, Event::Tick), matches!(event, Event::Word(_)));
            if std::mem::take(&mut self.rests) && !is_tick {
                self.driver.tick(self.moment());
                alarm.as_mut().reset(ticks::next(TICK));
            }
            let ControlFlow::Continue(after_batch) = self.take(event, &mut applied) else { break };
            match after_batch {
                None => self.carry_out(),
                Some(AfterBatch::Yield) => {
                    self.carry_out();
                    tokio::task::yield_now().await;
                }
                Some(AfterBatch::Restore(state)) => self = Box::pin(self.restore(state)).await,
            }
            for word in std::iter::from_fn(|| inbox.try_recv().ok()).take(if is_word { EVENTS_AT_ONCE } else { 0 }) {
                self.hear(word);
                self.carry_out();
            }
            if is_tick {
                self.rests = self.driver.can_rest() && self.bounced.is_empty();
                alarm.as_mut().reset(ticks::next(if self.rests { REST } else { TICK }));
            }
            if let Some(beat) = self.driver.beat_at().map(ticks::at).filter(|beat| *beat < alarm.deadline()) {
                alarm.as_mut().reset(beat);
            }
        }
        self.publish(None);
        self.shared.files.note_replica(self.shard, None);

        // Meta may still name this node for a moment: a leader announces a new voter even if the move was just withdrawn.
        let ShardTask { shard, shared: ShardContext { me, mut meta, archives, .. }, .. } = self;
        let me = me.borrow().node;
        tasks::spawn(archives.release_after(shard, async move {
            meta.wait_for(|meta| meta.topology().placement(shard).is_none_or(|placement| !placement.has(me))).await.is_ok()
        }));
    }

    fn take(&mut self, event: Event, applied: &mut Applied) -> ControlFlow<(), Option<AfterBatch>> {
        match event {
            Event::Refused(leadership) => {
                if self.leadership == Some(leadership) {
                    info!(shard = self.shard, %leadership, "the Raft log rejected a proposal; deactivating this home");
                }
                self.driver.refused(leadership, self.moment());
            }
            Event::Step(step) => return ControlFlow::Continue(self.apply_committed(step, applied)),
            Event::Leader(leader) => self.driver.note_leader(known(leader), self.moment()),
            Event::Barrier(round, passed) => {
                self.barrier = None;
                self.driver.barrier_ended(round, passed, self.moment());
            }
            Event::Meta => self.note_meta(),
            Event::Settings => {
                self.note_cutoffs();
                self.note_directory();
                let NodeHomeSettings { home, service, .. } = self.shared.terms.borrow().clone();
                self.driver.set(home, service);
                self.note_backend_settings();
            }
            Event::Me => {
                self.proposed_at.clear();
                let me = *self.shared.me.borrow();
                self.driver.note_me(me, self.moment());
            }
            Event::Word(word) => self.hear(word),
            Event::Tick => self.tick(),
            Event::Stopped => return ControlFlow::Break(()),
        }
        ControlFlow::Continue(None)
    }

    fn moment(&self) -> Moment {
        let has_replica =
            |node| self.shared.meta.borrow().topology().placement(self.shard).is_some_and(|at| at.voters.contains(&node));
        Moment { now: ticks::now(), time: ticks::wall_clock(), disk_full: self.shared.probes.is_disk_full(has_replica) }
    }

    fn hear(&mut self, word: ToShard) {
        // A new account wakes no shard. The home learns of it before its next request.
        if self.shared.meta.has_changed().unwrap_or(false) {
            self.note_directory();
        }
        self.driver.replica_mut().note_file_room(self.shared.files.room());
        match word {
            ToShard::Opened(stream) => self.streams.open(stream),
            ToShard::Word { stream_id, edge, word } => self.driver.hear(stream_id, edge, word, self.moment()),
            ToShard::Left(stream_id) => {
                self.streams.close(stream_id);
                self.driver.left(stream_id);
            }
            ToShard::RewindTime => self.driver.rewind_time(self.moment()),
            ToShard::JobFinished(result) => self.driver.job_finished(*result, self.moment()),
        }
    }

    fn note_leadership(&mut self) {
        if self.leadership != self.driver.leadership() {
            self.leadership = self.driver.leadership();
            self.proposed_at.clear();
            if let Some(leadership) = self.leadership {
                info!(name: "home_taken", shard = self.shard, %leadership, "this node is becoming the shard's home");
            }
        }
    }

    fn note_directory(&mut self) {
        let service = self.shared.terms.borrow().service.clone();
        let lists = service.sanctions.domains.clone();

        let directory = Directory::of(&self.shared.meta.borrow_and_update(), self.shard, service.domains.clone(), lists);
        self.driver.replica_mut().note_directory(directory);
    }

    fn note_cutoffs(&mut self) -> Cutoffs {
        let replica = self.driver.replica_mut();
        let cutoffs = self.shared.erasure.cutoffs(self.shard, replica.clock(ticks::now()));
        replica.set_cutoffs(cutoffs);
        cutoffs
    }

    fn note_backend_settings(&mut self) {
        let settings = backend_settings_of(self.shared.meta.borrow().service());
        self.driver.note_backend_settings(settings, self.moment());
    }

    fn note_meta(&mut self) {
        self.note_directory();
        let (living, deleted) = {
            let meta = self.shared.meta.borrow();

            (meta.topology().incarnations(), meta.deleted_accounts().clone())
        };
        self.driver.note_meta(living, deleted, self.moment());
    }

    fn tick(&mut self) {
        self.streams.sweep().into_iter().for_each(|stream_id| self.driver.left(stream_id));
        let at = self.moment();
        if self.driver.is_stuck(at.now) {
            warn!(name: "home_stuck", shard = self.shard, "timed out waiting for the Raft log to commit; reactivating this home");
            self.proposed_at.clear();
        }
        let cutoffs = self.note_cutoffs();
        self.driver.tick(at);
        self.shared.metrics.count_pushes(self.driver.replica_mut().take_push_outcomes());
        self.shared.metrics.count_refused(self.driver.replica_mut().take_refused());
        self.shared.metrics.refused.count_all(Refused::Budget, self.shared.replicas.ledger.take_refused());
        self.note_figures();
        self.release_saved();
        self.checkpoint_early();
        self.log_packing();
        self.advance_replay();
        if Instant::now() >= self.tend_at {
            self.tend_at = Instant::now() + TEND;
            self.shared.archives.tend(self.shard, self.forgotten_before(cutoffs));
        }
    }

    /// The expiry cutoff: archived messages from before this time are deleted. `None` if messages never expire.
    ///
    /// A wall clock that is ahead would delete messages too early. A jump waits for `undo_hours`, so a quiet shard can go by the
    /// clock too. Without that wait, or with a doubtful clock, the current time is capped at the shard's last change.
    fn forgotten_before(&self, cutoffs: Cutoffs) -> Option<Erasable> {
        let alarms = &self.shared.metrics.alarms;
        let is_doubtful = alarms.is_raised(Alarm::ClockWrong) || alarms.is_raised(Alarm::TimeAhead);

        let mut now = ticks::wall_clock();
        if is_doubtful || self.shared.erasure.period().is_zero() {
            now = now.min(last_change(self.driver.replica().shard()));
        }
        cutoffs.messages(self.shared.terms.borrow().service.archives_since(now))
    }

    fn note_figures(&self) {
        let shard = self.driver.replica().shard();
        let (rooms, occupants) = (shard.room_count(), shard.occupant_count());
        let serves = self.driver.replica().serves().is_some();
        let figures = ReplicaFigures {
            epoch: shard.epoch(),
            applied: shard.applied(),
            time: self.driver.replica().time(),
            serves,
            rooms,
            occupants,
            trashed: shard.trashed_count(),
            outbox_seconds: shard
                .accounts()
                .outbox()
                .oldest()
                .map_or(0, |oldest| self.driver.replica().time().0.saturating_sub(oldest.0) / 1000),
        };
        let files = ReplicaFiles { records: shard.accounts().files.clone(), applied: shard.position(), is_home: serves };
        self.shared.files.note_replica(self.shard, Some(files));
        // An inventory expects the files to be as new as the applied index.
        self.publish(Some(figures));
    }

    /// Publishes the replica's statistics. `figures` is `None` when the replica stops. The room and occupant metrics count only
    /// shards whose home is on this node.
    fn publish(&self, figures: Option<ReplicaFigures>) {
        let at_home = |figures: Option<ReplicaFigures>| figures.filter(|figures| figures.serves).unwrap_or_default();
        let (former, now) = (at_home(self.shared.replicas.note(self.shard, figures)), at_home(figures));
        self.shared.metrics.rooms.inc_by(now.rooms as i64 - former.rooms as i64);
        self.shared.metrics.occupants.inc_by(now.occupants as i64 - former.occupants as i64);
    }
}

fn known(leader: Leader) -> driver::KnownLeader<Leadership> {
    match leader {
        Leader::Us(leadership) => driver::KnownLeader::Us(leadership),
        Leader::Other(node) => u32::try_from(node.0).map_or(driver::KnownLeader::Nobody, driver::KnownLeader::Other),
        Leader::Nobody => driver::KnownLeader::Nobody,
    }
}
