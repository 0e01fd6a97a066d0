//! The connections with remotes: the host, components and other servers. This module authenticates them, reads them, and checks
//! the addresses of their stanzas. The gateway decides what is written.
//!
//! ```text
//!  listening ─► at another node: forwarded to the gateway
//!      └─► components, from_server ─┐
//!                                   ├─► connection ─► Receiver
//!  Streams::connect ─► host, to_server (names, guard) ─► RemoteStream
//! ```

mod components;
mod connection;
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

use conclave_xmpp::{BareJid, Encoded, Jid, Stanza};

pub use conclave_node::listeners::forwarding::Listener;
pub use policy::a_labels;
pub use remote_stream::RemoteStream;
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

/// Takes what the remotes send. No method may wait, because many users share the stream that is being read.
pub trait Receiver: Send + Sync {
    /// The stanza has `from` and `to`. Its remote may speak for `from`, and `to` is at one of our domains.
    fn stanza(&self, stanza: Stanza);

    /// A stanza was skipped or is invalid, and `from` must get `reply`. The addresses are checked like those of a stanza.
    fn refused(&self, from: &Jid, to: &Jid, reply: Encoded);

    /// A component has authenticated. Its stanzas follow.
    fn component(&self, domain: BareJid, stream: RemoteStream);

    /// Whether another node may be the gateway by now, as after a freeze. New connections then wait for that node.
    fn may_be_replaced(&self) -> bool;
}

/// Why there is no stream, and what the operator can do. Not for users: it may name addresses of the node's network.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ConnectError(String);
