//! What the tests of several crates share. No program for users depends on this crate.

pub mod fixtures;
mod isolation;

pub use isolation::in_own_process;
