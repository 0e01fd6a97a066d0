//! A person of a simulated play. It has one connection after the other, and does what its dice say.

use std::collections::{BTreeMap, VecDeque};

use conclave_xmpp::Element;

use super::life::Life;
use super::scribe::Scribe;
use crate::dice::Dice;
use crate::judge::{Act, ActResult, Event};
use crate::simulation::World;
use crate::traffic::backend::Guard;
use crate::traffic::cast::{Cast, Habit, Persona};
use crate::traffic::kind::TrafficKind;
use crate::traffic::scripts::{View, archive, race};
use crate::traffic::seat::{Seat, SeatState};
use crate::traffic::sends::Settled;

/// The most sends of one person that are under way.
const UNDER_WAY_MAX: usize = 8;

pub(super) struct Person {
    part: Persona,
    dice: Dice,
    /// The accounts of the others.
    accounts: Vec<String>,
    lives: u32,
    sent: usize,
    life: Option<Life>,
    /// The seats stay from one connection to the next.
    seats: Vec<Seat>,
    /// What the person must do before anything else, each act with its room.
    errands: VecDeque<(usize, Act)>,
    /// Whether each send succeeded, by its name.
    outcomes: BTreeMap<String, bool>,
    /// The guard of each room; empty without a backend.
    pub guards: Vec<Guard>,
}

impl Person {
    pub fn new(cast: &Cast, at: usize) -> Person {
        let part = cast.parts[at].clone();
        Person {
            dice: Dice::new(0),
            accounts: cast.other_accounts(at),
            lives: 0,
            sent: 0,
            life: None,
            seats: cast.rooms.iter().map(|_| Seat::outside(&part.nick)).collect(),
            errands: VecDeque::new(),
            outcomes: BTreeMap::new(),
            guards: Vec::new(),
            part,
        }
    }

    pub fn is_connected(&self) -> bool {
        self.life.is_some()
    }

    pub fn is_client(&self, client: usize) -> bool {
        self.life.as_ref().is_some_and(|life| life.client == client)
    }

    pub fn place(&self, room: usize) -> SeatState {
        self.seats[room].place
    }

    pub fn is_inside(&self, room: usize) -> bool {
        self.place(room) == SeatState::Inside
    }

    /// The person's rooms that exist during the whole play: first those that it is in, then the others.
    pub fn rooms_kept(&self, cast: &Cast) -> (Vec<usize>, Vec<usize>) {
        let rooms = self.part.rooms.iter().copied().filter(|room| cast.rooms[*room].kind.is_kept());
        rooms.partition(|room| self.is_inside(*room))
    }

    pub fn is_in_all(&self, cast: &Cast) -> bool {
        self.rooms_kept(cast).1.is_empty()
    }

    /// The nick that the person has in a room or will ask for, and the nick of another occupant.
    pub fn nicks(&self, room: usize) -> (String, Option<String>) {
        let seat = &self.seats[room];
        (seat.nick.clone(), seat.others.keys().next().cloned())
    }

    /// Whether the person waits for no answer.
    pub fn is_quiet(&self) -> bool {
        self.life.as_ref().is_none_or(|life| life.sends.count() == 0)
    }

    /// What the person waits for, in words.
    pub fn unsettled(&self) -> Option<String> {
        let life = self.life.as_ref().filter(|life| life.sends.count() > 0)?;
        Some(format!("\n{} waits for {:?}", self.part.jid(), life.sends))
    }

    pub fn waits_for(&self, send: &str) -> bool {
        self.life.as_ref().is_some_and(|life| life.sends.room(send).is_some())
    }

    pub fn succeeded(&self, send: &str) -> bool {
        self.outcomes.get(send) == Some(&true)
    }

    /// Begins another connection.
    pub fn connect(&mut self, cast: &Cast, node: u32, world: &mut World) {
        self.lives += 1;
        // Every person has dice of its own, so that one person's acts change nothing in what another does.
        if self.lives == 1 {
            let seed = world.seed().wrapping_mul(1_000_003);
            let of_name = self.part.jid().bytes().fold(seed, |sum, byte| sum.wrapping_mul(31).wrapping_add(u64::from(byte)));
            self.dice = Dice::new(of_name);
        }
        let client = world.connect_jid(&self.part.jid(), node);
        let name = format!("{}#{}", self.part.jid(), self.lives);
        self.life = Some(Life::new(client, name, node, cast.rooms.iter().map(|room| room.jid()).collect()));
    }

    /// Makes the person ask for its own nick in the rooms that it enters next.
    pub fn take_own_nicks(&mut self) {
        for seat in self.seats.iter_mut().filter(|seat| seat.place == SeatState::Outside) {
            seat.nick.clone_from(&self.part.nick);
        }
    }

