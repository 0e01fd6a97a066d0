//! Bounds the log lines that clients can cause.

use std::time::Duration;

use conclave_xmpp::sasl::{Buckets, LoginSource};

const MINUTE: Duration = Duration::from_secs(60);

pub(crate) struct LogBudget {
    per_address_max: u32,
    total_max: u32,
    by_source: Buckets,
    all: Buckets,
}

impl LogBudget {
    /// Both limits are in lines a minute.
    pub fn new(per_address_max: u32, total_max: u32) -> LogBudget {
        debug_assert!(0 < per_address_max && per_address_max < total_max, "one address must not use up the budget");

        LogBudget { per_address_max, total_max, by_source: Buckets::default(), all: Buckets::default() }
    }

    /// Returns whether one more log line about `source` is within the rate limits, and counts it if so.
    pub fn take(&mut self, source: LoginSource, now: Duration) -> bool {
        let of_source = MINUTE / self.per_address_max;
        let of_all = MINUTE / self.total_max;

        let has_capacity = self.by_source.level(source, now) + of_source <= MINUTE && self.all.level((), now) + of_all <= MINUTE;
        if has_capacity {
            self.by_source.add(source, of_source, MINUTE, now);
            self.all.add((), of_all, MINUTE, now);
        }
        has_capacity
    }
}
