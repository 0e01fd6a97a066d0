//! Encodes the lists of idle rooms and accounts again, so that a node's memory follows what is in use. Only the form in memory
//! changes, so each replica does this by itself.

use std::ops::Bound;
use std::sync::{Arc, Mutex, PoisonError};

use conclave_muc::Generations;
use conclave_xmpp::{BareJid, Timestamp};

use super::{Shard, stored_room, stored_roster};

/// A room's list is idle after this time without a new item.
const IDLE_MS: u64 = 600_000;

/// The time from the start of one pass over the shard to the start of the next.
const PASS_MS: u64 = 300_000;

/// How many rooms or accounts one step visits. Encoding them all takes a few milliseconds.
const PAGE: usize = 64;

/// The repeated pass over one replica's shard.
#[derive(Debug, Default)]
pub struct IdlePass {
    /// By the monotonic clock.
    next_at: u64,
    /// `None` between two passes.
    place: Option<Place>,
    /// Until a node sets it, nothing is shared.
    pub generations: SharedGenerations,
}

#[derive(Debug)]
enum Place {
    Accounts(Bound<BareJid>),
    Rooms(Bound<BareJid>),
}

/// The one copy of the deleted accounts' names that all replicas of a node use.
pub type SharedGenerations = Arc<Mutex<Generations>>;

impl IdlePass {
    /// Takes the next step, if one is due. `now` is the monotonic time, and `time` that of the calendar.
    pub fn tick(&mut self, shard: &mut Shard, now: u64, time: Timestamp) {
        if self.place.is_none() && now >= self.next_at {
            self.next_at = now + PASS_MS;
            self.place = Some(Place::Accounts(Bound::Unbounded));
            shard.sessions.share_generations(&mut self.generations.lock().unwrap_or_else(PoisonError::into_inner));
        }

        if let Some(Place::Accounts(start)) = &self.place {
            self.place = Some(shard.encode_rosters(start.clone()));
        }
        if let Some(Place::Rooms(start)) = &self.place {
            self.place = shard.encode_rooms(start.clone(), time.minus(IDLE_MS));
        }
    }
}

impl Shard {
    fn encode_rosters(&mut self, start: Bound<BareJid>) -> Place {
        let page: Vec<_> =
            self.sessions.data_from(start).take(PAGE).map(|(jid, data)| (jid.clone(), data.contacts.clone())).collect();

        for (account, roster) in &page {
            let is_idle = roster.is_decoded() && self.sessions.of(account).next().is_none();
            if is_idle && let Some(encoded) = stored_roster::encoded(account, roster) {
                self.sessions.restore_roster(account, encoded);
            }
        }
        self.dirty.release_unchanged(&self.sessions);

        match page.get(PAGE - 1) {
            Some((last, _)) => Place::Accounts(Bound::Excluded(last.clone())),
            None => Place::Rooms(Bound::Unbounded),
        }
    }

    fn encode_rooms(&mut self, start: Bound<BareJid>, idle_since: Timestamp) -> Option<Place> {
        let mut next = None;
        for (count, (jid, room)) in (1..=PAGE).zip(self.rooms.range_mut((start, Bound::Unbounded))) {
            // An idle room would otherwise keep an old version of the generations alive.
            room.learn(self.sessions.generations());

            // The next checkpoint finds a changed room's new items by their addresses.
            if !self.dirty.has_room(jid) {
                stored_room::encode_idle_queues(room, idle_since);
            }
            if count == PAGE {
                next = Some(Place::Rooms(Bound::Excluded(jid.clone())));
            }
        }
        next
    }
}
