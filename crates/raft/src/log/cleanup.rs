//! Shrinks the log: removes unused segments, and copies the few live entries of an old segment to the end of the log.

use super::index::Index;
use super::op::Op;
use super::reader::Run;
use super::writer::{Writer, or_stop};

/// If the log has more segments than this, the writer may copy the live entries of the oldest segment to the end of the log.
/// Otherwise a few entries of an idle group could keep old segments from being deleted.
const SEGMENTS_HELD_MAX: usize = 4;

impl Writer {
    /// Does one bounded step of cleanup, so that queued writes do not wait long.
    pub fn clean(&mut self) {
        self.remove_unused();
        if !self.crowded {
            return;
        }
        let bytes_max = self.shared.frame_bytes_max();
        let runs = self.shared.lock().index.worth_moving(bytes_max);
        self.crowded = !runs.is_empty();
        if runs.is_empty() {
            return;
        }
        let copy = |run: &Run| Op::Copy { group: run.group, first: run.first, entries: or_stop(run.read()) };
        let ops: Vec<Op> = runs.iter().map(copy).collect();
        self.write_own(&ops);
        self.remove_unused();
    }
}

impl Index {
    /// Removes the oldest segment from the index and returns its id; `None` if that segment has live entries or is `current`.
    pub fn take_unused(&mut self, current: u64) -> Option<u64> {
        let oldest = self.segments.first_entry().filter(|oldest| *oldest.key() != current && oldest.get().entries == 0)?;
        let (number, held) = oldest.remove_entry();

        debug_assert_eq!(held.bytes, 0, "a segment without live entries has no live bytes");
        debug_assert!(
            self.groups.values().filter_map(|stored| stored.places.front()).all(|place| place.segment > number),
            "a group still begins in segment {number}"
        );
        Some(number)
    }

    /// Selects about `bytes_max` of live entries to copy out of the oldest segment. Selects entries only if the log exceeds
    /// `SEGMENTS_HELD_MAX` segments and is less than half live.
    ///
    /// Copying therefore at most doubles the bytes written. The log stays within five segments or twice its live bytes, whichever
    /// is more.
    fn worth_moving(&self, bytes_max: usize) -> Vec<Run> {
        let used = self.live_bytes();
        let is_worth = self.segments.len() > SEGMENTS_HELD_MAX && used * 2 < self.disk_bytes();
        let Some(&oldest) = self.segments.keys().next().filter(|_| is_worth) else { return Vec::new() };
        let mut bytes = 0;
        let fits = |run: &Run| {
            let is_first = bytes == 0;
            bytes += run.bytes();
            is_first || bytes <= bytes_max
        };
        self.runs(bytes_max, |place| place.segment == oldest).into_iter().take_while(fits).collect()
    }
}
