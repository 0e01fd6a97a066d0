//! Counts the rooms, occupants and seats that this thread visits, so that tests can tell a lookup from a scan without a clock. A
//! release build counts nothing.

use std::cell::Cell;

thread_local! {
    static STEPS: Cell<u64> = const { Cell::new(0) };
}

/// Returns and resets the count.
pub fn take() -> u64 {
    STEPS.take()
}

/// Counts each item of `scan`.
// With `I::Item` in place of `T`, rustc 1.95 crashes on `flat_map(Room::seats)`.
pub fn counted<T>(scan: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    scan.inspect(|_| {
        if cfg!(debug_assertions) {
            STEPS.set(STEPS.get() + 1);
        }
    })
}
