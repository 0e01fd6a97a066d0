//! The newest frames of a shard. Every replica keeps them for edges that have missed some.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::delivery::frame::Frame;
use crate::planted::{self, Bug};

/// The maximum number of frames in a ring. At 200 messages a second, a full ring covers about 80 seconds.
const FRAMES_MAX: usize = 16_384;

/// The maximum total memory of the frames in a ring, in bytes.
const WEIGHT_MAX: usize = 8 * 1024 * 1024;

/// The minimum number of frames that the ring keeps, even if all edges have acknowledged them. It is a safety margin, because the
/// home may not notice that an edge's connection has broken.
const FRAMES_MIN: usize = 256;

/// How long the ring keeps acknowledged frames for resumable sessions, in milliseconds.
///
/// A session that resumes on another node needs all frames after the index in its journal. The holder updates that index only
/// once a second. So the session may need frames that the holder has already acknowledged.
pub const JOURNAL_LAG_MS: u64 = 5_000;

/// A shard's newest frames, in log order. No frame after the log index `floor` is missing.
#[derive(Debug, Default)]
pub struct Ring {
    frames: VecDeque<Arc<Frame>>,
    weight: usize,
    /// The ring has the frames of all entries after this index.
    floor: u64,
}

impl Ring {
    /// Creates an empty ring that will hold the frames of the entries after the log index `floor`.
    pub fn starting_after(floor: u64) -> Ring {
        Ring { floor, ..Ring::default() }
    }

    /// Adds the next frame.
    pub fn push(&mut self, frame: Arc<Frame>) {
        self.weight += frame.weight();
        self.frames.push_back(frame);
        let frames_max = if planted::is(Bug::RingTooShort) { 4 } else { FRAMES_MAX };
        while self.frames.len() > frames_max || (self.weight > WEIGHT_MAX && self.frames.len() > 1) {
            self.drop_first();
        }
    }

    /// Drops old frames that all edges have, that is, frames up to index `acknowledged`. A frame stays unless it is at least
    /// `kept_ms` older than the newest acknowledged frame.
    pub fn trim(&mut self, acknowledged: u64, kept_ms: u64) {
        let known = self.frames.partition_point(|frame| frame.index <= Some(acknowledged));
        let Some(last) = known.checked_sub(1).and_then(|last| self.frames.get(last)).map(|frame| frame.time) else { return };
        let can_go = |frame: &Arc<Frame>| frame.index <= Some(acknowledged) && frame.time.plus(kept_ms) <= last;
        while self.frames.len() > FRAMES_MIN && self.frames.front().is_some_and(can_go) {
            self.drop_first();
        }
    }

    /// The frames of all entries after `index`; `None` if the ring does not reach back that far.
    pub fn after(&self, index: u64) -> Option<impl Iterator<Item = &Arc<Frame>> + Clone> {
        if index < self.floor && !planted::is(Bug::RingTooShort) {
            return None;
        }
        Some(self.frames.range(self.frames.partition_point(|frame| frame.index <= Some(index))..))
    }

    /// The frames for `node` of all entries after `index`; `None` if the ring does not reach back that far.
    pub fn since(&self, index: u64, node: u32) -> Option<impl Iterator<Item = &Arc<Frame>>> {
        Some(self.after(index)?.filter(move |frame| frame.concerns(node)))
    }

    /// Returns `floor` and all frames for `node`. The ring has every frame after the log index `floor`.
    pub fn all_of(&self, node: u32) -> (u64, Vec<Arc<Frame>>) {
        (self.floor, self.of_node(node).cloned().collect())
    }

    /// All frames for `node`.
    pub fn of_node(&self, node: u32) -> impl Iterator<Item = &Arc<Frame>> {
        self.frames.iter().filter(move |frame| frame.concerns(node))
    }

    fn drop_first(&mut self) {
        if let Some(frame) = self.frames.pop_front() {
            self.weight = self.weight.saturating_sub(frame.weight());
            self.floor = frame.index.unwrap_or(self.floor);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(index: u64) -> Arc<Frame> {
        Arc::new(Frame { nodes: vec![1 + (index % 2) as u32], ..Frame::of_entry(index, conclave_xmpp::Timestamp(index)) })
    }

    fn indexes(ring: &Ring, after: u64, node: u32) -> Option<Vec<u64>> {
        Some(ring.since(after, node)?.filter_map(|frame| frame.index).collect())
    }

    #[test]
    fn an_edge_gets_its_frames_or_is_told_that_some_are_gone() {
        let mut ring = Ring::starting_after(9);
        (10..20).for_each(|index| ring.push(frame(index)));
        assert_eq!(indexes(&ring, 9, 1).unwrap(), [10, 12, 14, 16, 18]);
        assert_eq!(indexes(&ring, 13, 2).unwrap(), [15, 17, 19]);
        assert_eq!(indexes(&ring, 13, 3).unwrap(), []);
        assert_eq!(indexes(&ring, 30, 1).unwrap(), []);
        assert_eq!(indexes(&ring, 8, 1), None);
    }

    #[test]
    fn it_is_bounded_and_what_all_have_goes_first() {
        let mut ring = Ring::starting_after(0);
        (1..=FRAMES_MAX as u64 + 10).for_each(|index| ring.push(frame(index)));
        assert_eq!(indexes(&ring, 9, 1), None);
        assert!(indexes(&ring, 10, 1).is_some());
        ring.trim(1000, 100);
        assert!(indexes(&ring, 900, 1).is_some() && indexes(&ring, 899, 1).is_none());
        ring.trim(1000, 0);
        assert_eq!(indexes(&ring, 999, 1), None);
        assert!(indexes(&ring, 1000, 1).is_some());
        ring.trim(u64::MAX, 0);
        assert_eq!(ring.frames.len(), FRAMES_MIN);

        let heavy = |index| {
            let session = conclave_xmpp::Session { jid: conclave_xmpp::FullJid::parse("a@b/c").unwrap(), id: 1 };
            let direct = vec![crate::delivery::frame::Direct::Stanza { session, node: 1, bytes: vec![0; WEIGHT_MAX / 4] }];
            Arc::new(Frame { direct, ..Frame::of_entry(index, Default::default()) })
        };
        let mut ring = Ring::starting_after(0);
        (1..=10).for_each(|index| ring.push(heavy(index)));
        assert_eq!(ring.frames.len(), 3);
    }
}
