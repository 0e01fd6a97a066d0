//! Prints what a change has done.

use conclave_daemon::admin::Effect;
use conclave_daemon::terminal;

use crate::complaint::complain;

/// Returns the line for standard output. The notes go to standard error.
pub(super) fn line(done: &str, effect: &Effect) -> String {
    print_notes(&effect.notes);
    terminal::line(&effect.after(done))
}

pub(super) fn print_notes(notes: &[String]) {
    notes.iter().for_each(|note| complain(&terminal::escaped(note)));
}
