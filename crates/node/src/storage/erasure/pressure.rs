//! A disk that runs low gives up hidden data, the oldest first. So a lower limit still frees a disk.

use std::collections::BTreeMap;

use conclave_accounts::files::FileStage;
use conclave_meta::Limit;
use conclave_muc::ClockTime;
use conclave_xmpp::Timestamp;
use conclave_xmpp::timestamp::DAY_MS;

use super::Erasure;
use crate::storage::space;

/// One step gives up a day, or one of this many parts of the hidden time or of the archives' size.
const STEP_PARTS: u64 = 10;

/// What this node no longer keeps for an undo. It is not stored, and ends with the pressure.
#[derive(Default)]
pub(super) struct GivenUp {
    pub messages: Option<Timestamp>,
    pub files: BTreeMap<u16, ClockTime>,
}

/// Whose disks are low.
pub struct Pressure {
    pub is_own: bool,
    /// The shards that have a replica on such a disk. Only their homes can erase their files.
    pub shards: Vec<u16>,
}

impl Erasure {
    /// Whether this node's disk is low.
    pub fn is_disk_low(&self) -> bool {
        space::is_under_pressure(&self.dir, self.reserve_setting)
    }

    /// Gives up the next part of the hidden data. Returns the limits for which it has. Leave the nodes time to free the space
    /// before the next call.
    pub fn relieve(&self, pressure: &Pressure) -> Vec<Limit> {
        let steps = [
            (Limit::ArchiveDays, self.give_up_messages(pressure.is_own)),
            (Limit::ArchiveBytesMax, pressure.is_own && self.give_up_bytes()),
            (Limit::FilesDays, self.give_up_files(&pressure.shards)),
        ];
        steps.into_iter().filter_map(|(limit, has_given_up)| has_given_up.then_some(limit)).collect()
    }

    fn give_up_messages(&self, is_needed: bool) -> bool {
        let mut state = self.sample();
        if !is_needed {
            state.given_up.messages = None;
            return false;
        }

        let hidden = state.cutoffs(0).messages_kept_since()..self.hidden_before(&state);
        let segments = self.archives.segments_ending_in(hidden.clone());
        let Some(oldest) = segments.iter().map(|segment| segment.newest_ms).min() else { return false };
        state.given_up.messages = Some(Timestamp(step(oldest, hidden.end.0)));
        drop(state);

        self.expire_archives();
        true
    }

    fn give_up_bytes(&self) -> bool {
        let mut state = self.sample();
        let size = self.archives.disk_bytes();
        if state.window.hold(Limit::ArchiveBytesMax).is_none() || size <= state.value_of(Limit::ArchiveBytesMax) {
            return false;
        }

        state.window.tighten(Limit::ArchiveBytesMax, size - size / STEP_PARTS);
        self.note_change(&mut state);
        true
    }

    fn give_up_files(&self, shards: &[u16]) -> bool {
        let mut state = self.sample();
        state.given_up.files.retain(|shard, _| shards.contains(shard));

        let mut has_given_up = false;
        for shard in shards.iter().copied().filter(|shard| self.files.is_home(*shard)) {
            let Some(hidden) = state.files_hidden_until(shard) else { continue };
            let erasable = state.cutoffs(shard).files(Some(ClockTime(hidden)));

            // Files in a bucket take no disk. They go with the older ones that do.
            let records = self.files.records(shard);
            let is_on_disk = |stage| matches!(stage, FileStage::Stored(content) if !content.is_in_bucket);
            let oldest = records.stored_until(Some(hidden)).find(|(_, record)| is_on_disk(record.stage));

            if let Some((_, record)) = oldest.filter(|(_, record)| Some(ClockTime(record.since)) > erasable) {
                state.given_up.files.insert(shard, ClockTime(step(record.since, hidden)));
                has_given_up = true;
            }
        }
        has_given_up
    }
}

/// The end of the next part of the hidden time.
fn step(oldest_ms: u64, hidden_ms: u64) -> u64 {
    (oldest_ms + DAY_MS.max((hidden_ms - oldest_ms) / STEP_PARTS)).min(hidden_ms)
}
