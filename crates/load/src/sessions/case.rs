//! One case: a fresh cluster, its sessions, the fault, and what is left afterwards.

use std::cell::Cell;
use std::fs::OpenOptions;
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use super::Fault;
use super::device::{DEVICES_PER_ROOM, Device, Loss, Surroundings};
use super::relay::Relay;
use crate::Result;
use crate::accounts;
use crate::client::{ANSWER_MAX, between};
use crate::cluster::Clusters;
use crate::node::get;
use crate::sasl::{Authenticator, Mechanism};
use crate::site::nodes::{ABSENT, NODES, PEERS, POLL_PAUSE, SiteCluster};

/// All timers have their defaults. The two limits are off because all clients come from one address.
const SETTINGS: &str = "domain = 'localhost'
plain_without_tls = 'loopback'
password_iterations = 4096
[limits]
connections_per_address_max = 0
login_failures_per_minute = 0
";

/// How many rooms are filled at once. Their entries share the syncs of the log.
const ROOMS_AT_ONCE: usize = 32;

/// The time between delaying the links and the fault, in which the last presences are delivered and acknowledged.
const SETTLE: Duration = Duration::from_secs(5);

/// The time between the first crash and the node's restart, as a supervisor takes it.
const RESTART_AFTER: Duration = Duration::from_secs(1);

/// The time between the two crashes of [`Fault::Twice`].
const SECOND_CRASH_AFTER: Duration = Duration::from_secs(5);

/// By this time, the seats that nobody has claimed are gone: the defaults of `node_silent_ms` and `detach_grace_ms`, and 5 s.
const GRACE: Duration = Duration::from_secs(40);

/// How long the clients may try to resume. After the default of `resume_seconds_max`, their sessions have ended.
const RETURN_MAX: Duration = Duration::from_secs(300);

/// How long the lines may take to reach everybody. They need a few round trips, and a few seconds of CPU time.
const HEAR_MAX: Duration = Duration::from_secs(60);

/// The interval for reading the metrics. A shorter one would take noticeable CPU time from the nodes.
const METRICS_PAUSE: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
pub(super) struct Case {
    pub sessions: usize,
    pub round_trip: Duration,
    pub fault: Fault,
    /// Whether the clients reconnect without waiting until their sessions are held.
    pub is_at_once: bool,
}

/// All times count from the first signal.
pub(super) struct Outcome {
    pub survived: usize,
    /// One for each of the other sessions, sorted by kind.
    pub losses: Vec<Loss>,
    pub exited: Duration,
    pub second_crash: Option<Duration>,
    /// `None` if the clients did not wait for it.
    pub held: Option<Held>,
    /// The last resumption, if there was any.
    pub back: Option<Duration>,
    pub retries: usize,
    pub cpu_seconds: f64,
}

/// The most sessions that had a holder and a standby again, and when they first did.
#[derive(Clone, Copy)]
pub(super) struct Held {
    pub sessions: usize,
    pub after: Duration,
}

/// What the metrics of some nodes say together.
#[derive(Default)]
struct Counts {
    /// With those that wait for their clients, and those that are still arriving.
    sessions: usize,
    /// A session leaves this count when its move has ended. The new standby has it by then.
    to_adopt: usize,
}

/// The end of a node's process.
struct Exit {
    after: Duration,
    /// The CPU time of its whole life.
    cpu_seconds: f64,
}

impl Case {
    pub(super) async fn measure(self, clusters: &Clusters) -> Result<Outcome> {
        // `conclave dev` cannot put a relay in front of a node.
        let dir = tempfile::tempdir()?;
        let mut cluster = SiteCluster::open(&clusters.program, dir.path(), self.rooms())?;
        cluster.write_settings(SETTINGS)?;
        let relays = start_nodes(&mut cluster)?;

        let outcome = self.run(&mut cluster, &relays).await;
        cluster.kill(&NODES).await?;

        if let Some(path) = &clusters.log {
            append_logs(&cluster, path)?;
        }
        outcome
    }

    fn rooms(self) -> usize {
        self.sessions.div_ceil(DEVICES_PER_ROOM)
    }

