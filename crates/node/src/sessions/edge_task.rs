//! One task per shard on every node: it carries out what the driver of the shard's edge says.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{pending, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::Request;
use conclave_cluster::edge::Bounce;
use conclave_cluster::edge::driver::{EdgeDriver, Output};
use conclave_cluster::meta::Meta;
use conclave_cluster::wire::delivery::{Attend, ToEdge, ToHome};
use conclave_raft::{Leader, LeaderWatch, Node};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};
use tracing::{debug, warn};

use crate::delivery::edge_end::Attending;
use crate::homes::Homes;
use crate::journal::Journal;
use crate::metrics::{Metrics, Refused};
use crate::session::table::{SessionTable, ShardSessions};
use crate::session::tally::Turn;
use crate::shard_task::Replicas;
use crate::{letters, ticks, vital};

/// A request, and its way back.
#[derive(Debug)]
pub struct PendingRequest {
    pub request: Request,
    /// Released with the answer.
    pub turn: Turn,
    /// Gets the answer; nothing if the outcome is not known.
    pub done: Option<oneshot::Sender<Option<Verdict>>>,
}

/// A request from the node to an edge.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all errands are requests, and boxing each would cost more")]
pub enum Errand {
    /// Ask the home.
    Ask(PendingRequest),
    /// Drop the requests of this session, which has gone to another node.
    LetGo(u64),
    /// Tell the occupants that the service ends, and then the sender that they are told.
    ServiceEnds(oneshot::Sender<()>),
}

/// What all edges of this node share.
#[derive(Clone)]
pub struct Shared {
    /// The sessions of this node.
    pub sessions: Arc<SessionTable>,
    /// The journal, which has the position of each edge.
    pub journal: Arc<Journal>,
    /// Replicas of this node.
    pub replicas: Arc<Replicas>,
    /// Connections to other nodes.
    pub raft: Node,
    /// The node's number and life.
    pub me: watch::Receiver<Incarnation>,
    /// The placement of replicas.
    pub meta: watch::Receiver<Arc<Meta>>,
    /// The homes that the edges are subscribed to.
    pub homes: Arc<Homes>,
    /// Shards of which this node has missed frames for good. It has to ask whether their sessions are still bound.
    pub missed: watch::Sender<BTreeSet<u16>>,
    /// Takes stanzas that go back to their senders, because a session could not take them.
    pub bounces: mpsc::Sender<Bounce>,
    /// Takes the letters of rooms to accounts.
    pub letters: mpsc::Sender<letters::Posted>,
    /// The figures of this node.
    pub metrics: Arc<Metrics>,
}

/// What a request holds until it is answered.
#[derive(Default)]
struct Waiting {
    turn: Turn,
    done: Option<oneshot::Sender<Option<Verdict>>>,
}

/// Starts the edge of a shard. It stops when its last sender is dropped.
pub fn start(shared: Shared, shard: u16) -> mpsc::UnboundedSender<Errand> {
    // Bounded by the permits of the sessions.
    let (inbox, receiver) = mpsc::unbounded_channel();
    let me = *shared.me.borrow();
    let sessions = ShardSessions { table: shared.sessions.clone(), shard, time: ticks::wall_clock() };
    let driver = EdgeDriver::new(shard, me, sessions, ticks::now());
    let task = EdgeTask { shared, shard, driver, leader: None, waiting: BTreeMap::new(), streams: Streams::default() };
    vital::spawn("the edge task of a shard", task.run(receiver));
    inbox
}

struct EdgeTask {
    shared: Shared,
    shard: u16,
    driver: EdgeDriver<ShardSessions>,
    /// The shard's leader, if there is a replica on this node.
    leader: Option<LeaderWatch>,
    /// Requests without an answer, by the session's id and the request's number.
    waiting: BTreeMap<(u64, u64), Waiting>,
    streams: Streams,
}

