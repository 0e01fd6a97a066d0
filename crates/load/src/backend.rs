//! What events and guards cost. Each part starts its own clusters of three nodes.

mod catch_up;
mod delay;
mod disk;
mod feed;
mod guard;
mod writer;

use std::num::NonZeroU16;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};

use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster};

const NODES: usize = 3;

/// The number in a message has seven digits.
const MESSAGES_MAX: i64 = 9_999_999;

const MIB: f64 = 1024.0 * 1024.0;

#[derive(Args)]
pub struct Backend {
    /// Only these parts, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
    /// The events of `catch-up`
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000_000, value_parser = value_parser!(u32).range(1000..=MESSAGES_MAX))]
    events: u32,
    /// The numbers of waiting readers in `delay`, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "1,1000")]
    readers: Vec<NonZeroU16>,
    /// The messages a second in `delay`; each reader gets all of them
    #[arg(long, value_name = "NUMBER", default_value_t = 17, value_parser = value_parser!(u32).range(1..=1000))]
    rate: u32,
    /// How long each measurement of `delay` and `guard` lasts
    #[arg(long, value_name = "NUMBER", default_value_t = 30, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// The messages of `disk`. The default fills several archive segments
    #[arg(long, value_name = "NUMBER", default_value_t = 300_000, value_parser = value_parser!(u32).range(1..=MESSAGES_MAX))]
    messages: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// One reader reads a backlog from all shards: its rate, and the nodes' CPU time and memory
    CatchUp,
    /// The time from sending a message until a waiting reader has its event
    Delay,
    /// A guarded room beside an unguarded one, while the backend answers and while it hangs
    Guard,
    /// The bytes of an event, and what a destroyed room frees with and without events
    Disk,
}

impl Backend {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        let parts = if self.only.is_empty() { Part::value_variants() } else { self.only.as_slice() };
        for part in parts {
            match part {
                Part::CatchUp => catch_up::measure(clusters, self.events).await?,
                Part::Delay => {
                    for readers in &self.readers {
                        delay::measure(clusters, readers.get(), self.rate, self.seconds).await?;
                    }
                }
                Part::Guard => guard::measure(clusters, Duration::from_secs(self.seconds.into())).await?,
                Part::Disk => disk::measure(clusters, self.messages).await?,
            }
        }
        Ok(())
    }
}

/// Starts a cluster in which each message makes an event.
async fn start_with_events(clusters: &Clusters) -> Result<MeasuredCluster> {
    let cluster = clusters.start(NODES).await?;
    cluster.ask(&["settings", "set", "events", "message.sent"]).await?;
    Ok(cluster)
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}
