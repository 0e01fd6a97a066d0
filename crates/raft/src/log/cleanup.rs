//! Shrinks the log: removes unused segments, and copies the few live entries of an old segment to the end of the log.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

use super::Log;
use super::index::Index;
use super::op::Op;
use super::reader::Run;
use super::writer::{Writer, or_stop};

/// If the log has more segments than this, the writer may copy the live entries of the oldest segment to the end of the log.
/// Otherwise a few entries of an idle group could keep old segments from being deleted.
const SEGMENTS_HELD_MAX: usize = 4;

impl Log {
    /// The numbers of the oldest and of the newest segment.
    pub fn segments(&self) -> RangeInclusive<u64> {
        let state = self.shared().lock();
        let mut numbers = state.index.segments.keys().copied();
        let oldest = numbers.next().unwrap_or(0);
        oldest..=numbers.next_back().unwrap_or(oldest)
    }

    /// Asks for one bounded step towards deleting the segments up to the number `last`. Their live entries move to later ones.
    /// Does nothing if the log is closed.
    pub fn vacate(&self, last: u64) {
        self.shared().vacated.store(last, Ordering::Release);
        let _ = self.shared().pass(None);
    }
}

impl Writer {
    /// Does one bounded step of cleanup, so that queued writes do not wait long.
    pub fn clean(&mut self) {
        let vacated = self.shared.vacated.swap(0, Ordering::AcqRel);
        if self.output.segment().number <= vacated {
            self.close_segment();
        }

        self.remove_unused();
        if !self.crowded && vacated == 0 {
            return;
        }
        let bytes_max = self.shared.frame_bytes_max();
        let runs = self.shared.lock().index.worth_moving(bytes_max, vacated);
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
    /// `SEGMENTS_HELD_MAX` segments and is less than half live, or if that segment's number is at most `vacated`.
    ///
    /// Copying for the first reason at most doubles the bytes written. The log stays within five segments or twice its live bytes, whichever
    /// is more.
    fn worth_moving(&self, bytes_max: usize, vacated: u64) -> Vec<Run> {
        let used = self.live_bytes();
        let is_worth = self.segments.len() > SEGMENTS_HELD_MAX && used * 2 < self.disk_bytes();
        let Some(&oldest) = self.segments.keys().next().filter(|oldest| is_worth || **oldest <= vacated) else {
            return Vec::new();
        };
        let mut bytes = 0;
        let fits = |run: &Run| {
            let is_first = bytes == 0;
            bytes += run.bytes();
            is_first || bytes <= bytes_max
        };
        self.runs(bytes_max, |place| place.segment == oldest).into_iter().take_while(fits).collect()
    }
}
