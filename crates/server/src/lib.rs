//! The program: its arguments and commands, administration, HTTP, and one node from its start to its end.

pub mod admin;
pub mod cli;
pub mod dev;
pub mod http;
pub mod run;
