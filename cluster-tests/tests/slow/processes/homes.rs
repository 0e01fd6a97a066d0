//! The home of a scenario's room is killed or frozen right after a step. The scenario still passes, in exact mode.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use cluster_tests::arena::Ground;
use cluster_tests::arena::runner::failover::{Case, Fault};
use cluster_tests::arena::runner::upgrade::scenarios::given_scenarios;
use cluster_tests::dice::Dice;
use conclave_scansion::Script;
use conclave_testkit::SET_UP_TIMED_OUT;

use super::{PROGRAM, spec};

const CHAOS: &str = env!("CARGO_BIN_EXE_chaos");

/// Scenarios of `spec/`, one of each kind, for the short selection. They have several clients, and no step that depends on time.
const OURS: [&str; 16] = [
    "xep-0045/7.2.2-presence-broadcast.scs",
    "xep-0045/7.2.5-password.scs",
    "xep-0045/7.4-message-to-all.scs",
    "xep-0045/7.6-changing-nickname.scs",
    "xep-0045/7.8.2-into-a-members-only-room.scs",
    "xep-0045/7.13-requesting-voice.scs",
    "xep-0045/8.2-kicking-an-occupant.scs",
    "xep-0045/9.1-banning-a-user.scs",
    "xep-0045/9.9-nobody-is-there.scs",
    "xep-0045/10.2-subsequent-configuration.scs",
    "xep-0045/10.9-destroying-a-room.scs",
    "xep-0313/4-reading-the-archive.scs",
    "xep-0317/3-hats.scs",
    "xep-0425/3-moderating-a-message.scs",
    "xep-0463/5-following-the-lists.scs",
    "xep-0486/3.2-picture-of-a-room.scs",
];

/// The seed of the short selection, unless `CONCLAVE_SEED` gives another.
const SEED: u64 = 45;

#[test]
fn killed_after_a_step_is_not_noticed() {
    play_all(&cases(Fault::Kill, 3), &Ground::new(PROGRAM, 3), 1);
}

#[test]
fn frozen_after_a_step_is_not_noticed() {
    play_all(&cases(Fault::Freeze, 1), &Ground::new(PROGRAM, 3), 1);
}

#[test]
fn killed_after_any_step_of_the_given_scenarios_is_not_noticed() {
    let mut scripts = given_scenarios().unwrap();
    if scripts.is_empty() {
        scripts.push(spec().join(OURS[0]));
    }
    let cases: Vec<Case> = scripts.into_iter().flat_map(|script| every_step(script, Fault::Kill)).collect();

    // Each case forms a cluster, and one shard forms soonest.
    play_all(&cases, &Ground::new(PROGRAM, 3).with("CONCLAVE_SHARDS", "1"), 4);
}

#[test]
fn chaos_failover_prints_what_the_readme_shows() {
    let output = Command::new(CHAOS).arg("failover").output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));

    // Any node can be the home.
    let normalised = |text: &str| text.replace("node 2", "node 1").replace("node 3", "node 1");
    let readme = std::fs::read_to_string(spec().join("../README.md")).unwrap();
    assert!(normalised(&readme).contains(&normalised(&format!("```text\n{printed}```"))), "{printed}");
}

#[test]
fn chaos_failover_fails_if_an_expected_stanza_differs() {
    let scenario = std::fs::read_to_string(spec().join("xep-0045/8.2-kicking-an-occupant.scs")).unwrap();
    let dir = tempfile::tempdir().unwrap();
    // Expects the status code of a ban.
    std::fs::write(dir.path().join("wrong.scs"), scenario.replace("307", "301")).unwrap();

    let output = Command::new(CHAOS).arg("failover").arg(dir.path()).output().unwrap();

    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success(), "{printed}");
    assert!(printed.contains("code='301'"), "{printed}");
    assert!(printed.ends_with("0 passed, 1 failed\n"), "{printed}");
}

/// Plays the cases on `abreast` clusters at a time.
fn play_all(cases: &[Case], ground: &Ground, abreast: usize) {
    let next = AtomicUsize::new(0);
    let (failures, collected) = mpsc::channel();
    let play_remaining = || {
        while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
            if let Err(report) = case.play(ground) {
                failures.send(format!("{case:?}: {report}")).unwrap();
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..abreast {
            scope.spawn(play_remaining);
        }
    });

    // CI decides by the first line whether to repeat the test, so a real failure must come first.
    let mut failed: Vec<String> = collected.try_iter().collect();
    failed.sort_by_key(|report| report.contains(SET_UP_TIMED_OUT));
    assert!(failed.is_empty(), "{} of {} failed: {}", failed.len(), cases.len(), failed.join("\n"));
}

/// With `CONCLAVE_EVERY_STEP=1`, all steps of the scenarios in `CONCLAVE_SCENARIOS`; with `CONCLAVE_EVERY_STEP=ours`, all of
/// [`OURS`]; otherwise a short selection of both that the seed makes. The variable can also name one file of `spec/`.
fn cases(fault: Fault, handful: usize) -> Vec<Case> {
    let ours: Vec<PathBuf> = OURS.iter().map(|name| spec().join(name)).collect();
    let given = given_scenarios().unwrap();

    let every_step_of = std::env::var_os("CONCLAVE_EVERY_STEP");
    if every_step_of.as_ref().is_some_and(|of| of == "ours") {
        return ours.into_iter().flat_map(|script| every_step(script, fault)).collect();
    }
    if let Some(script) = every_step_of.as_ref().map(|of| spec().join(of)).filter(|script| script.is_file()) {
        return every_step(script, fault);
    }
    if every_step_of.is_some() {
        assert!(!given.is_empty(), "set CONCLAVE_SCENARIOS to a directory of scenarios, or CONCLAVE_EVERY_STEP to `ours`");
        return given.into_iter().flat_map(|script| every_step(script, fault)).collect();
    }

    let scripts = [given, ours].concat();
    let seed = std::env::var("CONCLAVE_SEED").map_or(SEED, |seed| seed.parse().expect("CONCLAVE_SEED is a number"));
    let mut dice = Dice::new(seed ^ fault as u64);
    let case = |_| {
        let script = dice.pick(&scripts).clone();
        Case { step: 1 + dice.below(steps(&script)), script, fault }
    };
    (0..handful).map(case).collect()
}

fn every_step(script: PathBuf, fault: Fault) -> Vec<Case> {
    (1..=steps(&script)).map(|step| Case { script: script.clone(), step, fault }).collect()
}

fn steps(script: &Path) -> usize {
    Script::read(script).unwrap_or_else(|error| panic!("{error}")).steps.len()
}
