//! What a thing costs at the usual size and at a large one.

use std::hint::black_box;

use clap::ValueEnum;
use conclave_accounts::{Account, AccountChange, Source};
use conclave_meta::{Meta, MetaChange, StoredMeta};
use conclave_xmpp::sasl::ITERATIONS_MIN;
use conclave_xmpp::{BareJid, Credentials};
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::client::{LoadClient, entering, of_owner};
use crate::cluster::{Clusters, QUIET};
use crate::figures::Distribution;
use crate::room::address;

/// How often a thing is done for one figure.
const TIMES: usize = 2000;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Thing {
    /// The first start of three nodes with 1,024 shards, and their idle CPU time
    Shards,
    /// A change of one account with its checkpoint, among 10,000 and among 1,000,000; in this process
    Accounts,
    /// A page of the list of rooms, among 300 and among 30,000, in turns
    Rooms,
    /// A change of one affiliation, among 200 and among 20,000
    Affiliations,
}

pub async fn measure(clusters: &Clusters, only: &[Thing]) -> Result<()> {
    for thing in Thing::value_variants().iter().filter(|thing| only.is_empty() || only.contains(thing)) {
        match thing {
            Thing::Shards => shards(clusters).await?,
            Thing::Accounts => accounts()?,
            Thing::Rooms => rooms(clusters).await?,
            Thing::Affiliations => affiliations(clusters).await?,
        }
    }
    Ok(())
}

async fn shards(clusters: &Clusters) -> Result<()> {
    let began = Instant::now();
    let cluster = clusters.start_with(3, &[("CONCLAVE_SHARDS", "1024")]).await?;
    let (took, processes) = (began.elapsed().as_secs_f64(), cluster.processes());
    let spent = processes.seconds()?;
    // Each page has an answer of every home.
    LoadClient::bind(cluster.nodes[0].c2s, 0).await?.exchange(&page_after(""), "type='result'").await?;
    sleep(QUIET).await;
    let before = processes.seconds()?;
    sleep(QUIET).await;
    let idle = (processes.seconds()? - before) * 100.0 / QUIET.as_secs_f64() / 3.0;
    println!(
        "1024 shards on three nodes: settled after {took:.0} s and {spent:.0} s of CPU time; idle {idle:.1} % of a core on \
         each node"
    );
    cluster.kill();
    Ok(())
}

/// Making a million accounts by commands would take hours. This does what a node does for an entry of meta.
fn accounts() -> Result<()> {
    let credentials = |salt: &[u8]| Credentials::derive("password", salt, ITERATIONS_MIN);
    let (old, new) = (credentials(b"old")?, credentials(b"new")?);
    let put = |number: usize, credentials: &Credentials| {
        Result::Ok(MetaChange::Account(AccountChange::Put(
            BareJid::parse(&format!("u{number}@localhost"))?,
            Account::new(credentials.clone(), 0, Source::Password),
        )))
    };
    for size in [10_000, 1_000_000] {
        let mut meta = Meta::default();
        for number in 0..size {
            meta.apply(&put(number, &old)?);
        }
        let (mut meta, began) = (StoredMeta::of(meta), Instant::now());
        for number in 0..TIMES {
            meta.apply(&put(number * size / TIMES, &new)?);
            black_box((meta.meta().clone(), meta.changes()));
        }
        println!("{size} accounts: {:.1} us for a change and its checkpoint", began.elapsed().as_secs_f64() * 1e6 / TIMES as f64);
    }
    Ok(())
}

