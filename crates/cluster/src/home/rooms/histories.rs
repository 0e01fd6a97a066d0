//! Deletes old messages from the rooms' recent histories. The retention time is the same as for the archives.

use conclave_muc::Service;

use super::Rooms;
use crate::erasure::{Cutoffs, Erasable};
use crate::home::context::HomeContext;
use crate::home::scan::Scan;
use crate::planted::{self, Bug};

/// Milliseconds between two scans of all rooms for expired history. Hourly is enough: retention is set in days, and a join skips
/// expired messages even before they are deleted.
const SEARCH_EVERY_MS: u64 = 3_600_000;

impl Rooms {
    /// Proposes to delete expired messages from the next page of rooms. `now` is the home's monotonic time in milliseconds.
    pub fn trim_histories(&mut self, home: &mut HomeContext, service: &Service, now: u64) {
        let is_due = home.serves() && now >= self.next_trim;
        let cutoffs = if planted::is(Bug::HiddenHistoryTrimmed) { Cutoffs::IMMEDIATE } else { home.shared.cutoffs };
        let erasable = cutoffs.messages(service.archives_since(home.shared.time));
        let Some(before) = erasable.filter(|_| is_due).map(Erasable::before) else { return };

        // The cursor moves only after a whole page. So the next tick repeats a page for which the log had no capacity.
        let mut scan = if self.trim_scan.is_running() { self.trim_scan.clone() } else { Scan::begin() };
        let shard = home.shard;
        for (jid, room) in scan.next_page(shard.room_count(), |start| shard.rooms_from(start)) {
            if !home.has_capacity() {
                return;
            }
            if let Some(change) = home.shared.ahead.room(jid).unwrap_or(room).history_expiry(before) {
                self.change_room(home, jid, None, change);
            }
        }

        if !scan.is_running() {
            self.next_trim = now + SEARCH_EVERY_MS;
        }
        self.trim_scan = scan;
    }
}
