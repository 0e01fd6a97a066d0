//! Sites with many idle accounts and rooms on three nodes, and what failures, maintenance and fast writers cost there.

mod backup;
pub mod data;
mod import;
mod keys;
mod kills;
pub mod nodes;
mod requests;
mod returns;
mod starts;
mod status;
pub mod table;
pub mod talk;
mod upgrade;
mod verify;
mod writers;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueEnum};
use tokio::time::Instant;

use crate::Result;
use crate::cluster::Clusters;
use crate::day::Day;
use crate::report::Report;
use nodes::{NODES, SHORT_LOG, SiteCluster, filled_accounts};
use table::Table;

const DEFAULT_SIZES: [usize; 2] = [1000, 10_000];

#[derive(Args)]
pub struct Site {
    /// The number of accounts of each site, separated by commas. A site has half as many rooms [default: that of the site in
    /// --dir, or 1000,10000]
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", value_parser = clap::value_parser!(u32).range(60..))]
    accounts: Vec<u32>,
    /// The number of messages that a node misses
    #[arg(long, value_name = "NUMBER", default_value = "28000", value_parser = clap::value_parser!(u32).range(1..))]
    messages: u32,
    /// The number of members that the users of `keys` add together
    #[arg(long, value_name = "NUMBER", default_value = "320000", value_parser = clap::value_parser!(u32).range(1..=400_000))]
    members: u32,
    /// How long `writers` runs
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = clap::value_parser!(u32).range(1..))]
    write_seconds: u32,
    /// An older program. It fills the site, and `upgrade` begins with it
    #[arg(long, value_name = "PROGRAM")]
    from: Option<PathBuf>,
    /// Keep the nodes' data and logs in this directory, with a subfolder for each of several sizes. If it already has a site,
    /// measure that one [default: a temporary one]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Only these parts, separated by commas. A part runs as often as it is named [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
}

/// A part starts the nodes that it needs, and leaves them running. In this order, few nodes start between the parts.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Part {
    /// Measure nothing; for use with --dir
    Fill,
    /// A rolling upgrade under talk, with two kills. Fails if the export changes. Needs --from, and runs first and once
    Upgrade,
    /// A restart after kill -9: CPU time, time until ready, bytes read, memory, the state on disk, and the slowest /healthz
    Restart,
    /// A restart, and a return after missed messages: snapshots, CPU time, bytes written, and the slowest /healthz
    Return,
    /// A backup: CPU time and size
    Backup,
    /// Reads of OMEMO bundles, while eight users add members as fast as the default limits allow
    Keys,
    /// Memory and talk, while writers change affiliations, contacts and PEP items at full speed. Fails on any error but `wait`
    Writers,
    /// The longest delay of talk when a node is killed, beside that of an empty cluster
    Kill,
    /// A node starts with an empty directory, and replaces itself: CPU time, bytes written, and time
    LostDisk,
    /// A return by snapshots on a volume that is 65 % full. Needs a dynamically linked program
    Snapshots,
    /// `cluster verify` beside sha256sum, with memory; and the delay of talk with and without the weekly scrub
    Verify,
    /// The working day of `load day`, on fresh servers. Needs ejabberd and Prosody
    Day,
}

impl Site {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<Report> {
        if clusters.of_other(self.from.clone())?.is_none() && self.only.contains(&Part::Upgrade) {
            return Err("the part `upgrade` needs an older program; name it with --from".into());
        }

        let mut table = Table::default();
        let measured = self.measure_sizes(&clusters.program, rounds, &mut table).await;
        // An error late in a run of hours should not take the earlier figures with it.
        table.print();
        measured.and(table.verdict())?;

        if self.parts().contains(&Part::Day) {
            Day::default().measure(clusters, rounds).await?;
        }
        Ok(table.into_report())
    }

