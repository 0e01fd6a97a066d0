//! The actions that a stream asks its connection to perform.

#[cfg(doc)]
use super::Stream;
use super::{Enrolment, Managing, TokenWish};
use crate::encoded::Encoded;
use crate::jid::BareJid;
use crate::sasl::{Attempt, Claim};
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
        /// The account that the client tries to log in to. It need not exist.
        account: BareJid,
    },
    /// Verify the claim within the limits of the login rate limiter, then call [`Stream::verified`].
    Verify(Box<Claim>),
    /// The client has logged in without a FAST token, and asks for one. Store it, then call [`Stream::issued`].
    IssueToken(TokenWish),
    /// Check an invitation or create an account, then call [`Stream::enrolled`].
    Enrol(Box<Enrolment>),
    /// Ask the login rate limiter for permission to tell the client the result of its login. Then call [`Stream::admitted`]. Only
    /// a stream made with [`Stream::with_brake`] emits this action.
    Admit(Attempt),
    /// The client has logged in. From now on, apply the limits that are configured for authenticated clients.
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
    /// The client sent an invalid stanza while XEP-0198 is enabled. Count the stanza as handled. If the variant holds an error
    /// reply, queue that reply as an ordinary stanza.
    Refused(Option<Encoded>),
    /// The stream has skipped an oversized stanza. Count it against the session's rate limit.
    Skipped {
        /// How many stanzas of the maximum size its bytes would take.
        stanzas: u32,
    },
    /// Handle a step of stream management (XEP-0198).
    Manage(Managing),
    /// The client reports that it is active (`true`) or inactive (`false`), as in XEP-0352.
    Active(bool),
    /// The client has closed its stream. Commit the end of its session, then call [`Stream::close`].
    Closing,
    /// Flush all output, then close the connection. This is the last action.
    Close,
}
