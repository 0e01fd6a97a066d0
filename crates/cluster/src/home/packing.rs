//! Moves the cursor of the packing, one batch at a time. The cursor is in the shard's state, so a new home goes on from there.

use super::{Home, HomeOutput};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;
use crate::shard::packing::BATCH_RECORDS;
use crate::unsaved::RECORD_BYTES;

/// The least time between two batches of a shard. It leaves time for talk, and for followers that are slower than the home.
const PAUSE_MS: u64 = 1000;

impl Home {
    /// Proposes the next batch, if it is due. `now` is the home's monotonic time in milliseconds.
    pub(crate) fn pack_lists(&mut self, shard: &Shard, now: u64, out: &mut Vec<HomeOutput>) {
        let is_due = shard.has_lists_to_pack() && now >= self.next_pack;
        let home = &mut self.shared.context(shard, out);
        if !is_due || !home.serves() || !home.has_capacity() {
            return;
        }

        home.admit_packing(BATCH_RECORDS * RECORD_BYTES, |home| {
            home.propose(ShardChange::Pack { up_to: shard.end_of_next_batch() }, None);
            self.next_pack = now + PAUSE_MS;
        });
    }
}
