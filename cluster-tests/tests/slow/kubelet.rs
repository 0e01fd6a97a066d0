//! The quickest play with stops and new addresses. `cargo run -p cluster-tests --bin play` has all of them.
//!
//! It needs namespaces. Where the machine refuses them, this test fails and says so, because it would test nothing there.

use std::process::{Command, Stdio};

#[test]
fn pods_form_one_cluster_and_find_each_other_again_when_all_restart() {
    let dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/play");
    let play = Command::new(env!("CARGO_BIN_EXE_play")).args(["--dir", dir, "restart-all"]).stdin(Stdio::null()).output();
    let play = play.expect("it was built");
    let said = [&play.stdout, &play.stderr].map(|said| String::from_utf8_lossy(said));
    assert!(play.status.success(), "the play failed:\n{}", said.join("\n"));
}
