//! Changes of invite tokens (XEP-0488).

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Timestamp};

use super::{Item, Join};

/// A token that lets users join a room and become members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InviteToken {
    /// The secret that a user sends as the room password.
    pub token: CompactString,
    /// The account that has issued it.
    pub creator: BareJid,
    /// When it expires.
    pub until: Timestamp,
    /// The number of remaining uses; `None` means unlimited.
    pub left: Option<u32>,
}

/// A change of the room's tokens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TokenChange {
    /// A token is valid from now on.
    Issued(InviteToken),
    /// A token is no longer valid.
    Revoked(CompactString),
}

/// A session joins with an invite token.
#[derive(Clone, PartialEq, Debug)]
pub struct Admission {
    /// The token.
    pub token: CompactString,
    /// The membership that the token grants.
    pub membership: Item,
    /// The join itself.
    pub join: Join,
}
