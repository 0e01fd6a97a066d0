//! The scenario player: its matcher, its plays against a fake server, and its command line.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod command;
mod fake;
mod mutations;
mod playing;
mod relaying;
