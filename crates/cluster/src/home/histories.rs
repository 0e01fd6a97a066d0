//! Rooms keep their history no longer than the service keeps archives.

use conclave_muc::Service;

use super::{Home, Output};
use crate::shard::Shard;

/// The feature level since which the log can trim a history.
const SINCE_LEVEL: u32 = 6;

/// Milliseconds between two searches through all rooms. The limit is in days, and newcomers never see a message beyond it.
const SEARCH_EVERY_MS: u64 = 3_600_000;

impl Home {
    /// Deletes expired messages from the histories. `now` is in milliseconds of the home's own clock.
    pub fn trim_histories(&mut self, shard: &Shard, service: &Service, now: u64, out: &mut Vec<Output>) {
        let is_due = self.epoch.is_some() && self.settings.feature_level >= SINCE_LEVEL && now >= self.next_trim;
        let Some(before) = service.archives_since(self.time).filter(|_| is_due) else { return };
        for (jid, room) in &shard.rooms {
            if !self.has_room() {
                return;
            }
            if let Some(change) = self.ahead.room(jid).unwrap_or(room).history_expiry(before) {
                self.change_room(shard, jid, None, change, out);
            }
        }
        self.next_trim = now + SEARCH_EVERY_MS;
    }
}
