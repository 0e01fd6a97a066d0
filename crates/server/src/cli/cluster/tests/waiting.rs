//! The commands that wait, against a node whose cluster follows a script.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::fixtures::{self, StatusExt};
use NodeStands::{Down, Drained, Serving};
use conclave_daemon::admin::operations::cluster::{DrainNode, GetClusterStatus, PlanRemoval};
use conclave_daemon::admin::operations::removal::{LastCopies, RemovalPlan};
use conclave_daemon::admin::safe_stop::{CanStop, DrainWhenSafe, Drains, StopVerdict};
use conclave_daemon::admin::{Accepted, AdminRequest, SocketRequest};
use conclave_node::shards::inventory::Gaps;
use conclave_node::telemetry::alarms::Alarm;

use super::*;

const GAP: Option<Gaps> = Some(Gaps { archive_missing: true, archive_lost: false, files_missing: 0, bytes: 80_000_000 });

/// Every drain is over at once. `script` gets whether a drain was asked for, and how many statuses were since.
fn scripted_cluster(script: impl Fn(bool, usize) -> ClusterStatus + Send + 'static) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let (drained, looks) = (AtomicBool::new(false), Mutex::new(0..));
    scripted_node::serve(dir.path(), move |ask| {
        let answer = match ask {
            AdminRequest::GetClusterStatus(_) if drained.load(Ordering::Relaxed) => {
                GetClusterStatus::encode_output(script(true, looks.lock().unwrap().next().unwrap()))
            }
            AdminRequest::GetClusterStatus(_) => GetClusterStatus::encode_output(script(false, 0)),
            AdminRequest::CanStop(asked) => {
                CanStop::encode_output(StopVerdict { reasons: script(true, 0).against_stopping(asked.node) })
            }
            AdminRequest::PlanRemoval(PlanRemoval(asked)) => {
                let last_copies = LastCopies::at(asked.node, &script(false, 0));
                PlanRemoval::encode_output(RemovalPlan { last_copies, ..RemovalPlan::default() })
            }
            other => {
                drained.store(true, Ordering::Relaxed);
                match other {
                    AdminRequest::DrainWhenSafe(_) => DrainWhenSafe::encode_output(Drains { waits: Vec::new(), is_done: true }),
                    _ => DrainNode::encode_output(Accepted {}),
                }
            }
        };
        Box::pin(async { answer })
    });
    dir
}

/// The same cluster after a change to every node.
fn with(mut status: ClusterStatus, change: impl Fn(&mut NodeRow)) -> ClusterStatus {
    status.nodes.iter_mut().for_each(change);
    ClusterStatus::new(status.cluster, 1, status.feature_level, status.nodes, status.groups)
}

fn alarmed(line: &mut NodeRow) {
    let alarms = BTreeMap::from([("open_files".to_owned(), "no file descriptors are left".to_owned())]);
    line.figures = three().nodes.remove(0).figures.map(|figures| NodeFigures { alarms, ..figures });
}

