//! Everything that edges and homes say to each other, as text. Each `*.play` is a list of commands, and the `*.said` beside it
//! has what follows from them.
//!
//! `UPDATE_EXPECT=1 cargo test --workspace --test quick transcripts::` writes the answers again. Then `git diff` shows
//! the changes.
//!
//! ```text
//! nodes 3             nodes with a replica each; no node leads
//! elect 1             node 1 leads the log
//! ada on 2            a session of ada on node 2
//! ada enters Ada      or: says hello, leaves
//! pass                everything under way arrives, in its order; `pass 1` lets one message arrive
//! commit              everything that was proposed is committed; `commit 1` commits one entry
//! break 2             the streams of node 2's edge break, and lose what is under way
//! wait 300            300 milliseconds pass
//! ```

mod told;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use conclave_cluster::Sessions;
use conclave_cluster::delivery::RoomEvent;
use conclave_cluster::delivery::request::Request;
use conclave_cluster::edge::driver::{EdgeDriver, EdgeDriverOutput};
use conclave_cluster::home::{HomeSettings, Job, Notice};
use conclave_cluster::replica::driver::{KnownLeader, Moment, ReplicaDriver, ReplicaDriverOutput, TICK};
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_meta::{FEATURE_LEVEL, Incarnation, Lives};
use conclave_muc::Service;
use conclave_xmpp::{Element, Encoded, FullJid, Session, Timestamp, ns};
use expect_test::expect_file;

use crate::bench::{join, say, to_room};

/// All lines of the transcript so far.
type Lines = Rc<RefCell<String>>;

/// The sessions of a node. They write down everything that they are sent.
struct People {
    lines: Lines,
    here: BTreeMap<u64, Session>,
}

impl Sessions for People {
    type Handle = Session;

    fn find(&self, session: &Session) -> Option<Session> {
        self.here.get(&session.id).cloned()
    }

    fn send(&self, to: &Session, stanza: &Encoded) {
        self.send_whole(to, &stanza.for_receiver(to.jid.as_str()));
    }

    fn send_whole(&self, to: &Session, bytes: &[u8]) -> bool {
        *self.lines.borrow_mut() += &format!("    {} reads {}\n", to.jid, String::from_utf8_lossy(bytes));
        true
    }

    fn replaced(&self, session: &Session) {
        *self.lines.borrow_mut() += &format!("    {} is replaced\n", session.jid);
    }
}

struct Node {
    edge: EdgeDriver<People>,
    replica: ReplicaDriver<u64>,
}

/// A message on a stream between an edge and a replica.
enum Word {
    ToHome(ToHome),
    ToEdge(ToEdge),
    /// The replica has closed the stream.
    End,
}

#[derive(Default)]
struct Play {
    lines: Lines,
    now: u64,
    nodes: BTreeMap<u32, Node>,
    term: u64,
    proposed: VecDeque<Vec<u8>>,
    committed: u64,
    /// The edge's node, the edge's number for the stream, the node at its other end, and the message.
    under_way: VecDeque<(u32, u64, u32, Word)>,
    streams: BTreeMap<(u32, u64), u32>,
    /// The node and session of each person, and the number of its next request.
    people: BTreeMap<String, (u32, Session, u64)>,
}

#[test]
fn every_play_is_as_it_was() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/quick/transcripts");
    let mut played = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "play") {
            let said = Play::of(&std::fs::read_to_string(&path).unwrap());
            expect_file![path.with_extension("said")].assert_eq(&said);
            played += 1;
        }
    }
    assert!(played > 0);
}

