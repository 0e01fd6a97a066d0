//! Per-account resource limits (budgets), and how rooms count against them.
//!
//! A room counts against its creator, not its owners. An account can be made an owner without being asked. If owners were
//! charged, a user could give rooms away, both to exhaust another account's budget and to create more rooms.

use std::ops::{Add, Sub};

use conclave_xmpp::{BareJid, FullJid, Nick, StanzaError, Timestamp};

use crate::change::{Change, Entry, Item};
use crate::occupant::Seat;
use crate::request::Service;
use crate::room::Room;

/// The memory overhead of a seat in bytes, excluding its strings. It includes the seat's entries in the lookup tables of the
/// shard and the edge.
const SEAT_BYTES: usize = 768;

/// A seat's strings count as at least this many bytes in the account's budget. All presences of ordinary size thus cost the same,
/// so an account at its limit can still change its presence.
const SEAT_TEXT_BYTES_MIN: usize = 768;

/// The memory overhead of an affiliation in bytes, excluding its strings.
const AFFILIATE_BYTES: usize = 256;

/// Seats and affiliations may each use `1 / ONE_IN` of an account's memory budget. The rest is for the account's outbound queues.
const ONE_IN: u64 = 4;

/// The resource limits of one account. 0 means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Budgets {
    /// The maximum number of rooms that the account may create. Rooms that no longer exist do not count.
    pub rooms_max: u64,
    /// The bytes per minute that the account may send to one node.
    pub bytes_per_minute: u64,
    /// The memory that the account may use on one node.
    pub memory_bytes_max: u64,
}

/// The resources that one account uses in rooms.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Holdings {
    /// The number of rooms that the account has created.
    pub rooms: u64,
    /// The memory used by the account's seats, including their presences.
    pub seat_bytes: u64,
    /// The memory used by the affiliations in the rooms that the account has created.
    pub affiliation_bytes: u64,
}

impl Add for Holdings {
    type Output = Holdings;

    fn add(self, other: Holdings) -> Holdings {
        self.zip(other, u64::saturating_add)
    }
}

/// Subtracts field by field, saturating at zero.
impl Sub for Holdings {
    type Output = Holdings;

    fn sub(self, other: Holdings) -> Holdings {
        self.zip(other, u64::saturating_sub)
    }
}

impl Holdings {
    fn zip(self, other: Holdings, join: fn(u64, u64) -> u64) -> Holdings {
        Holdings {
            rooms: join(self.rooms, other.rooms),
            seat_bytes: join(self.seat_bytes, other.seat_bytes),
            affiliation_bytes: join(self.affiliation_bytes, other.affiliation_bytes),
        }
    }

    fn of_seat(nick: &Nick, seat: &Seat) -> Holdings {
        // The JID and the nick count three times, because lookup tables hold copies of them.
        let texts = seat.presence.as_str().len() + 3 * (seat.session.jid.as_str().len() + nick.as_str().len());
        Holdings { seat_bytes: (SEAT_BYTES + texts.max(SEAT_TEXT_BYTES_MIN)) as u64, ..Holdings::default() }
    }
}

impl Service {
    /// The budgets of an account. Admins have no limits, and neither has the service itself.
    pub fn budgets_of(&self, account: &BareJid) -> Budgets {
        let is_service = account.local().is_none() && !self.domains.is_remote(account);
        if is_service || self.admins.contains(account) { Budgets::default() } else { self.budgets }
    }
}

impl Budgets {
    /// Checks that adding `more` to the account's current usage, `held`, stays within the budgets. Only growth is refused: an
    /// account above a limit keeps what it has.
    pub fn admit(self, held: Holdings, more: Holdings) -> Result<(), StanzaError> {
        let exceeds = |held: u64, more: u64, max: u64| max > 0 && more > 0 && held + more > max;
        let share = self.memory_bytes_max.div_ceil(ONE_IN);
        let text = if exceeds(held.rooms, more.rooms, self.rooms_max) {
            format!(
                "an account may have created at most {} rooms (`rooms_per_account_max`); destroy one of yours first",
                self.rooms_max
            )
        } else if exceeds(held.seat_bytes, more.seat_bytes, share) {
            format!(
                "the presences of an account in rooms may take at most {share} bytes \
                 (their share of `account_memory_bytes_max`); leave a room, or shorten your presence"
            )
        } else if exceeds(held.affiliation_bytes, more.affiliation_bytes, share) {
            format!(
                "the affiliations in the rooms that an account has created may take at most {share} bytes \
                 (their share of `account_memory_bytes_max`); remove some first"
            )
        } else {
            return Ok(());
        };
        Err(StanzaError::wait(text))
    }

