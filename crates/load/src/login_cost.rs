//! The processor time of a login with contacts and of an archived direct message. The servers take turns, as in `compare`.

use std::net::SocketAddr;

use futures_util::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::time::sleep;

use crate::Result;
use crate::accounts::{self, ROSTER_GET, Ring};
use crate::client::LoadClient;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::columns::{Column, print_heading, tell};
use crate::compare::SETTINGS;
use crate::peers::{self, Modules};
use crate::processes::Processes;

const COLUMNS: [Column; 4] = [Column::Conclave, Column::Conclave3, Column::Ejabberd, Column::Prosody];

/// The messages of each client in one round.
const MESSAGES: usize = 20;

const CARBONS: &str = "<iq type='set' id='carbons'><enable xmlns='urn:xmpp:carbons:2'/></iq>";
const STATUS: &str = "<status>here</status>";

pub async fn measure(clusters: &Clusters, ring: Ring, is_alone: bool, rounds: usize) -> Result<()> {
    let peers = match is_alone {
        true => Vec::new(),
        false => vec![peers::ejabberd(Modules::Accounts).await?, peers::prosody(Modules::Accounts).await?],
    };
    let (ours, mut servers) = ([clusters.start_with(1, &SETTINGS).await?, clusters.start_with(3, &SETTINGS).await?], Vec::new());
    for cluster in &ours {
        accounts::create(cluster, 0..ring.accounts).await?;
        servers.push((cluster.doors(), cluster.processes()));
    }
    for peer in &peers {
        for number in 0..ring.accounts {
            peers::register(peer.address, &accounts::name(number)).await?;
        }
        servers.push((vec![peer.address], peers::processes([peer])));
    }
    for ((doors, _), name) in servers.iter().zip(COLUMNS) {
        ring.subscribe(doors[0]).await.map_err(|error| format!("{name}: {error}"))?;
    }
    sleep(QUIET).await;
    take_turns(&servers, ring, rounds).await?;
    ours.into_iter().for_each(MeasuredCluster::kill);
    Ok(())
}

async fn take_turns(servers: &[(Vec<SocketAddr>, Processes)], ring: Ring, rounds: usize) -> Result<()> {
    let Ring { accounts, contacts } = ring;
    println!("{accounts} accounts with {contacts} contacts log in one by one, so half of the contacts are online on average.");
    println!(
        "CPU time of all nodes, up to {} s after the load, to include delayed writes. Medians of {rounds} rounds.",
        QUIET.as_secs()
    );
    let (mut logins, mut messages) = (vec![Vec::new(); rounds], vec![Vec::new(); rounds]);
    for (logins, messages) in logins.iter_mut().zip(&mut messages) {
        for ((doors, processes), name) in servers.iter().zip(COLUMNS) {
            let (login, message) = turn(doors, processes, ring).await.map_err(|error| format!("{name}: {error}"))?;
            logins.push(login);
            messages.push(message);
        }
    }
    print_heading(&COLUMNS[..servers.len()]);
    tell(&COLUMNS, "login with PLAIN, carbons, roster and presence: us", &logins);
    tell(&COLUMNS, "direct message, in both archives: us", &messages);
    Ok(())
}

/// Returns the microseconds of a login and of a message.
async fn turn(doors: &[SocketAddr], processes: &Processes, ring: Ring) -> Result<(f64, f64)> {
    let mut clients = Vec::new();
    let login = processes.spent_on(log_in(&mut clients, doors, ring)).await?;
    let message = processes.spent_on(talk(&mut clients, ring)).await?;
    try_join_all(clients.into_iter().map(LoadClient::close)).await?;
    Ok((login, message))
}

async fn log_in(clients: &mut Vec<LoadClient>, doors: &[SocketAddr], ring: Ring) -> Result<usize> {
    for (number, door) in (0..ring.accounts).zip(doors.iter().cycle()) {
        let mut client = LoadClient::bind_as(*door, &accounts::name(number), number).await?;
        client.mouth.write_all([CARBONS, ROSTER_GET].concat().as_bytes()).await?;
        client.ear.expect("subscription='both'", ring.contacts).await?;
        client.exchange(&format!("<presence>{STATUS}</presence>"), STATUS).await?;
        clients.push(client);
    }
    try_join_all(clients.iter_mut().map(|client| client.ear.expect(STATUS, ring.contacts))).await?;
    sleep(QUIET).await;
    Ok(ring.accounts)
}

/// Each client writes to the next one, and again whenever it gets a message.
async fn talk(clients: &mut [LoadClient], ring: Ring) -> Result<usize> {
    let talks = clients.iter_mut().enumerate().map(|(number, client)| async move {
        let (to, text) = (ring.neighbour(number, 1), "Shall we meet in the garden at ten, or is that too late for you?");
        for id in 0..MESSAGES {
            let message = format!("<message type='chat' to='{to}' id='{id}'><body>{text}</body></message>");
            client.mouth.write_all(message.as_bytes()).await?;
            // Only an archived message has this id.
            client.ear.expect("<stanza-id ", 1).await?;
        }
        Result::Ok(())
    });
    try_join_all(talks).await?;
    sleep(QUIET).await;
    Ok(ring.accounts * MESSAGES)
}
