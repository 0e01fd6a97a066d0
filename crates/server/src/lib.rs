//! The program: its arguments and commands, and the local clusters of `dev`, `demo` and `drill`. The node that it runs is in
//! `conclave_daemon`.

mod args;
pub mod cli;
mod complaint;
pub mod dev;
mod drill;
#[cfg(test)]
#[path = "../../daemon/src/fixtures.rs"]
mod fixtures;
mod node_command;
mod plural;
#[cfg(test)]
mod scripted_node;
