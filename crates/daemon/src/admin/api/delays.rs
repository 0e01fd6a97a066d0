//! Detects calls whose caller may have timed out. A socket does not show when a request arrived, so the node records its own
//! freezes.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use conclave_node::locks::Locked;
use conclave_node::tasks;
use tokio::time::sleep;

/// A call that begins within this time is not late. Callers' timeouts are longer.
const DELAY_MAX: Duration = Duration::from_secs(1);

/// How often the node notes that it runs: well within `DELAY_MAX`.
const TICK_EVERY: Duration = Duration::from_millis(250);

/// How long a thawed node may take to read the calls that have waited in its sockets.
const BACKLOG_MAX: Duration = Duration::from_secs(5);

pub struct Delays {
    ticked: Instant,
    thawed: Option<Instant>,
}

impl Delays {
    /// The task ends when the result is dropped.
    pub fn watch() -> Arc<Mutex<Delays>> {
        let delays = Arc::new(Mutex::new(Delays { ticked: Instant::now(), thawed: None }));
        let watched = Arc::downgrade(&delays);
        tasks::spawn(async move {
            while let Some(delays) = watched.upgrade() {
                delays.locked().tick(Instant::now());
                sleep(TICK_EVERY).await;
            }
        });
        delays
    }

    /// Whether a call is late, whose head the node has read at `received`.
    pub fn is_late(&self, received: Instant, now: Instant) -> bool {
        // After a thaw, a call can come before the first tick.
        let has_waited = now.duration_since(received.min(self.ticked)) > DELAY_MAX;
        has_waited || self.thawed.is_some_and(|thawed| now.duration_since(thawed) < BACKLOG_MAX)
    }

    fn tick(&mut self, now: Instant) {
        if now.duration_since(self.ticked) > DELAY_MAX {
            self.thawed = Some(now);
        }
        self.ticked = now;
    }
}

#[test]
fn a_call_is_late_after_a_wait_or_a_freeze() {
    let start = Instant::now();
    let at = |seconds: u64| start + Duration::from_secs(seconds);
    for (case, ticks, received, now, is_late) in [
        ("at once", vec![1, 2], 2, 2, false),
        ("behind other calls", vec![1, 2], 0, 2, true),
        ("thawed, before a tick", vec![], 3, 3, true),
        ("thawed, after a tick", vec![3, 4], 4, 4, true),
        ("long after a thaw", vec![3, 4, 5, 6, 7, 8], 8, 8, false),
    ] {
        let mut delays = Delays { ticked: start, thawed: None };
        for tick in ticks {
            delays.tick(at(tick));
        }
        assert_eq!(delays.is_late(at(received), at(now)), is_late, "{case}");
    }
}
