//! Read-only summaries of a room: its properties for operators, and its current seating.

use conclave_xmpp::{BareJid, Nick, Timestamp};

use crate::affiliation::Affiliation;
use crate::effect::SeatChange;
use crate::room::Room;

/// The trait of a room whose limits are from before feature level 22.
pub const LIMITS_ONLY_HIDE: &str = "limits-only-hide";

/// The notable properties of a room, for operators.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    /// The name for people, if the room has one.
    pub title: Option<String>,
    /// Whether the room stays when everybody has left.
    pub persistent: bool,
    /// The room's properties besides persistence, such as "locked" or "moderated".
    pub traits: Vec<String>,
}

/// An account's affiliation and nicks in a room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccountInRoom {
    /// The account's affiliation with the room.
    pub affiliation: Affiliation,
    /// The nicks under which the account is in the room.
    pub nicks: Vec<Nick>,
}

impl Room {
    /// The account's affiliation and nicks; `None` if the account is neither an occupant nor affiliated. An affiliation of its
    /// whole domain is not enough.
    pub fn account_in_room(&self, account: &BareJid) -> Option<AccountInRoom> {
        let existing = self.existing.as_deref()?;
        let present = existing.occupants.of_account(account);
        let nicks: Vec<Nick> = present.map(|occupant| occupant.nick.clone()).collect();
        let is_known = !nicks.is_empty() || existing.affiliates.contains_key(&existing.as_listed(account));
        is_known.then(|| AccountInRoom { affiliation: existing.affiliation(account), nicks })
    }

    /// The summary for operators. It never includes the password.
    pub fn summary(&self, now: Timestamp) -> Summary {
        let Some(existing) = self.existing.as_deref() else { return Summary::default() };
        let config = &existing.config;
        let traits = [
            ("locked", existing.is_locked_at(now)),
            ("hidden", !config.public),
            ("members-only", config.members_only),
            ("moderated", config.moderated),
            ("password", config.secret.is_some()),
            ("non-anonymous", config.non_anonymous),
            ("site-only", config.site_only == Some(true)),
            (LIMITS_ONLY_HIDE, config.has_limits() && !config.limits_erase),
        ];
        let traits = traits.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name.to_owned()).collect();
        let title = Some(config.name.clone()).filter(|name| !name.is_empty());
        Summary { title, persistent: config.persistent, traits }
    }

    /// The changes that, applied to an empty [`crate::seats::Seats`], reproduce all current seats of the room.
    pub fn seating(&self) -> Vec<SeatChange> {
        let Some(existing) = self.existing.as_deref() else { return Vec::new() };
        let mut changes = vec![SeatChange::RealJidsForAll(existing.config.non_anonymous)];
        for occupant in existing.occupants.values() {
            changes.extend(occupant.seats.iter().map(|seat| SeatChange::taken(occupant, seat)));
        }
        changes
    }
}
