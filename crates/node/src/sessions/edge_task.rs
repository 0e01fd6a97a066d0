//! One task per shard on every node. It executes the outputs of the shard's edge driver.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use conclave_cluster::ShardMap;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::Request;
use conclave_cluster::edge::Bounce;
use conclave_cluster::edge::driver::{EdgeDriver, EdgeDriverOutput, NewHome};
use conclave_cluster::wire::delivery::{Subscribe, ToEdge, ToHome};
use conclave_meta::scores::ScoreVerdict;
use conclave_meta::{Incarnation, Meta};
use conclave_raft::{Leader, LeaderWatch, RaftNode};
use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, unfold};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};
use tracing::{debug, warn};

use crate::edge::letters;
use crate::rare_events::RareEvents;
use crate::sessions::homes::Homes;
use crate::sessions::resumption::JournalWriter;
use crate::sessions::session::ack_counter::Turn;
use crate::sessions::session::table::{SessionTable, ShardSessions};
use crate::shards::delivery::edge_end::HomeStream;
use crate::shards::letters::Posted;
use crate::shards::shard_task::{EVENTS_AT_ONCE, Replicas};
use crate::telemetry::metrics::{Metrics, Refused};
use crate::{ticks, vital};

#[derive(Debug)]
pub struct PendingRequest {
    pub request: Request,
    /// The semaphore permits that count this request against the limits on unanswered requests. They are released when the
    /// request is answered.
    pub turn: Turn,
    /// Receives the answer, which is `None` if the outcome is unknown.
    pub done: Option<oneshot::Sender<Option<HomeReply>>>,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all commands are requests, and boxing each would cost more")]
pub enum EdgeCommand {
    Request(PendingRequest),
    /// Send the held signals before their beat.
    Release,
    /// Drop the requests of this session, which has moved to another node.
    LetGo(u64),
    /// Notify the occupants that the service is shutting down, and then signal completion on this channel.
    ServiceEnds(oneshot::Sender<()>),
}

#[derive(Clone)]
pub struct EdgeContext {
    pub sessions: Arc<SessionTable>,
    /// The session journal, in which each edge records the last log entry that it has delivered.
    pub journal: Arc<JournalWriter>,
    pub replicas: Arc<Replicas>,
    pub raft: RaftNode,
    pub me: watch::Receiver<Incarnation>,
    pub meta: watch::Receiver<Arc<Meta>>,
    /// The peers that are the last choice as a standby.
    pub low_scored: watch::Receiver<BTreeSet<u32>>,
    pub score_verdicts: watch::Receiver<ScoreVerdict>,
    pub homes: Arc<Homes>,
    /// The shards from which this node has permanently missed frames. A missed frame may have reported that a session was
    /// replaced. So the node must bind a session again if its account is in one of these shards.
    pub missed: watch::Sender<BTreeSet<u16>>,
    /// The queue of the bounce task, for stanzas that a session could not accept.
    pub bounces: mpsc::Sender<Bounce>,
    pub letters: mpsc::Sender<Posted>,
    pub metrics: Arc<Metrics>,
}

#[derive(Default)]
struct Waiting {
    turn: Turn,
    done: Option<oneshot::Sender<Option<HomeReply>>>,
}

/// Starts the edge task of a shard and returns its inbox. The task stops when the last sender is dropped.
pub fn start(shared: EdgeContext, shard: u16) -> mpsc::UnboundedSender<EdgeCommand> {
    // The channel needs no bound, because each session may have only a limited number of unanswered requests.
    let (inbox, receiver) = mpsc::unbounded_channel();
    let me = *shared.me.borrow();
    let sessions = ShardSessions::new(shared.sessions.clone(), shard, ticks::wall_clock());
    let driver = EdgeDriver::new(shard, me, sessions, ticks::now());
    let task = EdgeTask {
        shared,
        shard,
        driver,
        watches_leader: false,
        changes: RareEvents::new(),
        waiting: BTreeMap::new(),
        streams: Streams::default(),
    };
    vital::spawn("the edge task of a shard", task.run(receiver));
    inbox
}

struct EdgeTask {
    shared: EdgeContext,
    shard: u16,
    driver: EdgeDriver<ShardSessions>,
    changes: RareEvents<Change>,
    /// Whether `changes` tells who leads the shard. That needs a replica on this node.
    watches_leader: bool,
    /// Requests without an answer, by the session's id and the request's number.
    waiting: BTreeMap<(u64, u64), Waiting>,
    streams: Streams,
}

enum Change {
    /// `None` if this node's replica has stopped.
    Leader(Option<Leader>),
    Home(NewHome),
    Me(Incarnation),
}

/// Ends after it has reported that the replica has stopped.
fn leader_changes(watch: LeaderWatch) -> BoxStream<'static, Change> {
    let changes = unfold(Some(watch), async |watch| {
        let mut watch = watch?;
        let leader = watch.changed().await;
        Some((Change::Leader(leader), leader.map(|_| watch)))
    });
    changes.boxed()
}

