//! The state of the whole cluster, for the page of a node and for `/can-stop`.

use conclave_node::settings::Settings;
use serde::Serialize;

use super::Health;
use crate::admin::cluster::ClusterStatus;
use crate::admin::events::Event;
use crate::admin::standing;
use crate::http::View;

/// How many events of each node the page has. `conclave cluster events` has the others.
const EVENTS_SHOWN: usize = 30;

/// The members of `/status.json`: those of `conclave cluster status --json`, and some more.
#[derive(Serialize)]
struct Overview {
    /// The domain of the accounts.
    domain: String,
    /// The domain of the rooms.
    service_domain: String,
    /// What this node waits for before it takes clients. Null: it does not wait.
    waits: Option<String>,
    /// The newest events of all nodes, by time.
    events: Vec<Event>,
    /// Null while this node waits for a majority.
    totals: Option<Totals>,
    /// Nothing is known of the cluster while this node waits for a majority.
    #[serde(flatten)]
    status: Option<ClusterStatus>,
}

/// The size of the service. Sessions and rooms are those of the nodes that answer.
#[derive(Serialize)]
struct Totals {
    accounts: usize,
    sessions: u64,
    rooms: u64,
}

/// Looks at the cluster from this node.
pub(super) async fn of(health: &Health, settings: &Settings) -> View {
    let waits = health.waits_for();
    let (status, events, totals) = match health.standing.node() {
        Some(node) => {
            let (status, events) = standing::overview(&node, EVENTS_SHOWN).await;
            let meta = node.cluster.meta().borrow().clone();
            let figures = || status.nodes.iter().filter_map(|line| line.figures.as_ref());
            let totals = Totals {
                accounts: meta.accounts().behind(None).count(),
                sessions: figures().map(|figures| figures.sessions).sum(),
                rooms: figures().map(|figures| figures.rooms).sum(),
            };
            (Some(status), events, Some(totals))
        }
        None => (None, Vec::new(), None),
    };
    let can_stop = can_stop(status.as_ref(), waits.as_deref());
    let (domain, service_domain) = (settings.domain.to_string(), settings.service_domain.to_string());
    let json = serde_json::to_vec(&Overview { domain, service_domain, waits, events, totals, status }).unwrap_or_default();
    View { json: json.into(), can_stop }
}

/// Says the same as `conclave cluster can-stop` for this node.
fn can_stop(status: Option<&ClusterStatus>, waits: Option<&str>) -> Result<String, String> {
    let Some(status) = status else {
        return Err(format!("cannot tell whether this node can be stopped: it waits {}", waits.unwrap_or("for its shutdown")));
    };
    let node = status.told_by;
    let reasons = status.against_stopping(node);
    if reasons.is_empty() {
        return Ok(format!("node {node} can be stopped"));
    }
    Err(format!("node {node} cannot be stopped now: {}", reasons.join("; ")))
}
