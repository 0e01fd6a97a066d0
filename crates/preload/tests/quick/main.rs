//! The disk, the clock and the dice that other tests rely on.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod clock;
mod dice;
mod disk;
