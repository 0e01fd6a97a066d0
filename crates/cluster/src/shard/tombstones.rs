//! The tombstones of a shard's destroyed persistent rooms, kept until they expire.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::Room;
use conclave_xmpp::{BareJid, Timestamp};

/// The maximum number of room tombstones in a shard. Each tombstone keeps up to 4 KiB of reason text in memory for a month. With
/// 16 shards, the limit suffices for destroying a thousand persistent rooms a day.
const TOMBSTONES_MAX: usize = 2000;

/// Destroyed rooms that have a tombstone.
#[derive(Debug, Default)]
pub(crate) struct RoomTombstones {
    rooms: BTreeMap<BareJid, Room>,
    /// The expiry time and the JID of each tombstone in `rooms`, earliest first.
    ends: BTreeSet<(Timestamp, BareJid)>,
}

impl RoomTombstones {
    pub fn get(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid)
    }

    pub fn values(&self) -> impl Iterator<Item = &Room> {
        self.rooms.values()
    }

    /// Keeps a destroyed room if it has a tombstone, and ignores it otherwise.
    pub fn keep(&mut self, room: Room) {
        if let Some(tombstone) = room.tombstone() {
            self.ends.insert((tombstone.until, room.jid().clone()));
            self.rooms.insert(room.jid().clone(), room);
        }
    }

    pub fn take(&mut self, jid: &BareJid) -> Option<Room> {
        let room = self.rooms.remove(jid)?;
        let until = room.tombstone().map(|tombstone| tombstone.until).unwrap_or_default();
        self.ends.remove(&(until, jid.clone()));
        Some(room)
    }

    /// Removes and returns the tombstone with the earliest expiry. Returns `None` instead if that tombstone is still valid and
    /// the shard is within `TOMBSTONES_MAX`.
    pub fn take_over(&mut self, now: Timestamp) -> Option<Room> {
        let (until, jid) = self.ends.first()?;
        let is_over = *until <= now || self.rooms.len() > TOMBSTONES_MAX;
        let jid = is_over.then(|| jid.clone())?;
        self.take(&jid)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use conclave_muc::RoomTombstone;

    use super::*;

    fn room(number: usize, until: u64) -> Room {
        let jid = BareJid::parse(&format!("r{number}@c")).unwrap();
        Room::with_tombstone(jid, Arc::new(RoomTombstone { until: Timestamp(until), alternate: None, reason: None, kept: None }))
    }

    fn over(tombstones: &mut RoomTombstones, now: u64) -> Vec<String> {
        std::iter::from_fn(|| tombstones.take_over(Timestamp(now))).map(|room| room.jid().to_string()).collect()
    }

    #[test]
    fn an_address_is_free_when_its_time_is_over_and_not_before() {
        let mut tombstones = RoomTombstones::default();
        [room(1, 30), room(2, 20), room(3, 40)].into_iter().for_each(|room| tombstones.keep(room));
        assert!(tombstones.take(room(3, 0).jid()).is_some());
        assert_eq!(over(&mut tombstones, 19), Vec::<String>::new());
        assert_eq!(over(&mut tombstones, 50), ["r2@c", "r1@c"]);
        assert_eq!((tombstones.values().count(), tombstones.ends.len()), (0, 0));
    }

    #[test]
    fn of_too_many_those_go_that_would_end_next() {
        let mut tombstones = RoomTombstones::default();
        (0..TOMBSTONES_MAX + 2).for_each(|number| tombstones.keep(room(number, 100 + number as u64)));
        assert_eq!(over(&mut tombstones, 0), ["r0@c", "r1@c"]);
        assert_eq!(tombstones.values().count(), TOMBSTONES_MAX);
    }
}
