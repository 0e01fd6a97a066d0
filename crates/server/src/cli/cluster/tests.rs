mod waiting;

use std::path::Path;
use std::sync::{Arc, Mutex};

use clap::Parser;
use conclave_daemon::admin::Target;
use conclave_daemon::admin::cluster::{ClusterStatus, Membership, NodeFigures, NodeRow, NodeStands, RaftGroupRow, Upgraded};
use conclave_daemon::admin::events::NodeEvent;
use expect_test::expect;

use super::*;
use crate::cli::args::ConclaveArgs;
use crate::cli::program;
use crate::fixtures::{self, StatusExt, lone_node};
use crate::scripted_node;

/// A cluster that records its requests. Before the third upgrade the last node gets the new version.
#[derive(Default)]
struct Asked(Mutex<Vec<String>>);

impl Target for Asked {
    fn node(&self) -> &conclave_node::Node {
        unreachable!("only membership requests are sent")
    }

    fn has_audit_trail(&self) -> bool {
        false
    }

    fn membership(&self) -> &dyn Membership {
        self
    }
}

#[tonic::async_trait]
impl Membership for Asked {
    async fn status(&self) -> Result<ClusterStatus, String> {
        Ok(three())
    }

    async fn invite(&self, peer: String) -> Result<String, String> {
        self.0.lock().unwrap().push(format!("invite {peer}"));
        Ok("TOKEN".to_owned())
    }

    async fn drain(&self, node: u32) -> Result<(), String> {
        self.0.lock().unwrap().push(format!("drain {node}"));
        Ok(())
    }

    async fn upgrade(&self) -> Result<Upgraded, String> {
        let mut asked = self.0.lock().unwrap();
        asked.push("upgrade".to_owned());
        match asked.iter().filter(|what| *what == "upgrade").count() {
            1 => Ok(Upgraded { from: 1, to: 1, notes: Vec::new() }),
            2 => Err("node 3 does not speak feature level 2".to_owned()),
            _ => Ok(Upgraded { from: 1, to: 2, notes: Vec::new() }),
        }
    }
}

/// When the status is told, in seconds since 1970.
const NOW: u64 = 1_793_239_200;

fn three() -> ClusterStatus {
    let node = |node: u32, stands: NodeStands, incarnation| {
        let version = if incarnation == 0 { "" } else { "0.1.0" }.to_owned();
        let feature_level = if incarnation == 0 { 0 } else { 1 };
        let figures = (stands == NodeStands::Serving).then_some(NodeFigures {
            began_ms: (NOW - 300_000) * 1000,
            sessions: 1204,
            rooms: 311,
            disk_free: Some(41_000_000_000),
            disk_size: Some(50_000_000_000),
            certificate_end: Some(NOW + 80 * 24 * 3600),
            ..NodeFigures::default()
        });
        NodeRow { version, feature_level, incarnation, figures, ..fixtures::node(node, stands) }
    };
    let group = |shard, leader, behind: &[(u32, u64)]| fixtures::group(shard, leader, &[1, 2, 3], behind);
    let mut groups = vec![group(None, Some(1), &[])];
    groups.extend((0..5).map(|shard| group(Some(shard), Some(1 + u32::from(shard) % 2), &[])));
    groups.push(RaftGroupRow { committed: None, applied: None, ..group(Some(5), None, &[]) });
    groups.push(group(Some(6), Some(2), &[(3, 12)]));
    groups.push(RaftGroupRow { learners: vec![4], ..group(Some(7), Some(2), &[]) });
    let nodes =
        [(1, NodeStands::Serving, 4), (2, NodeStands::Draining, 1), (3, NodeStands::Down, 12), (4, NodeStands::Invited, 0)];
    let nodes = nodes.map(|(number, stands, life)| node(number, stands, life)).to_vec();
    let mut status = ClusterStatus::new("c0ffee".to_owned(), 1, 1, nodes, groups);
    status.look_ahead(NOW, Some(NOW - 27 * 3600));
    let text = "shards 0, 2, 4 moved to node 1; node 3 crashed; unavailable for 0.2 s".to_owned();
    let event = "failover".to_owned();
    status.failovers = vec![NodeEvent { time_ms: (NOW - 60) * 1000, node: 1, event, about: Some(3), life: None, text }];
    status
}

fn typed(words: &str, dir: &Path) -> String {
    program::typed("cluster", words, dir)
}

