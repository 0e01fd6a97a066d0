//! The clients of an outage run. Each node has one of each `Role`, and they never leave it without need. All their rooms are
//! temporary.

use std::collections::{BTreeMap, BTreeSet};

use conclave_cluster::shard::map::ShardMap;
use conclave_xmpp::BareJid;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Duration, Instant, sleep, timeout};

use super::cast::{ACCOUNTS, TrafficRoom, bare, room};
use super::kind::TrafficKind;
use super::recorder::Recorder;
use super::scripts::archive;
use super::seat::{Seat, SeatState};
use super::session::{Login, News, Session};
use crate::arena::doors::Doors;
use crate::dice::Dice;
use crate::judge::evidence::full;
use crate::judge::{Act, ActResult, Event, Phase};

/// For how long a late client asks to be waited for.
pub(crate) const ANNOUNCED: Duration = Duration::from_secs(30);

/// A late client notices the death of its node between these times. The run's grace period is over by then.
const LATE_MIN: Duration = Duration::from_secs(20);
pub(crate) const LATE_MAX: Duration = Duration::from_secs(25);

/// During the outage, the canaries together use each shard once in this time, however many nodes there are.
const SHARD_PAUSE: Duration = Duration::from_millis(500);

/// How often a client looks for a new phase, and takes a step until it is in its rooms.
const TICK: Duration = Duration::from_millis(200);

/// The pause of a canary before and after the outage, and that of a late client. Few requests let more runs fit side by side.
const IDLE_PAUSE: Duration = Duration::from_millis(1500);

/// The number of requests per archive query. A home with a hung disk still commits messages, but answers no query.
const READS_ONE_IN: u32 = 3;

/// The most open requests. The server stops reading at 64.
const UNDER_WAY_MAX: usize = 48;

/// The pause before a new login. A drained node's sessions have moved by then.
const LOGIN_PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    /// Uses one node only. It has a room in every shard, in which it speaks and reads the archive.
    Canary,
    /// Has stream management, and returns late if its node dies. It has one room alone, and one with the other late clients.
    Late,
}

impl Role {
    /// The role of a session or a full JID, if it has one.
    pub fn of(session: &str) -> Option<Role> {
        let (_, resource) = full(session).split_once('/')?;
        [Role::Canary, Role::Late].into_iter().find(|role| role.resource() == resource)
    }

    fn resource(self) -> &'static str {
        match self {
            Role::Canary => "canary",
            Role::Late => "late",
        }
    }

    fn rooms(self, node: u32, shards: ShardMap) -> Vec<TrafficRoom> {
        let named = |local: String| room(&local, TrafficKind::Talk, 0);
        if self == Role::Late {
            return vec![named("lobby".to_owned()), named(format!("late{node}"))];
        }

        let in_shard = |shard: u16| {
            let mut rooms = (0..u32::MAX).map(|number| named(format!("canary{node}-shard{shard}-{number}")));
            rooms.find(|room| BareJid::parse(&room.jid()).is_ok_and(|jid| shards.shard_of(&jid) == shard))
        };
        (0..shards.shards()).filter_map(in_shard).collect()
    }
}

/// What all pinned clients share.
#[derive(Clone)]
pub struct Setup {
    pub seed: u64,
    pub nodes: u32,
    pub shards: ShardMap,
    /// Whether late clients bind a new session after a disconnect, instead of resuming.
    pub logs_in_anew: bool,
    pub doors: Doors,
    pub recorder: Recorder,
    pub phase: watch::Receiver<Phase>,
}

/// The pinned clients, at work. They end when this is dropped.
pub struct PinnedClients(JoinSet<()>);

impl PinnedClients {
    /// Returns when all clients are in their rooms.
    pub async fn begin(setup: Setup, limit: Duration) -> Result<PinnedClients, String> {
        let mut clients = JoinSet::new();
        let mut arrivals = Vec::new();
        for node in 1..=setup.nodes {
            for role in [Role::Canary, Role::Late] {
                let (arrived, arrival) = watch::channel(false);
                clients.spawn(Client::new(setup.clone(), role, node, arrived).play());
                arrivals.push(arrival);
            }
        }

        for mut arrival in arrivals {
            if !timeout(limit, arrival.wait_for(|arrived| *arrived)).await.is_ok_and(|waited| waited.is_ok()) {
                return Err(format!("not in all its rooms after {} s: a pinned client", limit.as_secs()));
            }
        }
        Ok(PinnedClients(clients))
    }

    /// Waits until all have left. The phase must be over.
    pub async fn ended(self, limit: Duration) -> Result<(), String> {
        timeout(limit, self.0.join_all()).await.map(drop).map_err(|_| "a pinned client did not leave in time".to_owned())
    }
}

/// One pinned client, from its first login to the end of the run.
struct Client {
    setup: Setup,
    role: Role,
    /// The node at which it begins.
    node: u32,
    dice: Dice,
    logins: u32,
    turns: usize,
    /// The rooms that it has created, and has yet to open.
    locked: BTreeSet<usize>,
    arrived: watch::Sender<bool>,
}

impl Client {
    pub fn new(setup: Setup, role: Role, node: u32, arrived: watch::Sender<bool>) -> Client {
        let dice = Dice::new(setup.seed.wrapping_mul(101).wrapping_add(node.into()));
        Client { setup, role, node, dice, logins: 0, turns: node as usize, locked: BTreeSet::new(), arrived }
    }

