//! One reader catches up on a backlog of events.

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::feed::{Feed, Reader};
use super::start_with_events;
use super::writer::Writer;
use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::processes::Processes;

/// Events that have not come after this many seconds are missing. A failover takes less.
const WAIT_SECONDS: u32 = 10;

pub async fn measure(clusters: &Clusters, events: u32) -> Result<()> {
    println!("catch-up: one reader, {events} events");
    let cluster = start_with_events(clusters).await?;
    let feed = Feed::open(&cluster).await?;
    let writers = fill(&cluster, events).await?;
    sleep(QUIET).await;
    println!("  before reading: {}", memory(&cluster)?);

    let mut reader = feed.reader(0);
    let began = Instant::now();
    let spent = cluster.processes().spent_on(read_quarters(&cluster, &mut reader, events as usize)).await?;
    let rate = f64::from(events) / began.elapsed().as_secs_f64();
    println!("  in all: {rate:.0} events a second; {spent:.1} us of the nodes' CPU time an event");

    let surplus = reader.fetch(0).await?;
    reader.accept(surplus)?;
    for Writer { room, sent, .. } in &writers {
        let read = reader.by_room.get(room).copied().unwrap_or(0);
        if read != *sent {
            return Err(format!("{room} has {sent} messages, but {read} events").into());
        }
    }
    println!("  every event came once, with its text, in its room's order");
    cluster.end().await
}

/// Spreads the messages over all shards. The rooms last as long as the returned writers.
async fn fill(cluster: &MeasuredCluster, events: u32) -> Result<Vec<Writer>> {
    let mut writers = Vec::new();
    for (number, name) in cluster.room_in_each_shard("backlog").await?.iter().enumerate() {
        writers.push(Writer::enter(cluster, name, number).await?);
    }

    let rooms = writers.len() as u32;
    let began = Instant::now();
    try_join_all(writers.iter_mut().zip(0..rooms).map(|(writer, room)| writer.send((events + room) / rooms))).await?;
    println!("  filled {rooms} rooms in {:.1} s", began.elapsed().as_secs_f64());
    Ok(writers)
}

async fn read_quarters(cluster: &MeasuredCluster, reader: &mut Reader<'_>, events: usize) -> Result<usize> {
    let mut read = 0;
    for quarter in 1..=4 {
        let began = Instant::now();
        let before = read;
        while read < events * quarter / 4 {
            let page = reader.fetch(WAIT_SECONDS).await?;
            match reader.accept(page)? {
                0 => return Err(format!("the feed ends after {read} of {events} events").into()),
                count => read += count,
            }
        }

        let rate = (read - before) as f64 / began.elapsed().as_secs_f64();
        println!("  quarter {quarter}: {rate:.0} events a second; {}", memory(cluster)?);
    }
    Ok(read)
}

fn memory(cluster: &MeasuredCluster) -> Result<String> {
    let mut sizes = Vec::new();
    for pid in cluster.processes().0 {
        sizes.push((Processes(vec![pid]).resident()? / 1024).to_string());
    }
    Ok(format!("the nodes have {} MiB resident", sizes.join(", ")))
}
