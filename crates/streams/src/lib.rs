//! Connections of clients: they are let in, TLS begins, bytes become stanzas, and stanzas find their way.
//!
//! The machines of `conclave_xmpp` judge what a client says; [`connection`] carries out what they want, and [`router`] hands stanzas on.

pub mod client;
pub mod clients;
pub mod connection;
pub mod domain;
mod io;
pub mod listener;
pub mod logins;
pub mod pace;
pub mod parking;
pub mod places;
pub mod proxy_protocol;
pub mod router;
pub mod tls;
pub mod turned_away;
mod web;
