//! A node's metrics and health checks, for monitoring.

pub(super) mod admission;
mod adoption;
mod catch_up;
mod certificate;
mod overview;
mod readiness;
mod survival;

use std::sync::Arc;

use conclave_meta::NodeEntry;
use conclave_node::membership::Cluster;
use conclave_node::shards::shard_task::{ReplicaFigures, Replicas};
use conclave_node::telemetry::metrics::{Metrics, ShardFigures};

pub use readiness::{Health, StartStage};

/// Registers callbacks that sample the statistics of the shards and the Raft log at each metrics scrape.
pub fn count(metrics: &Metrics, cluster: &Cluster, replicas: &Arc<Replicas>) {
    let homes = replicas.clone();
    let help = "Age of the oldest stanza between accounts that a home on this node has not yet passed to the receiver's shard";
    metrics.register_seconds("outbox_age", help, move || {
        Some(homes.figures().values().filter(|of| of.serves).map(|of| of.outbox_seconds).max().unwrap_or(0))
    });

    let (of_shards, replicas) = (cluster.clone(), replicas.clone());
    metrics.register_shards(Box::new(move || {
        let (figures, shards) = (replicas.figures(), of_shards.meta().borrow().topology().shards());
        let shards = (0..shards).map(|shard| shard_figures(&of_shards, shard, figures.get(&shard)));
        std::iter::once(meta_figures(&of_shards)).chain(shards).collect()
    }));
    metrics.register_cluster(cluster.meta().borrow().topology().cluster());

    let meta = cluster.meta();
    let help = "Time of the cluster's last backup, in seconds since the Unix epoch; 0 if it never had one";
    metrics
        .register_seconds("backup_timestamp", help, move || Some(meta.borrow().topology().last_backup().unwrap_or_default().0));

    let meta = cluster.meta();
    metrics.register_count("accounts", "Accounts of the cluster", move || Some(meta.borrow().accounts().count() as u64));

    let meta = cluster.meta();
    let help = "Deleted accounts that wait in the trash";
    metrics.register_count("trashed_accounts", help, move || Some(meta.borrow().accounts().trashed_count() as u64));

    let meta = cluster.meta();
    let help = "The feature level of the cluster";
    metrics.register_count("feature_level", help, move || Some(meta.borrow().topology().feature_level().into()));

    let meta = cluster.meta();
    let help = "The feature level to which `conclave cluster upgrade` would raise the cluster";
    metrics.register_count("feature_level_possible", help, move || {
        meta.borrow().topology().nodes().values().map(NodeEntry::speaks).filter(|level| *level != 0).min().map(u64::from)
    });

    let scored = cluster.clone();
    let help = "Peers to which this node has a steady link; 0 while its disk stalls";
    metrics.register_count("score", help, move || scored.score_verdict().score.map(u64::from));

    let scored = cluster.clone();
    let help = "Peers that get no homes from this node, because they have flapped or had a low score";
    metrics.register_count("peers_held_down", help, move || Some(scored.score_verdict().held_down.len() as u64));

    survival::register(metrics, cluster);
    let raft = cluster.raft().clone();
    metrics.register_log(Box::new(move || raft.log_stats()));
}

/// The statistics of the meta group. Meta has no home, so `is_home` means that this node is meta's leader.
fn meta_figures(cluster: &Cluster) -> ShardFigures {
    let group = cluster.meta_group();
    let status = group.status();
    ShardFigures {
        shard: None,
        leader: status.leader.and_then(|leader| u32::try_from(leader.0).ok()),
        is_home: group.leads(),
        applied: status.applied,
        committed: status.committed,
        ..ShardFigures::default()
    }
}

fn shard_figures(cluster: &Cluster, shard: u16, figures: Option<&ReplicaFigures>) -> ShardFigures {
    let status = cluster.group(shard).map(|group| group.status());
    ShardFigures {
        shard: Some(shard),
        leader: status.as_ref().and_then(|status| u32::try_from(status.leader?.0).ok()),
        is_home: figures.is_some_and(|figures| figures.serves) && cluster.group(shard).is_some_and(|group| group.leads()),
        epoch: figures.map(|figures| figures.epoch).filter(|epoch| *epoch != 0),
        applied: figures.map(|figures| figures.applied),
        committed: status.and_then(|status| status.committed),
        rooms: figures.map_or(0, |figures| figures.rooms as u64),
        occupants: figures.map_or(0, |figures| figures.occupants as u64),
        trashed: figures.map_or(0, |figures| figures.trashed as u64),
    }
}
