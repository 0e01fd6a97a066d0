//! `conclave drill --live`.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use conclave_testkit::{Dev, Execute, KillOnDrop, STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{CONCLAVE, FEW_SHARDS};

fn cluster(nodes: &str) -> Dev {
    CONCLAVE.dev_in(tempfile::tempdir().unwrap(), &["--nodes", nodes, "--limits"], FEW_SHARDS)
}

fn assert_nothing_is_left(dev: &Dev) {
    for words in [&["user", "list"][..], &["room", "list"], &["trash", "list", "--temporary"]] {
        let list = dev.on(1, words);
        assert!(!list.contains("drill"), "{list}");
    }
}

/// Sends the signal when the drill has printed `mark`. Returns what it prints after that.
fn interrupt(drill: &mut Command, mark: &str, signal: Signal) -> String {
    let mut drill = KillOnDrop(drill.stdout(Stdio::piped()).spawn().unwrap());
    let mut printed = BufReader::new(drill.0.stdout.take().unwrap());
    assert!(printed.by_ref().lines().any(|line| line.unwrap().contains(mark)), "the drill has ended before {mark:?}");

    send_signal(drill.0.id(), signal);
    let rest = std::io::read_to_string(printed).unwrap();
    assert!(!drill.0.wait().unwrap().success(), "{rest}");
    rest
}

#[test]
fn each_node_goes_down_in_turn_and_nothing_is_lost() {
    let dev = cluster("3");
    let commands = dev.node_commands();

    let unasked = dev.live_drill(&dev.doors()).args(commands.flags()).stdin(Stdio::null()).execute();
    assert!(unasked.stdout.contains("node 2: cd "), "{unasked:?}");
    assert!(unasked.failure().contains("nothing was changed"));

    let printed = dev.live_drill(&dev.doors()).args(commands.flags()).args(["--yes", "--for", "1", "--json"]).execute().success();
    let json: Value = serde_json::from_str(&printed).unwrap();
    let cases = json["cases"].as_array().unwrap();
    assert_eq!(Vec::from_iter(cases.iter().map(|case| &case["name"])), ["talk", "node 2", "node 3", "node 1"]);
    for case in &cases[1..] {
        assert!(case["findings"]["resumed"].as_u64() > Some(0) && case["findings"]["messages"].as_u64() > Some(30), "{case}");
    }
    assert_nothing_is_left(&dev);
}

#[test]
fn the_node_starts_again_after_a_signal_and_a_degraded_cluster_is_refused() {
    let dev = cluster("3");
    let drill = || dev.live_drill(&dev.doors());

    // The node outlives the command, as it does on a busy machine.
    let mut commands = dev.node_commands();
    commands.kill.insert_str(0, r#"kill() { (sleep 1; command kill "$@") & }; "#);

    let rest = interrupt(drill().args(commands.flags()).args(["--yes", "--for", "1"]), "taking node 2 down", Signal::INT);
    assert!(rest.contains("starting node 2") && rest.contains("FAILED stopped by SIGINT") && !rest.contains("node 3"), "{rest}");
    assert_nothing_is_left(&dev);
    dev.on(1, &["cluster", "wait", "2"]);

    let idle = ["--kill", "true", "--start", "true", "--yes", "--for", "1", "--timeout", "4"];
    let (has_passed, printed) = drill().args(idle).execute().outcome();
    assert!(!has_passed && printed.contains("it still runs; check the command of --kill"), "{printed}");

    send_signal(dev.process_of(2), Signal::KILL);
    let refusal = drill().execute().failure();
    assert!(refusal.contains("needs a healthy cluster") && refusal.contains("node 3"), "{refusal}");
}

#[test]
fn a_cluster_that_survives_no_failure_is_refused() {
    let dev = cluster("1");

    for flags in [&[][..], &["--kill", "true", "--start", "true", "--yes"]] {
        let refusal = dev.live_drill(&dev.doors()).args(flags).execute().failure();
        assert!(refusal.contains("survives no failure"), "{refusal}");
    }
}

#[test]
fn the_next_drill_erases_what_a_killed_one_has_left() {
    let dev = cluster("3");
    let drill = || dev.live_drill(&dev.doors());

    let mut untrusting = CONCLAVE.at(&dev.node_dir(1), &["drill", "--live", "--at", &dev.doors()[0]]);
    let (has_passed, printed) = untrusting.execute().outcome();
    assert!(!has_passed && printed.contains("invalid peer certificate"), "{printed}");
    assert_nothing_is_left(&dev);

    let other = KillOnDrop(drill().args(["--for", "600"]).stdout(Stdio::null()).spawn().unwrap());
    within(STEP_LIMIT, "the other drill", || dev.on(1, &["session", "list"]).contains("drill").then_some(()));
    assert!(drill().execute().failure().contains("another drill is running"));
    drop(other);

    let next = || Some(drill().args(["--for", "1"]).execute()).filter(|next| !next.stderr.contains("another drill"));
    let printed = within(STEP_LIMIT, "the end of the other drill's connections", next).success();
    assert!(printed.starts_with("erased 6 accounts and 4 rooms of an earlier drill\n"), "{printed}");
    assert_nothing_is_left(&dev);
}