impl EdgeTask {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<EdgeCommand>) {
        let journal = self.shared.journal.clone();
        self.changes.watch(self.shared.replicas.announced.watch(self.shard), |home| Change::Home(*home));
        self.changes.watch(self.shared.me.clone(), |me| Change::Me(*me));

        let mut deadline = self.driver.deadline();
        let alarm = sleep_until(deadline.map_or_else(Instant::now, ticks::at));
        tokio::pin!(alarm);
        loop {
            tokio::select! {
                biased;
                (link, said) = self.streams.next() => {
                    if matches!(&said, Some(ToEdge::Frame { frame, .. }) if frame.encoded.index.is_some()) {
                        journal.note_contact(&self.shared.sessions);
                    }
                    self.at_one_moment(&journal, |task| task.hear(link, said));
                }
                command = inbox.recv() => match command {
                    Some(first) => {
                        self.execute(first);
                        std::iter::from_fn(|| inbox.try_recv().ok()).take(EVENTS_AT_ONCE).for_each(|command| self.execute(command));
                    }
                    None => return,
                },
                Some(change) = self.changes.next() => self.at_one_moment(&journal, |task| task.note(change)),
                () = &mut alarm, if deadline.is_some() => self.at_one_moment(&journal, EdgeTask::wake),
            }
            self.carry_out();
            self.driver.sessions.report_deliveries();

            let next = self.driver.deadline();
            if next != deadline {
                deadline = next;
                // Without a deadline, the timer is not polled, so it need not be reset. A reset wakes a thread, and could
                // otherwise happen after every answered request.
                if let Some(at) = deadline {
                    alarm.as_mut().reset(ticks::at(at));
                }
            }
        }
    }

    /// Runs `step`, and ensures that all its results go into one journal batch. The results are stanzas, answers and the edge's
    /// new log position.
    fn at_one_moment(&mut self, journal: &JournalWriter, step: impl FnOnce(&mut EdgeTask)) {
        let _moment = journal.moment();
        self.driver.sessions.time = ticks::wall_clock();
        step(self);
        self.carry_out();
        self.driver.position().inspect(|position| journal.set_position(self.shard, *position));
    }

    fn note(&mut self, change: Change) {
        match change {
            Change::Leader(leader) => self.note_leader(leader),
            Change::Home(home) => self.driver.note_home(home, ticks::now()),
            Change::Me(me) => self.driver.note_me(me, ticks::now()),
        }
    }

    fn execute(&mut self, command: EdgeCommand) {
        match command {
            EdgeCommand::Request(asked) => self.ask(asked),
            EdgeCommand::Release => self.driver.release(),
            EdgeCommand::LetGo(session) => self.driver.let_go(session),
            EdgeCommand::ServiceEnds(told) => {
                self.driver.service_ends();
                // The caller may have stopped waiting.
                let _ = told.send(());
            }
        }
        self.carry_out();
    }

    fn ask(&mut self, asked: PendingRequest) {
        let PendingRequest { request, turn, done } = asked;
        let beat = turn.beat;
        self.waiting.insert((request.session.id, request.number), Waiting { turn, done });

        match beat {
            Some(beat) => self.driver.hold(request, beat, ticks::now()),
            None => self.driver.ask(request, ticks::now()),
        }
    }

    fn hear(&mut self, link: u64, said: Option<ToEdge>) {
        let Some(said) = said else { return self.driver.ended(link, ticks::now()) };
        if let ToEdge::Frame { frame, .. } = &said
            && frame.encoded.index.is_some()
        {
            let now = std::mem::replace(&mut self.driver.sessions.time, frame.encoded.time);
            // The latency from the home's decision to this edge. The two times may come from the clocks of different machines.
            let age = now.0.saturating_sub(frame.encoded.time.0);
            self.shared.metrics.delivery_seconds.observe(Duration::from_millis(age));
        }
        self.driver.hear(link, said, ticks::now());
    }

    fn note_leader(&mut self, leader: Option<Leader>) {
        if leader.is_none() {
            self.watches_leader = false;
        }
        let leader = leader.and_then(|leader| match leader {
            Leader::Other(node) => u32::try_from(node.0).ok(),
            Leader::Us(_) => Some(self.shared.me.borrow().node),
            Leader::Nobody => None,
        });
        self.driver.note_leader(leader, ticks::now());
    }

    fn wake(&mut self) {
        if !self.watches_leader
            && !self.driver.is_subscribed()
            && let Some(group) = self.shared.raft.group(conclave_raft::GroupId(1 + u32::from(self.shard)))
        {
            let watch = group.leader();
            self.watches_leader = true;
            self.note_leader(Some(watch.now()));
            self.changes.add(leader_changes(watch));
        }

        let replicas = {
            let meta = self.shared.meta.borrow();
            let placement = meta.topology().placement(self.shard);
            placement.map(|place| if place.voters.is_empty() { place.target.clone() } else { place.voters.clone() })
        };
        self.driver.wake(&replicas.unwrap_or_default(), ticks::now());
    }

    fn carry_out(&mut self) {
        while let Some(output) = self.driver.next_output() {
            match output {
                EdgeDriverOutput::Open { link, node, subscribe } => self.streams.open(link, self.subscribe(node, subscribe)),
                EdgeDriverOutput::Say { link, word } => self.streams.say(link, word),
                EdgeDriverOutput::Close(link) => self.streams.close(link),
                EdgeDriverOutput::Answered { session, number, verdict } => self.answered((session, number), verdict),
                EdgeDriverOutput::Bounce(bounce) => {
                    if self.shared.bounces.try_send(bounce).is_err() {
                        debug!(shard = self.shard, "the bounce queue is full; dropping the error reply to a sender");
                    }
                }
                EdgeDriverOutput::Home(home) => self.shared.homes.note(self.shard, home),
                EdgeDriverOutput::Hole(hole) => {
                    warn!(name: "frames_missing", shard = self.shard, ?hole, "frames are missing; the edge is resubscribing")
                }
                EdgeDriverOutput::Missed => {
                    self.shared.journal.note_missed_frames(self.shard, &self.shared.sessions);
                    self.end_sessions_with_gaps();
                    self.shared.missed.send_if_modified(|missed| missed.insert(self.shard));
                }
            }
        }
    }

    /// Ends the sessions that may have missed stanzas of their account. That must happen before the next frame: a client catches up
    /// from the last stanza id that it has seen.
    fn end_sessions_with_gaps(&self) {
        let map = ShardMap::new(self.shared.meta.borrow().topology().shards());
        for handle in self.shared.sessions.all() {
            if handle.has_account_features()
                && map.shard_of(&handle.session.jid.to_bare()) == self.shard
                && handle.standing().bound
            {
                handle.reset();
            }
        }
    }

    fn answered(&mut self, request: (u64, u64), verdict: Option<HomeReply>) {
        let Waiting { turn, done } = self.waiting.remove(&request).unwrap_or_default();
        match &verdict {
            None => self.shared.metrics.refused.count(Refused::NoHome),
            Some(HomeReply::Letters(all)) => letters::post_all(&self.shared, all, request, turn),
            Some(_) => {}
        }
        // The connection may be gone already.
        let _ = done.map(|done| done.send(verdict));
    }

    fn subscribe(&self, node: u32, subscribe: Subscribe) -> Opening {
        let me = self.driver.me();
        let (raft, replicas, metrics) = (self.shared.raft.clone(), self.shared.replicas.clone(), self.shared.metrics.clone());
        Box::pin(async move { HomeStream::begin(node, me, subscribe, &raft, &replicas, &metrics).await })
    }
}

