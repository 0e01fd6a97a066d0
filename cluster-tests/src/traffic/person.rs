//! A person of the play. It has one connection after the other, and does in its rooms what its dice say.

mod breaks;
mod bursts;

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::{Duration, Instant};

use super::cast::{Habit, Persona};
use super::errand::{Errand, Errands};
use super::finale::Finale;
use super::kind::TrafficKind;
use super::scripts::{View, archive, race, say};
use super::seat::{Seat, SeatState, Turn};
use super::session::{Login, News, Session};
use super::stage::Stage;
use crate::dice::Dice;
use crate::judge::{Act, ActResult, Event, Phase};

/// How long a person listens before it looks again whether there is something to do.
pub(super) const TICK: Duration = Duration::from_millis(20);

/// The most sends of one person that are under way. The server stops reading at 64 unanswered ones.
pub(super) const UNDER_WAY_MAX: usize = 8;

/// The time between two storms, and the time until the first one.
const STORM_EVERY: Duration = Duration::from_secs(4);
const FIRST_STORM: Duration = Duration::from_millis(700);

/// How long a person stays away, in milliseconds: mostly less than the grace of its seats, and sometimes more.
const RESTS_MS: [u64; 8] = [0, 0, 50, 50, 300, 300, 1500, 6000];

/// How long a person stays out of a room if it does not come back at once. By then the grace is over, and the others must have
/// been shown that the person has gone.
const OUT: Duration = Duration::from_secs(10);

/// The pause after all nodes have refused to let a person in.
pub(super) const KNOCK_AGAIN: Duration = Duration::from_millis(100);

/// Why a person gives up a session although its connection has not broken.
const NO_ANSWER: &str = "no answer at the door";
const STREAM_ERROR: &str = "stream error ";

/// The stream error of a node that drains or stops.
const SHUTDOWN: &str = "system-shutdown";

pub(super) struct Person {
    pub stage: Arc<Stage>,
    /// The person's index in the parts of the cast.
    pub at: usize,
    dice: Dice,
    /// The accounts of the others.
    accounts: Vec<String>,
    life: u32,
    sent: usize,
    pub errands: Errands,
    /// The person's own rooms that it has begun to set up.
    opening: BTreeSet<usize>,
    pub finale: Finale,
    /// Rooms that the person has left, so that it has a voice when it enters again.
    pub left_for_voice: BTreeSet<usize>,
    next_wish: Instant,
    next_storm: Option<Instant>,
    /// How long the server may be silent.
    patience: Duration,
    /// Only if the person resumes its sessions.
    breaks: Option<breaks::Breaks>,
    bursts: bursts::Bursts,
}

/// Why a connection is over.
enum End {
    /// It broke, or the server did not answer.
    Cut(String),
    /// The person breaks it on purpose.
    BreakOff,
    /// The person leaves it open and does not read it any more. Another connection takes its place.
    Forsake,
    /// The person breaks it on purpose, and asks for its session when the time for that is over.
    Late,
    /// The person closes it on purpose.
    Close,
    /// The play is over.
    Over,
}

impl Person {
    pub fn new(stage: Arc<Stage>, at: usize) -> Person {
        let seed = stage.manner.seed.wrapping_mul(1_000_003).wrapping_add(at as u64);
        Person {
            at,
            dice: Dice::new(seed),
            accounts: stage.cast.other_accounts(at),
            life: 0,
            sent: 0,
            errands: Errands::none(),
            opening: BTreeSet::new(),
            finale: Finale::Before,
            left_for_voice: BTreeSet::new(),
            next_wish: Instant::now(),
            next_storm: None,
            patience: Duration::from_secs(10),
            breaks: breaks::Breaks::of(&stage, at),
            bursts: bursts::Bursts::default(),
            stage,
        }
    }

    pub fn part(&self) -> &Persona {
        &self.stage.cast.parts[self.at]
    }

