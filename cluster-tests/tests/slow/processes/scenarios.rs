//! Every scenario on one node and on three. The same code plays both, and the scripts do not know the number of nodes.

use std::path::{Path, PathBuf};

use cluster_tests::ProcessCluster;
use cluster_tests::arena::wait::LIMIT;
use conclave_scansion::{Options, Targets, files, play_file};

use super::{PROGRAM, spec};
use cluster_tests::arena::runner::upgrade::scenarios::{CONTACTS, FILES_URL, given_scenarios};

/// A rotation is one way to spread the clients over the nodes: client i is on node (i + rotation) mod nodes.
#[derive(Clone, Copy)]
enum Rotations {
    /// Each scenario of `spec/` plays in one rotation, and the given scenarios play in all.
    Own,
    /// Each scenario of `spec/` plays in the remaining rotations.
    Others,
}

async fn all_scenarios_on(nodes: u32, rotations: Rotations) {
    let cluster = ProcessCluster::start(PROGRAM, nodes, &[CONTACTS, FILES_URL]);
    let mut failed = Vec::new();
    for rotation in 0..nodes {
        let options = options(&cluster, rotation);
        for script in &scripts(rotation, nodes, rotations) {
            let outcome = play_file(script, &options).await.unwrap_or_else(|error| panic!("{error}"));
            if !outcome.passed() {
                failed.push(format!("rotation {rotation}: {outcome}"));
            }
        }
    }
    assert!(failed.is_empty(), "{} failed:\n{}", failed.len(), failed.join("\n"));
}

fn scripts(rotation: u32, nodes: u32, rotations: Rotations) -> Vec<PathBuf> {
    let mut scripts = files::scripts(&spec()).unwrap();
    assert!(scripts.len() > 100, "only {} scripts were found", scripts.len());

    match rotations {
        Rotations::Own => {
            scripts.retain(|script| rotation_of(script, nodes) == rotation);
            scripts.extend(given_scenarios().unwrap());
        }
        Rotations::Others => scripts.retain(|script| rotation_of(script, nodes) != rotation),
    }
    scripts
}

/// The name decides, so that a new scenario does not change the rotation of the others.
fn rotation_of(script: &Path, nodes: u32) -> u32 {
    let name = script.file_name().unwrap().to_string_lossy();
    name.bytes().map(u32::from).sum::<u32>() % nodes
}

fn options(cluster: &ProcessCluster, rotation: u32) -> Options {
    let doors: Vec<String> = cluster.nodes().into_iter().map(|node| cluster.door(node)).collect();
    let targets = Targets::parse(&doors.join(",")).unwrap().rotated(rotation as usize);
    Options { targets, timeout: LIMIT, exact: true, extra_dir: Some(spec().join("extra")), ..Options::default() }
}

#[tokio::test]
async fn hold_on_one_node() {
    all_scenarios_on(1, Rotations::Own).await;
}

#[tokio::test]
async fn hold_on_three_nodes() {
    all_scenarios_on(3, Rotations::Own).await;
}

#[tokio::test]
async fn hold_in_the_other_rotations() {
    all_scenarios_on(3, Rotations::Others).await;
}
