//! Changes of the invitations that a room remembers (§7.8.2).

use conclave_xmpp::{BareJid, Nick, Timestamp};

use super::Moderation;

/// An invitation that an occupant has sent through the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invited {
    /// The invitation's key in the room. A new invitation gets a higher number than all remembered ones.
    pub number: u64,
    /// The account that invited.
    pub inviter: BareJid,
    /// The nick that the inviter had then.
    pub nick: Nick,
    /// The account that was invited.
    pub invitee: BareJid,
    /// When it expires.
    pub until: Timestamp,
}

/// The room remembers or forgets invitations.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Invitations {
    /// The memberships that the new invitations grant in a members-only room.
    pub memberships: Option<Moderation>,
    /// The new invitations.
    pub remembered: Vec<Invited>,
    /// The numbers of the invitations to forget, after the new ones are added.
    pub forgotten: Vec<u64>,
}
