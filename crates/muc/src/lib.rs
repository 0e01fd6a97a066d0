//! One room of a group-chat service (XEP-0045).
//!
//! `decide(room, request) -> change or refusal` holds all the rules; `apply(room, entry) -> effects` holds none. The log lies
//! between them: clients see nothing of a change before it is committed, and the same entries make the same room wherever they
//! are applied.
//!
//! This crate does not know that there is more than one node. It has no clock, no I/O and no random numbers: the caller passes
//! time and secrets in with the [`Context`], and gets back [`Effect`]s that say what to send.
//!
//! Invariants of `docs/guarantees.md` that this crate keeps: the rules judge each request once, by all that was decided before it
//! (I9 to I12), and each effect names its audience and what that audience may see (I19).

#![warn(missing_docs)]

mod affiliates;
pub mod affiliation;
pub mod archive;
mod authority;
pub mod budgets;
pub mod change;
mod channel_search;
pub mod clock;
pub mod config;
mod directory;
pub mod discovery;
pub mod effect;
mod features;
pub mod letter;
pub mod listing;
pub mod occupant;
mod percent;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod refusal;
mod render;
pub mod request;
pub mod role;
pub mod room;
pub mod room_pace;
mod seated;
pub mod seats;
pub mod service_request;
mod stanza_id;
pub mod state;
pub mod status;
pub mod summary;
pub mod voice_pace;

pub use affiliation::{Affiliate, Affiliation};
pub use budgets::{Budgets, Holdings};
pub use change::{Actor, Change, Entry, Origin};
pub use clock::{ClockTime, End};
pub use config::{RoomConfig, RoomDefaults};
pub use directory::Directory;
pub use effect::{Audience, Effect, SeatChange, View, What};
pub use features::audit::{Given, Moderated};
pub use features::avatar::VCard;
pub use features::grave::{Grave, KeptArchive};
pub use features::hats::{Hat, Hats};
pub use features::invited::Remembered;
pub use features::private_message::private_undelivered;
pub use features::relay::RelayedIq;
pub use features::slow_mode::Speaker;
pub use features::timed::Muted;
pub use features::versions;
pub use letter::Letter;
pub use listing::{Listing, ListingDetails, RoomOrder, RoomPage, RoomQuery, WordPlaces};
pub use occupant::{Detached, Occupant, Seat};
pub use refusal::Refusal;
pub use render::{removed_by_shutdown, removed_untold};
pub use request::{Asked, Context, Request, Service};
pub use role::Role;
pub use room::{Generations, Outcome, Room};
pub use seated::Seated;
pub use seats::Seats;
pub use state::{RoomState, Subject};
pub use status::Status;
pub use summary::{Standing, Summary};
