//! Plays the runs of `runs.txt` again. Each of them once found a fault, and is a little shorter here than it was then. Another
//! cluster has a rolling upgrade.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cluster_tests::arena::faults::Class;
use cluster_tests::arena::operator::{Operator, Plan};
use cluster_tests::arena::runner::{Order, Programs, Regression, regressions, run_and_judge, upgrade_and_judge};
use cluster_tests::released::build_tested;
use cluster_tests::traffic::Profile;

use crate::PROGRAM;

/// How long faults come and go in each run.
const SAFETY: Duration = Duration::from_secs(8);

/// Three debug-build nodes and their clients use 1.7 CPU cores. With less CPU, the liveness phase exceeds its 60 s.
const CORES_OF_A_RUN: usize = 2;

/// Short plans. Two have full disks, a tight limit, damage in all copies, replacements and removals. The third has typos.
const OPERATOR_SEEDS: [u64; 3] = [1, 6, 10_003];

/// One node, and three.
const FATE_SEEDS: [u64; 2] = [20_000, 20_002];

/// Plays the runs marked `always`. With `CONCLAVE_EVERY_RUN=1` it also plays those marked `asked`.
#[test]
fn what_runs_found_once_stays_mended() {
    let every = std::env::var_os("CONCLAVE_EVERY_RUN").is_some();
    let all = regressions().unwrap_or_else(|error| panic!("{error}"));
    let played: Vec<_> = all.into_iter().filter(|regression| regression.always || every).collect();
    let next = AtomicUsize::new(0);
    let play = || std::iter::from_fn(|| played.get(next.fetch_add(1, Ordering::Relaxed))).filter_map(back).collect::<Vec<_>>();
    let abreast = (std::thread::available_parallelism().unwrap().get() / CORES_OF_A_RUN).max(1);
    let back: Vec<String> = std::thread::scope(|scope| {
        let players: Vec<_> = (0..abreast).map(|_| scope.spawn(play)).collect();
        players.into_iter().flat_map(|player| player.join().unwrap_or_else(|_| vec!["a run panicked".to_owned()])).collect()
    });
    assert!(back.is_empty(), "{}", back.join("\n"));
}

/// All nodes are drained, ended and started again, one after the other, while people talk. With `CONCLAVE_OLD` they begin with that
/// program, and change to an optimised build. Without it, they have the same one before and after.
#[test]
fn nobody_notices_a_rolling_upgrade() {
    let (released, tested) = match std::env::var_os("CONCLAVE_OLD") {
        Some(old) => (old.into(), build_tested().unwrap()),
        None => (PROGRAM.into(), PROGRAM.into()),
    };
    let programs = Programs { released: Some(released), ..Programs::only(&tested) };
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
    assert!(upgrade_and_judge(1, 3, 1, &programs, &dir), "all that is known of it is in {}", dir.display());
}

/// With this seed, one of three nodes loses its disk, and all lose power.
#[test]
fn an_aged_cluster_loses_nothing_with_a_disk() {
    let programs = Programs::only(Path::new(PROGRAM));
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
    assert!(run_and_judge(&Order::aged(26), &programs, &dir), "all that is known of it is in {}", dir.display());
}

#[test]
fn users_with_two_devices_stay_in_their_rooms_when_a_node_freezes_or_dies() {
    let faults = vec![Class::Freeze, Class::KillHome];
    let order = Order { traffic: Profile::TwoDevices, faults, nodes: 3, ..Order::of(1) };
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos").join(order.traffic.name());
    let passed = run_and_judge(&order, &Programs::only(Path::new(PROGRAM)), &dir);
    assert!(passed, "all that is known of it is in {}", dir.display());
}

/// `chaos operate --runs 100` plays many more seeds.
#[test]
fn no_command_of_the_generated_operator_loses_data_or_stops_a_room() {
    operate(&OPERATOR_SEEDS);
}

/// `chaos operate --seed 20000 --runs 30` plays more seeds.
#[test]
fn every_item_has_one_fate() {
    operate(&FATE_SEEDS);
}

/// One of the shortest outages. `chaos soak --outage` plays them all.
#[test]
fn ready_nodes_serve_while_a_drained_nodes_clients_log_in_anew() {
    let order = Order { faults: vec![Class::DrainAndLogin], nodes: 3, ..Order::with_outage(1) };
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
    let passed = run_and_judge(&order, &Programs::only(Path::new(PROGRAM)), &dir);
    assert!(passed, "all that is known of it is in {}", dir.display());
}

fn operate(seeds: &[u64]) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
    let operator = Operator { programs: Programs::only(Path::new(PROGRAM)), planted: None, dir };

    for seed in seeds {
        let played = operator.play(&format!("operator-{seed}"), &Plan::generate(*seed, false));
        played.unwrap_or_else(|finding| panic!("seed {seed}, in {}: {finding}", operator.dir.display()));
    }
}

/// Plays a run. Returns a description of the old fault if the run fails again.
fn back(regression: &Regression) -> Option<String> {
    let order = Order { safety: SAFETY, ..regression.order.clone() };
    let programs = Programs::only(Path::new(PROGRAM));
    // Some runs have the same seed and differ only in their traffic.
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos").join(order.traffic.name());
    let what = || format!("{order}: {}; all that is known of it is in {}", regression.what, dir.join(order.name()).display());
    (!run_and_judge(&order, &programs, &dir)).then(what)
}
