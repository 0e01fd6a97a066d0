//! Asks the operator at a terminal before a step that cannot be undone.

use std::io;

use crate::admin::call::CliError;

/// Fails unless the operator answers yes.
pub(super) fn confirm(question: &str) -> Result<(), CliError> {
    eprint!("{question} [y/N] ");

    let mut answer = String::new();
    let is_confirmed = io::stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes");
    if is_confirmed { Ok(()) } else { Err(CliError::Refused("nothing was changed".to_owned())) }
}
