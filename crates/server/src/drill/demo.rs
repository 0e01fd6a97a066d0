//! `conclave demo` starts three nodes and three clients that chat. It kills the home of their room, and prints what the clients
//! noticed.

use std::error::Error;
use std::io::Write;
use std::time::Duration;

use conclave_daemon::admin::operations::rooms::RoomCreate;
use conclave_scansion::{Cluster, FaultKind};
use conclave_xmpp::{BareJid, FullJid};
use tokio::time::sleep;
use tokio_rustls::rustls::RootCertStore;

use super::Interrupts;
use super::talk::{Cast, Entrance, Person, Talk};
use crate::dev::throwaway::{Shape, Throwaway};

/// Each connects to another node.
const NICKS: [&str; 3] = ["Romeo", "Juliet", "Mercutio"];

const DOMAIN: &str = "localhost";
const ROOM: &str = "demo@conference.localhost";
const PASSWORD: &str = "password";

/// How long the clients chat before the room's home is killed (`BEFORE`), and how long afterwards (`AFTER`).
const BEFORE: Duration = Duration::from_secs(3);
const AFTER: Duration = Duration::from_secs(6);

const PATIENCE: Duration = Duration::from_secs(20);

/// Runs the demo. Returns an error if a guarantee was violated.
pub async fn run() -> Result<(), Box<dyn Error>> {
    let mut interrupts = Interrupts::catch()?;
    let room = BareJid::parse(ROOM)?;
    let shape = Shape {
        nodes: 3,
        domain: DOMAIN.to_owned(),
        service_domain: room.domain().to_owned(),
        accounts: NICKS.map(|nick| (nick.to_lowercase(), PASSWORD.to_owned())).into(),
        behaviour: toml::Table::new(),
    };

    say("starting three nodes on this machine; this takes a few seconds");
    let mut cluster = interrupts.unless_interrupted(Throwaway::start(&shape, None)).await??;
    let shown = interrupts.unless_interrupted(show(&mut cluster, room)).await;
    cluster.end().await;
    shown?
}

async fn show(cluster: &mut Throwaway, room: BareJid) -> Result<(), Box<dyn Error>> {
    let options = [("persistentroom".to_owned(), vec!["1".to_owned()])].into();
    let creation = RoomCreate { room: room.to_string(), owner: None, options, affiliations: [].into() };
    cluster.observer()?.ask(&creation).await?;

    let mut people = Vec::new();
    for nick in NICKS {
        people.push(Person { jid: FullJid::parse(&format!("{}@{DOMAIN}/demo", nick.to_lowercase()))?, nick: nick.to_owned() });
    }
    let targets = cluster.doors().into_iter().map(|door| door.address).collect();
    let entrance = Entrance { targets, roots: RootCertStore::empty() };
    let addresses = entrance.addresses().await?;
    let cast = Cast { people, password: PASSWORD.to_owned(), rooms: vec![room.clone()], entrance, patience: PATIENCE };

    let mut talk = Talk::begin(cast).await?;
    say("Romeo, Juliet and Mercutio join one room, each on a different node, and send 15 messages per second in total");
    talk.go_on(BEFORE).await?;

    let home = cluster.home_of(&room).await?;
    let door = cluster.doors().into_iter().find(|door| door.node == home).map(|door| door.address);
    let victim = addresses.iter().position(|address| Some(address.to_string()) == door).ok_or("the home has no client")?;
    cluster.inject(home, FaultKind::Kill).await?;
    say(&format!("killed node {home}, the home of the room, with kill -9; {} loses the connection", NICKS[victim]));

    talk.await_return(&[victim]).await?;
    say(&format!("{} has resumed the session at another node", NICKS[victim]));
    talk.during(sleep(AFTER)).await?;
    talk.settle().await?;

    let findings = talk.take_findings();
    say(&findings.to_string());
    match findings.violation() {
        Some(violation) => Err(format!("{violation}; please report this as a bug").into()),
        None => Ok(()),
    }
}

/// Prints a line. Write errors are ignored, because the user may have closed standard output on purpose.
fn say(text: &str) {
    let _ = std::io::stdout().write_all(format!("{text}\n").as_bytes());
}
