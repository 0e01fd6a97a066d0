//! Users in a room of another server, whose seats the homes repair after each gap.
//!
//! ```text
//! FarRoom ── Stream ──► Gateway ── edge ──► the account's home ──► Phone
//!    ▲                     │ ▲                      │
//!    └─────── Stream ──────┘ └─ gateway's session ◄─┘ outbox
//! ```

mod far_room;
mod gateway;

use std::rc::Rc;

use conclave_accounts::SessionState;
use conclave_xmpp::{Element, Timestamp, ns};

use super::Play;
use super::client_stream::State;
use super::cluster::Cluster;
use super::phone::Phone;
use super::play::GRACE_MS;
use crate::simulation::{World, stanzas};
use far_room::ROOM;
use gateway::Gateway;

/// Each shard has every second one. The first user has a second device.
const NAMES: [&str; 3] = ["ann", "bob", "don"];

/// The longest pause between two lines, in milliseconds.
const LINE_PAUSE_MS_MAX: u64 = 250;

/// The most lines between two faults. A fault often hits the repairs of the one before.
const LINES_BETWEEN_FAULTS_MAX: u64 = 12;

pub struct RemoteRoomPlay {
    pub play: Play,
    gateway: Rc<Gateway>,
}

/// What a client has read in the room.
#[derive(Default)]
struct Reading {
    lines: Vec<usize>,
    from_archive: usize,
    /// Whether it was told that messages may be missing.
    is_warned: bool,
}

impl RemoteRoomPlay {
    pub fn start(seed: u64) -> RemoteRoomPlay {
        let mut play = Play::without_phones(Cluster::start(seed, &NAMES, GRACE_MS));
        play.phones = NAMES.into_iter().zip(1..).map(|(name, id)| Phone::new(name, id)).collect();
        let second = Phone::with_resource(NAMES[0], "second", NAMES.len() as u64 + 1);
        play.phones.push(Phone { nick: play.phones[0].nick.clone(), ..second });

        let gateway = Gateway::start(&play.cluster);
        let mut remote = RemoteRoomPlay { play, gateway };
        remote.rest();

        remote.play.phones.iter_mut().for_each(|phone| phone.stream.send(stanzas::join(ROOM, &phone.nick, None)));
        remote.play.run_until("the joins", |play| remote.gateway.room.borrow().seats.len() == play.phones.len());

        // Without a line, a repair would ask by the time of the join, and the simulated clocks differ by seconds.
        remote.say_line();
        remote.rest();
        remote
    }

    pub fn break_stream(&self) {
        self.gateway.break_stream();
    }

    /// The room talks during these faults, which come in any order and overlap. Then all comes to rest.
    pub fn endure(&mut self, faults: &[fn(&RemoteRoomPlay)]) {
        let mut faults = faults.to_vec();
        while !faults.is_empty() {
            let next = self.play.cluster.up_to(faults.len() as u64 - 1) as usize;
            faults.swap_remove(next)(self);

            for _ in 0..self.play.cluster.up_to(LINES_BETWEEN_FAULTS_MAX) {
                self.say_line();
            }
        }

        while Rc::strong_count(&self.play.faults) > 1 {
            self.say_line();
        }

        // A line that passes a lost one would hide the loss from the repair.
        for _ in 0..self.play.cluster.up_to(LINES_BETWEEN_FAULTS_MAX) {
            self.say_line();
        }
        self.rest();
    }

    pub fn check(&self) {
        let room = self.gateway.room.borrow();
        let said: Vec<usize> = (0..room.lines.len()).collect();

        for phone in &self.play.phones {
            let jid = &phone.session.jid;
            assert!(phone.stream.state == State::Online, "I17: {jid} cannot resume");

            let Reading { lines, is_warned, .. } = Reading::of(phone);
            assert!(lines.is_sorted_by(|one, next| one < next), "{jid} gets lines twice or out of order: {lines:?}");

            let missed: Vec<_> = said.iter().filter(|line| !lines.contains(line)).collect();
            assert!(missed.is_empty() || is_warned, "{jid} misses the lines {missed:?} of {}, and is not told", said.len());
        }

        assert_eq!(room.seats.len(), self.play.phones.len(), "the remote room has a seat for each device");
        assert!(!has_repairs(&self.play), "a repair is left");

        // Both calls panic if replicas differ (I21).
        self.play.cluster.each_shard(|world| {
            world.replica_nodes().into_iter().for_each(|node| world.checkpoint(node));
            world.oracle();
        });
    }

    /// Whether a line has timed out, a home has joined again, and the archive has closed all gaps of some client.
    pub fn has_tested_all(&self) -> bool {
        let has_rejoined = self.gateway.room.borrow().joins > self.play.phones.len();
        let is_repaired = |reading: Reading| reading.from_archive > 0 && !reading.is_warned;

        self.gateway.timeouts.get() > 0 && has_rejoined && self.play.phones.iter().map(Reading::of).any(is_repaired)
    }

    fn say_line(&mut self) {
        self.gateway.room.borrow_mut().say(Timestamp(self.play.cluster.tasks.now()));
        self.play.run(LINE_PAUSE_MS_MAX);
        self.play.cluster.pick(&self.play.phones).stream.acknowledge();
    }

    /// The next crash is a single failure after this.
    fn rest(&mut self) {
        self.play.settle();
        self.play
            .run_until("the end of the repairs", |play| self.gateway.is_idle() && play.has_recovered() && !has_repairs(play));
        self.play.settle();
        self.play.recover();
    }
}

impl Reading {
    fn of(phone: &Phone) -> Reading {
        let mut reading = Reading::default();
        for stanza in &phone.others {
            reading.take(stanza, phone);
        }
        reading
    }

    fn take(&mut self, stanza: &Element, phone: &Phone) {
        let jid = &phone.session.jid;
        assert!(!stanzas::codes(stanza).contains(&333), "I15: {jid} gets status 333, and would not rejoin");

        let body = stanza.child("body", ns::CLIENT).map(Element::text).unwrap_or_default();
        match (stanza.name(), stanza.attribute("type")) {
            ("presence", None) => {}
            // The model's session dies with its node, unlike the real gateway's. The home then doubts that a recent join has left.
            ("presence", Some("error")) if stanza.attribute("id") == Some("join") => {}
            ("message", Some("groupchat")) if stanzas::nick(stanza) == Some(jid.domain()) => {
                self.is_warned |= body.contains("may be missing");
            }
            ("message", Some("groupchat")) => {
                self.lines.push(body.parse().expect("the room says numbers"));
                self.from_archive += usize::from(stanza.child("delay", ns::DELAY).is_some());
            }
            _ => panic!("a repair shows only lines and notices, but {jid} gets {stanza:?}"),
        }
    }
}

/// Whether any replica has a repair, or a line that one has held back.
fn has_repairs(play: &Play) -> bool {
    let is_repairing = |state: &SessionState| state.has_repairs() || !state.held_lines.is_empty();
    let has_any = |world: &World| {
        let mut replicas = world.replica_nodes().into_iter().filter_map(|node| world.replica_task(node));
        replicas.any(|task| task.replica().shard().accounts().iter().any(|bound| bound.is(is_repairing)))
    };
    play.cluster.shards.iter().any(|world| has_any(&world.borrow()))
}