    async fn run(self, cluster: &mut SiteCluster, relays: &[Relay]) -> Result<Outcome> {
        cluster.await_ready().await?;
        accounts::create_at(&cluster.data(ABSENT).join("admin.sock"), 0..self.rooms()).await?;

        let surroundings = Rc::new(Surroundings {
            authenticator: Authenticator::new(Mechanism::Scram),
            door: cluster.c2s(ABSENT),
            fallbacks: Cell::new(PEERS.map(|node| cluster.c2s(node))),
            may_resume: watch::Sender::new(false),
            retries: Cell::new(0),
        });
        let devices = self.seat_all(&surroundings).await?;

        for relay in relays {
            relay.set_round_trip(self.round_trip);
        }
        sleep(SETTLE).await;

        let seated = count_sessions(&[cluster.http(ABSENT)]).await?.sessions;
        if seated != self.sessions {
            return Err(format!("node {ABSENT} has {seated} of {} sessions before the fault", self.sessions).into());
        }

        let cpu_before = cluster.processes(&NODES).seconds()?;

        surroundings.may_resume.send_replace(self.is_at_once);
        let began = Instant::now();
        let (exits, held) = match self.fault {
            Fault::Crash | Fault::Stop => {
                let metrics = PEERS.map(|node| cluster.http(node));
                let ending = self.end_node(cluster, relays, ABSENT, began);
                let (exit, held) = tokio::try_join!(ending, self.await_held(&metrics, began))?;
                (vec![exit], held)
            }
            Fault::Twice | Fault::WhenReady => {
                let first = self.end_node(cluster, relays, ABSENT, began).await?;
                let [standby, other] = self.restart_until_second_crash(cluster, relays, began).await?;
                let second = self.end_node(cluster, relays, standby, began).await?;

                let survivors = [other, ABSENT];
                surroundings.fallbacks.set(survivors.map(|node| cluster.c2s(node)));
                (vec![first, second], self.await_held(&survivors.map(|node| cluster.http(node)), began).await?)
            }
        };

        surroundings.may_resume.send_replace(true);
        wait_while(RETURN_MAX, || devices.iter().any(Device::is_away)).await;
        let cpu_of_exited: f64 = exits.iter().map(|exit| exit.cpu_seconds).sum();
        let cpu_seconds = cluster.processes(&NODES).seconds()? + cpu_of_exited - cpu_before;

        // A seat that the failover has overlooked would still work until then.
        let exited = exits[0].after;
        let second_crash = exits.get(1).map(|exit| exit.after);
        sleep_until(began + second_crash.unwrap_or(exited) + GRACE).await;
        speak_in_each_room(&devices).await;

        let mut losses: Vec<Loss> = devices.iter().filter_map(Device::loss).collect();
        losses.sort_by_key(|loss| loss.kind);
        let last_resumed = devices.iter().filter_map(Device::resumed).max();
        Ok(Outcome {
            survived: self.sessions - losses.len(),
            losses,
            exited,
            second_crash,
            held,
            back: last_resumed.map(|last| last - began),
            retries: surroundings.retries.get(),
            cpu_seconds,
        })
    }

    /// Returns the devices in the order of their numbers.
    async fn seat_all(self, surroundings: &Rc<Surroundings>) -> Result<Vec<Device>> {
        let filling = stream::iter(0..self.rooms()).map(|room| self.seat_room(room, surroundings));
        let rooms: Vec<Vec<Device>> = filling.buffered(ROOMS_AT_ONCE).try_collect().await?;
        Ok(rooms.into_iter().flatten().collect())
    }

    async fn seat_room(self, room: usize, surroundings: &Rc<Surroundings>) -> Result<Vec<Device>> {
        let first = room * DEVICES_PER_ROOM;
        let mut devices = vec![Device::start(first, surroundings).await?];

        let others = first + 1..self.sessions.min(first + DEVICES_PER_ROOM);
        devices.extend(try_join_all(others.map(|number| Device::start(number, surroundings))).await?);
        Ok(devices)
    }

    /// Sends the signal, and waits until the node has exited.
    async fn end_node(self, cluster: &mut SiteCluster, relays: &[Relay], node: u16, began: Instant) -> Result<Exit> {
        let relay = relay_of(relays, node);
        let process = cluster.processes(&[node]);
        let pid = process.0.first().and_then(|pid| Pid::from_raw(*pid as i32)).ok_or("the node has exited before the fault")?;

        match self.fault {
            Fault::Crash | Fault::Twice | Fault::WhenReady => {
                relay.refuse();
                kill_process(pid, Signal::KILL)?;
            }
            Fault::Stop => kill_process(pid, Signal::TERM)?,
        }

        let signalled = Instant::now();
        while signalled.elapsed() < ANSWER_MAX {
            // Asking for the status reaps the process, and `/proc` then forgets it.
            let cpu_seconds = process.seconds()?;
            if cluster.exit_status(node)?.is_some() {
                relay.refuse();
                return Ok(Exit { after: began.elapsed(), cpu_seconds });
            }
            sleep(POLL_PAUSE).await;
        }
        Err(format!("node {node} has not exited after {} s", ANSWER_MAX.as_secs()).into())
    }

