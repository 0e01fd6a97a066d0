//! Bans and losses of voice that end by themselves: the home ends them when their time comes.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::{ClockTime, Room};
use conclave_xmpp::BareJid;

use super::{Home, Output};
use crate::shard::Shard;

/// The rooms in which something ends by itself, by the time of the next such end. Each room is here once.
#[derive(Debug, Default)]
pub(super) struct Endings {
    by_time: BTreeSet<(ClockTime, BareJid)>,
    by_room: BTreeMap<BareJid, ClockTime>,
}

impl Endings {
    /// Notes when the next ban or loss of voice of a room ends.
    pub fn note(&mut self, room: &Room) {
        self.set(room.jid(), room.next_end());
    }

    fn set(&mut self, room: &BareJid, end: Option<ClockTime>) {
        if let Some((room, former)) = self.by_room.remove_entry(room) {
            self.by_time.remove(&(former, room));
        }
        if let Some(end) = end {
            self.by_room.insert(room.clone(), end);
            self.by_time.insert((end, room.clone()));
        }
    }

    /// When the next ban or loss of voice ends.
    pub fn next(&self) -> Option<ClockTime> {
        self.by_time.first().map(|(end, _)| *end)
    }

    /// Takes the next room in which something is over.
    fn over(&mut self, now: ClockTime) -> Option<BareJid> {
        let (_, room) = self.by_time.first().filter(|(end, _)| *end <= now)?.clone();
        self.set(&room, None);
        Some(room)
    }
}

impl Home {
    /// Ends all bans and losses of voice whose time is over. The rooms say which, since a moderator may have had another word.
    pub(super) fn end_what_is_over(&mut self, shard: &Shard, out: &mut Vec<Output>) {
        while self.has_room()
            && let Some(jid) = self.endings.over(self.clock)
        {
            let room = self.judged(shard, &jid);
            if let Some(change) = room.ended(self.clock) {
                self.change_room(shard, &jid, None, change, out);
            }
            // This is also the next one that is over already.
            self.endings.note(&self.judged(shard, &jid));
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
