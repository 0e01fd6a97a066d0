//! Temporary bans and mutes. The home lifts them when they expire.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::{ClockTime, Room};
use conclave_xmpp::BareJid;

use super::{Home, HomeOutput};
use crate::shard::Shard;

/// Rooms or accounts, ordered by their next deadline, such as the expiry of a ban. Each appears once.
#[derive(Debug, Default)]
pub(super) struct Endings {
    by_time: BTreeSet<(ClockTime, BareJid)>,
    by_room: BTreeMap<BareJid, ClockTime>,
}

impl Endings {
    /// Records when the next ban or mute of a room expires.
    pub fn note(&mut self, room: &Room) {
        self.set(room.jid(), room.next_end());
    }

    pub fn set(&mut self, room: &BareJid, end: Option<ClockTime>) {
        if let Some((room, former)) = self.by_room.remove_entry(room) {
            self.by_time.remove(&(former, room));
        }
        if let Some(end) = end {
            self.by_room.insert(room.clone(), end);
            self.by_time.insert((end, room.clone()));
        }
        debug_assert_eq!(self.by_time.len(), self.by_room.len());
    }

    /// The earliest deadline.
    pub fn next(&self) -> Option<ClockTime> {
        self.by_time.first().map(|(end, _)| *end)
    }

    /// Takes the next room or account whose deadline has passed.
    pub fn over(&mut self, now: ClockTime) -> Option<BareJid> {
        let (_, room) = self.by_time.first().filter(|(end, _)| *end <= now)?.clone();
        self.set(&room, None);
        Some(room)
    }
}

impl Home {
    /// Lifts all expired bans and mutes. A moderator may have changed an expiry since it was scheduled, so the room's current
    /// state decides what has expired.
    pub(super) fn expire_bans_and_mutes(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        while self.has_capacity()
            && let Some(jid) = self.endings.over(self.clock)
        {
            let room = self.speculative_room(shard, &jid);
            if let Some(change) = room.ended(self.clock) {
                self.change_room(shard, &jid, None, change, out);
            }
            // Schedule the room's next expiry. If another ban or mute has already expired, the loop visits this room again.
            self.endings.note(&self.speculative_room(shard, &jid));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_is_noted_once_however_often_its_end_moves() {
        let (mut endings, room) = (Endings::default(), BareJid::parse("r@c").unwrap());
        (1..=100).for_each(|end| endings.set(&room, Some(ClockTime(end))));
        assert_eq!(endings.over(ClockTime(99)), None);
        assert_eq!(endings.over(ClockTime(100)), Some(room));
        assert!(endings.by_time.is_empty() && endings.by_room.is_empty());
    }
}
