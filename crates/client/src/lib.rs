//! The client's side of an XMPP stream over plain TCP, for local servers in tests, scenarios and the demo.
//!
//! A [`Connection`] logs in and exchanges parsed stanzas. Clients that must be cheap, or that send invalid XML, work on raw bytes
//! instead. They log in with [`login::steps`].

mod connection;
pub mod login;

pub use connection::{Connection, ConnectionError, LIMITS};
