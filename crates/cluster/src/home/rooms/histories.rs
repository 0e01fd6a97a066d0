//! Deletes old messages from the rooms' recent histories. The retention time is the same as for the archives.

use conclave_muc::Service;
use conclave_xmpp::Feature;

use super::Rooms;
use crate::home::context::HomeContext;

/// Milliseconds between two scans of all rooms for expired history. Hourly is enough: retention is set in days, and a join skips
/// expired messages even before they are deleted.
const SEARCH_EVERY_MS: u64 = 3_600_000;

impl Rooms {
    /// Proposes to delete expired messages from the rooms' histories. `now` is the home's monotonic time in milliseconds.
    pub fn trim_histories(&mut self, home: &mut HomeContext, service: &Service, now: u64) {
        let is_due = home.serves() && home.has(Feature::HistoryExpiry) && now >= self.next_trim;
        let Some(before) = service.archives_since(home.shared.time).filter(|_| is_due) else { return };

        for (jid, room) in &home.shard.rooms {
            if !home.has_capacity() {
                return;
            }
            if let Some(change) = home.shared.ahead.room(jid).unwrap_or(room).history_expiry(before) {
                self.change_room(home, jid, None, change);
            }
        }
        self.next_trim = now + SEARCH_EVERY_MS;
    }
}
