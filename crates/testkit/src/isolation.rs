//! Runs a test in a child process, for tests that change process-wide state or the network.

use std::path::PathBuf;
use std::process::Command;

use crate::Execute;

/// Set in the child process.
const CHILD: &str = "TESTKIT_CHILD";

/// Runs `body` in a child process that runs only the calling test. Call it once, as the test's only statement.
///
/// # Panics
///
/// If `body` panics. The message has the child's output.
pub fn in_own_process(body: impl FnOnce()) {
    in_child(Command::new(test_program()), body);
}

/// Like [`in_own_process`], as root of a network namespace that has only a loopback interface.
pub fn in_own_network(body: impl FnOnce()) {
    let mut unshare = Command::new("unshare");
    unshare.args(["--map-root-user", "--net"]).arg(test_program());

    in_child(unshare, || {
        Command::new("ip").args(["link", "set", "lo", "up"]).execute().success();
        body();
    });
}

fn test_program() -> PathBuf {
    std::env::current_exe().expect("the test program has a path")
}

fn in_child(mut child: Command, body: impl FnOnce()) {
    if std::env::var_os(CHILD).is_some() {
        return body();
    }
    let thread = std::thread::current();
    let test = thread.name().expect("the test harness names each thread after its test");
    let output = child.args(["--exact", test, "--nocapture"]).env(CHILD, "1").output();
    let output = output.expect("the test program starts again");
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    // A name that matches no test would also exit with 0.
    assert!(output.status.success() && stdout.contains(" 1 passed;"), "{test} failed in its own process:\n{stdout}{stderr}");
    print!("{stdout}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "the body ran in the child")]
    fn a_failure_in_the_child_fails_the_test() {
        // The child has the same `should_panic`, so it fails by exiting.
        in_own_process(|| {
            assert!(std::env::var_os(CHILD).is_some());
            eprintln!("the body ran in the child");
            std::process::exit(1);
        });
    }
}
