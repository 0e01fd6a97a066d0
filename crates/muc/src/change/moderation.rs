//! Changes of roles and affiliations.

use conclave_xmpp::{BareJid, FullJid, Nick};

use crate::affiliation::Affiliation;
use crate::clock::Expiry;
use crate::features::timed::Muted;
use crate::role::Role;

/// Changes of roles and affiliations (XEP-0045 §8.2-8.5, §9). Also used when a member unregisters (§7.10).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Moderation {
    /// Who made the changes; `None` if the affected account made them itself, or if the service did.
    pub actor: Option<Actor>,
    /// The changes, in the order in which they apply.
    pub items: Vec<Item>,
    /// Whether the room records the changes in its moderation log. Since feature level 4.
    pub is_noted: bool,
}

/// A timed mute: an occupant loses voice until a deadline.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mute {
    /// When the mute expires.
    pub until: Expiry,
    /// Whether the account had voice before the mute. If true, it regains voice when the mute expires. If false, it regains voice
    /// only if its affiliation has voice by default.
    pub had_voice: bool,
    /// The muted account's other nicks in the room. They also lose voice.
    pub others: Vec<Nick>,
}

/// The expiry of a timed mute.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unmute {
    /// The account whose mute has expired.
    pub jid: BareJid,
    /// The account's nicks that regain voice.
    pub heard: Vec<Nick>,
}

/// The user who changes a role or an affiliation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Actor {
    /// The actor's nick, if the actor is in the room.
    pub nick: Option<Nick>,
    /// The actor's full JID. It is sent only to occupants who may see real JIDs.
    pub jid: FullJid,
}

/// One change of a role or an affiliation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Item {
    /// An occupant gets a role. The role `None` kicks it.
    Role {
        /// The nick of the occupant whose role changes.
        nick: Nick,
        /// The occupant's new role.
        role: Role,
        /// The reason that the moderator gave.
        reason: Option<String>,
        /// Set if this role change is a timed mute. Since feature level 4.
        mute: Option<Mute>,
    },
    /// The timed mute of an account begins or ends. The account need not be in the room. Since feature level 18.
    Mute {
        /// The account.
        jid: BareJid,
        /// The new mute; `None` lifts the current one.
        muted: Option<Muted>,
        /// The reason that the service gave.
        reason: Option<String>,
        /// The new roles of the account's occupants.
        roles: Vec<(Nick, Role)>,
    },
    /// An account or a whole domain gets an affiliation.
    Affiliation {
        /// The account or domain whose affiliation changes.
        jid: BareJid,
        /// The new affiliation of `jid`.
        affiliation: Affiliation,
        /// The nick that is reserved for the account from now on.
        nick: Option<Nick>,
        /// The reason for the change. The room stores it, and shows it in its lists of affiliations.
        reason: Option<String>,
        /// The occupant to remove because it uses the newly reserved nick but belongs to another account.
        evicted: Option<Nick>,
        /// The new roles of all affected occupants. The role `None` removes the occupant.
        roles: Vec<(Nick, Role)>,
        /// When a timed ban expires. Since feature level 4.
        until: Option<Expiry>,
        /// Whether the membership is a group's. Since feature level 19.
        is_of_team: bool,
        /// Whether the member's wish for copies outlasts a change of its nick. Since feature level 22.
        keeps_wish: bool,
    },
}
