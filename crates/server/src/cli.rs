//! The command line: the arguments of each command, and what it prints.

pub mod announce;
pub mod args;
pub mod audit;
pub mod backup;
pub mod ban;
pub mod certificate;
pub mod cluster;
pub mod disk;
pub mod events;
pub mod file;
pub(crate) mod first_line;
pub mod generate;
pub mod group;
pub mod health;
pub(crate) mod listing;
pub mod moving;
pub mod prepare;
pub mod program;
pub mod reports;
pub mod room;
pub mod session;
pub mod settings;
pub mod setup;
pub mod token;
pub mod user;