    /// The memory left for the account's outbound queues after its seats and affiliations are charged. `None` means no limit.
    pub fn queue_bytes_max(self, held: Holdings) -> Option<u64> {
        let share = self.memory_bytes_max / ONE_IN;
        (self.memory_bytes_max > 0)
            .then(|| self.memory_bytes_max - held.seat_bytes.min(share) - held.affiliation_bytes.min(share))
    }
}

fn removes_an_occupant(item: &Item) -> bool {
    matches!(item, Item::Affiliation { roles, .. } if roles.iter().any(|(_, role)| *role == crate::Role::None))
}

impl Room {
    /// The room's creator, and how much of the creator's budgets the room uses, excluding seats. `None` if the room does not
    /// exist or has no known creator.
    pub fn held_for_creator(&self) -> Option<(&BareJid, Holdings)> {
        let existing = self.existing.as_deref()?;
        // The creator did not ask for the members of groups.
        let index = &existing.derived.index;
        let count = existing.affiliates.size() - index.team_members;
        let affiliation_bytes = (count * AFFILIATE_BYTES + index.bytes - index.team_bytes) as u64;
        Some((existing.creator.as_ref()?, Holdings { rooms: 1, seat_bytes: 0, affiliation_bytes }))
    }

    /// Whether the room counts against the budgets of this account.
    pub fn is_created_by(&self, account: &BareJid) -> bool {
        self.held_for_creator().is_some_and(|(creator, _)| creator == account)
    }

    /// How much of its account's budgets the seat of `jid` uses; zero if `jid` has no seat.
    pub fn held_by_seat(&self, jid: &FullJid) -> Holdings {
        let occupant = self.existing.as_deref().and_then(|existing| existing.occupant_at(jid));
        occupant.and_then(|occupant| Some(Holdings::of_seat(&occupant.nick, occupant.seat(jid)?))).unwrap_or_default()
    }

    /// The additional usage that `change` would charge to `asker`, the requesting account.
    pub fn growth(&self, change: &Change, asker: &BareJid) -> Holdings {
        let join = match change {
            Change::Join(join) => join,
            Change::Admit(admission) => &admission.join,
            Change::Rename(rename) => return self.growth_of_seat(&rename.to, &rename.seat, None),
            Change::Presence(seat) => {
                return self.nick_of(&seat.session).map(|nick| self.growth_of_seat(nick, seat, None)).unwrap_or_default();
            }
            // Removing occupants needs no budget. All affiliations count against the room's creator, so other users can exhaust
            // the creator's budget. Even then, the creator must be able to ban those users.
            Change::Moderate(moderation) if moderation.items.iter().all(removes_an_occupant) => return Holdings::default(),
            Change::Moderate(_) | Change::Invite(_) => return self.growth_of_affiliations(change, asker).unwrap_or_default(),
            Change::Configure(configuration) if configuration.ranks.is_some() => {
                return self.growth_of_affiliations(change, asker).unwrap_or_default();
            }
            _ => return Holdings::default(),
        };
        let rooms = u64::from(join.creation.as_ref().is_some_and(|creation| creation.notes_creator));
        Holdings { rooms, ..self.growth_of_seat(&join.nick, &join.seat, join.replaces.as_ref()) }
    }

    /// Forgets who created the room. Call this when the creator's account is deleted. Otherwise the room would count against the
    /// budget of a new account with the same name.
    pub fn forget_creator(&mut self) {
        self.existing.iter_mut().for_each(|existing| existing.creator = None);
    }

    fn growth_of_seat(&self, nick: &Nick, seat: &Seat, replaces: Option<&FullJid>) -> Holdings {
        Holdings::of_seat(nick, seat) - self.held_by_seat(replaces.unwrap_or(&seat.session.jid))
    }

    /// The additional memory for affiliations that `change` would charge to the room's creator. Returns `None` if `asker` is not
    /// the creator. Other admins can thus ban a user even when the creator's budget is exhausted.
    fn growth_of_affiliations(&self, change: &Change, asker: &BareJid) -> Option<Holdings> {
        let (_, before) = self.held_for_creator().filter(|(creator, _)| *creator == asker)?;
        let (mut after, time, change) = (self.clone(), Timestamp::default(), change.clone());
        after.apply(&Entry { index: 0, time, origin: None, notes_use: false, archives: false, dates_members: false, change });
        Some(after.held_for_creator()?.1 - before)
    }
}
