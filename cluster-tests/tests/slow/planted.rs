//! Every bug that can be planted is found. With the bug, a trial fails because the right invariant is broken, or the judge finds
//! that invariant broken. Without the bug, the same seed finds nothing.

mod checkers;
mod drills;
mod operator;

use std::collections::BTreeSet;
use std::process::Command;

use cluster_tests::judge::{InvariantVerdict, Judgement, RunJudgement, judge};
use cluster_tests::planted::{PLANTED, Planted, Proof};
use cluster_tests::simulation::Trial;
use cluster_tests::traffic::Profile;
use cluster_tests::traffic::simulated::play;
use conclave_cluster::shard::repeats::Repeats;
use conclave_muc::Origin;
use conclave_node::planted;
use conclave_testkit::{Execute, in_own_process};
use conclave_xmpp::{FullJid, Session, Timestamp};

macro_rules! bugs {
    ($($test:ident: $name:literal)*) => {
        $(
            mod $test {
                use super::*;

                #[test]
                fn in_simulation() {
                    in_own_process(|| found($name));
                }
            }
        )*

        #[test]
        fn every_bug_has_a_test_and_a_place_in_the_table() {
            let tested = [$($name),*];
            for name in planted::names() {
                let known = Planted::named(name).unwrap_or_else(|| panic!("{name} is not in the table"));
                let simulated = known.proofs.iter().any(|proof| !matches!(proof, Proof::Run { .. } | Proof::Operator { .. } | Proof::Outage { .. } | Proof::Backend { .. } | Proof::Test { .. }));
                assert_eq!(tested.contains(&name), simulated, "{name}: is there a test?");
            }
            for known in PLANTED {
                assert!(planted::names().contains(&known.name), "{} cannot be planted", known.name);
                assert!(!known.proofs.is_empty(), "nothing finds {}", known.name);
            }
        }
    };
}

bugs! {
    acknowledge_before_commit: "acknowledge-before-commit"
    ban_unseen: "ban-unseen"
    detach_endless: "detach-endless"
    duplicate_check_off: "duplicate-check-off"
    ended_archive_read: "ended-archive-read"
    epoch_check_off: "epoch-check-off"
    expire_stale: "expire-stale"
    other_device_replaced: "other-device-replaced"
    frame_dropped: "frame-dropped"
    gap_pull_off: "gap-pull-off"
    home_clung_to: "home-clung-to"
    missed_frames_skipped: "missed-frames-skipped"
    ghost_sweep_off: "ghost-sweep-off"
    incarnation_ignored: "incarnation-ignored"
    judged_by_committed: "judged-by-committed"
    lease_from_answer: "lease-from-answer"
    ring_too_short: "ring-too-short"
    snapshot_without_occupancy: "snapshot-without-occupancy"
    barrier_off: "barrier-off"
    blocked_occupant_heard: "blocked-occupant-heard"
    blocked_occupant_replayed: "blocked-occupant-replayed"
    refusal_overtakes: "refusal-overtakes"
    retraction_unwiped: "retraction-unwiped"
    whisper_astray: "whisper-astray"
    snapshot_without_repeats: "snapshot-without-repeats"
    heard_ignored: "heard-ignored"
    unread_counts_as_taken: "unread-counts-as-taken"
    carbons_forgotten: "carbons-forgotten"
    acknowledged_unkept: "acknowledged-unkept"
    written_unkept: "written-unkept"
    floor_ahead: "floor-ahead"
    deaf_after_move: "deaf-after-move"
    new_before_old: "new-before-old"
    held_unkept: "held-unkept"
    heir_unkept: "heir-unkept"
    gap_unreported: "gap-unreported"
    old_settings_logged: "old-settings-logged"
    old_teams_followed: "old-teams-followed"
    team_takes_own_contact: "team-takes-own-contact"
    allowed_after_timeout: "allowed-after-timeout"
}

