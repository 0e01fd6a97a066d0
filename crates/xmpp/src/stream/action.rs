//! The actions that a stream asks its connection to perform.

use super::Managing;
#[cfg(doc)]
use super::Stream;
use crate::encoded::Encoded;
use crate::jid::BareJid;
use crate::sasl::Attempt;
use crate::stanza::Stanza;

/// What the connection must do next. It must perform actions in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    /// Write this XML, framed by [`Framing::element`](crate::web_socket::Framing::element).
    Send(Vec<u8>),
    /// Write this WebSocket control frame unchanged.
    Frame(Vec<u8>),
    /// The client is closing its WebSocket without closing its stream (RFC 7395 §3.6).
    Broken,
    /// Flush all output, run the TLS handshake, then call [`Stream::tls_established`].
    StartTls,
    /// Look up the account's credentials, then call [`Stream::credentials`].
    LookUp {
        /// The account may not exist.
        account: BareJid,
    },
    /// Ask the login rate limiter whether the client may be told if its login succeeded, then call [`Stream::admitted`]. Only a
    /// stream made with [`Stream::with_brake`] emits this action.
    Admit(Attempt),
    /// The client has logged in. The limits for authenticated clients now apply.
    Authenticated {
        /// The authenticated account.
        account: BareJid,
    },
    /// Create a session, then call [`Stream::bound`].
    Bind {
        /// The normalised resource: the one that the client requested, or a generated one that cannot be guessed.
        resource: String,
    },
    /// Route this stanza. Its `from` is the session's JID.
    Stanza(Stanza),
    /// The client sent an invalid stanza under stream management. Count it as handled, and queue its error reply like any stanza.
    Refused(Option<Encoded>),
    /// Handle a step of stream management (XEP-0198).
    Manage(Managing),
    /// XEP-0352: whether the client is in active use.
    Active(bool),
    /// The client has closed its stream. Commit the end of its session, then call [`Stream::close`].
    Closing,
    /// Flush all output, then close the connection. This is the last action.
    Close,
}
