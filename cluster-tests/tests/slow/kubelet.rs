//! Two plays with stops and new addresses. `cargo run -p cluster-tests --bin play` has all of them.
//!
//! They need namespaces. Where the machine refuses them, these tests fail and say so, because they would test nothing there.

use std::path::Path;
use std::process::{Command, Stdio};

/// Plays with DNS that is stale for this many seconds.
fn play(name: &str, names_lag: &str) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("play-{name}"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_play"));
    command.arg("--dir").arg(dir).args(["--names-lag", names_lag, name]).stdin(Stdio::null());

    let play = command.output().expect("it was built");
    let said = [&play.stdout, &play.stderr].map(|said| String::from_utf8_lossy(said));
    assert!(play.status.success(), "the play failed:\n{}", said.join("\n"));
}

#[test]
fn pods_form_one_cluster_and_find_each_other_again_when_all_restart() {
    play("restart-all", "1");
}

#[test]
fn a_roll_with_stale_dns_refuses_no_message_and_raises_no_alarm_of_a_link() {
    play("update", "30");
}
