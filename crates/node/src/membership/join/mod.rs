//! How nodes with empty directories form one cluster, and how later ones enter it. The rules are in `conclave_cluster::meta::Forming`.
//!
//! Each node with a `cluster_secret_file` listens on a port of its own for that ([`door`]). It has to answer before the node has an
//! identity, so it cannot be the port of the other nodes, whose certificates prove who they are.

mod door;
mod greeting;
mod locating;
mod secret;
mod seeking;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use conclave_cluster::meta::Newcomer;

pub(super) use door::Door;
pub use secret::SecretError;
pub(super) use seeking::seek;

use super::ClusterSettings;
use crate::seed;

/// The generated messages.
#[allow(missing_docs, clippy::all)]
mod wire {
    include!(concat!(env!("OUT_DIR"), "/conclave.entering.v1.rs"));
}

/// This node, as it shows itself to others before it has a cluster.
pub(super) fn newcomer(settings: &ClusterSettings) -> Newcomer {
    let said = |key: &str| settings.service.get(key).cloned().unwrap_or_default();
    Newcomer {
        id: seed::fresh()[..16].to_vec(),
        peer: settings.peer_advertise.clone().unwrap_or_default(),
        seeds: settings.entering.as_ref().map(|entering| entering.seeds.clone()).unwrap_or_default(),
        domain: said("domain"),
        service_domain: said("service_domain"),
    }
}

fn to_wire(new: &Newcomer) -> wire::Newcomer {
    let Newcomer { id, peer, seeds, domain, service_domain } = new.clone();
    wire::Newcomer { id, peer, seeds, domain, service_domain }
}

fn from_wire(new: wire::Newcomer) -> Newcomer {
    let wire::Newcomer { id, peer, seeds, domain, service_domain } = new;
    Newcomer { id, peer, seeds, domain, service_domain }
}

/// Since when each node that is to be succeeded has been seen not to run, by its number and incarnation.
type Absences = BTreeMap<(u32, u32), tokio::time::Instant>;
