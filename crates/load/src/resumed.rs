//! How long clients that resume hear nothing when their node ends, which is also the home of their room.

use std::time::Duration;

use conclave_client::Connection;
use conclave_xmpp::{Element, FullJid, ns};
use futures_util::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_local;
use tokio::time::{Instant, interval, sleep};

use crate::Result;
use crate::client::{LoadClient, message};
use crate::cluster::Clusters;
use crate::figures::Distribution;
use crate::gap::Ending;
use crate::heard::listen;
use crate::room::address;

const CLIENTS: usize = 12;
/// The time between two messages: 50 a second.
const EVERY: Duration = Duration::from_millis(20);
/// The number of messages before the node goes down, and in total.
const BEFORE: u32 = 50;
const MESSAGES: u32 = 200;
/// A round that takes longer has failed.
const ROUND_MAX: Duration = Duration::from_secs(30);
/// A frozen node closes no connection, so a client leaves its first node after this much silence.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// The pause of a client that no node has let in.
const AGAIN_AFTER: Duration = Duration::from_millis(10);

pub async fn measure(clusters: &Clusters, ending: Ending, rounds: usize) -> Result<()> {
    println!(
        "{ending}: {CLIENTS} clients resume at the other nodes; a message that is lost, duplicated or out of order is an error"
    );
    let mut all = Vec::new();
    for round in 1..=rounds {
        let longest = one(clusters, ending, round).await?.as_secs_f64() * 1e3;
        println!("  round {round}: {longest:.0} ms");
        all.push(longest);
    }
    println!("  longest pause of any client: {}", Distribution::new(all, "ms"));
    Ok(())
}

async fn one(clusters: &Clusters, ending: Ending, round: usize) -> Result<Duration> {
    let (cluster, name) = (clusters.start(3).await?, format!("resumed{round}"));
    let (home, room, deadline) = (cluster.home(&name).await?, address(&name), Instant::now() + ROUND_MAX);
    let (own, others): (Vec<_>, Vec<_>) = cluster.nodes.iter().partition(|node| node.node == home);
    let mut speaker = LoadClient::bind(others[0].c2s, 0).await?;
    speaker.enter(&room, 0).await?;
    let mut listeners = Vec::new();
    for number in 1..=CLIENTS {
        let jid = FullJid::parse(&format!("user2@localhost/r{number}"))?;
        let mut client = Connection::open(&own[0].c2s.to_string(), jid, "password", deadline).await?;
        client.enable(300, deadline).await?;
        let presence = Element::new("presence", ns::CLIENT).with("to", &format!("{room}/n{number}"));
        client.send(&presence.with_child(Element::new("x", ns::MUC)), deadline).await?;
        while client.next(deadline).await?.ok_or("the room's subject did not arrive")?.child("subject", ns::CLIENT).is_none() {}
        listeners.push(spawn_local(hear(client, others[number % others.len()].c2s.to_string(), deadline)));
    }
    let (_, reading) = listen(speaker.ear);
    let speaks = async {
        let mut ticks = interval(EVERY);
        for number in 0..MESSAGES {
            ticks.tick().await;
            speaker.mouth.write_all(message(&room, number).as_bytes()).await?;
        }
        Result::Ok(())
    };
    let ends = async {
        sleep(EVERY * BEFORE).await;
        ending.bring_about(&cluster, home).await
    };
    tokio::try_join!(speaks, ends)?;
    let silences = try_join_all(listeners).await?.into_iter().collect::<Result<Vec<_>>>()?;
    reading.abort();
    cluster.kill();
    Ok(silences.into_iter().max().unwrap_or_default())
}

/// Hears all messages, and goes on at `elsewhere` when the connection ends or stalls. Returns the longest pause.
async fn hear(mut client: Connection, elsewhere: String, deadline: Instant) -> Result<Duration> {
    let (mut next, mut last, mut longest, mut has_resumed) = (0, None::<Instant>, Duration::ZERO, false);
    while next < MESSAGES {
        let until = last.filter(|_| !has_resumed).map_or(deadline, |last| last + SILENCE_MAX);
        match client.next(until).await {
            Ok(Some(stanza)) if stanza.child("body", ns::CLIENT).is_none() => {}
            Ok(Some(stanza)) if stanza.attribute("id").and_then(|id| id.parse().ok()) == Some(next) => {
                longest = longest.max(last.replace(Instant::now()).map_or(Duration::ZERO, |last| last.elapsed()));
                next += 1;
            }
            Ok(other) if other.is_some() || until == deadline => {
                return Err(format!("expected message {next}, but received {other:?}").into());
            }
            Ok(_) | Err(_) => match client.resume(&elsewhere, "password", deadline).await {
                Ok(resumed) => (client, has_resumed) = (resumed, true),
                Err(error) if Instant::now() > deadline => return Err(error.into()),
                Err(_) => sleep(AGAIN_AFTER).await,
            },
        }
    }
    if has_resumed { Ok(longest) } else { Err("a client was not disconnected".into()) }
}
