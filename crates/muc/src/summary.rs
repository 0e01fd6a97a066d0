//! A summary of a room for the people who run the service, and its current seating for a new sender of effects.

use conclave_xmpp::{BareJid, Nick, Timestamp};

use crate::affiliation::Affiliation;
use crate::effect::SeatChange;
use crate::role::Role;
use crate::room::Room;

/// The unusual traits of a room.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    /// Whether the room stays when everybody has left.
    pub persistent: bool,
    /// The other traits, in words.
    pub traits: Vec<String>,
}

/// What an account is in a room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Standing {
    /// Its affiliation.
    pub affiliation: Affiliation,
    /// The nicks under which it is in the room.
    pub nicks: Vec<Nick>,
}

impl Room {
    /// What an account is in the room; `None` if it is not there and has no affiliation of its own.
    pub fn standing_of(&self, account: &BareJid) -> Option<Standing> {
        let existing = self.existing.as_deref()?;
        let present = existing.occupants.values().filter(|occupant| occupant.jid == *account);
        let nicks: Vec<Nick> = present.map(|occupant| occupant.nick.clone()).collect();
        let is_known = !nicks.is_empty() || existing.affiliates.contains_key(account);
        is_known.then(|| Standing { affiliation: existing.affiliation(account), nicks })
    }

    /// The summary for the people who run the service. It shows no password.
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
        ];
        let traits = traits.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name.to_owned()).collect();
        Summary { persistent: config.persistent, traits }
    }

    /// The current seating, as the changes that lead to it. A new [`crate::seats::Seats`] starts with them.
    pub fn seating(&self) -> Vec<SeatChange> {
        let Some(existing) = self.existing.as_deref() else { return Vec::new() };
        let mut changes = vec![SeatChange::RealJidsForAll(existing.config.non_anonymous)];
        for occupant in existing.occupants.values() {
            let moderator = occupant.role == Role::Moderator;
            changes.extend(occupant.seats.iter().map(|seat| SeatChange::Taken {
                session: seat.session.clone(),
                attachment: seat.attachment,
                nick: occupant.nick.clone(),
                moderator,
                versioned: seat.follows.presences,
            }));
        }
        changes
    }
}
