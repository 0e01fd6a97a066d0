//! Streams between edges and replicas, and the agenda of everything that happens later.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use conclave_cluster::edge::driver::NewHome;
use conclave_cluster::home::Counting;
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_meta::Incarnation;

use super::job_faults::JobFaults;
use crate::dice::Dice;

#[derive(Debug)]
pub enum AgendaEvent {
    /// A word of an edge arrives.
    ToReplica(u64),
    /// A word of a replica arrives.
    ToEdge(u64),
    /// An edge learns that a stream has ended.
    EndAtEdge(u64),
    /// A replica learns that a stream has ended.
    EndAtReplica(u64),
    /// A stream whose words do not arrive is given up.
    GiveUp(u64),
    /// The log takes the next proposal.
    Commit,
    /// A replica gets the next entries.
    Apply(u32),
    /// A node learns the leader.
    Leader(u32),
    /// A node gets the announcement of a home, unless the way is cut.
    Announcement(u32, NewHome),
    /// A proposal of an activation was refused.
    Refused(u32, u64),
    /// The log tests a barrier: the node, the round and the term.
    BarrierTest(u32, u64, u64),
    /// A replica learns whether a barrier was passed: the node, the round and the result.
    BarrierEnd(u32, u64, bool),
    /// A count of rooms ends at this node.
    Counted(u32, Counting),
    /// The disk of this node ends a read for an account.
    AccountRead(u32),
    /// The delay of a job or of a result ends at this node.
    JobsDue(u32),
    /// A node hears the next version of the register.
    Register(u32),
    TickReplica(u32),
    /// The alarm of an edge rings: the node, and the time for which the alarm was set.
    Alarm(u32, u64),
    /// A node that was taken for dead registers again.
    RegisterAnew(u32, Incarnation),
    /// A part of a fault ends. The number is its position in `World::ends`.
    Fault(usize),
}

/// A stream from an edge to a replica.
#[derive(Debug)]
pub struct Link {
    /// The edge that subscribes.
    pub edge: Incarnation,
    /// The node of the replica.
    pub replica: u32,
    words: VecDeque<Word<ToHome>>,
    said: VecDeque<Word<ToEdge>>,
    words_at: u64,
    said_at: u64,
    /// Whether the edge still listens.
    pub edge_open: bool,
    /// Whether the replica still listens.
    pub replica_open: bool,
    giving_up: bool,
    /// Whether the stream has broken. Its ends may not know that yet.
    broken: bool,
}

/// A message in a stream. It is encoded only if it goes to another node.
#[derive(Debug)]
enum Word<T> {
    Here(Box<T>),
    There(Vec<u8>),
    End,
}

#[derive(Clone, Copy, Debug)]
pub struct NetSettings {
    /// The longest time that a word takes, in milliseconds.
    pub latency_max: u64,
    /// How many words of a replica may be on their way in a stream.
    pub said_max: usize,
}

/// What the replicas have sent to other nodes so far.
#[derive(Default)]
pub struct Sent {
    pub barriers: u64,
    pub frames: u64,
    pub positions: u64,
}

/// The network and the agenda.
pub struct SimulatedNet {
    /// Milliseconds since the beginning.
    pub now: u64,
    /// The source of everything random.
    pub dice: Dice,
    settings: NetSettings,
    agenda: BTreeMap<(u64, u64), AgendaEvent>,
    sequence: u64,
    pub links: BTreeMap<u64, Link>,
    next_link: u64,
    /// Pairs of nodes. Nothing passes from the first node to the second.
    cuts: BTreeSet<(u32, u32)>,
    /// A dead node whose new streams end after `ACCEPT_MAX`. Streams to other dead nodes stay mute, as if those had accepted them.
    pub unreachable: Option<u32>,
    pub sent: Sent,
    /// While this is set, the jobs of all homes have faults. `World::heal` clears it.
    pub job_faults: Option<JobFaults>,
}

/// A cut stream is given up after this time, or up to twice as late, in milliseconds.
const PING_MAX: u64 = 2000;

/// How long a real edge waits for a node to accept a stream, in milliseconds.
const ACCEPT_MAX: u64 = 1000;

impl SimulatedNet {
    pub fn new(seed: u64, settings: NetSettings) -> SimulatedNet {
        SimulatedNet {
            now: 0,
            dice: Dice::new(seed),
            settings,
            agenda: BTreeMap::new(),
            sequence: 0,
            links: BTreeMap::new(),
            next_link: 1,
            cuts: BTreeSet::new(),
            unreachable: None,
            sent: Sent::default(),
            job_faults: None,
        }
    }

    /// A number up to and including `max`.
    pub fn up_to(&mut self, max: u64) -> u64 {
        self.dice.below(max as usize + 1) as u64
    }

