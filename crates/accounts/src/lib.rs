//! The accounts of the service: logins, bound sessions, direct messages, contacts (RFC 6121), and stored data.
//!
//! As with rooms, each request is decided once, the log stores the decision, and every replica applies it. This crate has no
//! clock, no I/O and no randomness.
//!
//! The crate keeps invariant I19 of `docs/reference/guarantees.md`: a stanza reaches only sessions that its recipient has bound.

#![warn(missing_docs)]

mod blocklist;
pub mod byte_rate;
pub mod credentials;
mod data;
mod decision;
pub mod doubts;
pub mod fast;
pub mod features;
pub mod files;
mod full_name;
mod inbound;
mod lazy_roster;
mod legacy;
mod outbound;
pub mod outbox;
pub mod own;
pub mod passwords;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
mod query;
pub mod remote;
pub mod rooms;
pub mod sessions;
mod shared_map;
mod step;

pub use blocklist::{Blocklist, sender_of};
pub use credentials::{Account, AccountChange, AccountRefusal, AccountRequest, Accounts, Secret, Source, SubjectIndex, Trashed};
pub use data::{AccountData, DataChange, Profile};
pub use decision::{AccountDirectory, Circumstances, Decision, disk_full};
pub use features::vcard;
pub use full_name::{FullName, is_forbidden_in_names};
pub use lazy_roster::{LazyRoster, fingerprint};
pub use outbox::{Content, Envelope};
pub use query::{AccountIq, Payloads, QueryOutcome};
pub use remote::RemoteStanza;
pub use sessions::{
    BindOptions, BoundSession, BoundSessions, Replaced, Resumption, SessionChange, SessionRefusal, SessionRequest, SessionState,
};
pub use shared_map::SharedMap;
pub use step::{AccountStep, Delivery, Serial};