impl Play {
    fn of(text: &str) -> String {
        let mut play = Play::default();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
            play.say(&format!("> {line}"));
            let words: Vec<&str> = line.split(' ').collect();
            play.act(&words);
        }
        play.lines.take()
    }

    fn act(&mut self, words: &[&str]) {
        let number = |at: usize| words.get(at).map(|word| word.parse::<u64>().unwrap());
        match words {
            ["nodes", ..] => self.start(number(1).unwrap() as u32),
            ["elect", ..] => self.elect(number(1).unwrap() as u32),
            ["pass", ..] => self.pass(number(1)),
            ["commit", ..] => self.commit(number(1)),
            ["break", ..] => self.break_streams(number(1).unwrap() as u32),
            ["wait", ..] => self.wait(number(1).unwrap()),
            [who, "on", ..] => {
                let (node, id) = (number(2).unwrap() as u32, self.people.len() as u64 + 1);
                let session = Session { jid: FullJid::parse(&format!("{who}@h/{id}")).unwrap(), id };
                self.nodes.get_mut(&node).unwrap().edge.sessions.here.insert(id, session.clone());
                self.people.insert((*who).to_owned(), (node, session, 1));
            }
            [who, "enters", nick] => self.ask(who, join(nick)),
            [who, "says", text @ ..] => self.ask(who, say(&text.join(" "))),
            [who, "leaves"] => {
                self.ask(who, Element::new("presence", ns::CLIENT).with("to", "r@c/any").with("type", "unavailable"));
            }
            _ => panic!("there is no command `{}`", words.join(" ")),
        }
    }

    fn say(&self, line: &str) {
        *self.lines.borrow_mut() += &format!("{line}\n");
    }

    fn at(&self) -> Moment {
        Moment { now: self.now, time: Timestamp(1_000_000 + self.now), disk_full: false }
    }

    fn start(&mut self, nodes: u32) {
        let service = Service { history_max: 10, ..Service::default() };
        let settings = HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL };
        let lives = Lives::new((1..=nodes).map(|node| (Incarnation { node, number: 1 }, true)), nodes);
        for node in 1..=nodes {
            let me = Incarnation { node, number: 1 };
            let people = People { lines: self.lines.clone(), here: BTreeMap::new() };
            let mut replica = ReplicaDriver::new(me, settings, Arc::new(service.clone()), self.now);
            replica.note_meta(lives.clone(), Default::default(), self.at());
            self.nodes.insert(node, Node { edge: EdgeDriver::new(0, me, people, self.now), replica });
        }
    }

    fn elect(&mut self, leader: u32) {
        self.term += 1;
        let (term, at) = (self.term, self.at());
        for (node, parts) in &mut self.nodes {
            parts.replica.note_leader(if *node == leader { KnownLeader::Us(term) } else { KnownLeader::Other(leader) }, at);
            parts.edge.note_leader(Some(leader), at.now);
        }
        self.settle();
    }

    fn ask(&mut self, who: &str, stanza: Element) {
        let (node, session, number) = self.people.get_mut(who).expect("somebody of this name is here");
        let request = Request {
            session: session.clone(),
            generation: 0,
            login_version: 0,
            stream: None,
            number: *number,
            floor: *number,
            kind: to_room(stanza),
        };
        *number += 1;
        self.nodes.get_mut(node).unwrap().edge.ask(request, self.now);
        self.settle();
    }

    fn pass(&mut self, words: Option<u64>) {
        for _ in 0..words.unwrap_or(u64::MAX) {
            let Some((edge, link, node, word)) = self.under_way.pop_front() else { return };
            let (at, from) = (self.at(), Incarnation { node: edge, number: 1 });
            match word {
                Word::ToHome(word) => self.nodes.get_mut(&node).unwrap().replica.hear(stream(edge, link), from, word, at),
                Word::ToEdge(said) => self.nodes.get_mut(&edge).unwrap().edge.hear(link, said, at.now),
                Word::End => {
                    self.streams.remove(&(edge, link));
                    self.nodes.get_mut(&edge).unwrap().edge.ended(link, at.now);
                }
            }
            self.settle();
        }
    }

    fn commit(&mut self, entries: Option<u64>) {
        for _ in 0..entries.unwrap_or(u64::MAX) {
            let Some(entry) = self.proposed.pop_front() else { return };
            self.committed += 1;
            let (index, at) = (self.committed, self.at());
            self.say(&format!("  entry {index} is committed"));
            for node in self.nodes.values_mut() {
                node.replica.committed(index, Some(&entry), at).unwrap();
            }
            self.settle();
        }
    }

    fn break_streams(&mut self, edge: u32) {
        self.under_way.retain(|(of, ..)| *of != edge);
        let broken: Vec<((u32, u64), u32)> =
            self.streams.iter().filter(|((of, _), _)| *of == edge).map(|(key, to)| (*key, *to)).collect();
        for ((_, link), node) in broken {
            self.streams.remove(&(edge, link));
            self.nodes.get_mut(&node).unwrap().replica.left(stream(edge, link));
            self.nodes.get_mut(&edge).unwrap().edge.ended(link, self.now);
        }
        self.settle();
    }

    fn wait(&mut self, milliseconds: u64) {
        let until = self.now + milliseconds;
        while self.now < until {
            self.now = (self.now + TICK).min(until);
            let at = self.at();
            self.nodes.values_mut().for_each(|node| node.replica.tick(at));
            self.settle();
        }
    }

    /// Carries out the drivers' outputs, and wakes edges whose deadline has come.
    fn settle(&mut self) {
        let nodes: Vec<u32> = self.nodes.keys().copied().collect();
        while nodes.iter().any(|node| self.settle_edge(*node, &nodes) | self.settle_replica(*node)) {}
    }

    fn settle_edge(&mut self, node: u32, replicas: &[u32]) -> bool {
        let edge = &mut self.nodes.get_mut(&node).unwrap().edge;
        if edge.deadline().is_some_and(|at| at <= self.now) {
            edge.wake(replicas, self.now);
        }
        let Some(output) = edge.next_output() else { return false };
        match output {
            EdgeDriverOutput::Open { link, node: to, subscribe } => {
                self.say(&format!("  edge {node} opens a stream to node {to}: {}", told::subscribe(&subscribe)));
                self.streams.insert((node, link), to);
                self.under_way.push_back((node, link, to, Word::ToHome(ToHome::Subscribe(subscribe))));
            }
            EdgeDriverOutput::Say { link, word } => {
                if let Some(to) = self.streams.get(&(node, link)).copied() {
                    self.say(&format!("  edge {node} to node {to}: {}", told::to_home(&word)));
                    self.under_way.push_back((node, link, to, Word::ToHome(word)));
                }
            }
            EdgeDriverOutput::Close(link) => {
                if let Some(to) = self.streams.remove(&(node, link)) {
                    self.nodes.get_mut(&to).unwrap().replica.left(stream(node, link));
                }
            }
            EdgeDriverOutput::Home(home) => self.say(&format!(
                "  edge {node} has {}",
                home.map_or("no home".to_owned(), |home| format!("its home on node {home}"))
            )),
            EdgeDriverOutput::Answered { session, number, verdict } => {
                self.say(&format!("  edge {node}: request {number} of session {session}: {verdict:?}"))
            }
            EdgeDriverOutput::Bounce(bounce) => {
                self.say(&format!("  edge {node} sends back {}", String::from_utf8_lossy(&bounce.stanza)))
            }
            EdgeDriverOutput::Hole(hole) => self.say(&format!("  edge {node} lacks frames: {hole:?}")),
            EdgeDriverOutput::Missed => self.say(&format!("  edge {node} has missed frames for good")),
        }
        true
    }

    fn settle_replica(&mut self, node: u32) -> bool {
        let at = self.at();
        let replica = &mut self.nodes.get_mut(&node).unwrap().replica;
        let Some(output) = replica.next_output() else { return false };
        match output {
            ReplicaDriverOutput::Propose { entry, .. } => {
                self.say(&format!("  node {node} proposes {}", told::entry(&entry)));
                self.proposed.push_back(entry);
            }
            // A majority confirms the home at once.
            ReplicaDriverOutput::Barrier(round) => replica.barrier_ended(round, true, at),
            ReplicaDriverOutput::Say { stream_id: link, said } => {
                let (edge, link) = (link as u32 / 1000, link % 1000);
                if let ToEdge::Frame { frame, .. } = &said {
                    let mut parts = frame.encoded.sections.iter().flat_map(|(_, parts)| parts);
                    let is_foreign = |part: &RoomEvent| matches!(part, RoomEvent::Send { only: Some(only), .. } if *only != edge);
                    assert!(!parts.any(is_foreign), "the queue to edge {edge} holds the stanzas of another node");
                }
                if self.streams.contains_key(&(edge, link)) {
                    self.say(&format!("  node {node} to edge {edge}: {}", told::to_edge(&said)));
                    self.under_way.push_back((edge, link, node, Word::ToEdge(said)));
                }
            }
            ReplicaDriverOutput::Close(link) => self.under_way.push_back((link as u32 / 1000, link % 1000, node, Word::End)),
            ReplicaDriverOutput::Notice(Notice::Bounce(bounce)) => {
                self.say(&format!("  node {node} sends back {}", String::from_utf8_lossy(&bounce.stanza)))
            }
            ReplicaDriverOutput::Notice(Notice::Letter(letter)) => {
                self.say(&format!("  node {node} has a letter for {:?}", letter.message.head.to))
            }
            ReplicaDriverOutput::Notice(Notice::Copies(_)) => self.say(&format!("  node {node} has copies for absent members")),
            ReplicaDriverOutput::Notice(Notice::Push(to, _)) => self.say(&format!("  node {node} wakes members in shard {to}")),
            ReplicaDriverOutput::Job(Job::ReadFeed(_)) => self.say(&format!("  node {node} reads the feed")),
            ReplicaDriverOutput::Job(Job::ConfirmSettings { .. }) => self.say(&format!("  node {node} confirms the settings")),
            ReplicaDriverOutput::Notice(Notice::PrivilegeUsed(used)) => self.say(&format!("  node {node} audits {used:?}")),
            ReplicaDriverOutput::Notice(Notice::OwnerActed(action)) => self.say(&format!("  node {node} logs {action:?}")),
            ReplicaDriverOutput::Notice(Notice::AbuseReported(report)) => self.say(&format!("  node {node} logs {report:?}")),
            ReplicaDriverOutput::Notice(Notice::AskMeta(request)) => self.say(&format!("  node {node} asks meta: {request:?}")),
            ReplicaDriverOutput::Notice(Notice::Cleared(account, _)) => self.say(&format!("  node {node} has cleared {account}")),
            ReplicaDriverOutput::Job(Job::Envelopes(to, _)) => self.say(&format!("  node {node} has envelopes for shard {to}")),
            ReplicaDriverOutput::Job(Job::Consult(_)) => self.say(&format!("  node {node} asks the backend")),
            ReplicaDriverOutput::Job(Job::Count(_)) => self.say(&format!("  node {node} counts rooms")),
            ReplicaDriverOutput::Job(Job::Read(_) | Job::ReadAccount(_) | Job::LookUp(_) | Job::FindHidden(_)) => {
                self.say(&format!("  node {node} reads an archive"))
            }
        }
        true
    }
}

/// The number by which a replica knows a stream: it has the edge's node and the edge's number for the stream.
fn stream(edge: u32, link: u64) -> u64 {
    u64::from(edge) * 1000 + link
}
