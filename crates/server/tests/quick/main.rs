//! The real program, in tests that take a few seconds each. Longer tests are in `../slow`.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../common/running.rs"]
mod running;
#[path = "../common/serving.rs"]
mod serving;

mod accounts;
mod administering;
mod api;
mod archive;
mod backup;
mod certificate;
mod demo;
mod destroying;
mod dev;
mod ending;
mod hostile;
mod monitoring;
mod proxy_protocol;
mod resuming;
mod rolling;
mod scenarios;
mod serve;
mod tls;
mod upkeep;
mod watching;
mod web_socket;
