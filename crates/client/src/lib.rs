//! The client's side of an XMPP stream, for tests, scenarios, drills and `conclave import fetch`.
//!
//! A [`Connection`] logs in and exchanges parsed stanzas. Clients that must be cheap, or that send invalid XML, work on raw bytes
//! instead. They log in with [`login::steps`].

mod connection;
pub mod login;
pub mod tls;

pub use connection::{Connection, ConnectionError, LIMITS};
