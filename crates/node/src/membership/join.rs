//! How nodes with empty data directories form one cluster, and how later nodes join it. The rules are in
//! `conclave_meta::Forming`.
//!
//! Each node with a `cluster_secret_file` listens on a separate join port ([`door`]). The peer port cannot be used, because it
//! requires a certificate, which a node gets only once it is in a cluster.

mod discovery;
mod door;
mod handshake;
mod rediscovery;
mod secret;
#[cfg(test)]
mod tests;
mod twins;

use std::collections::BTreeMap;

use conclave_meta::Newcomer;

pub(super) use discovery::seek;
pub(super) use door::Door;
pub use secret::{SecretError, check_secret};

use super::ClusterSettings;
use crate::seed;

#[allow(missing_docs, clippy::all)]
mod wire {
    include!(concat!(env!("OUT_DIR"), "/conclave.entering.v1.rs"));
}

/// Describes this node to other nodes while it is not in a cluster yet.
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

/// The time at which each node was first seen down, keyed by node number and incarnation. After a node has been down for
/// `succeed_after`, a new node with its address may replace it.
type Absences = BTreeMap<(u32, u32), tokio::time::Instant>;
