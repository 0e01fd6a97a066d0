//! Temporary bans and mutes. The home lifts them when they expire.

use super::Rooms;
use crate::home::context::HomeContext;

impl Rooms {
    /// Lifts all expired bans and mutes. A moderator may have changed an expiry since it was scheduled, so the room's current
    /// state decides what has expired.
    pub fn expire_bans_and_mutes(&mut self, home: &mut HomeContext) {
        while home.has_capacity()
            && let Some(jid) = self.endings.over(home.shared.clock)
        {
            let room = home.speculative_room(&jid);
            if let Some(change) = room.ended(home.shared.clock) {
                self.change_room(home, &jid, None, change);
            }
            // Schedule the room's next expiry. If another ban or mute has already expired, the loop visits this room again.
            self.endings.note(&home.speculative_room(&jid));
        }
    }
}
