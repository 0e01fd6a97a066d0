//! Deletes old messages from the rooms' recent histories. The retention time is the same as for the archives.

use conclave_muc::Service;
use conclave_xmpp::Feature;

use super::{Home, HomeOutput};
use crate::shard::Shard;

/// Milliseconds between two scans of all rooms for expired history. Hourly is enough: retention is set in days, and a join skips
/// expired messages even before they are deleted.
const SEARCH_EVERY_MS: u64 = 3_600_000;

impl Home {
    /// Proposes to delete expired messages from the rooms' histories. `now` is the home's monotonic time in milliseconds.
    pub fn trim_histories(&mut self, shard: &Shard, service: &Service, now: u64, out: &mut Vec<HomeOutput>) {
        let is_due = self.epoch.is_some() && self.settings.has(Feature::HistoryExpiry) && now >= self.next_trim;
        let Some(before) = service.archives_since(self.time).filter(|_| is_due) else { return };
        for (jid, room) in &shard.rooms {
            if !self.has_capacity() {
                return;
            }
            if let Some(change) = self.ahead.room(jid).unwrap_or(room).history_expiry(before) {
                self.change_room(shard, jid, None, change, out);
            }
        }
        self.next_trim = now + SEARCH_EVERY_MS;
    }
}
