//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

/// A bug that can be planted in this crate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// The log acknowledges its writes without having synced them.
    SyncSkipped,
}

/// All bugs, by name.
#[cfg(debug_assertions)]
pub const BUGS: &[(&str, Bug)] = &[("sync-skipped", Bug::SyncSkipped)];

/// Whether this bug is planted. In a release build this is always false, and the compiler drops the code of the bugs.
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

    /// The place of the planted bug in `BUGS`, from 1; 0 if there is none.
    static PLANTED: AtomicUsize = AtomicUsize::new(0);

    /// Plants the bug of this name in the whole process, instead of the former one. If this crate has no bug of this name, it
    /// plants none and returns false.
    pub fn plant(name: &str) -> bool {
        let place = BUGS.iter().position(|(known, _)| *known == name).map_or(0, |place| place + 1);
        PLANTED.store(place, Ordering::SeqCst);
        place > 0
    }

    pub(crate) fn is(bug: Bug) -> bool {
        let place = PLANTED.load(Ordering::Relaxed);
        place.checked_sub(1).and_then(|place| BUGS.get(place)).is_some_and(|(_, planted)| *planted == bug)
    }
}
