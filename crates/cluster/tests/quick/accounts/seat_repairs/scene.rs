//! Ann, her home, and the stream from the far room.

use conclave_accounts::features::remote_rooms::{Gap, RepairStep};
use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{Stanza, ns};

use super::far_room::{FarRoom, ROOM, SEAT};
use super::sight::Sight;
use crate::accounts::stanzas::bodies;
use crate::accounts::world::{World, federating};

pub const ANN: &str = "ann/1";

/// Each round has a tick, and a round trip to the room.
const ROUNDS_MAX: usize = 200;

pub struct Scene {
    pub world: World,
    pub room: FarRoom,
    /// The last envelope that the room has got.
    taken: u64,
    /// What Ann has got since her join.
    inbox: String,
    /// What she has got with the join.
    welcome: String,
}

impl Scene {
    pub fn seated_in(room: FarRoom) -> Scene {
        Scene::joining(federating(), room)
    }

    pub fn joining(world: World, room: FarRoom) -> Scene {
        let mut scene = Scene { world, room, taken: 0, inbox: String::new(), welcome: String::new() };
        scene.join();
        scene.run();

        assert!(scene.heard().contains("110"));
        scene.welcome = std::mem::take(&mut scene.inbox);
        scene.room.requests.clear();
        scene
    }

    pub fn join(&mut self) {
        let password = self.room.password.map(|password| format!("<password>{password}</password>")).unwrap_or_default();
        self.world.send(ANN, &format!("<presence to='{SEAT}'><x xmlns='{}'>{password}</x></presence>", ns::MUC));
    }

    /// Ann's client sends a line with this number.
    pub fn type_line(&mut self, number: usize) {
        self.world
            .send(ANN, &format!("<message to='{ROOM}' type='groupchat' id='own{number}'><body>line {number}</body></message>"));
    }

    pub fn ask_for_nick(&mut self, nick: &str) {
        self.world.send(ANN, &format!("<presence to='{ROOM}/{nick}'><status>as {nick}</status></presence>"));
        self.world.settle();
    }

    pub fn keeps_own_lines(&self) -> bool {
        self.keeps(|_| true)
    }

    pub fn keeps_own_line(&self, number: usize) -> bool {
        self.keeps(|id| id == format!("own{number}"))
    }

    fn keeps(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        let mut sessions = self.world.homes[0].replica.shard().accounts().iter();
        sessions
            .any(|bound| bound.is(|state| state.seats.iter().flat_map(|seat| &seat.own_lines).any(|line| is_wanted(&line.id))))
    }

    /// Puck says this many numbered lines.
    pub fn talk(&mut self, count: usize) {
        (0..count).for_each(|_| self.say("Puck", ""));
    }

    pub fn say(&mut self, nick: &'static str, padding: &str) {
        let body = format!("line {}{padding}", self.room.bodies.len());
        self.room.say(nick, body, self.world.context.now);
    }

    /// The stream breaks, and loses the stanzas that are under way.
    pub fn break_stream(&mut self) {
        self.room.stream.clear();
        self.world.ask_own(0, RequestKind::Gap(Gap::default()));
    }

    /// The gateway refuses the stanzas that are under way.
    pub fn refuse_stream(&mut self) {
        self.room.stream.clear();
        self.world.ask_own(0, RequestKind::Gap(Gap { is_refusal: true, ..Gap::default() }));
    }

    /// Ann gets two lines, and the broken stream loses `lost` more.
    pub fn lose(&mut self, lost: usize) {
        self.talk(2);
        self.run();
        self.talk(lost);
        self.break_stream();
        self.world.settle();
    }

    /// Sends the home the next stanzas of the stream, and runs no task.
    pub fn pass(&mut self, count: usize) {
        for stanza in self.room.stream.drain(..count.min(self.room.stream.len())) {
            let stanza = RemoteStanza::from_text(stanza.as_bytes()).unwrap();
            self.world.ask_own(0, RequestKind::Remote(stanza.into()));
        }
    }

    /// Gives the room the stanzas that the home has committed.
    pub fn serve(&mut self) {
        self.room.now = self.world.context.now;
        for envelope in self.world.homes[0].replica.shard().accounts().outbox().after(remote::LANE, self.taken) {
            let (Content::Stanza(stanza) | Content::Unavailable(stanza)) = &envelope.content else { panic!("{envelope:?}") };
            self.room.take(&Stanza::from_text(&stanza.for_receiver(envelope.to[0].as_str())).unwrap());
            self.taken = envelope.number;
        }
    }

