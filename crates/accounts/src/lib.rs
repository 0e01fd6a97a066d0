//! The accounts of the service: who may log in, which sessions are bound, and which session receives a stanza (RFC 6121).
//!
//! The crate is built like a room. Each request is judged once, the log holds the decision, and every replica folds it to the
//! same state. This crate has no clock, no I/O and no randomness.
//!
//! Invariants of `docs/guarantees.md` that this crate keeps: a stanza reaches only the sessions that its receiver has bound (I19).

#![warn(missing_docs)]

pub mod byte_rate;
pub mod credentials;
pub mod own;
pub mod rooms;
pub mod sessions;
pub mod vcard;

pub use credentials::{Account, AccountChange, AccountRefusal, AccountRequest, Accounts, Secret};
pub use sessions::{BoundSession, BoundSessions, Replaced, Resumption, SessionChange, SessionRefusal, SessionRequest};
