//! Shared ban lists, a ban and a purge, on three nodes behind a host.

mod host;
mod lists;

use std::cell::Cell;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{Instant, sleep, timeout};

use self::host::{Host, Seat};
use crate::client::ANSWER_MAX;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::{Result, room};

const ROOMS: usize = 100;
const SPAM_MESSAGES: usize = 1_000;

const SPAMMER: &str = "spammer@remote.example";
const WITNESS: &str = "witness@localhost";

/// The pause between two messages of the other rooms, and how long they talk before the purge.
const TALK_PAUSE: Duration = Duration::from_millis(20);
const BASELINE: Duration = Duration::from_secs(10);

struct Service {
    cluster: MeasuredCluster,
    host: Host,
}

pub async fn measure(clusters: &Clusters, rounds: usize) -> Result<()> {
    let list = lists::List::generate();
    let (mut service, mut other) = tokio::try_join!(Service::start(clusters, &list), Service::start(clusters, &list))?;
    list.measure(&mut service, &mut other, rounds).await?;
    other.cluster.kill();

    service.measure_ban().await?;
    service.measure_purge().await?;
    service.cluster.kill();
    Ok(())
}

fn rooms() -> impl Iterator<Item = String> {
    (0..ROOMS).map(|number| room::address(&format!("public{number}")))
}

impl Service {
    async fn start(clusters: &Clusters, list: &lists::List) -> Result<Service> {
        let host = Host::listen(list.hashes.clone()).await?;
        let cluster = host.start_cluster(clusters).await?;
        for room in rooms() {
            cluster.ask(&["room", "create", &room]).await?;
        }
        Ok(Service { cluster, host })
    }

    async fn measure_ban(&mut self) -> Result<()> {
        let [witness, spammer] = [WITNESS, SPAMMER].map(|user| Vec::from_iter(rooms().map(|room| Seat::new(user, room))));
        self.host.join(&spammer).await?;
        for _ in 0..SPAM_MESSAGES / ROOMS {
            self.host.talk(&spammer).await?;
        }
        self.host.join(&witness).await?;

        let start = Instant::now();
        self.cluster.ask(&["ban", "add", SPAMMER]).await?;
        self.host.expect(ROOMS, &["type='unavailable'", "/spammer'", &format!("to='{WITNESS}/")]).await?;
        println!("ban: the spammer has left {ROOMS} rooms after {} ms", start.elapsed().as_millis());
        Ok(())
    }

    async fn measure_purge(&mut self) -> Result<()> {
        let mut seats = Vec::new();
        for name in self.cluster.room_in_each_shard("talk").await? {
            self.cluster.ask(&["room", "create", &name]).await?;
            seats.push(Seat::new("talker@localhost", room::address(&name)));
        }
        self.host.join(&seats).await?;

        let nothing = async {
            sleep(BASELINE).await;
            Ok(())
        };
        let before = talk_during(&mut self.host, &seats, nothing).await?;
        let during = talk_during(&mut self.host, &seats, purge(&self.cluster)).await?;

        println!("  latency in another room of each shard, before: {before}");
        println!("  the same during the purge: {during}");
        Ok(())
    }
}

/// Returns the latencies of the talk.
async fn talk_during(host: &mut Host, seats: &[Seat], work: impl Future<Output = Result<()>>) -> Result<Distribution> {
    let is_over = Cell::new(false);
    let talk = async {
        let mut latencies = Vec::new();
        for seat in seats.chunks(1).cycle().take_while(|_| !is_over.get()) {
            let start = Instant::now();
            host.talk(seat).await?;
            latencies.push(start.elapsed().as_secs_f64() * 1e3);
            sleep(TALK_PAUSE).await;
        }
        Result::Ok(latencies)
    };

    let (latencies, ()) = tokio::try_join!(talk, async { work.await.map(|()| is_over.set(true)) })?;
    Ok(Distribution::new(latencies, "ms"))
}

async fn purge(cluster: &MeasuredCluster) -> Result<()> {
    let start = Instant::now();
    let mut command = cluster.command(&["room", "purge", "--sender", SPAMMER, "--since", "1h", "--yes"]);
    let mut process = command.stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(process.stdout.take().ok_or("the purge has no output")?).lines();

    let mut printed = String::new();
    let mut printed_at = start;
    let mut pauses = Vec::new();
    while let Some(line) = timeout(ANSWER_MAX, lines.next_line()).await?? {
        printed.extend([line.as_str(), "\n"]);
        pauses.push(printed_at.elapsed().as_secs_f64());
        printed_at = Instant::now();
    }

    if !process.wait().await?.success() || !printed.contains(&format!("retracted {SPAM_MESSAGES} messages")) {
        return Err(format!("the purge has not retracted {SPAM_MESSAGES} messages:\n{printed}").into());
    }

    println!("purge: {SPAM_MESSAGES} messages in {} s", start.elapsed().as_secs());
    println!("  time between its lines of progress: {}", Distribution::new(pauses, "s"));
    Ok(())
}
