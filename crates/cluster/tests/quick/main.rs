//! Homes, edges and replicas as pure machines, and the bytes that they write.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod account_invitations;
mod accounts;
mod activation;
mod archives;
mod backpressure;
mod bench;
mod budgets;
mod codec;
mod contract;
mod deleted_accounts;
mod derived;
mod endings;
mod fast_tokens;
mod feed;
mod files;
mod full_disk;
mod gateway;
mod gateway_election;
mod gateway_ghosts;
mod gone;
mod guards;
mod join_requests;
mod letters;
mod levels;
mod lives;
mod lost_lines;
mod meta_trash;
mod moderations;
mod occupant_ids;
mod offline_copies;
mod order;
mod overtaken;
mod pace;
mod packing;
mod phones;
mod posts;
mod privileges;
mod purity;
mod reconciliation;
mod released_log;
mod request_expiry;
mod resumed;
mod room_quota;
mod samples;
mod sanctions;
mod searching;
mod signals;
mod stored_room;
mod transcripts;
mod trash;
mod trimming;
mod undelivered;
mod vcards;
mod wire;
mod wrong_time;

/// How many releases have their logs applied, beginning at the highest feature level. The slow tier applies all.
const RELEASES_APPLIED: usize = 1;