impl EdgeTask {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Errand>) {
        let (mut me, journal) = (self.shared.me.clone(), self.shared.journal.clone());
        let mut deadline = self.driver.deadline();
        let alarm = sleep_until(deadline.map_or_else(Instant::now, ticks::at));
        tokio::pin!(alarm);
        loop {
            tokio::select! {
                biased;
                (link, said) = self.streams.next() => self.at_one_moment(&journal, |task| task.hear(link, said)),
                errand = inbox.recv() => match errand {
                    Some(Errand::Ask(asked)) => self.ask(asked),
                    Some(Errand::LetGo(session)) => self.driver.let_go(session),
                    Some(Errand::ServiceEnds(told)) => {
                        self.driver.service_ends();
                        // The node may wait no longer.
                        let _ = told.send(());
                    }
                    None => return,
                },
                leader = changed(&mut self.leader) => self.at_one_moment(&journal, |task| task.note_leader(leader)),
                Ok(()) = me.changed() => {
                    let me = *me.borrow_and_update();
                    self.at_one_moment(&journal, |task| task.driver.note_me(me, ticks::now()));
                }
                () = &mut alarm, if deadline.is_some() => self.at_one_moment(&journal, EdgeTask::wake),
            }
            self.carry_out();
            let next = self.driver.deadline();
            if next != deadline {
                deadline = next;
                // Without a deadline the alarm is not polled. Setting it would wake a thread for each answered message.
                if let Some(at) = deadline {
                    alarm.as_mut().reset(ticks::at(at));
                }
            }
        }
    }

    /// A batch of the journal has the stanzas of a step, its answers and the position after it, or none of them.
    fn at_one_moment(&mut self, journal: &Journal, step: impl FnOnce(&mut EdgeTask)) {
        let _moment = journal.moment();
        self.driver.sessions.time = ticks::wall_clock();
        step(self);
        self.carry_out();
        self.driver.position().inspect(|position| journal.set_position(self.shard, *position));
    }

    fn ask(&mut self, asked: PendingRequest) {
        let PendingRequest { request, turn, done } = asked;
        self.waiting.insert((request.session.id, request.number), Waiting { turn, done });
        self.driver.ask(request, ticks::now());
    }

    fn hear(&mut self, link: u64, said: Option<ToEdge>) {
        let Some(said) = said else { return self.driver.ended(link, ticks::now()) };
        if let ToEdge::Frame { frame, .. } = &said
            && frame.encoded.index.is_some()
        {
            let now = std::mem::replace(&mut self.driver.sessions.time, frame.encoded.time);
            // The time from the decision to this edge, by the clocks of two machines.
            let age = now.0.saturating_sub(frame.encoded.time.0);
            self.shared.metrics.delivery_seconds.observe(Duration::from_millis(age));
        }
        self.driver.hear(link, said, ticks::now());
    }

    fn note_leader(&mut self, leader: Option<Leader>) {
        if leader.is_none() {
            self.leader = None;
        }
        let leader = leader.and_then(|leader| match leader {
            Leader::Other(node) => u32::try_from(node.0).ok(),
            Leader::Us(_) => Some(self.shared.me.borrow().node),
            Leader::Nobody => None,
        });
        self.driver.note_leader(leader, ticks::now());
    }

    fn wake(&mut self) {
        if self.leader.is_none() && !self.driver.attends() {
            let group = self.shared.raft.group(conclave_raft::GroupId(1 + u32::from(self.shard)));
            self.leader = group.map(|group| group.leader());
            if let Some(leader) = &self.leader {
                self.note_leader(Some(leader.now()));
            }
        }
        let replicas = {
            let meta = self.shared.meta.borrow();
            let placement = meta.placement(self.shard);
            placement.map(|place| if place.voters.is_empty() { place.target.clone() } else { place.voters.clone() })
        };
        self.driver.wake(&replicas.unwrap_or_default(), ticks::now());
    }

    fn carry_out(&mut self) {
        while let Some(output) = self.driver.next_output() {
            match output {
                Output::Open { link, node, attend } => self.streams.open(link, self.attend(node, attend)),
                Output::Say { link, word } => self.streams.say(link, word),
                Output::Close(link) => self.streams.close(link),
                Output::Answered { session, number, verdict } => self.answered((session, number), verdict),
                Output::Bounce(bounce) => {
                    if self.shared.bounces.try_send(bounce).is_err() {
                        debug!(shard = self.shard, "the bounce queue is full; dropping the error reply to a sender");
                    }
                }
                Output::Home(home) => self.shared.homes.note(self.shard, home),
                Output::Hole(hole) => {
                    warn!(name: "frames_missing", shard = self.shard, ?hole, "frames are missing; the edge is resubscribing")
                }
                Output::Missed => {
                    self.shared.missed.send_if_modified(|missed| missed.insert(self.shard));
                }
            }
        }
    }

    fn answered(&mut self, request: (u64, u64), verdict: Option<Verdict>) {
        let Waiting { turn, done } = self.waiting.remove(&request).unwrap_or_default();
        match &verdict {
            None => self.shared.metrics.refused.count(Refused::NoHome),
            Some(Verdict::Letters(all)) => letters::post_all(&self.shared, all, request, turn),
            Some(_) => {}
        }
        // The connection may be gone already.
        let _ = done.map(|done| done.send(verdict));
    }

    fn attend(&self, node: u32, attend: Attend) -> Opening {
        let me = self.driver.me();
        let (raft, replicas, metrics) = (self.shared.raft.clone(), self.shared.replicas.clone(), self.shared.metrics.clone());
        Box::pin(async move { Attending::begin(node, me, attend, &raft, &replicas, &metrics).await })
    }
}

type Opening = Pin<Box<dyn Future<Output = Result<Attending, tonic::Status>> + Send>>;

enum Stream {
    Opening(Opening),
    Open(Attending),
}

/// The streams that the driver has open: to the home, and while there is none, to another replica.
#[derive(Default)]
struct Streams(Vec<(u64, Stream)>);

impl Streams {
    fn open(&mut self, link: u64, opening: Opening) {
        self.0.push((link, Stream::Opening(opening)));
    }

    /// The driver speaks only to a replica that has spoken.
    fn say(&self, link: u64, word: ToHome) {
        if let Some((_, Stream::Open(attending))) = self.0.iter().find(|(open, _)| *open == link) {
            attending.say(word);
        }
    }

    fn close(&mut self, link: u64) {
        self.0.retain(|(open, _)| *open != link);
    }

    /// The next message on any stream; `None` when that stream has ended. Cancel-safe.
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
            Poll::Ready(Ok(attending)) => *stream = Stream::Open(attending),
            Poll::Ready(Err(status)) => {
                debug!(%status, "cannot subscribe to a replica");
                return Poll::Ready(None);
            }
        }
    }
    match stream {
        Stream::Open(attending) => attending.poll_next(context),
        Stream::Opening(_) => Poll::Pending,
    }
}

async fn changed(leader: &mut Option<LeaderWatch>) -> Option<Leader> {
    match leader {
        Some(leader) => leader.changed().await,
        None => pending().await,
    }
}
