//! A site with many idle accounts and rooms on three nodes, and what a restart or an absence of one node costs there.

mod data;
mod nodes;
mod returns;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::cluster::{Clusters, QUIET};
use nodes::{NODES, SiteCluster};

/// A node with this setting purges its log at each checkpoint.
const SHORT_LOG: (&str, &str) = ("CONCLAVE_LOG_ENTRIES_KEPT", "0");

#[derive(Args)]
pub struct Site {
    /// The number of accounts. The site has half as many rooms
    #[arg(long, value_name = "NUMBER", default_value = "10000", value_parser = clap::value_parser!(u32).range(60..))]
    accounts: u32,
    /// The number of messages that a node misses
    #[arg(long, value_name = "NUMBER", default_value = "28000", value_parser = clap::value_parser!(u32).range(1..))]
    messages: u32,
    /// Keep the nodes' data and logs in this directory. If it already has a site, measure that one [default: a temporary one]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Only these parts, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
}

/// Each part begins and ends with all nodes stopped.
#[derive(Clone, Copy, ValueEnum)]
enum Part {
    /// Measure nothing; for use with --dir
    Fill,
    /// A restart, and a return after missed messages: snapshots, CPU time, bytes written, and the slowest /healthz
    Return,
    /// A return by snapshots on a volume that is 65 % full. Needs a dynamically linked program
    Snapshots,
}

impl Site {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let temporary = tempfile::tempdir()?;
        let dir = self.dir.as_deref().unwrap_or(temporary.path());
        let mut cluster = SiteCluster::open(&clusters.program, dir, self.accounts as usize)?;
        if !cluster.is_filled() {
            fill(&mut cluster).await?;
        }

        let parts = if self.only.is_empty() { Part::value_variants() } else { &self.only };
        for part in parts.iter().flat_map(|part| std::iter::repeat_n(part, rounds)) {
            match part {
                Part::Fill => {}
                Part::Return => returns::by_log(&mut cluster, self.messages as usize).await?,
                Part::Snapshots => returns::by_snapshots(&mut cluster, self.messages as usize).await?,
            }
            cluster.kill(&NODES).await?;
        }
        Ok(())
    }
}

async fn fill(cluster: &mut SiteCluster) -> Result<()> {
    // The log of a site that has grown over years does not hold all its data.
    cluster.start(&NODES, &[SHORT_LOG]).await?;

    let began = Instant::now();
    data::import_accounts(cluster).await?;
    println!("imported {} accounts in {} s", cluster.accounts(), began.elapsed().as_secs());

    let began = Instant::now();
    data::create_rooms(cluster).await?;
    println!("filled {} rooms in {} s", cluster.rooms(), began.elapsed().as_secs());

    sleep(QUIET).await;
    cluster.kill(&NODES).await?;
    cluster.mark_filled()
}
