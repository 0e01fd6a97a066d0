//! Proposes log entries. The home also applies each proposed change to its speculative state, so that it can decide further
//! requests before the entry commits.

use conclave_muc::{Change, RoomTombstone};
use conclave_xmpp::stamp::TIES_MAX;
use conclave_xmpp::{Condition, Feature, StanzaError};

use super::ahead::RequestId;
use super::context::HomeContext;
use super::{ENTRY_BYTES_MAX, HomeOutput};
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::wire::log;

/// After this many log entries the time goes on by a millisecond, so that the messages of one millisecond can get different
/// stamps. That matters after a failover to a slower clock, when the time stands still. The margin is for a failover that skips a
/// step. No shard is fast enough for the steps to outrun the clock.
const ENTRIES_PER_MS_MAX: u64 = TIES_MAX as u64 / 2;

pub(super) fn too_large() -> StanzaError {
    StanzaError::new(Condition::PolicyViolation)
        .text(format!("the resulting change exceeds the maximum of {ENTRY_BYTES_MAX} bytes"))
}

/// See [`conclave_muc::Entry::dates_members`].
pub(super) fn dates_members(change: &Change, level: u32) -> bool {
    change.may_begin_membership() && Feature::MembershipDates.exists_at(level)
}

impl HomeContext<'_> {
    pub fn propose(&mut self, change: ShardChange, request: Option<RequestId>) -> bool {
        let acknowledged = self.acknowledged_by_all();
        // Entries are numbered within their activation. `Activate` has number 0, and the next entry has number 1.
        let number = self.shared.ahead.proposed();
        let epoch = self.shared.epoch.unwrap_or(0);

        if self.serves() && (epoch + number).is_multiple_of(ENTRIES_PER_MS_MAX) {
            self.shared.time = self.shared.time.max(self.shard.time).plus(1);
        }

        // A membership's date must tell the messages before it from those after it, also within one millisecond.
        let of_room = if let ShardChange::Room { change, .. } = &change { Some(change) } else { None };
        let dates_members = of_room.is_some_and(|change| dates_members(change, self.shared.settings.feature_level));
        if dates_members {
            self.advance_time(self.shared.last_message.plus(1));
        } else if of_room.is_some_and(Change::is_message) {
            self.shared.last_message = self.shared.time;
        }

        let entry = ShardEntry {
            time: self.shared.time,
            clock: self.shared.clock,
            epoch,
            number,
            acknowledged,
            notes_use: true,
            archives: true,
            resumes: true,
            tombstone_delay_ms: RoomTombstone::delay_ms(&self.shared.clock_gaps, self.shared.time),
            drops_events: self.shared.disk_full && !matches!(change, ShardChange::BackendSettings(_)),
            trashes: self.shared.cutoffs.period_ms > 0,
            trashes_temporary: self.shared.cutoffs.period_ms > 0,
            // A new home cannot know whether a node has ended before it.
            forgets_answered: !matches!(change, ShardChange::Activate { .. }) && !self.shared.absent.protects_requests(),
            dates_members,
            change,
        };

        let bytes = log::encode(&entry, self.shared.settings.feature_level);
        if bytes.len() > ENTRY_BYTES_MAX {
            return false;
        }

        self.shared.absent.note_entry();
        self.shared.ahead.push(bytes.len(), request);
        self.out.push(HomeOutput::Propose(bytes));
        true
    }

    /// The highest log index that every node has acknowledged. The rings may drop the frames up to it. Nodes declared dead still
    /// count, because they may be alive. Returns 0 while any node has yet to subscribe to this home.
    fn acknowledged_by_all(&self) -> u64 {
        // Keep all frames during a dead node's grace period, because its sessions may need them to resume elsewhere. Do so even
        // if the node has restarted. Its acknowledgements then say nothing about the sessions from before the restart.
        if self.shared.absent.nodes().next().is_some() {
            return 0;
        }

        let of = |node: u32| self.shared.acknowledged.get(&node).copied().unwrap_or(0);
        self.shared.living.nodes().chain(self.shared.absent.nodes()).map(of).min().unwrap_or(0)
    }
}
