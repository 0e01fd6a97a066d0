//! The times that clients are shown. Clients sort messages by them, but the messages of a burst are stored with the same
//! millisecond. So the microseconds of a stamp number the messages of its millisecond.

use std::collections::BTreeMap;
use std::fmt;

use crate::timestamp::{Timestamp, nanoseconds};

/// How many messages of one millisecond get different stamps. Clients ignore digits beyond the microseconds.
pub const TIES_MAX: usize = 1000;

/// A time with optional microseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    /// The millisecond.
    pub time: Timestamp,
    /// The microseconds within it; `None` stands for the whole millisecond.
    pub microseconds: Option<usize>,
}

impl Stamp {
    /// The stamp of a message that follows `earlier` others of the same time.
    pub fn tied(time: Timestamp, earlier: usize) -> Stamp {
        Stamp { time, microseconds: Some(earlier.min(TIES_MAX - 1)) }
    }

    /// Parses the start of a range, rounded up to a microsecond.
    pub fn parse_start(text: &str) -> Option<Stamp> {
        Stamp::of_nanoseconds(nanoseconds(text)? + 999)
    }

    /// Parses the end of a range. Without microseconds it includes its whole millisecond, because a client that cuts them off
    /// would otherwise miss messages.
    pub fn parse_end(text: &str) -> Option<Stamp> {
        let stamp = Stamp::of_nanoseconds(nanoseconds(text)?)?;
        let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
        let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
        Some(if digits > 3 { stamp } else { stamp.time.into() })
    }

    fn of_nanoseconds(nanoseconds: i128) -> Option<Stamp> {
        let microseconds = u64::try_from(nanoseconds.max(0) / 1000).ok()?;
        Some(Stamp { time: Timestamp(microseconds / 1000), microseconds: Some((microseconds % 1000) as usize) })
    }
}

impl From<Timestamp> for Stamp {
    fn from(time: Timestamp) -> Stamp {
        Stamp { time, microseconds: None }
    }
}

/// Formats the time in UTC, as in XEP-0082 §3.2.
impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.microseconds {
            Some(microseconds) => write!(f, "{}{microseconds:03}Z", self.time.to_string().trim_end_matches('Z')),
            None => write!(f, "{}", self.time),
        }
    }
}

/// Stamps a series of delayed stanzas. It counts for each time, because the times of different shards interleave.
#[derive(Debug, Default)]
pub struct TieBreaker(BTreeMap<Timestamp, usize>);

impl TieBreaker {
    /// The stamp of the next stanza.
    pub fn stamp(&mut self, time: Timestamp) -> Stamp {
        let earlier = self.0.entry(time).or_default();
        let stamp = if *earlier == 0 { time.into() } else { Stamp::tied(time, *earlier) };
        *earlier += 1;
        stamp
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stanzas_of_one_millisecond_are_numbered_even_if_others_lie_between() {
        let mut ties = TieBreaker::default();
        let stamps = [7, 7, 8, 7].map(|time| ties.stamp(Timestamp(time)).to_string());
        assert_eq!(stamps, ["007", "007001", "008", "007002"].map(|fraction| format!("1970-01-01T00:00:00.{fraction}Z")));
    }

    #[test]
    fn a_stamp_never_leaves_its_millisecond() {
        assert_eq!(Stamp::tied(Timestamp(7), 5000).to_string(), "1970-01-01T00:00:00.007999Z");
    }
}
