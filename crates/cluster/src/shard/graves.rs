//! The addresses of a shard at which persistent rooms were destroyed, until their time is over.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::Room;
use conclave_xmpp::{BareJid, Timestamp};

/// Graves of a shard, at most. With 16 shards, people can destroy a thousand persistent rooms a day before the service forgets
/// one early. Each takes up to 4 KiB of memory, which is the longest reason.
const GRAVES_MAX: usize = 2000;

/// Rooms that are absent and have a grave.
#[derive(Debug, Default)]
pub(crate) struct Graves {
    rooms: BTreeMap<BareJid, Room>,
    /// By the end of their time.
    ends: BTreeSet<(Timestamp, BareJid)>,
}

impl Graves {
    pub fn get(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid)
    }

    pub fn values(&self) -> impl Iterator<Item = &Room> {
        self.rooms.values()
    }

    /// Keeps the address of a room that has just been destroyed. Other addresses are passed over.
    pub fn keep(&mut self, room: Room) {
        if let Some(grave) = room.grave() {
            self.ends.insert((grave.until, room.jid().clone()));
            self.rooms.insert(room.jid().clone(), room);
        }
    }

    pub fn take(&mut self, jid: &BareJid) -> Option<Room> {
        let room = self.rooms.remove(jid)?;
        let until = room.grave().map(|grave| grave.until).unwrap_or_default();
        self.ends.remove(&(until, jid.clone()));
        Some(room)
    }

    /// Takes an address that is free again at this time, or the next one if there are too many.
    pub fn take_over(&mut self, now: Timestamp) -> Option<Room> {
        let (until, jid) = self.ends.first()?;
        let is_over = *until <= now || self.rooms.len() > GRAVES_MAX;
        let jid = is_over.then(|| jid.clone())?;
        self.take(&jid)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use conclave_muc::Grave;

    use super::*;

    fn room(number: usize, until: u64) -> Room {
        let jid = BareJid::parse(&format!("r{number}@c")).unwrap();
        Room::buried(jid, Arc::new(Grave { until: Timestamp(until), alternate: None, reason: None, kept: None }))
    }

    fn over(graves: &mut Graves, now: u64) -> Vec<String> {
        std::iter::from_fn(|| graves.take_over(Timestamp(now))).map(|room| room.jid().to_string()).collect()
    }

    #[test]
    fn an_address_is_free_when_its_time_is_over_and_not_before() {
        let mut graves = Graves::default();
        [room(1, 30), room(2, 20), room(3, 40)].into_iter().for_each(|room| graves.keep(room));
        assert!(graves.take(room(3, 0).jid()).is_some());
        assert_eq!(over(&mut graves, 19), Vec::<String>::new());
        assert_eq!(over(&mut graves, 50), ["r2@c", "r1@c"]);
        assert_eq!((graves.values().count(), graves.ends.len()), (0, 0));
    }

    #[test]
    fn of_too_many_those_go_that_would_end_next() {
        let mut graves = Graves::default();
        (0..GRAVES_MAX + 2).for_each(|number| graves.keep(room(number, 100 + number as u64)));
        assert_eq!(over(&mut graves, 0), ["r0@c", "r1@c"]);
        assert_eq!(graves.values().count(), GRAVES_MAX);
    }
}
