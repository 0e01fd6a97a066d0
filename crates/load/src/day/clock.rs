//! The time of one server's day. It pauses between two periods, while the other servers have their turns.

use std::time::Duration;

use tokio::time::Instant;

use super::schedule::Period;

#[derive(Clone, Copy)]
pub struct Clock<'a> {
    pub periods: &'a [Period],
    pub start: Instant,
    pub pause: Duration,
}

impl Clock<'_> {
    /// When a time of the schedule comes.
    pub fn instant(self, at: Duration) -> Instant {
        let pauses = self.periods.iter().skip(1).take_while(|period| period.start <= at).count();
        self.start + at + self.pause * pauses as u32
    }
}