async fn rooms(clusters: &Clusters) -> Result<()> {
    const ROUNDS: usize = 9;
    const USUAL: usize = 300;
    let mut services = Vec::new();
    for size in [USUAL, 30_000] {
        let cluster = clusters.start_with(1, &[("CONCLAVE_ROOMS_MAX", "100000")]).await?;
        let mut client = LoadClient::bind(cluster.nodes[0].c2s, 0).await?;
        make_rooms(&mut client, size).await?;
        services.push((size, cluster, client, [Vec::new(), Vec::new()]));
    }
    sleep(QUIET).await;
    for _ in 0..ROUNDS {
        for (size, cluster, client, costs) in &mut services {
            // The first rooms stay in the processor's caches, as all rooms of the small service do.
            for (among, costs) in [USUAL, *size].into_iter().zip(costs) {
                let pages = async {
                    for number in 0..TIMES {
                        let after = format!("<after>{}</after>", address(&format!("r{:05}", number * (among - 100) / TIMES)));
                        client.exchange(&page_after(&after), &format!("<count>{size}</count>")).await?;
                    }
                    Ok(TIMES)
                };
                costs.push(cluster.processes().spent_on(pages).await?);
            }
        }
    }
    for (size, cluster, _, costs) in services {
        for (among, costs) in [&format!("the first {USUAL}"), "all"].into_iter().zip(costs) {
            println!("{size} rooms, a page of 100 among {among}: {}", Distribution::new(costs, "us"));
        }
        cluster.kill();
    }
    Ok(())
}

async fn make_rooms(client: &mut LoadClient, rooms: usize) -> Result<()> {
    /// The number of rooms that are created at once.
    const AT_ONCE: usize = 20;
    let field = |name: &str| format!("<field var='muc#roomconfig_{name}'><value>1</value></field>");
    let listed = format!("<x xmlns='jabber:x:data' type='submit'>{}{}</x>", field("persistentroom"), field("publicroom"));
    let make = |number: usize| {
        let room = address(&format!("r{number:05}"));
        format!("{}{}<presence type='unavailable' to='{room}/n0'/>", entering(&room, 0, 0), of_owner(&room, &listed))
    };
    for made in (0..rooms).step_by(AT_ONCE) {
        client.mouth.write_all((made..made + AT_ONCE).map(make).collect::<String>().as_bytes()).await?;
        for _ in 0..AT_ONCE {
            client.ear.until("type='unavailable'").await?;
        }
    }
    Ok(())
}

fn page_after(after: &str) -> String {
    let set = format!("<set xmlns='http://jabber.org/protocol/rsm'><max>100</max>{after}</set>");
    format!(
        "<iq type='get' id='p' to='conference.localhost'><query xmlns='http://jabber.org/protocol/disco#items'>{set}</query></iq>"
    )
}

async fn affiliations(clusters: &Clusters) -> Result<()> {
    /// The items of one set.
    const AT_ONCE: usize = 199;
    let cluster = clusters.start(1).await?;
    let (mut client, room, mut made) = (LoadClient::bind(cluster.nodes[0].c2s, 0).await?, address("all"), 1);
    client.enter(&room, 0).await?;
    let admin = |kind: &str, items: &str| {
        format!("<iq type='{kind}' id='a' to='{room}'><query xmlns='http://jabber.org/protocol/muc#admin'>{items}</query></iq>")
    };
    let item = |number: usize, affiliation: &str| format!("<item jid='m{number:05}@localhost' affiliation='{affiliation}'/>");
    for size in [200, 20_000] {
        while made < size {
            let items: String = (made..size.min(made + AT_ONCE)).map(|number| item(number, "member")).collect();
            client.exchange(&admin("set", &items), "type='result'").await?;
            made = size.min(made + AT_ONCE);
        }
        client.exchange(&admin("get", "<item affiliation='member'/>"), "</iq>").await?;
        sleep(QUIET).await;
        let changes = async {
            for number in 0..TIMES {
                let affiliation = ["outcast", "member"][number % 2];
                client.exchange(&admin("set", &item(1 + number / 2 * 97 % (size - 1), affiliation)), "type='result'").await?;
            }
            Ok(TIMES)
        };
        println!("{size} affiliates: {:.0} us for a change of one", cluster.processes().spent_on(changes).await?);
    }
    cluster.kill();
    Ok(())
}
