//! Periods that only one wall clock vouches for. A lone node cannot tell downtime or a suspend from a clock that jumped ahead, so
//! these periods do not count towards the age of a message.

use std::ops::Range;

use conclave_xmpp::Timestamp;

/// The maximum number of gaps. Each restart of a lone node can add one, and each archive query reads the list.
const GAPS_MAX: usize = 256;

/// The unconfirmed forward steps of a node's wall clock, oldest first. They do not overlap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClockGaps(Vec<Range<Timestamp>>);

impl ClockGaps {
    /// Records that the clock went from `gap.start` to `gap.end` in one step.
    pub fn add(&mut self, gap: Range<Timestamp>) {
        self.0.extend(Some(gap).filter(|gap| !gap.is_empty()));
        // Gaps overlap if the clock was set back between them. Keep their union, because shards keep the later time.
        self.0.sort_by_key(|gap| gap.start);
        self.0.dedup_by(|later, earlier| {
            let overlaps = later.start <= earlier.end;
            if overlaps {
                earlier.end = earlier.end.max(later.end);
            }
            overlaps
        });
        if self.0.len() > GAPS_MAX {
            // Merging keeps the total length, so no message becomes older.
            let oldest = self.0.remove(0);
            self.0[0].start = self.0[0].start.minus(oldest.end.0 - oldest.start.0);
        }
    }

    /// Removes the gaps that end at or before `time`, which is known to have come. Returns whether there were any.
    pub fn confirm_until(&mut self, time: Timestamp) -> bool {
        self.0.extract_if(.., |gap| gap.end <= time).count() > 0
    }

    /// The gaps, oldest first.
    pub fn as_slice(&self) -> &[Range<Timestamp>] {
        &self.0
    }

    /// How many milliseconds of `period` lie in gaps.
    pub fn within(&self, period: &Range<Timestamp>) -> u64 {
        self.0.iter().map(|gap| gap.end.min(period.end).0.saturating_sub(gap.start.max(period.start).0)).sum()
    }

    /// The date of a message that is `age_ms` old at `now`, if the gaps do not count.
    pub fn before(&self, now: Timestamp, age_ms: u64) -> Timestamp {
        self.0.iter().rev().fold(now.minus(age_ms), |date, gap| {
            let end = gap.end.min(now);
            if date < end { date.minus(end.0.saturating_sub(gap.start.0)) } else { date }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gaps(steps: impl IntoIterator<Item = (u64, u64)>) -> ClockGaps {
        let mut gaps = ClockGaps::default();
        steps.into_iter().for_each(|(from, to)| gaps.add(Timestamp(from)..Timestamp(to)));
        gaps
    }

    #[test]
    fn a_gap_ages_no_message() {
        for (case, steps, now, aged_ten) in [
            ("no gap", &[][..], 100, 90),
            ("right after a jump", &[(100, 150)], 150, 90),
            ("time passes again", &[(100, 150)], 159, 99),
            ("the gap is older than the limit", &[(100, 150)], 161, 151),
            ("two gaps", &[(100, 150), (153, 200)], 202, 95),
            ("a shard whose time is before the gap", &[(100, 150)], 98, 88),
            ("a jump, its correction, and a restart", &[(100, 150), (101, 102)], 150, 90),
            ("a jump, its correction, and the same jump", &[(100, 150), (101, 151)], 151, 90),
        ] {
            assert_eq!(gaps(steps.iter().copied()).before(Timestamp(now), 10), Timestamp(aged_ten), "{case}");
        }
    }

    #[test]
    fn a_corrected_clock_does_not_confirm_its_own_jump() {
        let mut both = gaps([(10, 20), (100, 150)]);
        assert_eq!([both.confirm_until(Timestamp(105)), both.confirm_until(Timestamp(105))], [true, false]);
        assert_eq!(both, gaps([(100, 150)]));
    }

    #[test]
    fn the_list_is_bounded_and_keeps_its_total_length() {
        let gaps = gaps((1..=1000).map(|night| (night * 10, night * 10 + 9)));
        assert_eq!((gaps.as_slice().len(), gaps.before(Timestamp(10_010), 1005)), (GAPS_MAX, Timestamp(5)));
    }
}
