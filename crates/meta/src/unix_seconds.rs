//! The times in meta. They have their own type, because durations and monotonic times are integers too.

use std::ops::{Add, Sub};

use conclave_xmpp::Timestamp;

/// Seconds since 1970. Adding or subtracting a number of seconds saturates.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct UnixSeconds(pub u64);

impl UnixSeconds {
    /// How many seconds have passed since `earlier`; 0 if that is later.
    pub fn since(self, earlier: UnixSeconds) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl From<Timestamp> for UnixSeconds {
    fn from(time: Timestamp) -> UnixSeconds {
        UnixSeconds(time.0 / 1000)
    }
}

impl Add<u64> for UnixSeconds {
    type Output = UnixSeconds;

    fn add(self, seconds: u64) -> UnixSeconds {
        UnixSeconds(self.0.saturating_add(seconds))
    }
}

impl Sub<u64> for UnixSeconds {
    type Output = UnixSeconds;

    fn sub(self, seconds: u64) -> UnixSeconds {
        UnixSeconds(self.0.saturating_sub(seconds))
    }
}
