//! The real program, in tests that take long, depend on timing, or need other programs.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../common/dev_process.rs"]
mod dev_process;
#[path = "../common/running.rs"]
mod running;
#[path = "../common/serving.rs"]
mod serving;

mod accounts;
mod archive;
mod backup;
mod certificate;
mod chromium;
mod hostile;
mod page;
mod released;
mod rolling;
mod watching;
