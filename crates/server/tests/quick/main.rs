//! The real program on one node, and one failover. A test belongs in `../slow` if it needs several nodes, a fast machine or
//! another program.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../common/mod.rs"]
mod common;

mod addresses;
mod administering;
mod api;
mod backups;
mod bans;
mod bucket;
mod budgets;
mod checking;
mod components;
mod console;
mod containers;
mod conversations;
mod destroying;
mod dev;
mod dev_page;
mod direct_messages;
mod disk;
mod ending;
mod events;
mod export;
mod failover;
mod fetching;
mod files;
mod host;
mod invited;
mod links;
mod logins;
mod long_values;
mod many_rooms;
mod monitoring;
mod moving_accounts;
mod moving_groups;
mod moving_history;
mod moving_marks;
mod moving_messages;
mod moving_rooms;
mod outside_logins;
mod oversized;
mod passwords;
mod preparing;
mod proxy_protocol;
mod refused_certificate;
mod refused_streams;
mod resuming;
mod room_search;
mod scenarios;
mod serve;
mod signals;
mod site_only;
mod stamps;
mod terminal;
mod tls;
mod web_chat;
mod web_socket;