    /// Restarts the crashed node, and waits until the second crash is due. Returns the node's standby, and then the third node.
    async fn restart_until_second_crash(self, cluster: &mut SiteCluster, relays: &[Relay], began: Instant) -> Result<[u16; 2]> {
        sleep_until(began + RESTART_AFTER).await;
        let relay = relay_of(relays, ABSENT);
        relay.listen();
        start_node(cluster, ABSENT, relay)?;

        if self.fault == Fault::WhenReady {
            cluster.wait_until("the restarted node is ready", async |cluster| cluster.passes_readyz(ABSENT).await).await?;
        } else {
            sleep_until(began + SECOND_CRASH_AFTER).await;
        }

        // The standby is the next node in cyclic order, unless that has been slow to confirm a batch.
        let [next, last] = PEERS;
        let at_next = count_sessions(&[cluster.http(next)]).await?;
        let at_last = count_sessions(&[cluster.http(last)]).await?;
        let is_next = at_next.sessions + at_next.to_adopt >= at_last.sessions + at_last.to_adopt;
        Ok(if is_next { [next, last] } else { [last, next] })
    }

    /// Waits until the other nodes hold all sessions, or their count has not risen for so long that the rest are lost.
    async fn await_held(self, metrics: &[SocketAddr], began: Instant) -> Result<Option<Held>> {
        if self.is_at_once {
            return Ok(None);
        }

        let mut held = Held { sessions: 0, after: Duration::ZERO };
        while held.sessions < self.sessions && began.elapsed() < held.after + GRACE {
            sleep(METRICS_PAUSE).await;
            let counts = count_sessions(metrics).await?;
            let sessions = counts.sessions.min(self.sessions.saturating_sub(counts.to_adopt));
            if sessions > held.sessions {
                held = Held { sessions, after: began.elapsed() };
            }
        }
        Ok(Some(held))
    }
}

/// Starts each node behind a relay. Returns the relays in the order of the nodes.
fn start_nodes(cluster: &mut SiteCluster) -> Result<Vec<Relay>> {
    let mut relays = Vec::new();
    for node in NODES {
        let relay = Relay::start(cluster.peer(node))?;
        start_node(cluster, node, &relay)?;
        relays.push(relay);
    }
    Ok(relays)
}

fn start_node(cluster: &mut SiteCluster, node: u16, relay: &Relay) -> Result<()> {
    let mut command = cluster.serve_command(node);
    command.env("CONCLAVE_PEER_ADVERTISE", relay.address.to_string());
    if let Some(filter) = std::env::var_os("CONCLAVE_LOG") {
        command.env("CONCLAVE_LOG", filter);
    }
    cluster.spawn(node, command).map(drop)
}

fn relay_of(relays: &[Relay], node: u16) -> &Relay {
    &relays[usize::from(node) - 1]
}

fn append_logs(cluster: &SiteCluster, path: &Path) -> Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    for node in NODES {
        writeln!(file, "node {node}:\n{}", cluster.log(node)?)?;
    }
    Ok(())
}

/// The sessions of the nodes that serve their metrics at these addresses.
async fn count_sessions(metrics: &[SocketAddr]) -> Result<Counts> {
    let mut counts = Counts::default();
    for address in metrics {
        let page = get(*address, "/metrics").await?;
        counts.sessions += between(&page, "\nconclave_sessions ", "\n")?.parse::<usize>()?;

        // Versions before 0.23.0 lack this metric. Their last moves may still be under way when all sessions are counted.
        if let Ok(to_adopt) = between(&page, "\nconclave_sessions_to_adopt ", "\n") {
            counts.to_adopt += to_adopt.parse::<usize>()?;
        }
    }
    Ok(counts)
}

/// One device of each room says a line. Waits until all that are back have heard it.
async fn speak_in_each_room(devices: &[Device]) {
    for room in devices.chunks(DEVICES_PER_ROOM) {
        if let Some(speaker) = room.iter().find(|device| device.is_back()) {
            speaker.speak();
        }
    }

    wait_while(HEAR_MAX, || devices.iter().any(|device| device.is_back() && !device.has_heard())).await;
}

/// Gives up after `patience`. Whoever is still behind then counts as lost.
async fn wait_while(patience: Duration, is_behind: impl Fn() -> bool) {
    let began = Instant::now();
    while is_behind() && began.elapsed() < patience {
        sleep(POLL_PAUSE).await;
    }
}
