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

    /// Removes and returns a tombstone that has expired, or one that exceeds `TOMBSTONES_MAX`.
    pub fn take_over(&mut self, now: Timestamp) -> Option<Room> {
        let (until, earliest) = self.ends.first()?;
        let jid = if *until <= now {
            earliest
        } else if self.rooms.len() > TOMBSTONES_MAX {
            self.earliest_of_most().unwrap_or(earliest)
        } else {
            return None;
        };
        self.take(&jid.clone())
    }

    /// The earliest tombstone of the creator who has most, so that one account displaces nobody else's.
    fn earliest_of_most(&self) -> Option<&BareJid> {
        let creator_of = |jid: &BareJid| self.get(jid)?.tombstone()?.creator;
        let mut counts: BTreeMap<u64, usize> = BTreeMap::new();
        for creator in self.rooms.values().filter_map(|room| room.tombstone()?.creator) {
            *counts.entry(creator).or_default() += 1;
        }

        let (most, _) = counts.into_iter().filter(|(_, count)| *count > 1).max_by_key(|(_, count)| *count)?;
        self.ends.iter().map(|(_, jid)| jid).find(|jid| creator_of(jid) == Some(most))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use conclave_muc::RoomTombstone;

    use super::*;

    fn room(number: usize, until: u64) -> Room {
        let jid = BareJid::parse(&format!("r{number}@c")).unwrap();
        Room::with_tombstone(
            jid,
            Arc::new(RoomTombstone { until: Timestamp(until), alternate: None, reason: None, kept: None, creator: None }),
        )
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
    fn one_creator_displaces_only_its_own() {
        let mut tombstones = RoomTombstones::default();
        for number in 0..TOMBSTONES_MAX + 2 {
            let mut destroyed = room(number, 100 + number as u64);
            destroyed.charge_tombstone(&BareJid::from_stored(if number < 5 { "ann@h" } else { "mal@h" }));
            tombstones.keep(destroyed);
        }
        assert_eq!(over(&mut tombstones, 0), ["r5@c", "r6@c"]);
    }

    #[test]
    fn of_too_many_those_go_that_would_end_next() {
        let mut tombstones = RoomTombstones::default();
        (0..TOMBSTONES_MAX + 2).for_each(|number| tombstones.keep(room(number, 100 + number as u64)));
        assert_eq!(over(&mut tombstones, 0), ["r0@c", "r1@c"]);
        assert_eq!(tombstones.values().count(), TOMBSTONES_MAX);
    }
}
