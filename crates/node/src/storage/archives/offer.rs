//! Compares a peer's list of segments with what this node lacks.

use std::collections::{BTreeMap, BTreeSet};

use conclave_archive::SegmentInfo;

use super::Lack;
use super::transfer::wire::{ListReply, Segment};

/// The log index at which the segment of this name begins.
pub(super) fn first_of(name: &str) -> u64 {
    name.split('.').next().and_then(|first| first.parse().ok()).unwrap_or(0)
}

impl Lack {
    fn concerns(&self, name: &String, first: u64) -> bool {
        self.upto.is_some_and(|upto| first <= upto) || self.damaged.contains(name)
    }
}

impl ListReply {
    /// Whether the peer has not yet applied the log up to the end of this node's gap. Its list then proves nothing.
    pub(super) fn lags(&self, lack: &Lack) -> bool {
        lack.upto.is_some_and(|upto| self.last.max(self.missing.unwrap_or(0)) < upto)
    }

    /// Adapts the list of a former voter, whose archive ends where it left the group.
    pub(super) fn mark_outdated(&mut self, lack: &Lack) {
        // Its last segment has grown elsewhere, so it must not replace the longer, damaged copy.
        if let Some(cut_short) = self.segments.pop_if(|last| lack.damaged.contains(&last.name)) {
            self.last = cut_short.first.saturating_sub(1);
        }

        // It can supply the beginning of the gap, but not close it.
        if self.lags(lack) {
            self.missing = lack.upto;
        }
    }

    /// The segments to fetch from this peer, the newest first. `here` are this node's intact segments, the oldest first.
    pub(super) fn wanted(&self, lack: &Lack, here: &[SegmentInfo]) -> Vec<&Segment> {
        let lengths: BTreeMap<&str, u64> = here.iter().map(|info| (info.name.as_str(), info.bytes)).collect();
        let encloses = |segment: &Segment| {
            let before = &here[..here.partition_point(|info| info.first <= segment.first)];
            before.last().is_some_and(|info| info.last >= segment.last.min(lack.upto.unwrap_or(u64::MAX)))
        };
        // To adopt a segment that cuts a local one, the archive rewrites all later ones. Within the gaps of both replicas, that
        // could join two segments across a hole, and so hide it.
        let cuts = |segment: &Segment| {
            let mut overlapping = here.iter().filter(|info| info.first <= segment.last && info.last >= segment.first);
            overlapping.any(|info| info.first < segment.first || info.last > segment.last)
        };

        let is_wanted = |segment: &&Segment| match self.missing {
            None => lengths.get(segment.name.as_str()).is_none_or(|bytes| *bytes < segment.bytes),
            // The peer's gap may have cut this segment short. It would replace the longer, damaged copy.
            Some(gap) if lack.damaged.contains(&segment.name) => segment.first > gap,
            // The segments after a gap have other boundaries. Two replicas with gaps must not swap theirs without end.
            Some(gap) => !encloses(segment) && (Some(segment.last) >= lack.upto.min(Some(gap)) || !cuts(segment)),
        };
        self.segments.iter().rev().filter(|segment| lack.concerns(&segment.name, segment.first)).filter(is_wanted).collect()
    }

    /// Whether the peer has a damaged segment that this node needs, and that is not among the `intact` ones of any peer.
    pub(super) fn withholds(&self, lack: &Lack, intact: &BTreeSet<String>) -> bool {
        self.damaged.iter().any(|name| lack.concerns(name, first_of(name)) && !intact.contains(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(first: u64) -> String {
        format!("{first:020}.seg")
    }

    fn peer(missing: Option<u64>) -> ListReply {
        let segments = [1, 50].map(|first| Segment { name: name(first), first, last: first + 40, bytes: 1 });
        ListReply { segments: segments.into(), missing, damaged: Vec::new(), last: 90 }
    }

    fn gap(upto: u64) -> Lack {
        Lack { upto: Some(upto), damaged: Vec::new() }
    }

    #[test]
    fn a_peer_supplies_the_segments_of_a_gap_and_whole_copies_of_damaged_ones() {
        let damaged = Lack { upto: None, damaged: vec![name(50)] };
        for (missing, lack, expected) in [
            (None, &gap(60), &[50, 1][..]),
            (None, &gap(49), &[1]),
            (Some(70), &gap(60), &[50, 1]),
            (None, &damaged, &[50]),
            (Some(3), &damaged, &[50]),
            (Some(95), &damaged, &[]),
        ] {
            let firsts: Vec<u64> = peer(missing).wanted(lack, &[]).iter().map(|segment| segment.first).collect();
            assert_eq!(firsts, expected, "{missing:?}, {lack:?}");
        }
    }

    #[test]
    fn a_former_voter_supplies_what_it_has_and_hides_no_hole() {
        let damaged = |first| Lack { upto: None, damaged: vec![name(first)] };
        for (lack, segments, rest) in [(gap(90), 2, None), (gap(91), 2, Some(91)), (damaged(1), 1, None), (damaged(50), 0, None)]
        {
            let mut former = peer(None);
            former.mark_outdated(&lack);
            assert_eq!((former.wanted(&lack, &[]).len(), former.missing), (segments, rest), "{lack:?}");
        }
    }

    #[test]
    fn a_peer_that_lags_or_has_damage_closes_no_gap() {
        assert_eq!([90, 91].map(|upto| peer(None).lags(&gap(upto))), [false, true]);
        assert!(!peer(Some(91)).lags(&gap(91)));

        let hurt = ListReply { damaged: vec![name(45)], ..peer(None) };
        assert!(hurt.withholds(&gap(60), &BTreeSet::new()));
        assert!(!hurt.withholds(&gap(44), &BTreeSet::new()));
        assert!(!hurt.withholds(&gap(60), &[name(45)].into()), "another peer has supplied it");
    }
}
