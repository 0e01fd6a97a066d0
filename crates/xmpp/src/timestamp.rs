//! Timestamps as plain values. This module never reads a clock.

use std::fmt;

use jiff::fmt::temporal::Pieces;

/// A minute in milliseconds, the unit of a [`Timestamp`].
pub const MINUTE_MS: u64 = 60_000;

/// An hour in milliseconds.
pub const HOUR_MS: u64 = 60 * MINUTE_MS;

/// A day in milliseconds. Unix time has no leap seconds.
pub const DAY_MS: u64 = 24 * HOUR_MS;

const NANOSECONDS_PER_MS: i128 = 1_000_000;

/// Milliseconds since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Hash)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Parses a date and time (XEP-0082 §3.2), rounded down to a millisecond. A time before 1970 becomes the start of 1970.
    pub fn parse(text: &str) -> Option<Timestamp> {
        Timestamp::of_nanoseconds(nanoseconds(text)?)
    }

    /// Like `parse`, but rounds up to a whole millisecond. Use it for the start of a range, so that the range never starts too
    /// early.
    pub fn parse_lower_bound(text: &str) -> Option<Timestamp> {
        Timestamp::of_nanoseconds(nanoseconds(text)? + NANOSECONDS_PER_MS - 1)
    }

    fn of_nanoseconds(nanoseconds: i128) -> Option<Timestamp> {
        u64::try_from(nanoseconds.max(0) / NANOSECONDS_PER_MS).ok().map(Timestamp)
    }

    /// Adds milliseconds, saturating on overflow.
    pub fn plus(self, milliseconds: u64) -> Timestamp {
        Timestamp(self.0.saturating_add(milliseconds))
    }

    /// Subtracts milliseconds, saturating at the start of 1970.
    pub fn minus(self, milliseconds: u64) -> Timestamp {
        Timestamp(self.0.saturating_sub(milliseconds))
    }
}

/// Parses to nanoseconds since 1970. This avoids `jiff::Timestamp`, which cannot represent the last second of the year 9999.
/// Clients send that time to mean "forever".
pub(crate) fn nanoseconds(text: &str) -> Option<i128> {
    let pieces = Pieces::parse(text).ok()?;
    let local = pieces.date().to_datetime(pieces.time()?).duration_since(jiff::civil::date(1970, 1, 1).into());
    Some(local.as_nanos() - i128::from(pieces.to_numeric_offset()?.seconds()) * 1000 * NANOSECONDS_PER_MS)
}

/// Formats the time in UTC, as in XEP-0082 §3.2.
impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let milliseconds = i64::try_from(self.0).unwrap_or(i64::MAX);
        match jiff::Timestamp::from_millisecond(milliseconds) {
            Ok(moment) => write!(f, "{moment:.3}"),
            Err(_) => f.write_str("9999-12-31T23:59:59.999Z"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_written_and_read_as_xep_0082_shows() {
        let moment = Timestamp(1_793_239_200_120);
        assert_eq!(moment.to_string(), "2026-10-29T02:00:00.120Z");
        assert_eq!(Timestamp::parse(&moment.to_string()), Some(moment));
        assert_eq!(Timestamp::parse("2026-10-29T02:00:00Z"), Some(Timestamp(1_793_239_200_000)));
        assert_eq!(Timestamp::parse("2026-10-29T03:00:00+01:00"), Timestamp::parse("2026-10-29T02:00:00Z"));
        assert_eq!(Timestamp::parse("yesterday"), None);
    }

    #[test]
    fn every_year_and_every_precision_is_a_bound() {
        for (text, down, up) in [
            ("0001-01-01T00:00:00Z", Some(0), Some(0)),
            ("1970-01-01T00:00:00+01:00", Some(0), Some(0)),
            ("1970-01-01T00:00:00-01:00", Some(3_600_000), Some(3_600_000)),
            ("1970-01-01T00:00:01.002000Z", Some(1002), Some(1002)),
            ("1970-01-01T00:00:01.002001Z", Some(1002), Some(1003)),
            ("9999-12-31T23:59:59Z", Some(253_402_300_799_000), Some(253_402_300_799_000)),
            ("2026-10-29T02:00:00", None, None),
            ("2026-10-29", None, None),
        ] {
            assert_eq!(
                (Timestamp::parse(text), Timestamp::parse_lower_bound(text)),
                (down.map(Timestamp), up.map(Timestamp)),
                "{text}"
            );
        }
    }
}
