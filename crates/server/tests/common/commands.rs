//! Commands as an operator types them.

use conclave_testkit::Execute;

use super::{CONCLAVE, DevServer};

/// Runs the words as typed after `conclave`, at one of the nodes. Returns whether the command succeeded, its output, and what it said
/// on standard error.
pub fn typed(server: &DevServer, node: usize, words: &str) -> (bool, String, String) {
    let (command, rest) = words.split_once(' ').unwrap();
    // The names of settings have underscores of their own.
    let words = rest.split(' ').map(|word| if command == "settings" { word.to_owned() } else { word.replace('_', " ") });
    let output = CONCLAVE.at(&server.dev.node_dir(node), &[command]).args(words).env("CONCLAVE_PASSWORD", "password").execute();
    (output.status.success(), output.stdout, output.stderr)
}
