//! Deadlines on the shard clock.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::{ClockTime, Room};
use conclave_xmpp::BareJid;

/// A deadline that has always passed. It stands for work that each tick polls, such as a timeout in monotonic time.
pub(super) const NEXT_TICK: ClockTime = ClockTime(0);

/// Rooms or accounts, ordered by their next deadline, such as the expiry of a ban. Each appears once.
#[derive(Debug, Default)]
pub(super) struct Deadlines {
    by_time: BTreeSet<(ClockTime, BareJid)>,
    by_jid: BTreeMap<BareJid, ClockTime>,
}

impl Deadlines {
    /// Records when the next ban or mute of a room expires.
    pub fn note(&mut self, room: &Room) {
        self.set(room.jid(), room.next_end());
    }

    pub fn set(&mut self, room: &BareJid, end: Option<ClockTime>) {
        if let Some((room, former)) = self.by_jid.remove_entry(room) {
            self.by_time.remove(&(former, room));
        }
        if let Some(end) = end {
            self.by_jid.insert(room.clone(), end);
            self.by_time.insert((end, room.clone()));
        }
        debug_assert_eq!(self.by_time.len(), self.by_jid.len());
    }

    /// Sets a deadline, unless an earlier one is set.
    pub fn set_at_latest(&mut self, jid: &BareJid, end: ClockTime) {
        if self.by_jid.get(jid).is_none_or(|former| end < *former) {
            self.set(jid, Some(end));
        }
    }

    /// Whether `jid` has a deadline.
    pub fn contains(&self, jid: &BareJid) -> bool {
        self.by_jid.contains_key(jid)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_is_noted_once_however_often_its_end_moves() {
        let mut deadlines = Deadlines::default();
        let room = BareJid::parse("r@c").unwrap();
        (1..=100).for_each(|end| deadlines.set(&room, Some(ClockTime(end))));
        assert_eq!(deadlines.over(ClockTime(99)), None);
        assert_eq!(deadlines.over(ClockTime(100)), Some(room));
        assert!(deadlines.by_time.is_empty() && deadlines.by_jid.is_empty());
    }
}
