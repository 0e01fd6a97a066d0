//! A node with thousands of sessions loses power, and their clients notice only after minutes.
//!
//! The node is frozen, so it closes no connection. Killing it later is what makes the clients notice.

use std::rc::Rc;
use std::time::Duration;

use clap::{Args, value_parser};
use conclave_xmpp::FullJid;
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, interval, sleep, sleep_until, timeout_at};

use crate::Result;
use crate::accounts::{self, CLIENTS_AT_ONCE};
use crate::client::{LoadClient, entering, message, of_owner};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::hidden::{FORM, SETTINGS};
use crate::processes::require_connections;
use crate::room::address;
use crate::sasl::{Authenticator, Mechanism};
use crate::spectator::{Spectator, check, wait_while};

/// The number of the node that loses power. It is the last one.
const VICTIM: usize = 3;
const SURVIVORS: usize = VICTIM - 1;

/// The target for the time from the power loss to the last adoption.
const ADOPTION_MAX: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(250);

/// The time between two messages in each of the sessions' rooms.
const EVERY: Duration = Duration::from_secs(2);

/// The default of `resume_buffer_bytes`.
const RING_BYTES: usize = 8 * 1024 * 1024;
/// A session adds 4 KiB to two of the 16 rings. This is twice the average for each ring.
const RING_BYTES_PER_SESSION: usize = 1024;
/// The size of each message that only fills a ring.
const FILLER_BYTES: usize = 8 * 1024;

#[derive(Args)]
pub struct Late {
    /// The sessions of the node. Each has its own account, and is in one of 16 rooms
    #[arg(long, value_name = "NUMBER", default_value_t = 3000, value_parser = value_parser!(u32).range(1..100_000))]
    sessions: u32,
    /// After how many seconds the clients notice
    #[arg(long, value_name = "NUMBER", default_value_t = 290, value_parser = value_parser!(u64).range(40..=3600))]
    seconds: u64,
}

/// A room with its owner, who is at a surviving node.
struct OwnedRoom {
    address: String,
    owner: LoadClient,
}

impl Late {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        require_connections(self.sessions as usize)?;
        let cluster = clusters.start_with(VICTIM, &SETTINGS).await?;
        let outcome = self.run(&cluster).await;
        cluster.kill();
        outcome
    }

    async fn run(&self, cluster: &MeasuredCluster) -> Result<()> {
        let mut rooms = open_rooms(cluster, "talk", 0).await?;
        let mut fillers = open_rooms(cluster, "filler", rooms.len()).await?;
        let spectators = self.seat(cluster, &rooms).await?;
        let all_sessions = surviving_sessions(cluster).await? + spectators.len();

        println!("node {VICTIM} loses power with {} sessions; the clients notice after {} s", self.sessions, self.seconds);
        let away = Duration::from_secs(self.seconds);
        let lost_at = Instant::now();
        cluster.signal(VICTIM, Signal::STOP)?;

        let messages = away.div_duration_f64(EVERY) as usize;
        let talk = try_join_all(rooms.iter_mut().map(|room| room.talk(messages)));
        let absence = async {
            let adoption = await_adoption(cluster, all_sessions, lost_at);
            let both = async { tokio::try_join!(adoption, self.turn_rings_over(&mut fillers, away * 3 / 4)) };
            let late = "the clients came back before all sessions were adopted and all rings had turned over";
            let (adopted_after, ()) = timeout_at(lost_at + away, both).await.map_err(|_| late)??;

            sleep_until(lost_at + away).await;
            cluster.signal(VICTIM, Signal::KILL)?;
            Ok(adopted_after)
        };
        let (_, adopted_after) = tokio::try_join!(talk, absence)?;

        wait_while(&spectators, |spectator| spectator.log.borrow().messages.len() < messages).await;
        let returns = spectators.iter().filter_map(|spectator| Some((spectator.log.borrow().resumed? - lost_at).as_secs_f64()));
        println!("  from the power loss to <resumed/>: {}", Distribution::new(returns, "s"));

        if !check(&spectators, messages) {
            return Err("not all clients resumed and got every message once and in order".into());
        }
        if adopted_after > ADOPTION_MAX {
            return Err(format!("the adoption took more than {} s", ADOPTION_MAX.as_secs()).into());
        }
        Ok(())
    }

    async fn seat(&self, cluster: &MeasuredCluster, rooms: &[OwnedRoom]) -> Result<Vec<Spectator>> {
        let numbers = 0..self.sessions as usize;
        accounts::create(cluster, numbers.clone()).await?;

        let authenticator = Rc::new(Authenticator::new(Mechanism::Scram));
        let doors = cluster.doors();
        let seat = async |number: usize| {
            let jid = FullJid::parse(&format!("{}@localhost/r", accounts::name(number)))?;
            let fallback = doors[number % SURVIVORS];
            let spectator = Spectator::start(jid, Rc::clone(&authenticator), doors[VICTIM - 1], Some(fallback)).await?;
            spectator.exchange(entering(&rooms[number % rooms.len()].address, number + 1, 0), "<subject").await?;
            Result::Ok(spectator)
        };
        stream::iter(numbers).map(seat).buffered(CLIENTS_AT_ONCE).try_collect().await
    }

    /// Sends each shard more than its ring holds, evenly over the time `within`.
    async fn turn_rings_over(&self, fillers: &mut [OwnedRoom], within: Duration) -> Result<()> {
        let bytes = RING_BYTES + self.sessions as usize * RING_BYTES_PER_SESSION;
        try_join_all(fillers.iter_mut().map(|room| room.fill(bytes, within))).await?;
        println!("  each shard has logged {:.1} MB since, more than its ring holds", bytes as f64 / 1e6);
        Ok(())
    }
}