#[test]
fn a_drain_fails_if_stopping_would_do_harm() {
    let dir = scripted_cluster(|_, _| fixtures::status(&[Serving, Drained, Down]));
    expect![[r#"
        not done: node 2 is drained, but stopping it is not safe: node 3 is down; meta and shard 0 would have no quorum of up-to-date replicas
    "#]]
    .assert_eq(&typed("drain 2 --wait --dir DIR", dir.path()));
}

#[test]
fn a_safe_drain_waits_for_a_node_that_fails_meanwhile() {
    let dir = scripted_cluster(|_, look| fixtures::status(&[Serving, Drained, if look == 0 { Down } else { Serving }]));
    expect![[r#"
        waiting: node 2 is drained, but stopping it is not safe: node 3 is down; meta and shard 0 would have no quorum of up-to-date replicas
        node 2 is drained; it can be stopped
    "#]]
    .assert_eq(&typed("drain 2 --when-safe --wait --dir DIR", dir.path()));
}

#[test]
fn a_roll_passes_alarms_and_advises_no_removal() {
    let dir = scripted_cluster(|drained, look| {
        let second = if drained { [Drained, Down, Serving][look.min(2)] } else { Serving };
        with(fixtures::status(&[Serving, second, Serving]), |line| {
            alarmed(line);
            if line.node != 2 || look >= 2 {
                (line.version, line.incarnation) = ("0.2.0".to_owned(), 2);
            }
        })
    });
    expect![[r#"
        node 3 already runs 0.2.0
        node 1 already runs 0.2.0
        node 2 is drained; running: true
        waiting: node 2 has not restarted yet
        node 2 runs 0.2.0 and has caught up
        all nodes are done
    "#]]
    .assert_eq(&typed("roll --to 0.2.0 --run true --timeout 20 --dir DIR", dir.path()));
}

#[test]
fn a_roll_goes_on_if_a_removal_ends_during_the_restart() {
    let dir = scripted_cluster(|drained, look| {
        let stands: &[NodeStands] = match (drained, look) {
            (false, _) => &[Serving, Serving, Serving, NodeStands::Leaving],
            (true, 0) => &[Serving, Serving, Serving, Drained],
            (true, _) => &[Serving; 3],
        };
        with(fixtures::status(stands), |line| match line.node {
            4 => line.leaves_gradually = true,
            _ => line.version = "0.2.0".to_owned(),
        })
    });
    let said = typed("roll --to 0.2.0 --run true --timeout 20 --dir DIR", dir.path());
    assert!(said.ends_with("running: true\nskipping node 4: it has been removed\nall nodes are done\n"), "{said}");
}

#[test]
fn a_repeated_roll_restarts_its_drained_node_only_when_that_is_safe() {
    let dir = scripted_cluster(|_, _| fixtures::status(&[Serving, Drained, Serving]).with_gaps(&[None, None, GAP]));
    let said = typed("roll --run true --timeout 0 --dir DIR", dir.path());
    assert!(!said.contains("running:") && said.contains("archives of shard 0 (80 MB left, about 2 s at 40 MB/s)"), "{said}");
}

#[test]
fn a_removal_refuses_to_drop_the_last_copy_of_an_archive() {
    let dir = scripted_cluster(|is_asked, _| {
        assert!(!is_asked);
        fixtures::status(&[Serving, Serving, Down]).with_gaps(&[GAP; 2])
    });
    let said = typed("remove 3 --dir DIR", dir.path());
    assert!(said.starts_with("not done: node 3 may have the only copy") && said.contains("--accept-loss"), "{said}");
}

#[test]
fn only_a_timeout_advises_a_removal() {
    let dir = scripted_cluster(|_, _| fixtures::status(&[Serving, Down, Serving]));
    let said = typed("wait 2 --timeout 1 --dir DIR", dir.path());
    let (progress, error) = said.split_once("not done: timed out after 1 s: node 2 is not serving yet; ").unwrap();
    assert!(!progress.contains("remove") && error.contains("`conclave cluster remove 2`"), "{said}");
}

#[test]
fn a_roll_refuses_a_bad_address_before_it_drains_any_node() {
    let dir = scripted_cluster(|drained, _| {
        assert!(!drained);
        with(fixtures::status(&[Serving; 3]), |line| line.peer = line.peer.replace("10.0.0.3", "-v"))
    });
    let said = typed("roll --run true#{host} --timeout 0 --dir DIR", dir.path());
    assert!(said.starts_with("not done: the peer address of node 3 is not a valid HOST:PORT: \"-v:7400\""), "{said}");
}

#[test]
fn alarms_keep_no_node_from_stopping() {
    for nodes in 1..=3 {
        assert!(with(fixtures::status(&vec![Serving; nodes]), alarmed).view().is_settled(), "{nodes} nodes");
    }
    assert!(!with(fixtures::status(&[Serving, Serving, Down]), alarmed).view().is_settled());
    let mut status = with(fixtures::status(&[Serving; 3]), alarmed);
    status.look_ahead(NOW, None);
    assert_eq!(status.reasons, ["nodes 1, 2, 3: no file descriptors are left"]);
    assert_eq!((status.health, status.may_stop), (ClusterHealth::Degraded, vec![1, 2, 3]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_shows_the_alarm_of_a_running_node() {
    let (dir, running) = lone_node().await;
    // The node's periodic checks would clear any other alarm whose cause is missing.
    running.node.metrics.alarms.set(Alarm::OpenFiles, Some("no files\nare left".to_owned()));
    let path = dir.path().to_owned();
    let commands =
        move || ["wait --timeout 20", "status", "status --json"].map(|words| typed(&format!("{words} --dir DIR"), &path));
    let [waited, table, json] = tokio::task::spawn_blocking(commands).await.unwrap();
    assert!(waited.ends_with("healthy but for alarms\n  node 1: no files\\nare left\n"), "{waited}");
    assert!(table.starts_with("degraded: an alarm needs attention\n  node 1: no files\\nare left\n"), "{table}");
    let status: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(status["nodes"][0]["figures"]["alarms"]["open_files"], "no files\nare left");
    running.stop().await;
}