    /// Lets time pass, and gives the room the requests. Its answers stay in the stream.
    pub fn tick(&mut self, ms: u64) {
        self.world.settle();
        self.world.tick(ms);
        self.world.settle();
        self.serve();
    }

    /// Runs a repair until its first page is in the stream.
    pub fn await_page(&mut self) {
        self.await_request("page");
    }

    /// Runs a repair until the room has got this request. The answer stays in the stream.
    pub fn await_request(&mut self, request: &str) {
        for _ in 0..ROUNDS_MAX {
            self.pass(usize::MAX);
            self.advance();
            if self.room.requests.last() == Some(&request) {
                return;
            }
        }
        panic!("no {request} in {:?}", self.room.requests);
    }

    /// Lets a moment pass, or a second of the pause before the first query.
    pub fn advance(&mut self) {
        self.world.settle();
        self.tick(if self.is_pausing() { 1000 } else { 10 });
    }

    fn is_pausing(&self) -> bool {
        let sessions = self.world.homes[0].replica.shard().accounts().iter();
        let seats = sessions.flat_map(|bound| bound.state.iter()).flat_map(|state| &state.seats);
        seats.filter_map(|seat| seat.repair.as_ref()).any(|repair| repair.step == RepairStep::Pause)
    }

    /// Runs until the stream stays empty.
    pub fn run(&mut self) {
        for _ in 0..ROUNDS_MAX {
            self.advance();
            if self.room.stream.is_empty() && !self.is_pausing() {
                return;
            }
            while !self.room.stream.is_empty() {
                self.pass(20);
                self.world.settle();
            }
        }
        panic!("the home and the room never come to rest");
    }

    pub fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.tick(1000);
            self.run();
        }
    }

    /// All that Ann has got since her join, one stanza a line.
    pub fn heard(&mut self) -> String {
        let new = self.world.read(ANN);
        self.inbox.extend(new.lines().flat_map(|stanza| [stanza, "\n"]));
        self.inbox.clone()
    }

    /// The same in short: the numbers of the lines, and a word for each notice and removal.
    pub fn story(&mut self) -> String {
        let word = |stanza: &str| match bodies(stanza).pop() {
            Some(body) if body.contains("may be missing") => Some("missing".to_owned()),
            Some(body) if body.contains("private message") => Some("private".to_owned()),
            Some(body) if body.contains("out of date") => Some("stale".to_owned()),
            Some(body) if body.contains("cannot be reached") => Some("unreachable".to_owned()),
            Some(body) => Some(body.trim_start_matches("line ").trim_end_matches('.').to_owned()),
            None if ["<subject", "<composing", "<reactions", "'303'"].iter().any(|part| stanza.contains(part)) => None,
            None if stanza.starts_with("<presence") && !stanza.contains("'110'") && !stanza.contains("error") => None,
            None if stanza.contains("type='unavailable'") => Some(if stanza.contains("333") { "333" } else { "out" }.to_owned()),
            None => (!stanza.starts_with("<presence") || stanza.contains("error")).then(|| stanza.to_owned()),
        };
        self.heard().lines().filter_map(word).collect::<Vec<_>>().join(" ")
    }

    /// The room as Ann's client shows it.
    pub fn sight(&mut self) -> Sight {
        let heard = self.heard();
        Sight::of(self.welcome.lines().chain(heard.lines()))
    }

    /// The room as Ann's twin sees it, whose stream never breaks.
    pub fn unbroken_sight(&self) -> Sight {
        Sight::of(self.room.unbroken.iter().flatten().map(String::as_str))
    }

    /// Checks the occupants, the subject, and Ann's nick and role.
    #[track_caller]
    pub fn assert_up_to_date(&mut self) {
        assert_eq!(self.sight().present, self.unbroken_sight().present);
    }

    /// Checks that Ann has got each line once and in order, and nothing else but presences.
    #[track_caller]
    pub fn assert_whole(&mut self) {
        let numbers: Vec<_> = (0..self.room.bodies.len()).map(|number| number.to_string()).collect();
        assert_eq!(self.story(), numbers.join(" "));
        assert!(self.room.is_seated && !self.is_repairing());
    }

    pub fn is_repairing(&self) -> bool {
        let mut sessions = self.world.homes[0].replica.shard().accounts().iter();
        sessions.any(|bound| bound.is(|state| state.has_repairs() || !state.held_lines.is_empty()))
    }
}
