//! The state of the whole cluster, for a node's status page and for `/can-stop`.

use conclave_config::Settings;
use serde::Serialize;

use super::Health;
use crate::admin::cluster::ClusterStatus;
use crate::admin::events::NodeEvent;
use crate::admin::node_states;
use crate::http::BoardSnapshot;

/// How many events of each node the status page shows. `conclave cluster events` shows more.
const EVENTS_SHOWN: usize = 30;

/// The body of `/status.json`: the fields of `conclave cluster status --json`, plus the fields below.
#[derive(Serialize)]
struct Overview {
    /// The domain of the accounts.
    domain: String,
    /// The domain of the MUC service.
    service_domain: String,
    /// What this node waits for before it accepts clients; null if it does not wait.
    waits: Option<String>,
    /// The recent cluster events of all nodes, sorted by time.
    events: Vec<NodeEvent>,
    /// The counts of accounts, sessions and rooms; `None` while this node waits for a majority of the cluster.
    totals: Option<Totals>,
    /// The cluster status; `None` while this node waits for a majority of the cluster.
    #[serde(flatten)]
    status: Option<ClusterStatus>,
}

/// Cluster-wide counts. `sessions` and `rooms` cover only the nodes that answered the status query.
#[derive(Serialize)]
struct Totals {
    accounts: usize,
    sessions: u64,
    rooms: u64,
}

/// Collects the cluster's state, as this node sees it.
pub(super) async fn of(health: &Health, settings: &Settings) -> BoardSnapshot {
    let waits = health.waits_for();
    let (status, events, totals) = match health.standing.node() {
        Some(node) => {
            let (status, events) = node_states::overview(&node, EVENTS_SHOWN).await;
            let meta = node.cluster.meta().borrow().clone();
            let figures = || status.nodes.iter().filter_map(|line| line.figures.as_ref());
            let totals = Totals {
                accounts: meta.accounts().after(None).count(),
                sessions: figures().map(|figures| figures.sessions).sum(),
                rooms: figures().map(|figures| figures.rooms).sum(),
            };
            (Some(status), events, Some(totals))
        }
        None => (None, Vec::new(), None),
    };
    let can_stop = can_stop(health, status.as_ref(), waits.as_deref()).await;
    let (domain, service_domain) = (settings.domain.to_string(), settings.service_domain.to_string());
    let json = serde_json::to_vec(&Overview { domain, service_domain, waits, events, totals, status }).unwrap_or_default();
    BoardSnapshot { json: json.into(), can_stop }
}

/// Checks whether this node can be stopped safely, like `conclave cluster can-stop`. `Ok` means yes. Both `Ok` and `Err` hold a
/// message for the operator.
async fn can_stop(health: &Health, status: Option<&ClusterStatus>, waits: Option<&str>) -> Result<String, String> {
    let (Some(status), Some(local)) = (status, health.standing.node()) else {
        return Err(format!("cannot tell whether this node can be stopped: it waits {}", waits.unwrap_or("for its shutdown")));
    };
    let node = status.told_by;
    let reasons = status.against_stopping_after_trial(&local, node).await;
    if reasons.is_empty() {
        return Ok(format!("node {node} can be stopped"));
    }
    Err(format!("node {node} cannot be stopped now: {}", reasons.join("; ")))
}
