//! The disk space of events: the same room in a cluster without events, and in one with them.

use serde_json::Value;
use tokio::time::sleep;

use super::writer::Writer;
use super::{MIB, NODES, start_with_events};
use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};

const ROOM: &str = "disk";

/// Bytes in the archives of one node.
struct Space {
    used: f64,
    freed: f64,
}

pub async fn measure(clusters: &Clusters, messages: u32) -> Result<()> {
    println!("disk: one room with {messages} messages, in the archives of one node");
    let plain = clusters.start(NODES).await?;
    let with_events = start_with_events(clusters).await?;
    let (without, with) = tokio::try_join!(fill_and_destroy(plain, messages), fill_and_destroy(with_events, messages))?;

    let count = f64::from(messages);
    println!("  a message takes {:.0} bytes, and its event {:.0}", without.used / count, (with.used - without.used) / count);
    for (name, space) in [("without", &without), ("with", &with)] {
        println!("  {name} events, destroying the room frees {:.1} of {:.1} MiB", space.freed / MIB, space.used / MIB);
    }
    Ok(())
}

async fn fill_and_destroy(cluster: MeasuredCluster, messages: u32) -> Result<Space> {
    let mut writer = Writer::enter(&cluster, ROOM, 0).await?;
    let empty = settled_bytes(&cluster).await?;

    writer.send(messages).await?;
    let full = settled_bytes(&cluster).await?;

    cluster.ask(&["room", "destroy", ROOM, "--now"]).await?;
    let left = settled_bytes(&cluster).await?;

    cluster.end().await?;
    Ok(Space { used: full - empty, freed: full - left })
}

/// The size of the archives once it has stopped changing. A wipe runs in the background.
async fn settled_bytes(cluster: &MeasuredCluster) -> Result<f64> {
    let mut previous = None;
    loop {
        let usage: Value = serde_json::from_slice(&cluster.ask(&["disk", "--json", "--rooms", "0"]).await?)?;
        let bytes = usage["archive_bytes"].as_u64().ok_or("`conclave disk` printed no archive_bytes")?;
        if previous.replace(bytes) == Some(bytes) {
            return Ok(bytes as f64);
        }
        sleep(QUIET).await;
    }
}
