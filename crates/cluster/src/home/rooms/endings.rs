//! Temporary bans, mutes and requests to join. The home ends them when they expire, and tells applicants of closed requests.

use super::Rooms;
use crate::home::accounts::Accounts;
use crate::home::context::HomeContext;

impl Rooms {
    /// Starts the timers of the next page of rooms.
    pub(super) fn inherit_endings(&mut self, home: &HomeContext) {
        for (_, room) in self.ending_scan.next_page(home.shard.room_count(), |start| home.shard.rooms_from(start)) {
            self.endings.note(room);
        }
    }

    /// Lifts all expired bans and mutes. A moderator may have changed an expiry since it was scheduled, so the room's current
    /// state decides what has expired.
    pub fn expire_bans_and_mutes(&mut self, home: &mut HomeContext, accounts: &mut Accounts) {
        self.inherit_endings(home);

        while home.serves()
            && home.has_capacity()
            && let Some(jid) = self.endings.over(home.shared.clock)
        {
            let room = home.speculative_room(&jid);
            if let Some(notice) = room.outcome_notice() {
                self.tell_applicant(home, accounts, &jid, notice);
            } else if let Some(change) = room.ended(home.shared.clock) {
                self.change_room(home, &jid, None, change);
            }
            // Schedule the room's next expiry. If another ban or mute has already expired, the loop visits this room again.
            self.endings.note(&home.speculative_room(&jid));
        }
    }
}
