//! The state of the whole cluster, for the page of a node and for `/can-stop`.

use serde::Serialize;

use super::{Health, Stage};
use crate::admin::cluster::ClusterStatus;
use crate::admin::events::Event;
use crate::admin::standing;
use crate::http::View;

/// How many events of each node the page has. `conclave cluster events` has the others.
const EVENTS_SHOWN: usize = 30;

/// The members of `/status.json`: those of `conclave cluster status --json`, and two more.
#[derive(Serialize)]
struct Overview {
    /// What this node waits for before it takes clients. Null: it does not wait.
    waits: Option<String>,
    /// The newest events of all nodes, by time.
    events: Vec<Event>,
    /// Nothing is known of the cluster while this node waits for a majority.
    #[serde(flatten)]
    status: Option<ClusterStatus>,
}

/// Looks at the cluster from this node.
pub(super) async fn of(health: &Health) -> View {
    let waits = match &*health.stage().borrow() {
        Stage::Opens => Some("for its data files to open".to_owned()),
        Stage::Waits(why) => Some(why.clone()),
        Stage::Serves => None,
    };
    let (status, events) = match health.standing.node() {
        Some(node) => {
            let (status, events) = standing::overview(&node, EVENTS_SHOWN).await;
            (Some(status), events)
        }
        None => (None, Vec::new()),
    };
    let can_stop = can_stop(status.as_ref(), waits.as_deref());
    let json = serde_json::to_vec(&Overview { waits, events, status }).unwrap_or_default();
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