/// Each bug takes a minute or two. Its runs are made and judged in processes of their own, in which no other test has planted a bug.
#[test]
fn runs_find_their_bugs() {
    found_by_runs("sync-skipped", Pair::SideBySide, &[]);
    found_by_runs("detach-endless", Pair::SideBySide, &[]);
    // This bug needs full queues, which the clients do not reach on a busy machine. On a slow one, only some bursts of queries
    // fill a queue, and a run of the usual length has too few bursts.
    found_by_runs("page-torn", Pair::InTurn, &["--seconds", "30"]);
    // After two isolations, one node can have all homes for a while, and needs a core of its own.
    found_by_runs("pulse-trusted", Pair::InTurn, &[]);
}

/// The traffic is light and one kill is enough, so the runs with and without the bug are short, and play side by side.
#[test]
fn phones_die_with_their_node() {
    let run = |seed: u64, more: &[&str]| {
        chaos(&[&["--seed", &seed.to_string(), "--traffic", "phones", "--faults", "kill_home", "--seconds", "1"], more].concat())
    };
    let finds = |seed| run(seed, &["--planted", "phones-die-with-their-node"]).broken.contains("I31");
    std::thread::scope(|scope| {
        scope.spawn(|| assert!((1..=RUNS).any(finds), "inconclusive: no run finds I31 broken"));
        let whole = run(1, &[]);
        assert!(whole.passes, "without the bug:\n{}", whole.printed);
    });
}

/// No run logs a hundred thousand entries while a client is away.
#[test]
fn repeats_forgotten() {
    let is_remembered = || {
        let mut repeats = Repeats::default();
        for (id, index, seconds) in [(1, 1, 1), (2, 1_000_000, 30)] {
            let session = Session { jid: FullJid::parse("a@h/r").expect("it is one"), id };
            let origin = Origin { session, attachment: Default::default(), number: 1, floor: 1, iq: None, presence: None };
            repeats.note(&origin, index, Timestamp(seconds * 1000));
        }
        repeats.find(1, 1).is_some()
    };
    in_own_process(|| assert_eq!((with("repeats-forgotten", is_remembered), is_remembered()), (false, true)));
}

/// How many seeds of runs are tried. The same seed can end in two ways: sometimes the bug leaves too few nodes to judge anything.
const RUNS: u64 = 3;

/// How the runs with and without the bug share the machine.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pair {
    SideBySide,
    InTurn,
}

fn found_by_runs(name: &str, pair: Pair, flags: &[&str]) {
    let known = Planted::named(name).expect("it is in the table");
    for proof in known.proofs {
        if let Proof::Run { traffic, faults, seed: first, promises, complaint } = proof {
            let faults = faults.join(",");
            let run = |seed: u64, more: &[&str]| {
                chaos(&[&["--seed", &seed.to_string(), "--traffic", traffic, "--faults", &faults][..], flags, more].concat())
            };
            let finds = |seed: &u64| {
                let Found { passes, broken, findings, .. } = run(*seed, &["--planted", known.name]);
                assert!(!passes, "inconclusive: the run passes with the bug");
                let complains = complaint.is_some_and(|words| findings.contains(words));
                complains || promises.iter().all(|promise| broken.contains(*promise))
            };
            let passes_without_the_bug = |seed: u64| {
                let whole = run(seed, &[]);
                assert!(whole.passes && whole.broken.is_empty(), "without the bug:\n{}", whole.printed);
            };

            // The first seed nearly always finds the bug, so its two runs can play side by side.
            let found = std::thread::scope(|scope| {
                if pair == Pair::SideBySide {
                    scope.spawn(|| passes_without_the_bug(*first));
                }
                (*first..first + RUNS).find(finds)
            });
            let seed = found.unwrap_or_else(|| panic!("inconclusive: no run finds {promises:?} broken"));
            if seed != *first || pair == Pair::InTurn {
                passes_without_the_bug(seed);
            }
        }
    }
}

/// The verdict on a run.
struct Found {
    passes: bool,
    /// The invariants that the judge finds broken.
    broken: BTreeSet<String>,
    /// Everything else that is wrong.
    findings: String,
    /// The judgement as text.
    printed: String,
}