    pub fn enter(&mut self, room: usize, password: Option<String>, world: &mut World, scribe: &mut Scribe) {
        let nick = self.seats[room].nick.clone();
        self.ask(room, Act::Enter { nick, password, history: None }, world, scribe);
    }

    /// Asks for something, and returns the name of the send.
    pub fn ask(&mut self, room: usize, mut act: Act, world: &mut World, scribe: &mut Scribe) -> String {
        self.sent += 1;
        let send = format!("{}-{}-{}", self.part.account, self.part.resource, self.sent);
        if self.guards.get(room).is_some_and(|guard| guard.strips(&act)) {
            act = Act::Ping;
        }
        self.seats[room].complete(&mut act, &send, &mut self.dice);
        if let Some(life) = &mut self.life {
            life.ask(&send, (room, &mut self.seats[room]), act, world, scribe);
        }
        send
    }

    /// Takes all steps that are due now.
    pub fn act(&mut self, cast: &Cast, world: &mut World, scribe: &mut Scribe) {
        if self.habit(world, scribe) {
            return;
        }
        if let Some((room, act)) = self.errands.pop_front() {
            self.ask(room, act, world, scribe);
            return;
        }
        let rooms: Vec<usize> =
            self.part.rooms.iter().copied().filter(|room| cast.rooms[*room].kind != TrafficKind::Fresh).collect();
        let under_way = self.life.as_ref().map_or(0, |life| life.sends.count());
        if rooms.is_empty() || under_way >= UNDER_WAY_MAX {
            return;
        }
        let room = *self.dice.pick(&rooms);
        let kind = cast.rooms[room].kind;
        let busy = self.life.as_ref().is_some_and(|life| life.sends.is_busy(room));
        match self.seats[room].place {
            SeatState::Outside if !busy => {
                if let Some(nick) = kind.nick(&mut self.dice) {
                    self.seats[room].nick = nick;
                }
                if let Some(act) = kind.wish_outside(&mut self.dice) {
                    self.ask(room, act, world, scribe);
                }
                let password = kind.password(&mut self.dice);
                self.enter(room, password, world, scribe);
            }
            SeatState::Inside if !busy => {
                let view = View { seat: &self.seats[room], accounts: &self.accounts };
                if let Some(act) = kind.wish(&view, &mut self.dice) {
                    self.ask(room, act, world, scribe);
                }
            }
            _ => {}
        }
    }

    /// Takes a stanza that has come.
    pub fn hear(&mut self, stanza: &Element, cast: &Cast, world: &mut World, scribe: &mut Scribe) {
        let Some(life) = &mut self.life else { return };
        let settled = life.hear(stanza, &mut self.seats, world, scribe);
        for settled in settled {
            self.heed(settled, cast);
        }
    }

    /// Ends the person's connection if its node is gone.
    pub fn notice_end(&mut self, world: &World, scribe: &mut Scribe) {
        if self.life.as_ref().is_some_and(|life| !world.clients[life.client].connected) {
            self.end("cut off: the node is gone", scribe);
        }
    }

    pub fn end(&mut self, why: &str, scribe: &mut Scribe) {
        if let Some(mut life) = self.life.take() {
            life.end(why, &mut self.seats, scribe);
            self.errands.clear();
        }
    }

    fn heed(&mut self, settled: Settled, cast: &Cast) {
        let (send, done) = match &settled.event {
            Event::Ok { send, .. } => (send, true),
            Event::Refused { send, .. } | Event::Unknown { send } => (send, false),
            _ => return,
        };
        self.outcomes.insert(send.clone(), done);
        let makes = matches!(&settled.event, Event::Ok { answer: ActResult::Inside { created: true, .. }, .. });
        if makes && cast.rooms[settled.room].kind == TrafficKind::Race {
            let opening = race::opening(&mut self.dice).into_iter().map(|act| (settled.room, act));
            self.errands.extend(opening);
        }
        if let Event::Ok { answer, .. } = &settled.event
            && let Some(next) = archive::next_by_chance(&settled.act, answer, &mut self.dice)
        {
            self.errands.push_back((settled.room, next));
        }
    }

    /// Lets the person close its connection now and then. Returns whether it did.
    fn habit(&mut self, world: &mut World, scribe: &mut Scribe) -> bool {
        let closes = match self.part.habit {
            Habit::Restless => self.dice.below(100) < 4,
            Habit::Stormy => self.dice.below(100) < 6,
            Habit::Steady | Habit::Sleepy | Habit::Greedy => false,
        };
        if closes && let Some(life) = &self.life {
            world.disconnect(life.client);
            self.end("left", scribe);
        }
        closes
    }
}
