//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::{names, plant};

switch::bugs! {
    enum Bug {
        /// Planted bug: a disabled entry counts like any other.
        DisabledEntryStays = "disabled-entry-stays",
        /// Planted bug: a round believes the first server, even if that is empty.
        FirstServerDecides = "first-server-decides",
        /// Planted bug: an empty password goes to the directory, which takes it for an anonymous bind.
        EmptyPasswordBinds = "empty-password-binds",
    }
}
