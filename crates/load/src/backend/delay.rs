//! How long waiting readers take to get an event. The time begins when a client sends the message, so it includes the commit.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, interval, sleep, timeout_at};

use super::feed::{Feed, Reader};
use super::writer::Writer;
use super::{milliseconds, start_with_events};
use crate::Result;
use crate::client::message;
use crate::cluster::Clusters;
use crate::figures::Distribution;
use crate::heard::listen;
use crate::processes::{Processes, require_connections};

const WAIT_SECONDS: u32 = 20;

/// The readers connect in turn during this time. Then they wait as long again, while the nodes' CPU time is measured.
const IDLE: Duration = Duration::from_secs(3);

/// A reader's pause after a failed call.
const RETRY: Duration = Duration::from_secs(1);

/// How long the readers may take after the last message.
const LATE_MAX: Duration = Duration::from_secs(120);

/// What one reader has seen.
#[derive(Default)]
struct Reading {
    /// When the event of each message came.
    arrivals: Vec<Instant>,
    failures: Vec<String>,
}

pub async fn measure(clusters: &Clusters, readers: u16, rate: u32, seconds: u32) -> Result<()> {
    println!("delay: {rate} messages a second for {seconds} s; waiting readers: {readers}");
    require_connections(readers.into())?;
    let cluster = start_with_events(clusters).await?;
    let mut writer = Writer::enter(&cluster, "delay", 0).await?;
    let feed = Feed::open(&cluster).await?;
    let nodes = cluster.processes();

    let messages = rate * seconds;
    let deadline = Instant::now() + IDLE * 2 + Duration::from_secs(seconds.into()) + LATE_MAX;
    let reading = try_join_all((0..readers).map(|number| {
        let reader = feed.reader(number);
        async move {
            // A node takes only a few new connections at a time.
            sleep(IDLE * u32::from(number) / u32::from(readers)).await;
            read(reader, messages as usize, deadline).await
        }
    }));

    let (_, reflections) = listen(writer.client.ear);
    let sending = async {
        report_idle_cost(&nodes).await?;
        let mut turns = interval(Duration::from_secs(1) / rate);
        let mut sent = Vec::new();
        for number in 0..messages {
            turns.tick().await;
            sent.push(Instant::now());
            writer.client.mouth.write_all(message(&writer.room, number).as_bytes()).await?;
        }
        Result::Ok(sent)
    };

    let (readings, sent) = tokio::try_join!(reading, sending)?;
    reflections.abort();
    report(&readings, &sent);
    cluster.end().await
}

async fn read(mut reader: Reader<'_>, messages: usize, deadline: Instant) -> Result<Reading> {
    let mut reading = Reading::default();
    while reading.arrivals.len() < messages {
        match timeout_at(deadline, reader.fetch(WAIT_SECONDS)).await {
            Ok(Ok(page)) => reading.arrivals.extend(std::iter::repeat_n(Instant::now(), reader.accept(page)?)),
            Ok(Err(error)) => {
                reading.failures.push(error.to_string());
                sleep(RETRY).await;
            }
            Err(_) => return Err(format!("a reader got only {} of {messages} events", reading.arrivals.len()).into()),
        }
    }
    Ok(reading)
}

async fn report_idle_cost(nodes: &Processes) -> Result<()> {
    sleep(IDLE).await;
    let before = nodes.seconds()?;
    sleep(IDLE).await;

    let percent = (nodes.seconds()? - before) * 100.0 / IDLE.as_secs_f64();
    println!("  while no event comes: {percent:.1} % of a core and {} MiB, on all nodes", nodes.resident()? / 1024);
    Ok(())
}

fn report(readings: &[Reading], sent: &[Instant]) {
    println!("  from sending to the reader: {}", delays(readings.iter(), sent));

    if let Some(failure) = readings.iter().find_map(|reading| reading.failures.first()) {
        let served = readings.iter().filter(|reading| reading.failures.is_empty());
        println!("  {} readers had to retry, for example after: {failure}", readings.len() - served.clone().count());
        println!("  the other readers alone: {}", delays(served, sent));
    }
}

fn delays<'a>(readings: impl Iterator<Item = &'a Reading>, sent: &[Instant]) -> Distribution {
    let pairs = readings.flat_map(|reading| reading.arrivals.iter().zip(sent));
    Distribution::new(pairs.map(|(arrived, sent)| milliseconds(*arrived - *sent)), "ms")
}
