//! One room of a group-chat service (XEP-0045).
//!
//! `decide(room, request) -> change or refusal` holds all the rules; `apply(room, entry) -> effects` holds none. The Raft log
//! sits between them: clients see nothing of a change before it is committed, and the same entries produce the same room on every
//! replica.
//!
//! This crate does not know that there is more than one node. It has no clock, no I/O and no random numbers: the caller passes
//! time and secrets in with the [`Context`], and gets back [`Effect`]s that say what to send.
//!
//! This crate upholds two groups of invariants of `docs/reference/guarantees.md`. The rules decide each request once, on a state
//! that includes all earlier decisions (I9 to I12). Each effect names its audience and what that audience may see (I19).

#![warn(missing_docs)]

mod affiliates;
pub mod affiliation;
pub mod archive;
mod authority;
mod backend_settings;
pub mod ban_lists;
pub mod budgets;
pub mod change;
mod channel_search;
pub mod clock;
mod clock_gaps;
pub mod config;
pub mod consent;
mod directory;
pub mod discovery;
mod domains;
pub mod effect;
pub mod events;
mod features;
pub mod import_export;
mod lazy_queue;
mod legacy;
pub mod letter;
pub mod listing;
pub mod message_view;
pub mod occupant;
mod occupant_list;
mod occupants;
mod past_seats;
mod percent;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
mod recent;
pub mod refusal;
mod render;
pub mod request;
pub mod role;
pub mod room;
pub mod room_pace;
pub mod seats;
pub mod sentences;
pub mod service_request;
mod spellings;
mod stanza_id;
mod stanza_list;
pub mod state;
pub mod status;
pub mod steps;
pub mod summary;
pub mod voice_pace;

pub use affiliation::{Affiliate, Affiliation};
pub use backend_settings::{BackendSettings, RoomPrefixes};
pub use budgets::{Budgets, Holdings};
pub use change::{Actor, Change, Entry, Origin};
pub use clock::{ClockTime, Expiry};
pub use clock_gaps::ClockGaps;
pub use config::{RoomConfig, RoomDefaults};
pub use directory::Directory;
pub use domains::{OwnDomains, registered_domain};
pub use effect::{Audience, Effect, SeatChange, View, What};
pub use features::access::AbsenceSettings;
pub use features::audit::{Granted, Moderated};
pub use features::avatar::VCard;
pub use features::entry_rules::EntryRules;
pub use features::hats::{Hat, Hats};
pub use features::inviters::Remembered;
pub use features::iq_relay::RelayedIq;
pub use features::iq_relay::is_for_account;
pub use features::join_requests::closing::OutcomeNotice;
pub use features::join_requests::quotas::check_shard_requests;
pub use features::join_requests::{JoinRequest, JoinRequests, RequestChange, RequestOutcome};
pub use features::nickname::assignable as assignable_nick;
pub use features::occupant_avatar::mark_without_avatar;
pub use features::offline_copies::OfflineCopies;
pub use features::owner_actions::OwnerAction;
pub use features::post_ids::PostId;
pub use features::private_carbons::is_carbon;
pub use features::private_message::private_undelivered;
pub use features::privilege::PrivilegeUse;
pub use features::remote_duplicates::RecentMessage;
pub use features::room_tombstone::{KeptArchive, RoomTombstone};
pub use features::slow_mode::SlowedSender;
pub use features::teams::{MemberUpdate, RoomTeams};
pub use features::timed::Muted;
pub use features::{file_links, trimming, versions};
pub use lazy_queue::{LazyQueue, QueueItem};
pub use letter::Letter;
pub use listing::{HiddenRooms, Listing, ListingDetails, RoomOrder, RoomPage, RoomQuery, WordPlaces};
pub use occupant::{Detached, Occupant, Seat};
pub use occupant_list::OccupantList;
pub use occupants::Occupants;
pub use past_seats::Seated;
pub use recent::{Keyed, Numbered, Recent};
pub use refusal::Refusal;
pub use render::{removed_by_shutdown, removed_untold};
pub use request::{Context, RequestBody, RoomRequest, Service};
pub use role::Role;
pub use room::{Generations, Outcome, Room};
pub use seats::Seats;
pub use stanza_list::StanzaList;
pub use state::{RoomState, Subject};
pub use status::StatusCode;
pub use summary::{AccountInRoom, Summary};
