//! The metrics of what the cluster survives. A scrape asks no other node, so they go by the voters that meta has recorded, and by
//! this node's own connections.

use conclave_meta::survival::{FailureDomains, Votes, nodes_survived};
use conclave_meta::{Location, Meta};
use conclave_node::membership::Cluster;
use conclave_node::telemetry::metrics::Metrics;
use conclave_raft::{NodeId, PeerState};

pub(super) fn register(metrics: &Metrics, cluster: &Cluster) {
    let register = |name, help, sample: fn(&Cluster, &Meta) -> Option<u64>| {
        let cluster = cluster.clone();
        metrics.register_count(name, help, move || {
            let meta = cluster.meta().borrow().clone();
            sample(&cluster, &meta)
        });
    };

    register("survives_nodes", "How many more nodes may fail at once without stopping a shard or meta", |cluster, meta| {
        Some(nodes_survived(&votes(cluster, meta)) as u64)
    });
    register(
        "survives_zone",
        "1 if any one zone may fail now, else 0; absent unless the nodes name several zones",
        |cluster, meta| {
            let zones = domains(meta, |location| &location.zone);
            (zones.named.len() > 1).then(|| zones.any_may_fail(&votes(cluster, meta)).into())
        },
    );
    register(
        "survives_machine",
        "1 if any one machine may fail now, else 0; absent without the setting machine",
        |cluster, meta| {
            let machines = domains(meta, |location| &location.machine);
            (!machines.named.is_empty()).then(|| machines.any_may_fail(&votes(cluster, meta)).into())
        },
    );
    register("replicas_wanted", "How many replicas each shard is to have, given enough nodes", |_, meta| {
        Some(meta.topology().shard_replicas() as u64)
    });
    register("moves_pending", "Shards whose replicas are moving, or wait for a move", |_, meta| {
        Some(meta.topology().shards_to_move().len() as u64)
    });
}

fn domains(meta: &Meta, name: fn(&Location) -> &Option<String>) -> FailureDomains {
    let joined = meta.topology().nodes().iter().filter(|(_, entry)| entry.incarnation != 0);
    FailureDomains::of(joined.map(|(node, entry)| (*node, name(&entry.location).clone())))
}

fn votes(cluster: &Cluster, meta: &Meta) -> Vec<Votes> {
    let peers = cluster.raft().peers();
    let gray = cluster.score_verdict().gray_nodes(cluster.me().borrow().node);
    let is_sound = |node: &u32| {
        let is_cut_off = peers.iter().any(|peer| peer.node == NodeId((*node).into()) && peer.state != PeerState::Connected);
        meta.topology().nodes().get(node).is_some_and(|entry| entry.runs()) && !is_cut_off && !gray.contains(node)
    };

    let of_meta = cluster.meta_group().status().voters.into_iter();
    let of_meta: Vec<u32> = of_meta.filter_map(|node| node.0.try_into().ok()).collect();
    let of_shards = (0..meta.topology().shards())
        .map(|shard| meta.topology().placement(shard).map(|at| at.voters.clone()).unwrap_or_default());

    let groups = of_shards.chain([of_meta]);
    groups.map(|voters| Votes { voters: voters.len(), sound: voters.into_iter().filter(is_sound).collect() }).collect()
}
