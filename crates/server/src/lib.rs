//! The program: its arguments and commands, administration, HTTP, and one node from its start to its end.

mod acme;
pub mod admin;
pub mod args;
mod backend;
pub mod cli;
mod complaint;
pub mod coturn;
pub mod dev;
mod drill;
pub mod http;
mod open_rooms;
mod restart;
pub mod run;
pub mod sheet;
mod stun;
mod terminal;
mod upload_host;

pub use backend::question_json::question as question_json;

/// A busy node spends an eighth of its CPU time in glibc's allocator. This one is set in the library, so that tests use it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
