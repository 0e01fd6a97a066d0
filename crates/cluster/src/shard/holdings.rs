//! Updates the node's ledger of account budgets and its quota of rooms when the rooms of this shard change.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_muc::{Change, Effect, Holdings, Room, SeatChange};
use conclave_xmpp::{BareJid, FullJid};

use super::Shard;
use crate::ledger::{Ledger, Part};
use crate::room_quota::ShardQuota;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct CreatedRoom {
    creator: BareJid,
    room: BareJid,
}

impl CreatedRoom {
    pub fn of(room: &Room) -> Option<CreatedRoom> {
        Some(CreatedRoom { creator: creator(room)?.clone(), room: room.jid().clone() })
    }
}

impl Shard {
    pub(crate) fn count_rooms_in(&mut self, quota: Option<ShardQuota>) {
        quota.as_ref().inspect(|quota| quota.reset(self.applied, self.rooms.values().map(creator)));
        self.quota = quota;
    }

    /// Counts the budget usage of this shard's rooms in `ledger`, and removes it from the former ledger.
    pub(crate) fn count_in(&mut self, ledger: Arc<Ledger>) {
        self.holdings = Part::of(ledger);
        for room in self.rooms.values() {
            let seats = room.seats().map(|(_, seat)| &seat.session.jid);
            note(&mut self.holdings, &Room::absent(room.jid().clone()), room, seats);
        }
    }

    /// Updates the ledger of account budgets after a room has changed. A room may have thousands of seats, so this checks only
    /// the seats named in `change` or `effects`.
    pub(super) fn note_holdings(&mut self, before: &Room, after: &Room, change: Option<&Change>, effects: &[Effect]) {
        let mut seats: BTreeSet<&FullJid> = effects.iter().filter_map(seat_of).collect();
        if let Some(Change::Presence(seat)) = change {
            seats.insert(&seat.session.jid);
        }
        note(&mut self.holdings, before, after, seats.into_iter());
        match (&self.quota, before.is_absent(), after.is_absent()) {
            (Some(quota), true, false) => quota.add(self.applied, after.jid(), creator(after), 1),
            (Some(quota), false, true) => quota.add(self.applied, after.jid(), creator(before), -1),
            _ => {}
        }

        if creator(before) != creator(after) {
            if let Some(former) = CreatedRoom::of(before) {
                self.rooms_by_creator.remove(&former);
            }
            self.rooms_by_creator.extend(CreatedRoom::of(after));
        }

        match (before.has_join_requests(), after.has_join_requests()) {
            (false, true) => _ = self.asked_rooms.insert(after.jid().clone()),
            (true, false) => _ = self.asked_rooms.remove(after.jid()),
            _ => {}
        }
    }

    /// The rooms that have requests to join.
    pub(crate) fn rooms_with_requests(&self) -> impl Iterator<Item = &Room> {
        self.asked_rooms.iter().filter_map(|jid| self.rooms.get(jid))
    }

    pub(super) fn forget_creator(&mut self, account: &BareJid) {
        let first = CreatedRoom { creator: account.clone(), room: BareJid::from_stored("") };
        let own = self.rooms_by_creator.range(first..).take_while(|created| created.creator == *account);
        let own: Vec<CreatedRoom> = own.cloned().collect();

        for created in &own {
            self.rooms_by_creator.remove(created);
            let jid = &created.room;
            let Some(room) = self.rooms.get_mut(jid) else { continue };
            debug_assert!(room.is_created_by(account), "{jid} is listed for {account}");

            let before = room.clone();
            self.dirty.room(jid, room);
            room.forget_creator();
            note(&mut self.holdings, &before, room, std::iter::empty());
            if let Some(quota) = &self.quota {
                quota.add(self.applied, jid, None, 1);
                quota.add(self.applied, jid, Some(account), -1);
            }
        }
    }
}

fn creator(room: &Room) -> Option<&BareJid> {
    room.held_for_creator().map(|(creator, _)| creator)
}

fn seat_of(effect: &Effect) -> Option<&FullJid> {
    match effect {
        Effect::Seat(SeatChange::Taken { session, .. }) => Some(&session.jid),
        Effect::Seat(SeatChange::Left(jid)) => Some(jid),
        Effect::Seat(_) | Effect::Send { .. } | Effect::List { .. } => None,
    }
}

fn note<'a>(part: &mut Part, before: &Room, after: &Room, seats: impl Iterator<Item = &'a FullJid>) {
    seats.for_each(|jid| part.note(&jid.to_bare(), before.held_by_seat(jid), after.held_by_seat(jid)));
    let (had, has) = (before.held_for_creator(), after.held_for_creator());
    // No change replaces a room's creator with another, so `had` and `has` never name different accounts.
    if let Some((creator, _)) = had.or(has) {
        let [had, has] = [had, has].map(|held| held.map_or_else(Holdings::default, |(_, held)| held));
        part.note(creator, had, has);
    }
}
