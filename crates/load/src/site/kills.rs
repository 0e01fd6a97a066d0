//! How long talk pauses when a node is killed.

use std::path::Path;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::import;
use super::nodes::{ABSENT, NODES, SiteCluster};
use super::status::ensure_balanced;
use super::table::{Figure, Table};
use super::talk::{SPEAKER, Talk};
use crate::Result;

/// The time between two messages of a room. The measured delay can be too short by this much.
const EVERY: Duration = Duration::from_millis(40);

const BEFORE: Duration = Duration::from_secs(1);
/// Long enough for meta to declare the node dead, which gives each home work.
const AFTER: Duration = Duration::from_secs(4);

/// A virtual machine may stall its disk 2 s after the kill, while it returns the freed memory to its host. The messages of this
/// first period show the failover without that stall.
const FAILOVER: Duration = Duration::from_millis(1900);

pub async fn measure(cluster: &mut SiteCluster, table: &mut Table) -> Result<()> {
    ensure_balanced(cluster).await?;
    let talk = Talk::in_each_shard(cluster, EVERY).await?;
    sleep(BEFORE).await;

    // Linux frees a process's memory before it closes its sockets, and the peers notice nothing until then.
    let killed = Instant::now();
    cluster.kill(&[ABSENT]).await?;
    table.add("kill: time until the process is gone", Figure::delay(killed.elapsed()));

    sleep(AFTER).await;
    let outcome = talk.end().await?;
    let failover = outcome.longest_delay_before(killed + FAILOVER);
    table.add(&format!("kill: longest delay in the first {FAILOVER:?}"), Figure::delay(failover));
    table.add_timeline(outcome.samples_around(killed));
    outcome.report("kill", table);
    Ok(())
}

/// The same on a cluster that has only the speaker's account.
pub async fn measure_empty(program: &Path, rounds: usize, table: &mut Table) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut cluster = SiteCluster::open(program, dir.path(), 0)?;
    cluster.ensure_running(&NODES, &[]).await?;
    import::empty_accounts(&cluster, SPEAKER..SPEAKER + 1).await?;

    for _ in 0..rounds {
        measure(&mut cluster, table).await?;
    }
    cluster.kill(&NODES).await
}
