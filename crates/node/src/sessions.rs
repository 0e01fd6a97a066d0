//! The sessions of this node's clients, and the tasks of the edges that connect them to the homes.

pub(crate) mod bounce;
pub mod edge_task;
pub mod gateway_state;
pub mod homes;
pub mod offline_copies;
pub mod outbound;
pub mod pace;
pub mod registration;
pub mod resumption;
pub mod session;
pub mod transfers;
