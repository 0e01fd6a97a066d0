//! Tells a node that is late because of its own work from one that gets no CPU.

use std::collections::VecDeque;
use std::time::Duration;

use super::CONFIRM_AFTER;
use super::link::WINDOW;

/// A saturated node's workers are busy for at least this share of the time.
const BUSY_MIN: f64 = 0.75;

/// A node that gets less than this share of a core for each worker is starved, however busy the workers are.
const CPU_MIN: f64 = 0.25;

/// Fewer saturated rounds cannot make a link unsteady, and must not hide a loss of packets.
const ROUNDS_MIN: usize = 3;

/// The work of a process since its start, divided by the number of its worker threads.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// The time for which they had tasks to run.
    pub busy: Duration,
    /// The CPU time that the process got.
    pub cpu: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Saturation {
    usage: Usage,
    measured_at: Duration,
    /// The ends of the saturated rounds whose late probes may still count, oldest first.
    rounds: VecDeque<Duration>,
}

impl Saturation {
    pub fn update(&mut self, usage: Usage, now: Duration) {
        let elapsed = now.saturating_sub(self.measured_at);
        let was_busy = usage.busy.saturating_sub(self.usage.busy) > elapsed.mul_f64(BUSY_MIN);
        let had_cpu = usage.cpu.saturating_sub(self.usage.cpu) > elapsed.mul_f64(CPU_MIN);
        self.usage = usage;
        self.measured_at = now;

        self.rounds.retain(|ended| now < *ended + WINDOW + CONFIRM_AFTER);
        if was_busy && had_cpu {
            self.rounds.push_back(now);
        }
    }

    pub fn explains_late_probes(&self) -> bool {
        self.rounds.len() >= ROUNDS_MIN
    }
}