    /// True at random, once in `many` calls on average.
    pub fn once_in(&mut self, many: usize) -> bool {
        self.dice.below(many) == 0
    }

    /// Puts something on the agenda.
    pub fn after(&mut self, delay: u64, event: AgendaEvent) {
        self.sequence += 1;
        self.agenda.insert((self.now + delay, self.sequence), event);
    }

    /// Takes the next event up to this time, and moves the clock to it.
    pub fn next_before(&mut self, until: u64) -> Option<AgendaEvent> {
        let next = self.agenda.first_entry().filter(|next| next.key().0 <= until)?;
        self.now = self.now.max(next.key().0);
        Some(next.remove())
    }

    /// An edge opens a stream to a replica.
    pub fn open(&mut self, edge: Incarnation, replica: u32, subscribe: ToHome) -> u64 {
        let id = self.next_link;
        self.next_link += 1;
        let link = Link {
            edge,
            replica,
            words: VecDeque::new(),
            said: VecDeque::new(),
            words_at: 0,
            said_at: 0,
            edge_open: true,
            replica_open: true,
            giving_up: false,
            broken: false,
        };
        self.links.insert(id, link);
        self.say_to_replica(id, subscribe);

        if self.unreachable == Some(replica) {
            self.after(ACCEPT_MAX, AgendaEvent::EndAtEdge(id));
        }
        id
    }

    pub fn say_to_replica(&mut self, id: u64, word: ToHome) {
        let Some(link) = self.links.get(&id) else { return };
        let word = if link.edge.node == link.replica { Word::Here(Box::new(word)) } else { Word::There(word.encode()) };
        self.push_word(id, word);
    }

    /// Sends a word to an edge. Returns whether there was room for it.
    pub fn say_to_edge(&mut self, id: u64, said: &ToEdge) -> bool {
        let Some(link) = self.links.get(&id) else { return false };
        if !link.edge_open || link.said.len() >= self.settings.said_max {
            return false;
        }

        let node = link.edge.node;
        if node != link.replica {
            self.sent.frames += u64::from(matches!(said, ToEdge::Frame { .. }));
            self.sent.positions += u64::from(matches!(said, ToEdge::Position(_)));
        }

        let said = if node == link.replica { Word::Here(Box::new(said.clone())) } else { Word::There(said.encode_for(node)) };
        self.push_said(id, said);
        true
    }

    /// The edge closes the stream, and listens no more. What it said before may be lost.
    pub fn close_by_edge(&mut self, id: u64) {
        let flush = !self.once_in(2);
        let Some(link) = self.links.get_mut(&id).filter(|link| link.edge_open) else { return };
        link.edge_open = false;
        link.said.clear();
        if !flush && link.edge.node != link.replica {
            link.words.clear();
        }
        self.push_word(id, Word::End);
    }

    /// The replica closes the stream. What it said before still arrives.
    pub fn close_by_replica(&mut self, id: u64) {
        let Some(link) = self.links.get_mut(&id).filter(|link| link.replica_open) else { return };
        link.replica_open = false;
        link.words.clear();
        self.push_said(id, Word::End);
    }

    /// Breaks a stream. The words in it are lost, and both ends learn that it has ended.
    pub fn break_link(&mut self, id: u64, learn_max: u64) {
        let (edge_at, replica_at) = (self.up_to(learn_max), self.up_to(learn_max));
        let Some(link) = self.links.get_mut(&id) else { return };
        link.broken = true;
        link.words.clear();
        link.said.clear();
        let (edge_open, replica_open) = (link.edge_open, link.replica_open);
        if edge_open {
            self.after(edge_at, AgendaEvent::EndAtEdge(id));
        }
        if replica_open {
            self.after(replica_at, AgendaEvent::EndAtReplica(id));
        }
    }

    /// Breaks the streams of a node that has died.
    pub fn break_all_of(&mut self, node: u32) {
        let of = |link: &Link| link.edge.node == node || link.replica == node;
        let ids: Vec<u64> = self.links.iter().filter(|(_, link)| of(link)).map(|(id, _)| *id).collect();
        for id in ids {
            let learn_max = if self.once_in(2) { 5 } else { PING_MAX };
            let link = self.links.get_mut(&id);
            if let Some(link) = link {
                link.edge_open &= link.edge.node != node;
                link.replica_open &= link.replica != node;
            }
            self.break_link(id, learn_max);
        }
    }