type Opening = Pin<Box<dyn Future<Output = Result<HomeStream, tonic::Status>> + Send>>;

enum Stream {
    Opening(Opening),
    Open(HomeStream),
}

/// The edge's streams, each with its id. A stream leads to the home, or to another replica while there is no home.
#[derive(Default)]
struct Streams(Vec<(u64, Stream)>);

impl Streams {
    fn open(&mut self, link: u64, opening: Opening) {
        self.0.push((link, Stream::Opening(opening)));
    }

    /// Sends the message `word` on the stream with the id `link`. The stream cannot still be opening, because the edge sends only
    /// after it has received something there.
    fn say(&self, link: u64, word: ToHome) {
        if let Some((_, Stream::Open(subscribing))) = self.0.iter().find(|(open, _)| *open == link) {
            subscribing.say(word);
        }
    }

    fn close(&mut self, link: u64) {
        self.0.retain(|(open, _)| *open != link);
    }

    /// Waits for a message on any stream. Returns the stream's id with the message, or with `None` if the stream has ended.
    /// Cancel-safe.
    async fn next(&mut self) -> (u64, Option<ToEdge>) {
        let (link, said) = poll_fn(|context| {
            let mut streams = self.0.iter_mut();
            let ready = streams.find_map(|(link, stream)| match poll(stream, context) {
                Poll::Ready(said) => Some((*link, said)),
                Poll::Pending => None,
            });
            ready.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        if said.is_none() {
            self.close(link);
        }
        (link, said)
    }
}

fn poll(stream: &mut Stream, context: &mut Context<'_>) -> Poll<Option<ToEdge>> {
    if let Stream::Opening(opening) = stream {
        match opening.as_mut().poll(context) {
            Poll::Pending => return Poll::Pending,
            Poll::Ready(Ok(subscribing)) => *stream = Stream::Open(subscribing),
            Poll::Ready(Err(status)) => {
                debug!(%status, "cannot subscribe to a replica");
                return Poll::Ready(None);
            }
        }
    }
    match stream {
        Stream::Open(subscribing) => subscribing.poll_next(context),
        Stream::Opening(_) => Poll::Pending,
    }
}
