//! What a stream asks of its connection.

use super::Managing;
#[cfg(doc)]
use super::Stream;
use crate::encoded::Encoded;
use crate::jid::BareJid;
use crate::sasl::Attempt;
use crate::stanza::Stanza;

/// What has to be done next, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    /// Write this XML, by [`Framing::element`](crate::web_socket::Framing::element).
    Send(Vec<u8>),
    /// Write this control frame of WebSocket as it is.
    Frame(Vec<u8>),
    /// The client ends its connection without closing its stream (RFC 7395 §3.6).
    Broken,
    /// Once everything is written, begin the TLS handshake; then [`Stream::tls_established`].
    StartTls,
    /// Find what is stored of this account; then [`Stream::credentials`].
    LookUp {
        /// The account may not exist.
        account: BareJid,
    },
    /// Ask the brake whether the client may learn the result; then [`Stream::admitted`]. Only after [`Stream::with_brake`].
    Admit(Attempt),
    /// The client is who it says; from now on the limits of authenticated clients hold.
    Authenticated {
        /// Who that is.
        account: BareJid,
    },
    /// Make a session; then [`Stream::bound`].
    Bind {
        /// Prepared: the client's wish, or one that nobody can guess.
        resource: String,
    },
    /// Handle this stanza. Its `from` is the session.
    Stanza(Stanza),
    /// A stanza of a managed stream was faulty. Count it, and queue its answer, which counts, too.
    Refused(Option<Encoded>),
    /// XEP-0198.
    Manage(Managing),
    /// XEP-0352: whether the client is in active use.
    Active(bool),
    /// The client has said its last word. Commit what its leaving means; then [`Stream::close`].
    Closing,
    /// Write what is left, then close the connection. Nothing follows.
    Close,
}
