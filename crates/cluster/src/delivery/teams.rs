//! What a node asks a home about groups, and what the home answers.

use std::ops::AddAssign;

use conclave_muc::Affiliation;
use conclave_xmpp::BareJid;

/// The most remaining affiliations that a shard lists. The deletion of a group could otherwise list 250,000.
pub const REMAINING_MAX: usize = 1000;

/// The details that a node wants besides the shard's revision.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TeamQuery {
    /// The id of the group whose unfit items to count.
    pub team: Option<u64>,
    /// The rooms in which to look for remaining affiliations. A home skips those of other shards.
    pub rooms: Vec<BareJid>,
    /// The accounts whose remaining affiliations to list.
    pub accounts: Vec<BareJid>,
}

/// How far a shard has followed the groups.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TeamProgress {
    /// The revision of the groups whose changes the shard has all committed.
    pub finished: u64,
    /// What the group's accounts and rooms in this shard lack.
    pub unfit: Unfit,
    /// At most [`REMAINING_MAX`].
    pub remaining: Vec<RemainingAffiliation>,
}

/// How many items of groups found no space.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Unfit {
    /// In full rosters.
    pub contacts: u64,
    /// In full lists of bookmarks.
    pub bookmarks: u64,
    /// In full rooms.
    pub affiliations: u64,
}

impl AddAssign for Unfit {
    fn add_assign(&mut self, other: Unfit) {
        self.contacts += other.contacts;
        self.bookmarks += other.bookmarks;
        self.affiliations += other.affiliations;
    }
}

/// An affiliation that an account still has: its own, that of its domain, or that of another group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemainingAffiliation {
    /// The room.
    pub room: BareJid,
    /// The account.
    pub jid: BareJid,
    /// Never [`Affiliation::None`].
    pub affiliation: Affiliation,
}
