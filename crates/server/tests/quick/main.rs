//! The real program, in tests that take a few seconds each. Longer tests are in `../slow`.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../common/mod.rs"]
mod common;

mod addresses;
mod administering;
mod api;
mod backend_questions;
mod bucket;
mod budgets;
mod busy_reader;
mod checking;
mod components;
mod console;
mod containers;
mod demo;
mod destroying;
mod dev;
mod dev_page;
mod direct_messages;
mod disk;
mod ending;
mod events;
mod export;
mod fast;
mod federation;
mod fetching;
mod files;
mod gaps;
mod ghosts;
mod guessing;
mod guests;
mod host;
mod invited;
mod links;
mod logins;
mod long_values;
mod monitoring;
mod moving_accounts;
mod moving_rooms;
mod outside_logins;
mod oversized;
mod passwords;
mod peer_listeners;
mod permissions;
mod preparing;
mod proxy_protocol;
mod refused_certificate;
mod resuming;
mod scenarios;
mod serve;
mod stamps;
mod terminal;
mod tls;
mod two_devices;
mod upkeep;
mod web_chat;
mod web_socket;

/// Settings of the tier's servers, unless a test overrides them. Starting 16 shards takes longer than most of these tests. With
/// four, the three accounts of `conclave dev` still lie in three different shards.
const TIER_SETTINGS: &[(&str, &str)] = &[("CONCLAVE_SHARDS", "4")];
