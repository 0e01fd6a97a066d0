//! Decides whether the cluster can do without a node, and what is wrong with it.
//!
//! The caller gathers the facts into a [`ClusterView`], and words the answers. `voters.rs` says which voters count for which
//! question. The planner of moves and the leaders of the Raft groups make their own checks at each step.

mod actions;
mod faults;
#[cfg(test)]
mod tests;
mod view;
mod voters;
mod votes;

pub use actions::{Action, AfterDrain, FutureVoters, Objection};
pub use faults::{Fault, LAG_OF_EMPTY_MIN, NodeFault};
pub use view::{ClusterView, GroupName, GroupView, NodePhase, NodeView};
pub use voters::Flaw;
pub use votes::{FailureDomains, Votes, nodes_survived};
