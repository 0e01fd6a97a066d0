//! Linearizability: every call took effect at one moment between its invocation and its answer, and one order of those moments
//! explains all answers.
//!
//! The search is that of Wing and Gong, with Lowe's memory of what was tried. It is written here because the existing crates do
//! not tell what a report needs: `todc-utils` answers yes or no and searches without a limit. `stateright` forgets what it tried,
//! and brings fifty other crates.
//!
//! There are two questions. If the journal of a room is complete, the order is given, and the question is whether it is valid
//! ([`witness`]). Otherwise the question is whether any order explains what the clients were told, key by key ([`keys`]).

pub mod applied;
pub mod calls;
pub mod clock;
pub mod keys;
pub mod search;
pub mod seats;
#[cfg(test)]
pub(crate) mod sketch;
pub mod witness;