    /// Plays from the first connection to the end of the play.
    pub async fn play(mut self) {
        let stage = self.stage.clone();
        let nick = self.part().nick.clone();
        let mut seats: Vec<Seat> = stage.cast.rooms.iter().map(|_| Seat::outside(&nick)).collect();
        let mut node = 1 + self.at as u32 % 3;
        while let Some(mut session) = self.connect(&stage, node, seats).await {
            let end = self.live_through_breaks(&mut session).await;
            self.end_burst(&mut session);
            node = session.node;
            let is_turned_away = matches!(&end, End::Cut(why) if why.ends_with(SHUTDOWN)) && !self.is_in_all(&session);
            let why = match &end {
                End::Cut(why) => format!("cut off: {why}"),
                End::BreakOff | End::Forsake | End::Late => "cut off: by itself".to_owned(),
                End::Close | End::Over => "left".to_owned(),
            };
            for news in session.end(&why) {
                self.heed(news, &mut session.seats);
            }
            seats = std::mem::take(&mut session.seats);
            if let End::Cut(_) = end {
                self.stay_out(&mut seats);
            }
            match end {
                End::Over => return session.close().await,
                End::Close => session.close().await,
                End::Forsake => session.forsake(),
                End::Late => session.resume_late(&stage.doors).await,
                End::Cut(_) | End::BreakOff => drop(session),
            }

            // A draining node can end a new session before its joins. Two rests in a row would outlast the grace of the old seats.
            node = if is_turned_away { node + 1 } else { self.rest(node).await };
        }
    }

