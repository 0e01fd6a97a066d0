//! The rules of a room, one module for each use case: stanzas in, every stanza out.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod account_mutes;
mod archive;
mod asking_for_voice;
mod audit;
mod avatars;
mod bouncing;
mod by_service;
mod discovering;
mod dot_names;
mod entering;
mod finding_rooms;
mod gone;
mod guards;
mod guests;
mod hats;
mod importing;
mod invite_tokens;
mod inviting;
mod large_archive;
mod limits;
mod long_values;
mod mentioning;
mod moderating;
mod nicknames;
mod owning;
mod posting;
mod rank_lists;
mod reference;
mod refused_items;
mod retracting;
mod returning;
mod rights;
mod running;
mod searching;
mod service_archive;
mod service_commands;
mod slow_mode;
mod spellings;
mod stage;
mod stanza_ids;
mod talking;
mod timed;
mod unread;
mod versions;