    async fn measure_sizes(&self, program: &Path, rounds: usize, table: &mut Table) -> Result<()> {
        if self.only == [Part::Day] {
            return Ok(());
        }

        let kills = self.parts().iter().filter(|part| **part == Part::Kill).count();
        if kills > 0 {
            table.begin_column(0);
            kills::measure_empty(program, kills * rounds, table).await?;
        }

        for accounts in self.sizes()? {
            table.begin_column(accounts);
            let temporary = tempfile::tempdir()?;
            let dir = self.dir_of(accounts)?.unwrap_or_else(|| temporary.path().to_owned());
            let mut cluster = SiteCluster::open(self.from.as_deref().unwrap_or(program), &dir, accounts)?;

            let measured = self.measure_site(&mut cluster, program, rounds, table).await;
            cluster.kill(&NODES).await?;
            measured?;
        }
        Ok(())
    }

    async fn measure_site(&self, cluster: &mut SiteCluster, program: &Path, rounds: usize, table: &mut Table) -> Result<()> {
        if !cluster.is_filled() {
            fill(cluster).await?;
        }
        if self.from.is_some() && self.parts().contains(&Part::Upgrade) {
            upgrade::measure(cluster, program, table).await?;
        }

        cluster.install(program);
        for part in self.parts().iter().flat_map(|part| std::iter::repeat_n(part, rounds)) {
            match part {
                Part::Fill | Part::Upgrade | Part::Day => {}
                Part::Restart => starts::restart(cluster, table).await?,
                Part::Return => returns::by_log(cluster, self.messages as usize, table).await?,
                Part::Backup => backup::measure(cluster, table).await?,
                Part::Keys => keys::measure(cluster, self.members as usize, table).await?,
                Part::Writers => writers::measure(cluster, Duration::from_secs(self.write_seconds.into()), table).await?,
                Part::Verify => verify::measure(cluster, table).await?,
                Part::Kill => kills::measure(cluster, table).await?,
                Part::LostDisk => returns::without_disk(cluster, table).await?,
                Part::Snapshots => returns::by_snapshots(cluster, self.messages as usize, table).await?,
            }
        }
        Ok(())
    }

    fn parts(&self) -> &[Part] {
        if self.only.is_empty() { Part::value_variants() } else { &self.only }
    }

    fn sizes(&self) -> Result<Vec<usize>> {
        if !self.accounts.is_empty() {
            return Ok(self.accounts.iter().map(|accounts| *accounts as usize).collect());
        }
        let filled = self.dir.as_deref().map(filled_accounts).transpose()?.flatten();
        Ok(filled.map_or(DEFAULT_SIZES.to_vec(), |accounts| vec![accounts]))
    }

    /// A filled site is found again, whether it was filled alone or as one of several.
    fn dir_of(&self, accounts: usize) -> Result<Option<PathBuf>> {
        let Some(dir) = &self.dir else { return Ok(None) };
        let subfolder = dir.join(accounts.to_string());
        let is_alone = self.accounts.len() == 1 && !subfolder.exists();
        Ok(Some(if is_alone || filled_accounts(dir)? == Some(accounts) { dir.clone() } else { subfolder }))
    }
}

async fn fill(cluster: &mut SiteCluster) -> Result<()> {
    // The log of a site that has grown over years does not hold all its data.
    cluster.ensure_running(&NODES, SHORT_LOG).await?;
    let nodes = cluster.processes(&NODES);

    let began = Instant::now();
    let cpu_before = nodes.seconds()?;
    import::accounts(cluster).await?;
    let import_cpu = nodes.seconds()? - cpu_before;
    println!("imported {} accounts in {} s, with {import_cpu:.1} s of CPU", cluster.accounts(), began.elapsed().as_secs());

    let began = Instant::now();
    data::create_rooms(cluster).await?;
    let rooms_cpu = nodes.seconds()? - cpu_before - import_cpu;
    println!("filled {} rooms in {} s, with {rooms_cpu:.1} s of CPU", cluster.rooms(), began.elapsed().as_secs());

    status::await_checkpoints(cluster).await?;
    cluster.kill(&NODES).await?;
    cluster.mark_filled()
}
