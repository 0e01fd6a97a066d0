//! The sessions of this node's clients, and the edges that connect them to the homes.

pub(crate) mod bounce;
pub mod edge_task;
pub mod homes;
pub mod hub;
pub mod letters;
pub mod outbound;
pub mod pace;
pub mod resumption;
pub mod session;
