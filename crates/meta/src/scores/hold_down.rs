//! Flap damping: for how long balancing gives no homes to a node that keeps losing them.

use std::time::Duration;

use super::link::SILENCE;

/// The first wait. It outlasts the calm phases of a link that flaps.
const WAIT_MIN: Duration = Duration::from_secs(30);

/// The longest wait, and the calm time after which a node's losses are forgotten.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// The wait of a node that has had its third chance.
const WAIT_CHRONIC: Duration = Duration::from_secs(120);

/// The failovers of a node's groups are one loss, if they are this close together, or if it does not answer between them.
const ONE_LOSS: Duration = Duration::from_millis(2500);

#[derive(Debug, Default)]
pub(super) struct HoldDown {
    /// When the wait began. Each further trouble within the wait begins it anew.
    since: Option<Duration>,
    /// Zero after a first failover.
    wait: Duration,
    /// Whether the node has not answered since its last failover.
    is_away: bool,
}

impl HoldDown {
    pub fn holds(&self, now: Duration) -> bool {
        self.since.is_some_and(|since| now < since + self.wait)
    }

    pub fn is_chronic(&self, now: Duration) -> bool {
        self.holds(now) && self.wait >= WAIT_CHRONIC
    }

    /// The node has lost a home by its silence.
    pub fn failed_over(&mut self, now: Duration) {
        if !self.is_away && self.since.is_none_or(|since| now >= since + ONE_LOSS) {
            self.lose(Duration::ZERO, now);
        }
        self.is_away = true;
    }

    pub fn scored(&mut self, is_low: bool, now: Duration) {
        if is_low {
            self.lose(WAIT_MIN, now);
        }
    }

    pub fn answered(&mut self, round_trip: Duration, now: Duration) {
        self.is_away = false;
        if round_trip >= SILENCE {
            self.fell_silent(now);
        }
    }

    pub fn fell_silent(&mut self, now: Duration) {
        if self.holds(now) {
            self.since = Some(now);
        }
    }

    /// A restart may have mended the node. One short wait remains, in which a lasting fault shows again.
    pub fn restarted(&mut self, now: Duration) {
        if self.holds(now) {
            self.wait = WAIT_MIN;
        } else {
            *self = HoldDown::default();
        }
    }

    fn lose(&mut self, first_wait: Duration, now: Duration) {
        if !self.holds(now) {
            let is_relapse = self.since.is_some_and(|since| now < since + self.wait + WAIT_MAX);
            self.wait = if is_relapse { (self.wait * 2).clamp(WAIT_MIN, WAIT_MAX) } else { first_wait };
        }
        self.since = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For how many seconds from `at` on the node is held down.
    fn wait(hold_down: &HoldDown, at: u64) -> usize {
        (at..).take_while(|second| hold_down.holds(Duration::from_secs(*second))).count()
    }

    #[test]
    fn the_wait_begins_at_the_second_loss_doubles_and_is_forgotten() {
        let mut hold_down = HoldDown::default();
        let losses = [(0, 0), (1, 0), (10, 30), (20, 30), (60, 60), (200, 120), (400, 240), (700, 480), (1200, 600), (2400, 0)];
        for (at, expected) in losses {
            hold_down.answered(Duration::ZERO, Duration::from_secs(at));
            hold_down.failed_over(Duration::from_secs(at));
            assert_eq!(wait(&hold_down, at), expected, "after the loss at {at} s");
        }
    }

    #[test]
    fn the_failovers_of_one_long_silence_are_one_loss() {
        let mut hold_down = HoldDown::default();
        hold_down.failed_over(Duration::ZERO);
        hold_down.failed_over(Duration::from_secs(4));
        assert_eq!(wait(&hold_down, 4), 0);
    }

    #[test]
    fn a_silence_only_prolongs_a_wait_and_a_restart_shortens_it() {
        let mut hold_down = HoldDown::default();
        hold_down.scored(true, Duration::ZERO);
        hold_down.answered(SILENCE, Duration::from_secs(20));
        assert_eq!(wait(&hold_down, 20), 30);

        hold_down.fell_silent(Duration::from_secs(60));
        assert_eq!(wait(&hold_down, 60), 0);

        hold_down.scored(true, Duration::from_secs(70));
        assert_eq!(wait(&hold_down, 70), 60);

        hold_down.restarted(Duration::from_secs(70));
        assert_eq!(wait(&hold_down, 70), 30);
    }
}
