//! When a gateway on a [gray node](conclave_meta::scores) offers its session to a better node. The role does not return
//! after the fault.

/// The wait after a node's first step-down. An offer can fail over a bad link, so the second try comes soon.
const WAIT_MS_MIN: u64 = 15_000;

/// The longest wait, and the calm time after which a node's step-downs are forgotten.
const WAIT_MS_MAX: u64 = 600_000;

/// Flap damping: each step-down breaks the streams to remotes, so it doubles the wait for the node's next one. Times are monotonic
/// milliseconds.
#[derive(Debug, Default)]
pub struct StepDowns {
    count: usize,
    wait_ms: u64,
    next_at: u64,
}

impl StepDowns {
    /// Returns the nodes to offer the session to, in order, if the gateway must step down now. `better` has the serving nodes with
    /// a higher score, best first.
    pub fn begin_if_due(&mut self, mut better: Vec<u32>, now: u64) -> Option<Vec<u32>> {
        if better.is_empty() || now < self.next_at {
            return None;
        }
        if now >= self.next_at + WAIT_MS_MAX {
            *self = StepDowns::default();
        }

        // The last successor may have accepted the offer, and then failed to move the session.
        let turn = self.count % better.len();
        better.rotate_left(turn);

        self.count += 1;
        self.wait_ms = (self.wait_ms * 2).clamp(WAIT_MS_MIN, WAIT_MS_MAX);
        self.next_at = now + self.wait_ms;
        Some(better)
    }
}
