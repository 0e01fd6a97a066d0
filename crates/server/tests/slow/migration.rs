//! The recordings of `released.rs` survive a disturbed migration, and the raise to the newest feature level.

use std::fs;
use std::path::Path;

use conclave_meta::FEATURE_LEVEL;
use conclave_testkit::fixtures::{files_in, unpack_all};
use conclave_testkit::{CLUSTER_LIMIT, Serving, WITHOUT_TLS, in_own_network, within};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::common::{CONCLAVE, Reach};
use crate::released::{check, check_room, open};

/// The test has its own network, because `released.rs` opens the same recordings at the same addresses.
#[test]
fn every_recording_survives_a_kill_a_missing_node_and_the_next_raise() {
    in_own_network(|| {
        let mut interrupted = 0;

        for release in unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")) {
            for path in files_in(release.path()).into_iter().filter(|path| path.to_string_lossy().ends_with("nodes3")) {
                println!("{}: {}", release.commit, path.display());
                interrupted += usize::from(migrate_without_node_3(&path));

                let dir = tempfile::tempdir().unwrap();
                fs::rename(&path, dir.path()).unwrap();
                let server = open(raised(dir), "3");

                let node = server.dev.node_dir(1);
                assert_eq!(CONCLAVE.admin(&node).status().unwrap()["feature_level"], FEATURE_LEVEL);
                check(&release.commit, server.c2s, server.web(1), &node, false);
            }
        }
        assert!(interrupted >= 20, "only {interrupted} migrations were interrupted");
    });
}

/// Starts two of the three nodes, kills them when the raise begins, and starts them again. Returns whether there was a raise.
fn migrate_without_node_3(recording: &Path) -> bool {
    let places = ["node1", "node2"].map(|node| {
        let place = tempfile::tempdir().unwrap();
        fs::rename(recording.join(node), place.path().join("data")).unwrap();
        (node, place)
    });
    let start = || places.each_ref().map(|(_, place)| CONCLAVE.spawn_serve(place.path(), WITHOUT_TLS, &[]));

    let nodes = start();
    let has_said = |words: &str| nodes.iter().any(|node| node.said().contains(words));
    within(CLUSTER_LIMIT, "the raise", || (has_said("migrating from feature level") || has_said("registered as")).then_some(()));
    nodes.iter().for_each(|node| node.signal(Signal::KILL));
    let was_interrupted = has_said("migrating from feature level");
    drop(nodes);

    let nodes = start().map(Serving::listening);
    check_room(nodes[0].status().addresses.c2s[0]);
    drop(nodes);

    for (node, place) in &places {
        fs::rename(place.path().join("data"), recording.join(node)).unwrap();
    }
    was_interrupted
}

/// Lets node 3 catch up, raises the level, and stops the cluster.
fn raised(dir: TempDir) -> TempDir {
    let mut server = open(dir, "3");
    // A recording of the newest level has it already. The caller checks the level after the restart.
    server.dev.admin(1).run("cluster upgrade").success();
    server.dev.terminate();

    let stopped = std::mem::replace(&mut server.dev.dir, tempfile::tempdir().unwrap());
    // `open` takes this file as the sign that the nodes serve.
    assert!(!stopped.path().join("nodes.json").exists());
    stopped
}
