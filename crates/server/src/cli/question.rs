//! Asks the operator at a terminal before a step that cannot be undone.

use std::io;

use conclave_daemon::admin::call::CliError;

/// Fails unless the operator answers yes.
pub(super) fn confirm(question: &str) -> Result<(), CliError> {
    if ask(question) { Ok(()) } else { Err(CliError::Refused("nothing was changed".to_owned())) }
}

/// Whether the operator answers yes.
pub(super) fn ask(question: &str) -> bool {
    eprint!("{question} [y/N] ");

    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
}
