//! A retention period of the service. Readers go by its present value, and erasure by the mildest one of the last `undo_hours`.

use super::standing::{Cause, MARGIN_HOURS, Standing, UNDO_HOURS, Wait};

pub const DAY_HOURS: u64 = 24;

#[derive(Clone, Debug, Default)]
pub struct Retention {
    /// 0 for no limit.
    days: u64,
    former: Vec<FormerValue>,
}

#[derive(Clone, Copy, Debug)]
struct FormerValue {
    days: u64,
    /// The hour until which erasure goes by it.
    counts_until: u64,
}

impl Retention {
    pub fn is_set(&self) -> bool {
        self.days > 0
    }

    /// With `now`, the former values no longer count.
    pub fn set(&mut self, days: u64, hour: u64, now: bool) {
        self.former.push(FormerValue { days: self.days, counts_until: hour + UNDO_HOURS });
        self.days = days;
        if now {
            self.former.clear();
        }
    }

    /// The nodes of a restored cluster are new, and a new node erases nothing for `undo_hours`.
    pub fn wait_anew(&mut self, hour: u64) {
        self.former.push(FormerValue { days: 0, counts_until: hour + UNDO_HOURS });
    }

    /// Updates the standing of an item from the hour `born`. Its erasure may be `slack_hours` late.
    pub fn apply(&self, standing: &mut Standing, born: u64, slack_hours: u64, hour: u64, cause: Cause) {
        if !has_expired(self.days, born, hour) {
            return standing.lift(hour);
        }

        standing.hide(Wait::endless(cause));
        if self.may_erase(born, hour) {
            standing.doubt();
        }

        let mut counting = self.values_at(hour.saturating_sub(MARGIN_HOURS));
        if counting.all(|days| has_expired(days, born + slack_hours + MARGIN_HOURS, hour)) {
            standing.erase(cause);
        }
    }

    pub fn may_erase(&self, born: u64, hour: u64) -> bool {
        self.values_at(hour).all(|days| has_expired(days, born, hour))
    }

    fn values_at(&self, hour: u64) -> impl Iterator<Item = u64> {
        let counting = self.former.iter().filter(move |former| hour < former.counts_until);
        counting.map(|former| former.days).chain([self.days])
    }
}

fn has_expired(days: u64, born: u64, hour: u64) -> bool {
    days > 0 && born + days * DAY_HOURS <= hour
}
