//! What a backup of a site costs.

use std::fs;

use tokio::time::Instant;

use super::nodes::{NODES, SiteCluster};
use super::table::{Figure, Table};
use crate::Result;

pub async fn measure(cluster: &mut SiteCluster, table: &mut Table) -> Result<()> {
    cluster.ensure_running(&NODES, &[]).await?;
    let folder = tempfile::tempdir_in(&cluster.dir)?;
    let file = folder.path().join("site.backup");
    let nodes = cluster.processes(&NODES);

    let cpu_before = nodes.seconds()?;
    let began = Instant::now();
    cluster.ask(1, &["backup", "create", &file.to_string_lossy()]).await?;

    table.add("backup: CPU of all nodes", Figure::seconds(nodes.seconds()? - cpu_before));
    table.add("backup: time", Figure::time(began.elapsed()));
    table.add("backup: size", Figure::bytes(fs::metadata(file)?.len()));
    Ok(())
}
