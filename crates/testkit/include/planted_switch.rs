//! The switch for planted bugs. Each crate that has bugs includes this file by `#[path]` as its module `planted::switch`, and so
//! gets a switch of its own without a dependency. Pure crates include it too: it must use no clock, I/O or environment.

#[cfg(debug_assertions)]
use std::sync::atomic::{AtomicUsize, Ordering};

use super::Bug;

/// Defines the enum `Bug` and, in debug builds, the table `BUGS`, from rows of the form `Variant = "name",`.
macro_rules! bugs {
    (enum Bug { $($(#[$attribute:meta])* $bug:ident = $name:expr,)+ }) => {
        /// A bug that can be planted in this crate.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(crate) enum Bug {
            $($(#[$attribute])* $bug,)+
        }

        /// All bugs of this crate, by name.
        #[cfg(debug_assertions)]
        pub(crate) const BUGS: &[(&str, Bug)] = &[$(($name, Bug::$bug)),+];
    };
}
pub(super) use bugs;

/// The index of the planted bug in `BUGS`, or `usize::MAX` if no bug is planted.
#[cfg(debug_assertions)]
static PLANTED: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Removes this crate's planted bug, and plants the named one in the whole process. Returns false if the crate has no such bug.
#[cfg(debug_assertions)]
pub fn plant(name: &str) -> bool {
    let index = super::BUGS.iter().position(|(known, _)| *known == name);
    PLANTED.store(index.unwrap_or(usize::MAX), Ordering::SeqCst);
    index.is_some()
}

/// The names of this crate's bugs.
#[cfg(debug_assertions)]
pub fn names() -> impl Iterator<Item = &'static str> {
    super::BUGS.iter().map(|(name, _)| *name)
}

/// Whether this bug is planted.
#[cfg(debug_assertions)]
pub(crate) fn is(bug: Bug) -> bool {
    super::BUGS.get(PLANTED.load(Ordering::Relaxed)).is_some_and(|(_, planted)| *planted == bug)
}

/// Always false in a release build, so the compiler drops the code of the bugs.
#[cfg(not(debug_assertions))]
pub(crate) const fn is(_: Bug) -> bool {
    false
}