    /// Connects to the first node that lets the person in, beginning with this node. Returns none if the play ends before.
    async fn connect<'s>(&mut self, stage: &'s Stage, node: u32, seats: Vec<Seat>) -> Option<Session<'s>> {
        self.life += 1;
        self.patience = Duration::from_millis(8000 + self.dice.below(8000) as u64);
        let jid = self.part().jid();
        let login = Login { jid: &jid, life: self.life, resumes: self.breaks.is_some() };
        loop {
            if stage.phase() >= Phase::Looking {
                return self.stay_away().await;
            }
            for (node, address) in stage.doors.beginning_with(node) {
                let rooms = (&stage.cast.rooms[..], seats.clone());
                if let Ok(session) = Session::open((node, &address), &login, rooms, &stage.recorder).await {
                    return Some(session);
                }
            }
            tokio::time::sleep(KNOCK_AGAIN).await;
        }
    }

    /// A person that is not connected when the looker comes stays away.
    async fn stay_away<T>(&self) -> Option<T> {
        self.stage.put(|board| &mut board.quiet, self.at);
        let mut phase = self.stage.phase.clone();
        // An error means that nobody announces phases any more. Then the run is over, too.
        let _ = phase.wait_for(|phase| *phase == Phase::Over).await;
        None
    }

    /// Keeps the person out of some race rooms for a while. There the others must be shown that it has gone.
    fn stay_out(&mut self, seats: &mut [Seat]) {
        for (room, seat) in self.stage.cast.rooms.iter().zip(seats) {
            if room.kind == TrafficKind::Race && self.dice.below(3) == 0 {
                seat.not_before = Instant::now() + OUT;
            }
        }
    }

    /// Stays away for a while. Returns the node through which the person comes back.
    async fn rest(&mut self, node: u32) -> u32 {
        let pause = Duration::from_millis(*self.dice.pick(&RESTS_MS));
        let mut phase = self.stage.phase.clone();
        // Nobody stays away while the cluster becomes whole.
        let _ = tokio::time::timeout(pause, phase.wait_for(|phase| *phase >= Phase::Heal)).await;
        if self.dice.below(2) == 0 { node } else { node + 1 }
    }

    async fn live(&mut self, session: &mut Session<'_>) -> End {
        loop {
            if let Err(end) = self.step(session).await {
                return end;
            }
            let news = match session.next(Instant::now() + TICK).await {
                Ok(news) => news,
                Err(error) => return End::Cut(error.to_string()),
            };
            for news in news {
                if let Some(end) = self.heed(news, &mut session.seats) {
                    return end;
                }
            }
        }
    }

    /// Takes all steps that are due now.
    async fn step(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        for news in session.expire() {
            if let Some(end) = self.heed(news, &mut session.seats) {
                return Err(end);
            }
        }
        if !session.sends.have_pages() {
            self.end_burst(session);
        }
        session.keep_alive(self.patience).await.map_err(End::Cut)?;
        match self.stage.phase() {
            Phase::Over => return Err(End::Over),
            Phase::Looking => {
                if session.sends.count() == 0 {
                    self.stage.put(|board| &mut board.quiet, self.at);
                }
                return Ok(());
            }
            _ => {}
        }
        self.enter_rooms(session).await?;
        self.do_errands(session).await?;
        self.open_rooms(session);
        match self.stage.phase() {
            Phase::Setting => {
                self.rehearse(session)?;
                self.arrive(session);
            }
            Phase::Liveness => {
                self.play_finale(session);
                self.wish(session).await?;
            }
            _ => {
                self.weather().await?;
                self.break_by_chance()?;
                self.burst(session).await?;
                self.wish(session).await?;
            }
        }
        Ok(())
    }

    async fn enter_rooms(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        for room in self.part().rooms.clone() {
            let seat = &session.seats[room];
            if seat.place != SeatState::Outside || seat.not_before > Instant::now() || !self.may_enter(room) {
                continue;
            }
            let kind = self.stage.cast.rooms[room].kind;
            // At the beginning, and when everything must work, rooms have no password, and everybody has its own nick.
            let calm = matches!(self.stage.phase(), Phase::Setting | Phase::Liveness);
            let nick = if calm { Some(self.part().nick.clone()) } else { kind.nick(&mut self.dice) };
            if let Some(nick) = nick {
                session.seats[room].nick = nick;
            }
            let before = if calm { None } else { kind.wish_outside(&mut self.dice) };
            if let Some(act) = before {
                self.ask(session, room, act).await?;
            }
            let password = if calm { None } else { kind.password(&mut self.dice) };
            let nick = session.seats[room].nick.clone();
            self.ask(session, room, Act::Enter { nick, password, history: None }).await?;
        }
        Ok(())
    }

    fn may_enter(&self, room: usize) -> bool {
        let owned = self.stage.cast.rooms[room].owner == Some(self.at);
        match self.stage.cast.rooms[room].kind {
            TrafficKind::Fresh => false,
            // Nobody comes back to race rooms after the last fault. So if that fault cuts off an occupant, the others must be
            // shown that it has gone.
            TrafficKind::Race => self.stage.phase() == Phase::Safety,
            _ if self.finale.is_restoring() => false,
            _ => owned || self.stage.is_on(|board| &board.opened, room),
        }
    }

    async fn do_errands(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        loop {
            let is_ready = |errand: &Errand| {
                let place = session.seats[errand.room].place;
                let in_place = match errand.act {
                    Act::Enter { .. } => place == SeatState::Outside,
                    Act::Configure { .. } | Act::Affiliation { .. } => true,
                    _ => place == SeatState::Inside,
                };
                in_place && !session.sends.is_busy(errand.room)
            };
            let Some(errand) = self.errands.take_ready(&self.stage, is_ready) else { return Ok(()) };
            let send = self.ask(session, errand.room, errand.act.clone()).await?;
            self.errands.begin(send, errand);
        }
    }

    /// Sets up the person's own rooms, once, at the beginning.
    fn open_rooms(&mut self, session: &Session<'_>) {
        let stage = self.stage.clone();
        for (at, room) in stage.cast.rooms.iter().enumerate() {
            let new = room.owner == Some(self.at) && room.kind != TrafficKind::Fresh && !stage.is_on(|board| &board.opened, at);
            if !new || session.seats[at].place != SeatState::Inside {
                continue;
            }
            if self.opening.insert(at) {
                self.errands.add(at, room.setting(&stage.cast, stage.manner.kept), 10, true);
            } else if self.errands.are_done_in(at) {
                stage.put(|board| &mut board.opened, at);
            }
        }
    }

    fn arrive(&self, session: &Session<'_>) {
        if self.is_in_all(session) {
            self.stage.put(|board| &mut board.arrived, self.at);
        }
    }

    /// Whether the person is in all its rooms that exist during the whole play.
    pub fn is_in_all(&self, session: &Session<'_>) -> bool {
        let rooms = &self.stage.cast.rooms;
        let kept = |room: &&usize| rooms[**room].kind.is_kept();
        self.part().rooms.iter().filter(kept).all(|room| session.seats[*room].place == SeatState::Inside)
    }

    async fn wish(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        if self.next_wish > Instant::now() {
            return Ok(());
        }
        let pause = self.stage.pause.as_micros() as usize;
        self.next_wish = Instant::now() + Duration::from_micros((pause / 2 + self.dice.below(pause + 1)) as u64);
        self.habit(session).await?;
        let rooms = self.part().rooms.iter().copied();
        let stage = &self.stage;
        let free = |room: &usize| {
            let is_fresh = stage.cast.rooms[*room].kind == TrafficKind::Fresh;
            !is_fresh && session.seats[*room].place == SeatState::Inside && !session.sends.is_busy(*room)
        };
        let rooms: Vec<usize> = rooms.filter(free).collect();
        if rooms.is_empty() || session.sends.count() >= UNDER_WAY_MAX {
            return Ok(());
        }
        let room = *self.dice.pick(&rooms);
        if let Some(act) = self.wish_in(session, room) {
            self.ask(session, room, act).await?;
        }
        Ok(())
    }

    fn wish_in(&mut self, session: &Session<'_>, room: usize) -> Option<Act> {
        let kind = self.stage.cast.rooms[room].kind;
        let only_speaks = match self.stage.phase() {
            // If somebody destroyed the room, the others would not be shown that an occupant has gone.
            Phase::Heal => kind == TrafficKind::Race,
            phase => phase == Phase::Liveness,
        };
        if only_speaks {
            return Some(say(&mut self.dice));
        }
        let view = View { seat: &session.seats[room], accounts: &self.accounts };
        kind.wish(&view, &mut self.dice)
    }

    /// What the person does with its connection now and then.
    async fn habit(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        let lively = self.stage.phase() == Phase::Liveness;
        match (self.part().habit, self.dice.below(100)) {
            _ if lively => Ok(()),
            (Habit::Restless, 0..3) => Err(End::BreakOff),
            (Habit::Restless, 3..6) => Err(End::Close),
            (Habit::Restless, 6..8) => Err(End::Forsake),
            (Habit::Sleepy, 0..5) => {
                let (mut phase, since) = (self.stage.phase.clone(), Instant::now());
                let nap = Duration::from_millis(500 + self.dice.below(4000) as u64);
                // A person that sleeps wakes up when everything must work.
                let _ = tokio::time::timeout(nap, phase.wait_for(|phase| *phase >= Phase::Liveness)).await;
                session.awake(since);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// A storm breaks most of the connections at the same time.
    async fn weather(&mut self) -> Result<(), End> {
        if self.part().habit != Habit::Stormy || self.stage.phase() != Phase::Safety {
            return Ok(());
        }
        let storm = *self.next_storm.get_or_insert(Instant::now() + FIRST_STORM);
        if storm > Instant::now() {
            return Ok(());
        }
        self.next_storm = Some(storm + STORM_EVERY);
        match self.dice.below(6) {
            0 | 1 => Ok(()),
            2 => Err(End::Forsake),
            _ => Err(End::BreakOff),
        }
    }

    /// Asks for something, and returns the name of the send.
    async fn ask(&mut self, session: &mut Session<'_>, room: usize, mut act: Act) -> Result<String, End> {
        self.sent += 1;
        let send = format!("{}-{}-{}", self.part().account, self.part().resource, self.sent);
        if self.stage.guard(room).strips(&act) {
            act = Act::Ping;
        }
        session.seats[room].complete(&mut act, &send, &mut self.dice);
        session.ask(&send, room, act).await.map_err(|error| End::Cut(error.to_string()))?;
        Ok(send)
    }

    /// Reacts to what the session was told.
    fn heed(&mut self, news: News, seats: &mut [Seat]) -> Option<End> {
        match news {
            News::Ending(why) => return Some(End::Cut(format!("{STREAM_ERROR}{why}"))),
            News::Turn(room, Turn::Left(_)) => {
                seats[room].not_before = self.later(1000);
                self.errands.drop_those_in(room);
            }
            News::Turn(_, Turn::Joined) => {}
            News::Settled(settled) => {
                self.errands.settled(&settled.event, &self.stage);
                return self.heed_settled(settled.room, &settled.act, &settled.event, seats);
            }
        }
        None
    }

    fn heed_settled(&mut self, room: usize, act: &Act, event: &Event, seats: &mut [Seat]) -> Option<End> {
        match (act, event) {
            (Act::Enter { .. }, Event::Refused { .. }) => seats[room].not_before = self.later(1500),
            (Act::Enter { .. }, Event::Unknown { .. }) => return Some(End::Cut(NO_ANSWER.to_owned())),
            (Act::Enter { .. }, Event::Ok { answer: ActResult::Inside { created: true, .. }, .. })
                if self.stage.cast.rooms[room].kind == TrafficKind::Race =>
            {
                let opening = race::opening(&mut self.dice);
                self.errands.add(room, opening, 1, false);
            }
            (Act::Archive { .. }, Event::Ok { answer, .. }) if self.bursts.open.is_none() => {
                if let Some(next) = archive::next_by_chance(act, answer, &mut self.dice) {
                    self.errands.add(room, vec![next], 1, false);
                }
            }
            _ => {}
        }
        None
    }

    /// A random moment within this many milliseconds.
    fn later(&mut self, milliseconds: usize) -> Instant {
        Instant::now() + Duration::from_millis(self.dice.below(milliseconds) as u64)
    }
}