impl OwnedRoom {
    async fn talk(&mut self, messages: usize) -> Result<()> {
        let lines: Vec<String> = (0..messages as u32).map(|number| message(&self.address, number)).collect();
        self.send_each(lines.iter(), EVERY).await
    }

    async fn fill(&mut self, bytes: usize, within: Duration) -> Result<()> {
        let line = format!("<message type='groupchat' to='{}'><body>{}</body></message>", self.address, "x".repeat(FILLER_BYTES));
        let messages = bytes.div_ceil(FILLER_BYTES);
        self.send_each(std::iter::repeat_n(&line, messages), within / messages as u32).await
    }

    /// Waits for the reflection of each message.
    async fn send_each(&mut self, lines: impl Iterator<Item = &String>, every: Duration) -> Result<()> {
        let mut turns = interval(every);
        for line in lines {
            turns.tick().await;
            self.owner.mouth.write_all(line.as_bytes()).await?;
            self.owner.ear.expect("</body>", 1).await?;
        }
        Ok(())
    }
}

/// Opens a room in each shard. The owners are admins, who have no budget of bytes. Their resources are numbered from `first`.
async fn open_rooms(cluster: &MeasuredCluster, prefix: &str, first: usize) -> Result<Vec<OwnedRoom>> {
    let mut rooms = Vec::new();
    for (number, name) in (first..).zip(cluster.room_in_each_shard(prefix).await?) {
        let address = address(&name);
        let mut owner = LoadClient::bind_as(cluster.nodes[number % SURVIVORS].c2s, "admin", number).await?;
        owner.enter(&address, 0).await?;
        owner.exchange(&of_owner(&address, FORM), "type='result'").await?;
        rooms.push(OwnedRoom { address, owner });
    }
    Ok(rooms)
}

/// Waits until the surviving nodes have this many sessions. Returns the time since the power loss.
async fn await_adoption(cluster: &MeasuredCluster, sessions: usize, lost_at: Instant) -> Result<Duration> {
    while surviving_sessions(cluster).await? < sessions {
        sleep(POLL).await;
    }

    let took = lost_at.elapsed();
    println!("  the standby has all sessions after {:.1} s", took.as_secs_f64());
    Ok(took)
}

async fn surviving_sessions(cluster: &MeasuredCluster) -> Result<usize> {
    let counts = try_join_all(cluster.nodes[..SURVIVORS].iter().map(|node| node.metrics(["conclave_sessions"]))).await?;
    Ok(counts.iter().flatten().sum::<f64>() as usize)
}
