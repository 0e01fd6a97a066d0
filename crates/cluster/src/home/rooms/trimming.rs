//! Erases what the rooms' own limits hide, after the wait. The rules are in `conclave_muc::trimming`.
//!
//! The home checks a room at its activation, then hourly, when the room's limits change, and when a wait ends.

use std::collections::BTreeSet;

use conclave_muc::trimming::{HiddenQuery, PartEnds, Wait};
use conclave_muc::{ClockGaps, ClockTime, Room};
use conclave_xmpp::{BareJid, Feature};

use super::Rooms;
use crate::home::Job;
use crate::home::context::HomeContext;
use crate::home::scan::Scan;

/// Milliseconds between two checks of all rooms. Each check can cost a room an entry, and waits are set in hours.
const CHECK_EVERY_MS: u64 = 3_600_000;

/// Asks a room's archive which messages the room's limits hide. The home's node reads the archive.
#[derive(Clone, PartialEq, Debug)]
pub struct FindingHidden {
    /// The room.
    pub room: BareJid,
    /// The question to its archive.
    pub query: HiddenQuery,
    epoch: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct TrimChecks {
    /// When the next scan begins, in monotonic milliseconds.
    next_scan: u64,
    scan: Scan,
    /// The gaps of the clock when the last scan began. Confirming a gap ages all messages at once.
    gaps: ClockGaps,
    /// The rooms to check. Each is here once at most.
    queue: BTreeSet<BareJid>,
    /// The beginning of each room's oldest wait. An item leaves when that time is due.
    waits: BTreeSet<(ClockTime, BareJid)>,
    /// The home reads for one room at a time, so that queries keep their turn.
    is_reading: bool,
}

impl TrimChecks {
    /// Call this when a room's limits may have changed.
    pub fn note(&mut self, room: &Room) {
        if room.may_trim() {
            self.queue.insert(room.jid().clone());
        }
    }

    pub fn has_work(&self) -> bool {
        self.scan.is_running() || !self.queue.is_empty()
    }

    fn fill_queue(&mut self, home: &HomeContext, now: u64) {
        if !self.scan.is_running() && (now >= self.next_scan || self.gaps != home.shared.clock_gaps) {
            self.next_scan = now + CHECK_EVERY_MS;
            self.gaps.clone_from(&home.shared.clock_gaps);
            self.scan = Scan::begin();
        }
        for (_, room) in self.scan.next_page(home.shard.room_count(), |start| home.shard.rooms_from(start)) {
            self.note(room);
        }

        while self.waits.first().is_some_and(|(since, _)| home.shared.cutoffs.is_due(*since, home.shared.clock)) {
            self.queue.extend(self.waits.pop_first().map(|(_, room)| room));
        }
    }
}

impl Rooms {
    /// `now` is the home's monotonic time in milliseconds.
    pub(super) fn trim_rooms(&mut self, home: &mut HomeContext, now: u64) {
        if home.serves() && home.has(Feature::RoomTrimming) {
            self.trims.fill_queue(home, now);
            self.check_next_rooms(home);
        }
    }

    /// `last` is the archive's answer. Without one, the room waits for the next scan.
    pub fn hidden_found(&mut self, home: &mut HomeContext, asked: &FindingHidden, last: Option<PartEnds>) {
        if asked.epoch != home.shared.epoch {
            return;
        }
        self.trims.is_reading = false;

        match last {
            Some(last) if home.has_capacity() => self.trim(home, asked, last),
            Some(_) => _ = self.trims.queue.insert(asked.room.clone()),
            None => {}
        }
        self.check_next_rooms(home);
    }

    fn check_next_rooms(&mut self, home: &mut HomeContext) {
        while !self.trims.is_reading
            && home.has_capacity()
            && let Some(room) = self.trims.queue.pop_first()
        {
            // Only the committed room knows the log indexes of its history.
            let query = home.shard.room(&room).and_then(|room| room.hidden_query(home.shared.time, &home.shared.clock_gaps));
            let Some(query) = query else { continue };
            let asked = FindingHidden { room, query, epoch: home.shared.epoch };

            if asked.query.archive.is_some() {
                self.trims.is_reading = true;
                home.start_job(Job::FindHidden(Box::new(asked)));
            } else {
                self.trim(home, &asked, PartEnds::default());
            }
        }
    }

    fn trim(&mut self, home: &mut HomeContext, FindingHidden { room, query, .. }: &FindingHidden, last: PartEnds) {
        let (cutoffs, now) = (home.shared.cutoffs, home.shared.clock);
        let wait = Wait { now, period_ms: cutoffs.period_ms, is_due: |since| cutoffs.is_due(since, now) };
        if let Some(change) = home.speculative_room(room).trim(query, last, &wait) {
            self.change_room(home, room, None, change);
        }

        // A due wait is left only by an outdated answer, and the change that has outdated it brings another check.
        let since = home.speculative_room(room).waits_since().filter(|since| !cutoffs.is_due(*since, now));
        self.trims.waits.extend(since.map(|since| (since, room.clone())));
    }
}
