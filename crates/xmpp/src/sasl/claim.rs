//! Logins that the caller verifies, because that takes a directory, an issuer or the account's home.

use std::fmt;

use super::TokenProof;
use crate::jid::BareJid;

/// Who a client says that it is, and its proof. The account need not exist.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Claim {
    /// The password of PLAIN, which may be a JWT.
    Password(BareJid, Hidden),
    /// The token of OAUTHBEARER. If the client names an account, the token must be for that one.
    Bearer(Option<BareJid>, Hidden),
    /// The proof that the client has a FAST token.
    Fast(BareJid, TokenProof),
}

/// Why a claim does not lead to a login.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Denial {
    /// The claim is wrong.
    Refused,
    /// The claim cannot be verified now. The client must keep its password or token.
    TryLater,
    /// The login rate limiter withholds the result.
    Throttled,
    /// The claim is true, but the account is suspended.
    Suspended,
}

/// A password or a token. `Debug` omits it, so that it reaches no log.
#[derive(Clone, PartialEq, Eq)]
pub struct Hidden<T = String>(pub T);

impl<T> fmt::Debug for Hidden<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hidden")
    }
}
