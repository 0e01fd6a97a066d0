//! Ends the seats that the service's settings no longer allow. A takeover and each change of those settings start a scan.
//!
//! This node's replica of meta may be older than the settings by which an earlier home has admitted somebody. So the home confirms
//! its settings with meta's leader before it ends the first seat.

use conclave_muc::{EntryRules, Service};
use conclave_xmpp::BareJid;

use super::Rooms;
use crate::home::context::HomeContext;
use crate::home::scan::Scan;

#[derive(Debug, Default)]
pub(super) struct Unseating {
    /// The settings under which the scan has begun.
    rules: Option<EntryRules>,
    scan: Scan,
    /// Whether meta's leader has had those settings at some time of this activation. Later ones are newer still.
    is_confirmed: bool,
}

impl Unseating {
    pub fn is_running(&self) -> bool {
        self.scan.is_running()
    }
}

impl Rooms {
    /// Handles the settings that meta's leader has confirmed.
    pub fn entry_rules_confirmed(&mut self, rules: &EntryRules) {
        self.unseating.is_confirmed |= self.unseating.rules.as_ref() == Some(rules);
    }

    /// Proposes to end the seats in the next page of rooms.
    pub fn end_forbidden_seats(&mut self, home: &mut HomeContext, service: &Service) {
        if !home.serves() {
            return;
        }

        let rules = Some(EntryRules::of(service));
        if self.unseating.rules != rules {
            self.unseating.rules = rules;
            self.unseating.scan = Scan::begin();
        }

        // The cursor moves only after a whole page. So the next tick repeats a page that had to wait.
        let mut scan = self.unseating.scan.clone();
        let shard = home.shard;
        for (jid, room) in scan.next_page(shard.room_count(), |start| shard.rooms_from(start)) {
            let has_work = home.shared.ahead.room(jid).unwrap_or(room).unseating(service).is_some();
            if has_work && !self.unseat(home, jid, service) {
                return;
            }
        }
        self.unseating.scan = scan;
    }

    /// Returns false if the room must be visited again.
    fn unseat(&mut self, home: &mut HomeContext, room: &BareJid, service: &Service) -> bool {
        if !self.unseating.is_confirmed {
            home.confirm_settings();
            return false;
        }

        while let Some(change) = home.speculative_room(room).unseating(service) {
            if !home.has_capacity() || !self.change_room(home, room, None, change) {
                return false;
            }
        }
        true
    }
}
