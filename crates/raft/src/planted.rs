//! A bug that is planted on purpose, to prove that the tests find it. Release builds lack it.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

#[cfg(debug_assertions)]
pub use switch::{names, plant};

/// The name of the planted bug. In this crate's unit tests, an environment variable of this name turns the bug on.
#[cfg(any(test, debug_assertions))]
pub const PULSE_TRUSTED: &str = "pulse-trusted";

switch::bugs! {
    enum Bug {
        /// Planted bug: leaders and followers trust a pulse long after its lease has expired.
        PulseTrusted = PULSE_TRUSTED,
    }
}

pub(crate) fn is_pulse_trusted() -> bool {
    #[cfg(test)]
    if std::env::var_os(PULSE_TRUSTED).is_some() {
        return true;
    }
    switch::is(Bug::PulseTrusted)
}
