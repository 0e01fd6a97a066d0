//! The accounts of the service: logins, bound sessions, which session receives a stanza (RFC 6121), and stored data.
//!
//! As with rooms, each request is decided once, the log stores the decision, and every replica applies it. This crate has no
//! clock, no I/O and no randomness.
//!
//! The crate keeps invariant I19 of `docs/guarantees.md`: a stanza reaches only sessions that its recipient has bound.

#![warn(missing_docs)]

pub mod byte_rate;
pub mod credentials;
mod data;
pub mod features;
pub mod own;
pub mod rooms;
pub mod sessions;

pub use credentials::{Account, AccountChange, AccountRefusal, AccountRequest, Accounts, Secret};
pub use data::{AccountData, AccountIq, AccountOutcome, DataChange};
pub use features::vcard;
pub use sessions::{BoundSession, BoundSessions, Replaced, Resumption, SessionChange, SessionRefusal, SessionRequest};
