//! The connections with remotes: the host, components and other servers. This module authenticates them, reads them, and checks
//! the addresses of their stanzas. The gateway decides what is written.
//!
//! ```text
//!  listening ─► at another node: forwarded to the gateway
//!      └─► components, from_server ─┐
//!                                   ├─► connection ─► Receiver
//!  Streams::connect ─► host, to_server (names, guard) ─► RemoteStream
//! ```

mod acknowledgements;
mod components;
mod connection;
mod ends;
pub(crate) mod files;
mod from_server;
mod guard;
mod host;
mod listening;
mod names;
mod policy;
mod quotas;
mod remote_stream;
mod resolver;
mod setup;
mod streams;
#[cfg(test)]
mod tests;
mod to_server;
mod transport;
mod trust;

use std::sync::Arc;

use conclave_node::sessions::session::ack_counter::Unhandled;
use conclave_xmpp::peer::End;
use conclave_xmpp::{BareJid, Encoded, Jid, Stanza};
use futures_util::future::BoxFuture;

pub use conclave_node::listeners::forwarding::Listener;
pub use connection::{LAST_READ_MAX, SETTLE_MAX};
pub use ends::Direction;
pub use files::read_turn_secret;
pub use remote_stream::{PeerAcks, RemoteStream};
pub use resolver::srv_targets;
pub use setup::Setup;
pub use streams::Streams;
pub use transport::Transport;

/// One of our domains, and a domain of a remote.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Route {
    pub local: BareJid,
    pub remote: BareJid,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RemoteKind {
    Host,
    Component,
    Server,
}

/// Keeps a remote's stanza from being acknowledged, until it is dropped. `None` on a stream without XEP-0198.
pub type AckGuard = Option<Arc<Unhandled>>;

/// Takes what the remotes send. No method may block, because many users share the stream that is being read.
pub trait Receiver: Send + Sync {
    /// The stanza has `from` and `to`. Its remote may speak for `from`, and `to` is at one of our domains.
    /// `stream` tells the incoming streams of servers apart. Other remotes repeat nothing, so their streams have no number.
    fn stanza(&self, stanza: Stanza, guard: AckGuard, stream: Option<u64>);

    /// A stanza was skipped or is invalid, and `from` must get `reply`. The addresses are checked like those of a stanza.
    fn refused(&self, from: &Jid, to: &Jid, reply: Encoded, guard: AckGuard);

    /// Returns when the standby has the replies to all stanzas whose guards are dropped, and this node is still the gateway.
    fn mirrored(&self) -> BoxFuture<'_, ()>;

    /// A component has authenticated. Its stanzas follow.
    fn component(&self, domain: BareJid, stream: RemoteStream);

    /// A stream is authenticated, and its stanzas follow.
    fn opened(&self, remote: &BareJid, direction: Direction);

    /// An authenticated stream has ended, and no stanza of it follows.
    fn ended(&self, remote: &BareJid, direction: Direction, end: &End);

    /// Whether another node may be the gateway by now, as after a freeze. New connections then wait for that node.
    fn may_be_replaced(&self) -> bool;
}
