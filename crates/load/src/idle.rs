//! The memory that an idle session costs.

use tokio::time::sleep;

use crate::Result;
use crate::client::LoadClient;
use crate::cluster::{Clusters, QUIET};

/// Enough sessions to average out the growth of the state store, which comes in steps of megabytes.
const SESSIONS: usize = 15_000;

/// Warm-up sessions, which are not measured. They pay the one-time costs, such as the first checkpoints.
const EARLIER: usize = 2000;

/// All sessions are on the first node. On three nodes the figure includes the replicas of their accounts, and their standby.
pub async fn measure(clusters: &Clusters, resumable: bool) -> Result<()> {
    for nodes in [1, 3] {
        let cluster = clusters.start(nodes).await?;
        let (mut clients, mut before) = (Vec::new(), 0);
        for number in 1..=EARLIER + SESSIONS {
            let mut client = LoadClient::bind(cluster.nodes[0].c2s, number).await?;
            if resumable {
                client.enable().await?;
            }
            clients.push(client);
            if number == EARLIER {
                sleep(QUIET).await;
                before = cluster.processes().resident()?;
            }
        }
        sleep(QUIET).await;
        let after = cluster.processes().resident()?;
        let per_session = (after as f64 - before as f64) / SESSIONS as f64;
        println!(
            "idle, nodes: {nodes}: {SESSIONS} sessions: {after} KiB resident, {before} before: {per_session:.1} KiB a session"
        );
        cluster.end().await?;
    }
    Ok(())
}