#[test]
fn a_cluster_is_seen_at_a_glance() {
    expect![[r#"
        unavailable: some rooms or accounts are not served
          shard 5 has no reachable leader; check that a majority of the replicas is running
          node 3 is down: restart it
          the missing nodes cannot be removed, because their shards have lost quorum. Restart them. If their disks are lost,
            recover the data of the other nodes with `conclave backup salvage`
        cluster c0ffee, 8 shards, feature level 1
        reported by node 1 at 2026-10-29 02:00:00 UTC; last backup: 2026-10-27 23:00:00 UTC
        data last verified: not yet
        survives no failure, because node 3 is down
        no node can be stopped safely now; `conclave cluster can-stop NODE` shows why

        warnings:
          the last backup is 27 hours old; check that the backup job still runs

        NODE  STATE     VERSION  UP        CLIENTS  ROOMS  DISK FREE     CERTIFICATE    LEADS
        1     serving   0.1.0    3 d 11 h  1204     311    41 GB (82 %)  to 2027-01-17  meta, 3 shards
        2     draining  0.1.0    unknown   -        -      -             -              4 shards
        3     DOWN      0.1.0    -         -        -      -             -              -
        4     invited   -        -         -        -      -             -              -

        NODE  CLIENTS AT     OTHER NODES AT
        1     10.0.0.1:5222  10.0.0.1:7400
        2     10.0.0.2:5222  10.0.0.2:7400
        3     10.0.0.3:5222  10.0.0.3:7400
        4     10.0.0.4:5222  10.0.0.4:7400

        SHARDS   LEADER  REPLICAS   BEHIND
        meta     1       1 2 3      node 3 is unreachable
        0, 2, 4  1       1 2 3      node 3 is unreachable
        1, 3, 6  2       1 2 3      node 3 is unreachable
        5        NONE    1 2 3      unknown
        7        2       1 2 3 (4)  node 3 is unreachable

        recent failovers (`conclave cluster events` shows more):
          2026-10-29 01:59:00 UTC  shards 0, 2, 4 moved to node 1; node 3 crashed; unavailable for 0.2 s
    "#]]
    .assert_eq(&table::of(&three()));
    let alone = NodeRow { feature_level: 2, ..fixtures::node(1, NodeStands::Serving) };
    let group = |shard| fixtures::group(shard, Some(1), &[1], &[]);
    let groups = [None].into_iter().chain((0..16).map(Some)).map(group).collect();
    expect![[r#"
        healthy
        cluster c0ffee, 16 shards, feature level 1
        reported by node 1 at 2026-10-29 02:00:00 UTC; last backup: none
        data last verified: not yet
        survives no failure, because the cluster has only one node

        warnings:
          the cluster has no backup; run `conclave backup create FILE`, and set up a daily job
          all nodes support feature level 2; enable it with `conclave cluster upgrade` (this cannot be undone)

        NODE  STATE    VERSION  UP       CLIENTS  ROOMS  DISK FREE  CERTIFICATE  LEADS
        1     serving  0.1.0    unknown  -        -      -          -            meta, 16 shards

        NODE  CLIENTS AT     OTHER NODES AT
        1     10.0.0.1:5222  10.0.0.1:7400

        SHARDS  LEADER  REPLICAS  BEHIND
        meta    1       1         none
        0-15    1       1         none
    "#]]
    .assert_eq(&{
        let mut status = ClusterStatus::new("c0ffee".to_owned(), 1, 1, vec![alone], groups);
        status.look_ahead(NOW, None);
        table::of(&status)
    });
    assert!(table::of(&three()).lines().all(|line| line.len() <= 120));
}

#[test]
fn a_running_node_is_asked() {
    let dir = tempfile::tempdir().unwrap();
    let mut said = typed("status --dir DIR", dir.path());
    let asked = Arc::new(Asked::default());
    let node = asked.clone();
    scripted_node::serve(dir.path(), move |ask| {
        let node = node.clone();
        Box::pin(async move { ask.answer(node.as_ref()).await })
    });
    for words in ["invite 10.0.0.4:7400", "drain 2", "upgrade", "upgrade", "upgrade"] {
        said += &typed(&format!("{words} --dir DIR"), dir.path());
    }
    // The exit status tells the same, for scripts.
    let fails = "not done: some rooms or accounts are unavailable; see the status for the reasons\n";
    assert_eq!(typed("status --dir DIR", dir.path()), table::of(&three()) + fails);
    let json = typed("status --json --dir DIR", dir.path());
    assert_eq!(serde_json::from_str::<ClusterStatus>(json.strip_suffix(fails).unwrap()).unwrap(), three());
    expect![[r#"
        not done: no node is running here: nothing is listening on DIR/admin.sock. Start one with `conclave serve`, or pass the data directory of a running node with --dir
        TOKEN
        node 2 is draining; it is done when `conclave cluster status` shows `drained`
        the feature level is already 1, and no node supports a higher one
        not done: node 3 does not speak feature level 2
        the feature level is 2 now; it was 1
    "#]].assert_eq(&said);
    assert_eq!(*asked.0.lock().unwrap(), ["invite 10.0.0.4:7400", "drain 2", "upgrade", "upgrade", "upgrade"]);
}

#[test]
fn a_directory_becomes_one_node_and_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let nowhere = typed("init --peer nowhere --dir DIR", dir.path());
    assert!(nowhere.contains("not done: \"nowhere\" is not a valid peer address"), "{nowhere}");
    let said = typed("init --shards 4 --peer 10.0.0.1:7400 --dir DIR", dir.path());
    assert!(said.contains("the first node of a new cluster"), "{said}");
    let again = typed("init --dir DIR", dir.path());
    assert!(again.contains("not done: DIR already belongs to a node"), "{again}");
    let no_token = typed("join hello --dir DIR", dir.path());
    assert!(no_token.contains("not done: invalid join token"), "{no_token}");
}

#[test]
fn a_token_comes_from_the_command_line_or_a_file() {
    for words in ["join", "join TOKEN --token-file F", "init --shards 0", "drain x", "invite", "upgrade 2"] {
        let arguments = ["conclave", "cluster"].into_iter().chain(words.split(' '));
        assert!(ConclaveArgs::try_parse_from(arguments).is_err(), "{words}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_the_messages_about_damage_name_exists() {
    let (dir, running) = lone_node().await;
    let path = dir.path().to_owned();
    let refused = tokio::task::spawn_blocking(move || typed("accept-loss --dir DIR", &path)).await.unwrap();
    assert!(refused.contains("another process uses this directory; stop the node"), "{refused}");
    running.stop().await;
    let path = dir.path().to_owned();
    let said = tokio::task::spawn_blocking(move || typed("accept-loss --dir DIR", &path)).await.unwrap();
    assert_eq!(said, "No corruption found; nothing was changed.\n");
}

#[test]
fn the_status_shows_each_move_with_its_progress_and_its_obstacle() {
    use conclave_meta::{MoveReason, MoveStage, Obstacle};

    let status = three().with_move(MoveReason::Leaving, MoveStage::Begun);
    let text = table::of(&status.with_move(MoveReason::Evening, MoveStage::Blocked(Obstacle::NoSpace)));
    expect![[r#"
        MOVING SHARDS  FROM  TO  STAGE    COPIED          REASON
        0              3     4   begun    60 MB of 80 MB  a node is being removed
        0              3     4   blocked  60 MB of 80 MB  uneven shares
          shard 0: the nodes that could take them lack the disk space; enlarge their volumes, or add a node"#]]
    .assert_eq(text.split("\n\n").find(|part| part.starts_with("MOVING")).unwrap());
}

#[test]
fn the_data_is_as_verified_as_its_oldest_running_replica() {
    use conclave_node::shards::inventory::{NodeInventory, ReplicaInventory};

    let ago = |days: u64| NOW - days * 24 * 3600;
    for (days, oldest, warns) in [
        ([Some(1), Some(6)], Some(6), false),
        ([Some(1), None], Some(1), false),
        ([Some(30), None], Some(30), true),
        ([None, None], None, false),
    ] {
        let mut status = three();
        for (line, days) in status.nodes.iter_mut().zip(days) {
            let verified_at_ms = days.map(|days| ago(days) * 1000);
            let shards = status.groups.iter().filter_map(|group| group.shard);
            let replicas = shards.map(|shard| ReplicaInventory { shard: shard.into(), verified_at_ms, ..Default::default() });
            line.inventory = Some(NodeInventory { replicas: replicas.collect(), ..Default::default() });
        }

        status.look_ahead(NOW, None);
        assert_eq!(status.last_verified, oldest.map(ago), "{days:?}");
        assert_eq!(status.warnings.iter().any(|warning| warning.contains("cluster verify")), warns, "{days:?}");

        status.nodes.iter_mut().flat_map(|line| &mut line.inventory).for_each(|inventory| inventory.replicas.truncate(1));
        status.look_ahead(NOW, None);
        assert_eq!(status.last_verified, None, "only one shard is verified");
    }
}
