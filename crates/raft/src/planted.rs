//! Bugs that are planted on purpose, to prove that the tests find them. Release builds lack them.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

#[cfg(debug_assertions)]
pub use switch::{names, plant};

/// The name of a planted bug. In this crate's unit tests, an environment variable of this name turns the bug on.
#[cfg(any(test, debug_assertions))]
pub const PULSE_TRUSTED: &str = "pulse-trusted";

/// Like [`PULSE_TRUSTED`].
#[cfg(any(test, debug_assertions))]
pub const VOTERS_UNPROVEN: &str = "voters-unproven";

switch::bugs! {
    enum Bug {
        /// Planted bug: the entries of the log count as new after each start.
        LogAgeReset = "log-age-reset",
        /// Planted bug: leaders and followers trust a pulse long after its lease has expired.
        PulseTrusted = PULSE_TRUSTED,
        /// Planted bug: a leader changes the voters without testing the future ones.
        VotersUnproven = VOTERS_UNPROVEN,
    }
}

pub(crate) fn is_pulse_trusted() -> bool {
    #[cfg(test)]
    if std::env::var_os(PULSE_TRUSTED).is_some() {
        return true;
    }
    switch::is(Bug::PulseTrusted)
}

pub(crate) fn is_log_age_reset() -> bool {
    switch::is(Bug::LogAgeReset)
}

/// Whether a connected node counts as working, without a test of its disk.
pub fn are_voters_unproven() -> bool {
    #[cfg(test)]
    if std::env::var_os(VOTERS_UNPROVEN).is_some() {
        return true;
    }
    switch::is(Bug::VotersUnproven)
}

/// Runs a unit test in a process that has the bug, and returns what it prints.
#[cfg(test)]
pub(crate) fn output_of_test(test: &str, bug: &str) -> String {
    let ran = std::process::Command::new(std::env::current_exe().unwrap()).arg(test).env(bug, "").output().unwrap();
    String::from_utf8_lossy(&ran.stdout).into_owned()
}
