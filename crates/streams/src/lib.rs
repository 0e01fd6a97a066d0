//! The connections of clients and remotes: listeners, TLS, WebSocket, the gateway, and uploads and downloads of files.
//!
//! The state machines of `conclave_xmpp` check what a client sends. [`connection`] executes their actions, and [`router`]
//! forwards the stanzas.

mod calls;
pub mod challenges;
pub mod client;
pub mod clients;
pub mod connection;
mod files;
mod forwarded;
pub mod gateway;
mod http;
pub mod listener;
mod log_budget;
pub mod logins;
pub mod peers;
pub mod port;
pub mod proxy_protocol;
mod refusal_log;
pub mod router;
pub mod slots;
pub mod tls;
pub mod turned_away;
mod web;
pub mod web_chat;
