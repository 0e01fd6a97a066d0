//! Proposes log entries. The home also applies each proposed change to its speculative state, so that it can decide further
//! requests before the entry commits.

use std::collections::BTreeSet;

use conclave_accounts::SessionChange;
use conclave_muc::{Change, Origin, Room, RoomTombstone};
use conclave_xmpp::{Attachment, BareJid};

use super::lives::sits_in;
use super::{ENTRY_BYTES_MAX, Home, HomeOutput};
use crate::shard::Shard;
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::wire::log;

impl Home {
    /// Proposes a change of sessions or account data. Returns false if the entry is too long and was not proposed.
    pub(super) fn change_sessions(
        &mut self,
        shard: &Shard,
        origin: Option<Origin>,
        change: SessionChange,
        out: &mut Vec<HomeOutput>,
    ) -> bool {
        if self.ahead.sessions(shard).ended_by(&change).is_some_and(|leaving| leaving.state.is_some()) {
            let mut decision = self.decision(shard, false);
            decision.change_binding(change, None);
            return self.log_decision(decision, origin, out);
        }
        let request = origin.as_ref().map(|origin| (origin.session.id, origin.number));
        let proposed = self.propose(ShardChange::Session { origin, change: change.clone() }, request, out);
        if proposed {
            self.ahead.change_sessions(shard, &change);
        }
        proposed
    }

    /// Proposes a change of a room. Returns false if the entry is too long and was not proposed.
    pub(super) fn change_room(
        &mut self,
        shard: &Shard,
        room: &BareJid,
        origin: Option<Origin>,
        change: Change,
        out: &mut Vec<HomeOutput>,
    ) -> bool {
        let request = origin.as_ref().map(|origin| (origin.session.id, origin.number));
        let change = log::as_logged(change, room, self.settings.feature_level);
        let proposed = self.propose(ShardChange::Room { room: room.clone(), origin, change: change.clone() }, request, out);
        if proposed {
            self.ahead.change_room(shard, room, &change, self.time);
            self.ahead.room(room).inspect(|changed| self.voice_pace.settle(changed, &change));
        }
        proposed
    }

    /// Proposes a change that affects all seats and bound sessions of an attachment.
    pub(super) fn change_all(&mut self, shard: &Shard, change: ShardChange, attachment: Attachment, out: &mut Vec<HomeOutput>) {
        self.propose(change.clone(), None, out);
        let mut rooms: BTreeSet<BareJid> = shard.rooms_of(attachment).into_iter().collect();
        rooms.extend(self.ahead.rooms().filter(|room| sits_in(room, attachment)).map(|room| room.jid().clone()));
        for jid in rooms {
            let room = self.speculative_room(shard, &jid);
            for change in changes_of(&change, &room) {
                self.ahead.change_room(shard, &jid, &change, self.time);
            }
        }
        match change {
            ShardChange::Ended(attachment) => {
                self.ahead.change_sessions(shard, &SessionChange::Ended { attachment });
            }
            ShardChange::Moved { from, to } => {
                for session in self.ahead.sessions(shard).of_attachment(from) {
                    self.ahead.change_sessions(shard, &SessionChange::Moved { session, attachment: to });
                }
            }
            _ => {}
        }
    }

    pub(super) fn propose(&mut self, change: ShardChange, request: Option<(u64, u64)>, out: &mut Vec<HomeOutput>) -> bool {
        let acknowledged = self.acknowledged_by_all();
        // Entries are numbered within their activation. `Activate` has number 0, and the next entry has number 1.
        let number = self.ahead.proposed();
        let epoch = self.epoch.unwrap_or(0);
        let (time, clock) = (self.time, self.clock);
        let entry = ShardEntry {
            time,
            clock,
            epoch,
            number,
            acknowledged,
            notes_use: true,
            archives: true,
            resumes: true,
            tombstone_delay_ms: RoomTombstone::delay_ms(&self.clock_gaps, time),
            change,
        };
        let bytes = log::encode(&entry, self.settings.feature_level);
        if bytes.len() > ENTRY_BYTES_MAX {
            return false;
        }
        self.ahead.push(bytes.len(), request);
        out.push(HomeOutput::Propose(bytes));
        true
    }
}

/// Translates a shard-wide change into changes of `room`. For example, when a node stops, its sessions' seats are detached.
fn changes_of(change: &ShardChange, room: &Room) -> Vec<Change> {
    match change {
        ShardChange::Ended(attachment) => vec![Change::Detach { attachment: *attachment }],
        ShardChange::Lost(attachment) => vec![Change::Lost { attachment: *attachment }],
        ShardChange::Moved { from, to } => {
            let seats = room.seats().filter(|(_, seat)| seat.attachment == *from);
            seats.map(|(_, seat)| Change::Reattach { session: seat.session.clone(), attachment: *to }).collect()
        }
        ShardChange::Activate { .. }
        | ShardChange::Room { .. }
        | ShardChange::Resumed { .. }
        | ShardChange::Session { .. }
        | ShardChange::Account { .. }
        | ShardChange::User { .. } => Vec::new(),
    }
}
