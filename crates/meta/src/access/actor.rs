//! Who asks for a change.

use std::fmt;

use conclave_xmpp::BareJid;

use crate::Meta;

/// The authenticated origin of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Actor {
    /// A command on a node's admin socket, which may do everything.
    Socket,
    /// The API token of this name.
    Token(String),
    /// This console admin.
    Admin(BareJid),
}

impl Meta {
    /// Whether the account exists, has the flag of a console admin, and is not suspended.
    pub fn is_console_admin(&self, account: &BareJid) -> bool {
        self.accounts().get(account).is_some_and(|found| found.is_admin && !found.is_suspended)
    }

    /// Whether a session that logged in at this count of resets is a console admin's. An older one may be a thief's, and lives
    /// for a moment after the flag or a new password is set.
    pub fn is_admin_session(&self, account: &BareJid, resets: u64) -> bool {
        self.is_console_admin(account) && self.accounts().get(account).is_some_and(|found| found.resets <= resets)
    }

    /// Whether the actor has lost its access. An expired token does not count, because meta has no clock.
    pub fn is_revoked(&self, actor: &Actor) -> bool {
        match actor {
            Actor::Socket => false,
            Actor::Token(name) => !self.access.api_tokens.contains_key(name),
            Actor::Admin(account) => !self.is_console_admin(account),
        }
    }
}

/// The kinds cannot be confused, because a token's name has no space and no `@`.
impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actor::Socket => f.write_str("admin socket"),
            Actor::Token(name) => f.write_str(name),
            Actor::Admin(account) => f.write_str(account.as_str()),
        }
    }
}