    /// Cuts the way from one node to another, or mends it.
    pub fn cut(&mut self, from: u32, to: u32, cut: bool) {
        if cut {
            self.cuts.insert((from, to));
            let of = |link: &Link| [(link.edge.node, link.replica), (link.replica, link.edge.node)].contains(&(from, to));
            let ids: Vec<u64> = self.links.iter().filter(|(_, link)| of(link)).map(|(id, _)| *id).collect();
            for id in ids {
                self.give_up_later(id);
            }
            return;
        }
        self.cuts.remove(&(from, to));
        let mut pending = Vec::new();
        for (id, link) in &self.links {
            if (link.edge.node, link.replica) == (from, to) {
                pending.extend(link.words.iter().map(|_| AgendaEvent::ToReplica(*id)));
            }
            if (link.replica, link.edge.node) == (from, to) {
                pending.extend(link.said.iter().map(|_| AgendaEvent::ToEdge(*id)));
            }
        }
        for event in pending {
            self.after(1, event);
        }
    }

    /// Whether the way from one node to another is open.
    pub fn passes(&self, from: u32, to: u32) -> bool {
        !self.cuts.contains(&(from, to))
    }

    /// Whether a stream is cut in one of its directions.
    pub fn is_cut(&self, id: u64) -> bool {
        self.links.get(&id).is_some_and(|link| {
            self.cuts.contains(&(link.edge.node, link.replica)) || self.cuts.contains(&(link.replica, link.edge.node))
        })
    }

    /// The next word of an edge, if it has arrived. `None` instead of a word is the end of the stream.
    pub fn take_word(&mut self, id: u64) -> Option<(Incarnation, u32, Option<ToHome>)> {
        let link = self.links.get_mut(&id)?;
        if !link.replica_open || self.cuts.contains(&(link.edge.node, link.replica)) {
            return None;
        }
        let word = match link.words.pop_front()? {
            Word::Here(word) => Some(*word),
            Word::There(bytes) => Some(ToHome::decode(&bytes).unwrap_or_else(|error| panic!("a word of an edge: {error}"))),
            Word::End => None,
        };
        link.replica_open = word.is_some();
        Some((link.edge, link.replica, word))
    }

    /// The next word of a replica, if it has arrived. `None` instead of a word is the end of the stream.
    pub fn take_said(&mut self, id: u64) -> Option<(Incarnation, Option<ToEdge>)> {
        let link = self.links.get_mut(&id)?;
        if !link.edge_open || self.cuts.contains(&(link.replica, link.edge.node)) {
            return None;
        }
        let word = match link.said.pop_front()? {
            Word::Here(word) => Some(*word),
            Word::There(bytes) => {
                Some(ToEdge::decode(bytes::Bytes::from(bytes)).unwrap_or_else(|error| panic!("a word of a replica: {error}")))
            }
            Word::End => None,
        };
        link.edge_open = word.is_some();
        Some((link.edge, word))
    }

    /// Forgets streams that are closed at both ends.
    pub fn sweep(&mut self) {
        self.links.retain(|_, link| link.edge_open || link.replica_open);
    }

    fn push_word(&mut self, id: u64, word: Word<ToHome>) {
        let latency = self.settings.latency_max;
        let Some(local) = self.links.get(&id).map(|link| link.edge.node == link.replica) else { return };
        let at = self.now + if local { self.up_to(1) } else { 1 + self.up_to(latency) };
        let Some(link) = self.links.get_mut(&id).filter(|link| link.replica_open && !link.broken) else { return };
        link.words_at = link.words_at.max(at);
        let at = link.words_at;
        link.words.push_back(word);
        self.after(at - self.now, AgendaEvent::ToReplica(id));
        if self.is_cut(id) {
            self.give_up_later(id);
        }
    }

    fn push_said(&mut self, id: u64, said: Word<ToEdge>) {
        let latency = self.settings.latency_max;
        let Some(local) = self.links.get(&id).map(|link| link.edge.node == link.replica) else { return };
        let at = self.now + if local { self.up_to(1) } else { 1 + self.up_to(latency) };
        let Some(link) = self.links.get_mut(&id).filter(|link| link.edge_open && !link.broken) else { return };
        link.said_at = link.said_at.max(at);
        let at = link.said_at;
        link.said.push_back(said);
        self.after(at - self.now, AgendaEvent::ToEdge(id));
    }

    fn give_up_later(&mut self, id: u64) {
        let later = PING_MAX + self.up_to(PING_MAX);
        if let Some(link) = self.links.get_mut(&id)
            && !link.giving_up
        {
            link.giving_up = true;
            self.after(later, AgendaEvent::GiveUp(id));
        }
    }

    /// Breaks a stream that was to be given up, if it is still cut.
    pub fn give_up(&mut self, id: u64) {
        if let Some(link) = self.links.get_mut(&id) {
            link.giving_up = false;
        }
        if self.is_cut(id) {
            self.break_link(id, 500);
        }
    }
}