    pub async fn play(mut self) {
        let rooms = self.role.rooms(self.node, self.setup.shards);
        let recorder = self.setup.recorder.clone();
        while self.phase() < Phase::Looking {
            if let Some(session) = self.log_in(&rooms, &recorder).await {
                self.live(session).await;
            }
            sleep(LOGIN_PAUSE).await;
        }
    }

    fn phase(&self) -> Phase {
        *self.setup.phase.borrow()
    }

    fn pause(&self) -> Duration {
        match (self.role, self.phase()) {
            _ if !*self.arrived.borrow() => TICK,
            (Role::Canary, Phase::Safety) => SHARD_PAUSE * self.setup.nodes / u32::from(self.setup.shards.shards()),
            _ => IDLE_PAUSE,
        }
    }

    fn nick(&self) -> String {
        format!("{}{}", self.role.resource(), self.node)
    }

    async fn log_in<'a>(&mut self, rooms: &'a [TrafficRoom], recorder: &'a Recorder) -> Option<Session<'a>> {
        let (node, address) = match self.role {
            Role::Canary => (self.node, self.setup.doors.of(self.node)?),
            Role::Late => self.setup.doors.beginning_with(self.node).into_iter().cycle().nth(self.logins as usize)?,
        };
        self.logins += 1;

        let jid = format!("{}/{}", bare(ACCOUNTS[self.node as usize - 1]), self.role.resource());
        let login = Login { jid: &jid, life: self.logins, resumes: false };
        let seats = vec![Seat::outside(&self.nick()); rooms.len()];
        let mut session = Session::open((node, &address), &login, (rooms, seats), recorder).await.ok()?;
        if self.role == Role::Late {
            session.enable(ANNOUNCED).await.ok()?;
        }
        Some(session)
    }

    async fn live(&mut self, mut session: Session<'_>) {
        while let Err(why) = self.talk(&mut session).await {
            if !self.resume(&mut session).await {
                session.end(&format!("cut off: {why}"));
                return;
            }
        }
        session.end("left");
        session.close().await;
    }

    /// Returns whether the session goes on.
    async fn resume(&mut self, session: &mut Session<'_>) -> bool {
        if self.role == Role::Canary || self.setup.logs_in_anew {
            return false;
        }

        session.break_off(false).await;
        if self.setup.doors.of(session.node).is_none() {
            let late = LATE_MIN + (LATE_MAX - LATE_MIN) * self.dice.below(100_u32) / 100;
            // Nobody stays away while the cluster becomes whole.
            let _ = timeout(late, self.setup.phase.wait_for(|phase| *phase >= Phase::Heal)).await;
        }
        session.resume(&self.setup.doors, session.node + 1 + self.dice.below(2_u32)).await
    }

    /// Talks until the run is over. The error says why the connection has ended before.
    async fn talk(&mut self, session: &mut Session<'_>) -> Result<(), String> {
        while self.phase() < Phase::Over {
            // A person still types a line after the node has died.
            let is_dead = self.setup.doors.of(session.node).is_none();
            self.take_turn(session).await?;
            if is_dead {
                return Err("its node is dead".to_owned());
            }

            self.listen(session, Instant::now() + self.pause()).await?;

            if self.locked.is_empty() && session.seats.iter().all(|seat| seat.place == SeatState::Inside) {
                self.arrived.send_replace(true);
            }
        }
        Ok(())
    }

    async fn take_turn(&mut self, session: &mut Session<'_>) -> Result<(), String> {
        if self.phase() >= Phase::Looking || session.sends.count() >= UNDER_WAY_MAX {
            return Ok(());
        }
        self.turns += 1;
        let room = self.turns % session.seats.len();

        let act = match session.seats[room].place {
            SeatState::Outside => Act::Enter { nick: self.nick(), password: None, history: Some(0) },
            SeatState::Inside if self.locked.contains(&room) => Act::Configure { fields: BTreeMap::new() },
            SeatState::Inside if self.dice.below(READS_ONE_IN) == 0 => archive::newest(1),
            SeatState::Inside => Act::Say { body: None },
            _ => return Ok(()),
        };
        let send = format!("{}-{}", self.nick(), self.turns);
        session.ask(&send, room, act).await.map_err(|error| error.to_string())
    }

    async fn listen(&mut self, session: &mut Session<'_>, until: Instant) -> Result<(), String> {
        let phase = self.phase();
        while Instant::now() < until && self.phase() == phase {
            let news = session.next(until.min(Instant::now() + TICK)).await.map_err(|error| error.to_string())?;
            news.into_iter().chain(session.expire()).try_for_each(|news| self.heed(news))?;
        }
        Ok(())
    }

    fn heed(&mut self, news: News) -> Result<(), String> {
        let settled = match news {
            News::Settled(settled) => settled,
            News::Ending(why) => return Err(format!("stream error {why}")),
            News::Turn(..) => return Ok(()),
        };

        match (settled.act, settled.event) {
            (Act::Enter { .. }, Event::Ok { answer: ActResult::Inside { created: true, .. }, .. }) => {
                self.locked.insert(settled.room);
            }
            (Act::Configure { .. }, Event::Ok { .. }) => {
                self.locked.remove(&settled.room);
            }
            _ => {}
        }
        Ok(())
    }
}
