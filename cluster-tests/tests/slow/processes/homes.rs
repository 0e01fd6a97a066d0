//! The home of a scenario's room is killed or frozen right after a step. The scenario still passes, in exact mode.

use std::path::{Path, PathBuf};
use std::thread;

use cluster_tests::arena::Ground;
use cluster_tests::arena::runner::failover::{Case, Fault};
use cluster_tests::arena::runner::upgrade::scenarios::given_scenarios;
use cluster_tests::dice::Dice;
use conclave_scansion::Script;
use conclave_testkit::{Execute, Program, SET_UP_TIMED_OUT};

use super::{PROGRAM, spec};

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
    play_all(&cases(Fault::Kill, 3));
}

#[test]
fn frozen_after_a_step_is_not_noticed() {
    play_all(&cases(Fault::Freeze, 1));
}

/// Each script has a cluster of its own, so they play side by side.
#[test]
fn killed_after_any_step_of_the_given_scenarios_is_not_noticed() {
    let mut scripts = given_scenarios().unwrap();
    if scripts.is_empty() {
        scripts.push(spec().join(OURS[0]));
    }

    // With one shard, a restarted node is back soonest.
    let settings = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&settings, "shards = 1\n").unwrap();

    let drill = |script: &Path| {
        let printed = Program(PROGRAM).command(&["drill", "--settings"]).arg(settings.path()).arg(script).execute().success();
        assert!(printed.ends_with(&format!("{} passed, 0 failed\n", steps(script) + 1)), "{printed}");
    };
    thread::scope(|scope| {
        for script in &scripts {
            scope.spawn(|| drill(script));
        }
    });
}

fn play_all(cases: &[Case]) {
    let ground = Ground::new(PROGRAM, 3);
    let failure = |case: &Case| case.play(&ground).err().map(|report| format!("{case:?}: {report}"));
    let mut failed: Vec<String> = cases.iter().filter_map(failure).collect();

    // CI decides by the first line whether to repeat the test, so a real failure must come first.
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
