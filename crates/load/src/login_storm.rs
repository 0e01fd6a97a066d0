//! A node with many sessions is killed. Half of its clients resume at once, while the logins of the other half flood the shards
//! with presences. No resumption may fail, and the clients of the other nodes must be served in time.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::{Element, FullJid, ns};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::accounts::{self, Ring};
use crate::client::{LoadClient, message};
use crate::cluster::{Clusters, QUIET};
use crate::compare::SETTINGS;
use crate::figures::Distribution;
use crate::room::address;

/// I20 of `docs/reference/guarantees.md`.
const RECOVERY_MAX: Duration = Duration::from_secs(3);
/// A client that is not served after this time has failed.
const RETURN_MAX: Duration = Duration::from_secs(120);
/// The pause between two messages of the bystander, and before a client connects again.
const PAUSE: Duration = Duration::from_millis(100);
const ROOM: &str = "storm";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Way {
    Resumption,
    Login,
}

/// When a client was served again, or why it was not.
type Return = (Way, Result<Instant>);

pub async fn measure(clusters: &Clusters, ring: Ring) -> Result<()> {
    println!(
        "A node with {} sessions of {} contacts each is killed. It is also the home of a room.",
        ring.accounts, ring.contacts
    );
    let cluster = clusters.start_with(3, &SETTINGS).await?;
    accounts::create(&cluster, 0..ring.accounts).await?;
    ring.subscribe(cluster.nodes[0].c2s).await?;
    let home = cluster.home(ROOM).await?;
    let (doomed, others): (Vec<_>, Vec<_>) = cluster.nodes.iter().partition(|node| node.node == home);
    let (mut clients, (report, mut returns)) = (JoinSet::new(), unbounded_channel());
    for number in 0..ring.accounts {
        let jid = FullJid::parse(&format!("{}@localhost/phone", accounts::name(number)))?;
        let client = log_in(doomed[0].c2s, jid, Instant::now() + RETURN_MAX).await?;
        let way = [Way::Resumption, Way::Login][number % 2];
        clients.spawn_local(live(client, way, others[number / 2 % others.len()].c2s, report.clone()));
    }
    let mut bystander = LoadClient::bind(others[0].c2s, 0).await?;
    bystander.enter(&address(ROOM), 0).await?;
    sleep(QUIET).await;
    if !returns.is_empty() || cluster.home(ROOM).await? != home {
        return Err("a session ended or the room's home moved before the kill; the machine may be overloaded".into());
    }
    cluster.signal(home, Signal::KILL)?;
    let (killed, mut longest) = (Instant::now(), Duration::ZERO);
    let returns = tokio::select! {
        returns = collect(&mut returns, ring.accounts) => returns,
        Err(error) = chat(bystander, &mut longest) => return Err(error),
    };
    let ended = std::iter::from_fn(|| clients.try_join_next()).count();
    cluster.kill();
    judge(&returns, killed, ended, longest)
}

/// Waits for all clients, and then for the presences that they have caused.
async fn collect(returns: &mut UnboundedReceiver<Return>, clients: usize) -> Vec<Return> {
    let mut all = Vec::new();
    for _ in 0..clients {
        all.extend(returns.recv().await);
    }
    sleep(QUIET).await;
    all
}

fn judge(returns: &[Return], killed: Instant, ended: usize, longest: Duration) -> Result<()> {
    for way in [Way::Resumption, Way::Login] {
        let outcomes = || returns.iter().filter(|(taken, _)| *taken == way).map(|(_, outcome)| outcome.as_ref());
        let times = Distribution::new(outcomes().flatten().map(|served| (*served - killed).as_secs_f64()), "s");
        println!("  {way:?}: {} failed; from the kill to the first answer: {times}", outcomes().filter(|it| it.is_err()).count());
        outcomes().find_map(|it| it.err()).inspect(|error| println!("    the first failure: {error}"));
    }
    println!("  longest round trip in the room, from another node: {} ms", longest.as_millis());
    match ended {
        0 if longest <= RECOVERY_MAX => Ok(()),
        0 => Err(format!("the room paused for more than {} s", RECOVERY_MAX.as_secs()).into()),
        _ => Err(format!("{ended} clients did not come back, or lost their session again").into()),
    }
}

/// Talks in the room until the future is dropped.
async fn chat(mut client: LoadClient, longest: &mut Duration) -> Result<Infallible> {
    let mut number = 0;
    loop {
        let (sent, stanza) = (Instant::now(), message(&address(ROOM), number));
        client.mouth.write_all(stanza.as_bytes()).await?;
        let mut echo = std::pin::pin!(client.ear.expect("</message>", 1));
        // A message that is still unanswered at the end must count too.
        while timeout(PAUSE, &mut echo).await.ok().transpose()?.is_none() {
            *longest = sent.elapsed().max(*longest);
        }
        *longest = sent.elapsed().max(*longest);
        number += 1;
        sleep(PAUSE).await;
    }
}

/// Reads until the node dies, and goes on at another one. Returns only if the client has no session there.
async fn live(mut client: Connection, way: Way, elsewhere: SocketAddr, report: UnboundedSender<Return>) {
    read_to_end(&mut client).await;
    match come_back(&client, way, elsewhere).await {
        Ok(mut client) => {
            _ = report.send((way, Ok(Instant::now())));
            read_to_end(&mut client).await;
        }
        Err(error) => _ = report.send((way, Err(error))),
    }
}

async fn read_to_end(client: &mut Connection) {
    while client.next(Instant::now() + RETURN_MAX).await.is_ok() {}
}

/// Tries again if the node turns the connection away, but not if it refuses the resumption.
async fn come_back(old: &Connection, way: Way, door: SocketAddr) -> Result<Connection> {
    let deadline = Instant::now() + RETURN_MAX;
    loop {
        let attempt = match way {
            Way::Login => log_in(door, old.jid().clone(), deadline).await,
            Way::Resumption => match old.resume(&door.to_string(), "password", deadline).await {
                Ok(mut client) => return fetch_roster(&mut client, deadline).await.map(|()| client),
                Err(refused @ ConnectionError::NotResumed) => return Err(refused.into()),
                Err(error) => Err(error.into()),
            },
        };
        if attempt.is_ok() || Instant::now() > deadline {
            return attempt;
        }
        sleep(PAUSE).await;
    }
}

async fn log_in(door: SocketAddr, jid: FullJid, deadline: Instant) -> Result<Connection> {
    let mut client = Connection::open(&door.to_string(), jid, "password", deadline).await?;
    client.enable(RETURN_MAX.as_secs(), deadline).await?;
    fetch_roster(&mut client, deadline).await?;
    client.send(&Element::new("presence", ns::CLIENT), deadline).await?;
    Ok(client)
}

async fn fetch_roster(client: &mut Connection, deadline: Instant) -> Result<()> {
    let get = Element::new("iq", ns::CLIENT).with("type", "get").with("id", "roster");
    client.send(&get.with_child(Element::new("query", ns::ROSTER)), deadline).await?;
    loop {
        let stanza = client.next(deadline).await?.ok_or("the roster did not arrive")?;
        match (stanza.attribute("id"), stanza.attribute("type")) {
            (Some("roster"), Some("result")) => return Ok(()),
            (Some("roster"), _) => return Err(format!("the roster was refused: {stanza}").into()),
            _ => {}
        }
    }
}
