//! `conclave cluster status` for a node that has not yet registered with meta.

use conclave_daemon::admin::cluster::ClusterHealth;
use conclave_daemon::admin::startup::Starting;
use conclave_daemon::terminal;
use serde_json::{Value, json};

use super::table::{aligned, wrapped};

const ADVICE: &str = "if the other nodes are down, start them. If their disks are lost, stop this node, and recover its data with \
                      `conclave backup salvage`";

pub(super) fn table(starting: &Starting) -> String {
    let mut text = "unavailable: this node is running, but does not serve yet\n".to_owned();
    text += &(wrapped(&format!("it waits {}", starting.waits)) + "\n");
    let Some(identity) = &starting.identity else { return text + "this node has not joined a cluster yet\n" };
    let name = terminal::line(&format!("this is node {} of cluster {}", identity.node, identity.cluster));
    if identity.peers.is_empty() {
        return text + &name;
    }
    let rows = identity.peers.iter().map(|(node, address)| [node.clone(), address.clone()]);
    format!("{text}{}\n{name}\n{}", wrapped(ADVICE), aligned(["NODE", "LAST KNOWN ADDRESS"], rows))
}

/// The status of a starting node as JSON. It has a subset of the fields of a full status. The extra field `waits` says what the
/// node is waiting for.
pub(super) fn object(starting: &Starting) -> Value {
    let identity = starting.identity.as_ref();
    json!({
        "health": ClusterHealth::Unavailable,
        "reasons": [starting.to_string()],
        "waits": starting.waits,
        "cluster": identity.map(|identity| &identity.cluster),
        "told_by": identity.map(|identity| identity.node),
        "peers": identity.map(|identity| &identity.peers),
    })
}
