//! The real program, in tests that take long, depend on timing, or need other programs.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../common/mod.rs"]
mod common;

mod account_data;
mod accounts;
mod archive;
mod backup;
mod bad_hour;
mod bucket;
mod calls;
mod certificate;
mod chromium;
mod dependencies;
mod feed;
mod files;
mod full_disk;
mod greedy;
mod groups;
mod hostile;
mod import;
mod join_page;
mod ldap;
mod live_chat;
mod manual;
mod oidc;
mod old_disks;
mod onboarding;
mod open_files;
mod page;
mod proxies;
mod push;
mod released;
mod removals;
mod restores;
mod returning;
mod rolling;
mod scrub;
mod stopping;
mod team;
mod watching;
mod web_chat;
mod webhooks;
mod wholeness;
mod zones;

/// This tier's servers run with the program's defaults.
const TIER_SETTINGS: &[(&str, &str)] = &[];