fn chaos(arguments: &[&str]) -> Found {
    let dir = tempfile::tempdir().expect("a directory for the run");
    let run = Command::new(env!("CARGO_BIN_EXE_chaos")).arg("run").args(arguments).arg("--dir").arg(dir.path()).execute();
    let (passes, printed) = run.outcome();
    print!("{printed}");

    let made =
        std::fs::read_dir(dir.path()).expect("it is there").next().expect("the run has a directory").expect("it can be read");
    let judged =
        std::fs::read(made.path().join("verdicts.json")).unwrap_or_else(|_| panic!("the run has no verdicts:\n{printed}"));
    let judged: serde_json::Value = serde_json::from_slice(&judged).expect("verdicts are JSON");
    let verdicts = judged["verdicts"].as_array().expect("there are verdicts");
    let broken = verdicts.iter().filter(|is| is["verdict"] == "fail").filter_map(|is| is["promise"].as_str());
    Found { passes, broken: broken.map(str::to_owned).collect(), findings: judged["findings"].to_string(), printed }
}

/// Checks the proofs that run in the simulation.
fn found(name: &str) {
    let known = Planted::named(name).expect("it is in the table");
    for proof in known.proofs {
        match proof {
            Proof::Simulated { trial, seed, promise } => trial_finds(name, trial, *seed, promise),
            Proof::Judged { profile, seed, promise } => judge_finds(name, *profile, *seed, promise),
            Proof::Run { .. } | Proof::Operator { .. } | Proof::Outage { .. } | Proof::Backend { .. } | Proof::Test { .. } => {}
        }
    }
}

/// How many seeds are tried, from the one in the table on. A change of the simulation can move a bug to another seed.
const SEEDS: u64 = 60;

fn trial_finds(name: &str, trial: &str, first: u64, promise: &str) {
    let trial = Trial::named(trial).expect("a trial has this name");
    let finds = |seed: &u64| with(name, || trial.run_seed(*seed)).is_err_and(|failure| is_broken(promise, &failure.why));
    let seed = (first..first + SEEDS).find(finds).unwrap_or_else(|| panic!("no seed finds {promise} broken"));
    say(name, first, seed);
    trial.run_seed(seed).unwrap_or_else(|failure| panic!("without the bug: {failure}"));
}

fn say(name: &str, first: u64, seed: u64) {
    if seed != first {
        println!("{name} is found by seed {seed} now, and no longer by {first}: the table can be changed");
    }
}

/// Whether a trial says that an invariant was broken. It does so with a line that begins with the number of the invariant. A line
/// that only names the invariant does not count.
fn is_broken(promise: &str, why: &str) -> bool {
    let said = why.strip_prefix("assertion `left == right` failed: ").unwrap_or(why);
    let mut named = said.lines().filter_map(|line| line.strip_prefix(promise));
    named.any(|rest| rest.starts_with(": ") || rest.starts_with(' ') && rest.contains(": FAIL"))
}

fn judge_finds(name: &str, profile: Profile, first: u64, promise: &str) {
    let judged = |seed: u64| -> Judgement { judge(&play(profile, seed)) };
    let finds = |seed: &u64| matches!(with(name, || judged(*seed)).verdict(promise), Some(InvariantVerdict::Fail(_)));
    // The run without the bug must pass, and cannot if the seed's traffic leaves an invariant untested.
    let is_conclusive = |seed: &u64| judged(*seed).outcome != RunJudgement::Inconclusive;
    let seed =
        (first..first + SEEDS).filter(finds).find(is_conclusive).unwrap_or_else(|| panic!("no seed finds {promise} broken"));
    say(name, first, seed);
    let whole = judged(seed);
    assert!(whole.outcome == RunJudgement::Pass, "without the bug:\n{whole}");
}

/// A planted bug is process-wide, so a test that calls this runs in its own process.
fn with<T>(name: &str, act: impl FnOnce() -> T) -> T {
    planted::plant(name).expect("it can be planted");
    let done = act();
    planted::weed();
    done
}
