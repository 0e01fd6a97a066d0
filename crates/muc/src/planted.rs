//! Bugs that can be switched on, one at a time, to prove that the tests find them. Release builds have none.

/// The bugs of this crate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// A private message goes to the neighbour of its receiver in the order of nicks.
    WhisperAstray,
    /// The archive keeps the content of messages that were retracted.
    RetractionUnwiped,
    /// The end of the grace period removes a session that has come back in the meantime.
    ExpireStale,
}

/// All bugs, by name.
#[cfg(debug_assertions)]
pub const BUGS: &[(&str, Bug)] =
    &[("whisper-astray", Bug::WhisperAstray), ("retraction-unwiped", Bug::RetractionUnwiped), ("expire-stale", Bug::ExpireStale)];

/// Whether this bug is switched on. In a release build it never is, and the compiler removes the code.
#[cfg(not(debug_assertions))]
pub(crate) const fn is(_: Bug) -> bool {
    false
}

#[cfg(debug_assertions)]
pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::plant;

#[cfg(debug_assertions)]
mod switch {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::{BUGS, Bug};

    /// The position in `BUGS` of the bug that is switched on, counted from 1; 0 means none.
    static PLANTED: AtomicUsize = AtomicUsize::new(0);

    /// Switches on the bug with this name in the whole process, and switches off any other. Returns whether this crate has a bug
    /// with this name.
    pub fn plant(name: &str) -> bool {
        let place = BUGS.iter().position(|(known, _)| *known == name).map_or(0, |place| place + 1);
        PLANTED.store(place, Ordering::SeqCst);
        place > 0
    }

    /// Whether this bug is switched on.
    pub(crate) fn is(bug: Bug) -> bool {
        let place = PLANTED.load(Ordering::Relaxed);
        place.checked_sub(1).and_then(|place| BUGS.get(place)).is_some_and(|(_, planted)| *planted == bug)
    }
}
