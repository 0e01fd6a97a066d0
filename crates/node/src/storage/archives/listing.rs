//! A replica's list of its segments, and what the list proves.

use std::ops::RangeInclusive;

use conclave_archive::{Archive, SegmentInfo};

use super::transfer::wire;

/// The log index at which the segment of this name begins.
pub(super) fn first_of(name: &str) -> u64 {
    name.split('.').next().and_then(|first| first.parse().ok()).unwrap_or(0)
}

#[derive(Debug, Clone, Default)]
pub(super) struct Listing {
    /// The oldest first, with the damaged ones.
    pub segments: Vec<SegmentInfo>,
    /// The log index up to which the replica may lack records.
    pub missing: Option<u64>,
    /// The log index of the newest record, even if that record has been deleted; 0 if there never was one.
    pub last: u64,
    /// The log index up to which the replica has expired or evicted records.
    pub floor: u64,
}

impl Listing {
    pub fn of(archive: &Archive) -> Listing {
        Listing {
            segments: archive.all_segments(),
            missing: archive.missing(),
            last: archive.last().map_or(0, |(index, _)| index),
            floor: archive.floor(),
        }
    }

    /// The log index up to which the replica's log adds no more records.
    pub fn reach(&self) -> u64 {
        self.last.max(self.missing.unwrap_or(0))
    }

    pub fn damaged(&self) -> impl Iterator<Item = &SegmentInfo> {
        self.segments.iter().filter(|segment| segment.is_damaged)
    }

    /// The segments that may have records with these log indexes.
    pub fn overlapping(&self, indexes: &RangeInclusive<u64>) -> &[SegmentInfo] {
        let later = &self.segments[self.segments.partition_point(|segment| segment.last < *indexes.start())..];
        &later[..later.partition_point(|segment| segment.first <= *indexes.end())]
    }

    /// The intact segment that begins at this log index.
    pub fn intact(&self, first: u64) -> Option<&SegmentInfo> {
        self.overlapping(&(first..=first)).iter().find(|segment| segment.first == first && !segment.is_damaged)
    }

    /// Whether `listed`, a segment of this list, has the same records as `other`.
    pub fn matches(&self, listed: &SegmentInfo, other: &SegmentInfo) -> bool {
        let extent = |segment: &SegmentInfo| (segment.first, segment.last, segment.bytes);
        !listed.is_damaged && extent(listed) == extent(other) && listed.hash == other.hash
    }

    /// Whether the replica has all records with these log indexes above `floor`, or has accepted their loss.
    pub fn is_complete(&self, indexes: &RangeInclusive<u64>, floor: u64) -> bool {
        self.missing < Some(*indexes.start())
            && self.last >= *indexes.end()
            && (self.floor < *indexes.start() || self.floor <= floor)
            && !self.overlapping(indexes).iter().any(|segment| segment.is_damaged)
    }

    /// Where a gap up to the log index `upto` ends once it has all records of this replica; `None` if they close it. The
    /// replica with the gap needs nothing up to its `floor`.
    pub fn leaves_missing(&self, upto: u64, floor: u64) -> Option<u64> {
        if self.reach() < upto {
            return Some(upto);
        }

        let needed = self.damaged().filter(|segment| segment.first <= upto && segment.last > floor);
        let damaged_upto = needed.map(|segment| segment.last).max();
        self.missing.max(damaged_upto).min(Some(upto))
    }
}

impl From<Listing> for wire::ListReply {
    fn from(listing: Listing) -> Self {
        let Listing { segments, missing, last, floor } = listing;
        let mut reply = wire::ListReply { missing, last, floor: Some(floor), ..Self::default() };

        for SegmentInfo { name, first, last, bytes, hash, is_damaged, .. } in segments {
            if is_damaged {
                reply.damaged.push(name.clone());
                reply.damaged_segments.push(wire::Segment { name, first, last, bytes, hash: Vec::new() });
            } else {
                reply.segments.push(wire::Segment { name, first, last, bytes, hash: hash.to_vec() });
            }
        }
        reply
    }
}

impl From<wire::ListReply> for Listing {
    fn from(reply: wire::ListReply) -> Self {
        let wire::ListReply { segments, missing, last, floor, damaged_segments, .. } = reply;

        let mut segments: Vec<SegmentInfo> = segments.into_iter().map(|segment| info(segment, false)).collect();
        segments.extend(damaged_segments.into_iter().map(|segment| info(segment, true)));
        segments.sort_by_key(|segment| segment.first);

        let mut before_next = None;
        for segment in segments.iter_mut().rev() {
            segment.closed = before_next.is_some();
            segment.last = segment.last.min(before_next.unwrap_or(u64::MAX));
            before_next = Some(segment.first.saturating_sub(1));
        }

        Listing { segments, missing, last, floor: floor.unwrap_or(0) }
    }
}

fn info(segment: wire::Segment, is_damaged: bool) -> SegmentInfo {
    let wire::Segment { name, first, last, bytes, hash } = segment;
    SegmentInfo { name, first, last, bytes, closed: false, hash: hash.try_into().unwrap_or_default(), is_damaged }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node with the entries 10 to 90, and damage from 45 to 49.
    fn peer(missing: Option<u64>) -> Listing {
        let name = |first: u64| format!("{first:020}.seg");
        let segment = |(first, last)| wire::Segment { name: name(first), first, last, bytes: 1, hash: Vec::new() };
        let segments = [(10, 40), (50, 90)].map(segment).into();
        let damaged_segments = vec![segment((45, 90))];

        let floor = Some(if missing.is_some() { 0 } else { 9 });
        wire::ListReply { segments, missing, damaged: vec![name(45)], last: 90, floor, damaged_segments }.into()
    }

    #[test]
    fn a_peer_narrows_a_gap_to_its_own_gap_or_damage_and_not_at_all_if_it_lags() {
        for (missing, upto, floor, expected) in [
            (None, 44, 0, None),
            (None, 47, 0, Some(47)),
            (None, 90, 0, Some(49)),
            (None, 90, 49, None),
            (None, 91, 49, Some(91)),
            (Some(3), 44, 0, Some(3)),
            (Some(95), 91, 0, Some(91)),
        ] {
            assert_eq!(peer(missing).leaves_missing(upto, floor), expected, "{missing:?}, {upto}, {floor}");
        }
    }

    #[test]
    fn a_peer_is_complete_only_above_its_floor_and_gap_beside_its_damage_and_up_to_its_end() {
        for (missing, indexes, floor, expected) in [
            (None, 10..=44, 0, true),
            (None, 9..=44, 0, false),
            (None, 9..=44, 9, true),
            (None, 10..=45, 0, false),
            (None, 50..=90, 0, true),
            (None, 50..=91, 0, false),
            (Some(49), 50..=90, 0, true),
            (Some(50), 50..=90, 0, false),
        ] {
            assert_eq!(peer(missing).is_complete(&indexes, floor), expected, "{missing:?}, {indexes:?}, {floor}");
        }
    }
}
