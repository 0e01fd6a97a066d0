//! The clock for durations, such as timed bans. The wall clocks of nodes may be hours apart. With wall time, a ban could
//! therefore end early when the home moves to another node.

use conclave_xmpp::Timestamp;

/// An instant of the shard clock in milliseconds. That clock is monotonic, and continues from one home to the next. Only
/// differences between instants are meaningful.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct ClockTime(pub u64);

impl ClockTime {
    /// The instant that is `milliseconds` later.
    pub fn plus(self, milliseconds: u64) -> ClockTime {
        ClockTime(self.0.saturating_add(milliseconds))
    }
}

/// When a timed ban or mute expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    /// The expiry on the shard clock. This time, not `shown`, decides when the ban or mute ends.
    pub clock: ClockTime,
    /// The expiry as shown to users. It comes from the wall clock of the home that decided the ban or mute.
    pub shown: Timestamp,
}
