//! Both kinds of `conclave drill` find a lost and a doubled message.

use conclave_testkit::{Execute, Program};

use crate::PROGRAM;

/// A script with so many messages that either bug hits one.
fn long_script() -> String {
    let mut script = include_str!("../../../../deploy/drills/talk.scs").to_owned();
    for line in 0..100 {
        script +=
            &format!("Romeo sends: <message to='garden@rooms.example.org' type='groupchat'><body>{line}</body></message>\n");
        script += &format!("Juliet receives: <message><body>{line}</body></message>\n");
    }
    script
}

fn script_drill(bug: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("long.scs"), long_script()).unwrap();

    let mut drill = Program(PROGRAM).command(&["drill", "long.scs", "--logs", "logs", "--timeout", "10"]);
    let (has_passed, printed) = drill.current_dir(dir.path()).env("CONCLAVE_PLANTED", bug).execute().outcome();
    assert!(!has_passed, "{printed}");
    printed
}

fn live_drill(bug: &str) -> String {
    let environment = [("CONCLAVE_PLANTED", bug), ("CONCLAVE_SHARDS", "1")];
    let dev = Program(PROGRAM).dev_in(tempfile::tempdir().unwrap(), &["--nodes", "3"], &environment);

    let (has_passed, printed) = dev.live_drill(&dev.doors()).args(["--timeout", "10"]).execute().outcome();
    assert!(!has_passed, "{printed}");
    printed
}

#[test]
fn a_script_finds_a_loss() {
    let printed = script_drill("frame-dropped");
    assert!(printed.contains("`Juliet receives:") && printed.contains("did not arrive"), "{printed}");
}

#[test]
fn a_script_finds_a_double() {
    let printed = script_drill("frame-doubled");
    assert!(printed.contains("received this message twice"), "{printed}");
}

#[test]
fn a_live_drill_finds_a_loss() {
    let printed = live_drill("frame-dropped");
    assert!(printed.contains("message lost") || printed.contains("messages lost"), "{printed}");
}

#[test]
fn a_live_drill_finds_a_double() {
    let printed = live_drill("frame-doubled");
    assert!(printed.contains("messages doubled") && printed.contains("lost: 0"), "{printed}");
}
