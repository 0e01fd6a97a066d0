//! Calls that see the cluster.

use conclave_cluster::meta::ApiRight;

use super::{Call, Gives, Verb, Work};
use crate::admin::Ask;
use crate::api::fields::{Field, Kind, may, must};

const fn node(name: &'static str, about: &'static str) -> Field {
    must(name, Kind::Number(0, u32::MAX as u64), about, "1")
}

const fn index(name: &'static str, about: &'static str) -> Field {
    may(name, Kind::Number(0, u64::MAX), about, "")
}

pub(super) const CALLS: &[Call] = &[Call {
    id: "show_cluster",
    verb: Verb::Get,
    path: "/cluster",
    summary: "Show the status of the cluster, its nodes and its shards",
    command: "cluster status",
    right: ApiRight::Cluster,
    query: &[],
    body: &[],
    gives: Gives::Object(&[
        must("cluster", Kind::Said, "The name of the cluster", r#""conclave-3f9a""#),
        node("told_by", "The node that answered this request"),
        node("feature_level", "The cluster's feature level, which decides the record formats that nodes may write"),
        must(
            "health",
            Kind::Word(&["healthy", "degraded", "unavailable"]),
            "`degraded`: fault tolerance is reduced, or a node has raised an alarm",
            r#""healthy""#,
        ),
        must("reasons", Kind::Texts, "Why the cluster is not healthy", "[]"),
        may("warnings", Kind::Texts, "Problems that need attention but do not affect health yet", "[]"),
        may("may_stop", Kind::Numbers, "The nodes that can be stopped safely now, one at a time", "[1]"),
        index("last_backup", "When the last backup was created, in Unix seconds. Null: never"),
        must(
            "nodes",
            Kind::Lines(&[
                node("node", "The node number"),
                must("stands", Kind::Said, "`serving`, `invited`, `silent`, `draining`, `drained`, `leaving` or `down`", ""),
                must("version", Kind::Said, "The Conclave version that the node runs", ""),
                node("feature_level", "The highest feature level that the node supports"),
                node("incarnation", "The node's incarnation number, which increases with every restart"),
                must("peer", Kind::Said, "The address at which other nodes connect to it", ""),
            ]),
            "All nodes, by number",
            r#"[{"node": 1, "stands": "serving", "version": "0.1.0", "feature_level": 3, "incarnation": 1, "peer": "10.0.0.1:7400"}]"#,
        ),
        must(
            "groups",
            Kind::Lines(&[
                index("shard", "The shard number. Null: meta, the group that stores nodes and accounts"),
                index("leader", "The node that is the leader"),
                index("preferred", "The preferred leader"),
                must("voters", Kind::Numbers, "The nodes whose replicas vote", ""),
                must("learners", Kind::Numbers, "The nodes whose replicas are catching up", ""),
                index("committed", "The index of the last committed entry. Null: the leader did not respond"),
                index("applied", "The index of the last entry that the leader applied. Null: the leader did not respond"),
                must(
                    "behind",
                    Kind::Lines(&[node("node", "The node of the replica"), node("entries", "The lag, in log entries")]),
                    "Replicas that lag behind the leader",
                    "",
                ),
            ]),
            "The Raft groups: meta and the shards",
            r#"[{"shard": 0, "leader": 1, "preferred": 1, "voters": [1], "learners": [], "committed": 9, "applied": 9, "behind": []}]"#,
        ),
    ]),
    fails: &[],
    work: |_| Work::Ask(Ask::ClusterStatus),
}];
