//! The clients of an outage run. Each node has one of each `Role`, and they never leave it without need. All their rooms are
//! temporary.

mod client;

use conclave_cluster::shard::map::ShardMap;
use conclave_xmpp::BareJid;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Duration, timeout};

use self::client::Client;
use super::cast::{TrafficRoom, room};
use super::kind::TrafficKind;
use super::recorder::Recorder;
use crate::arena::doors::Doors;
use crate::judge::Phase;
use crate::judge::evidence::full;

/// For how long a late client asks to be waited for.
pub(crate) const ANNOUNCED: Duration = Duration::from_secs(30);

/// A late client notices the death of its node between these times. The run's grace period is over by then.
const LATE_MIN: Duration = Duration::from_secs(20);
pub(crate) const LATE_MAX: Duration = Duration::from_secs(25);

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
