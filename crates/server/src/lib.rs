//! The program: its arguments and commands, administration, HTTP, and one node from its start to its end.

pub mod admin;
mod api;
pub mod args;
pub mod backup_command;
pub mod cluster_command;
mod complaint;
pub mod demo;
pub mod dev;
pub mod disk_command;
pub mod drain;
pub mod generate;
pub mod health;
pub mod health_command;
pub mod http;
mod listing;
pub mod notify;
pub mod open_files;
pub mod program;
pub mod room_command;
pub mod run;
pub mod session_command;
pub mod settings_command;
pub mod token_command;
pub mod upkeep_command;
pub mod user;
pub mod which_node;
