//! Delays a short write until the worker thread has run its other ready tasks, so that their messages share the packet.
//!
//! tokio runs a connection's task right after the first stream that wakes it, so a burst would leave packet by packet. The delay
//! is that of [`yield_now`]: an idle worker ends it at once, and a saturated one whenever it polls for I/O.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use tokio::task::yield_now;
use tokio::time::{Sleep, sleep};

/// A write of this many bytes fills a TLS record, and gains nothing by waiting. Snapshots and files thus keep their speed.
const FULL_BYTES: usize = 16 * 1024;

/// Another worker takes over after this time, if a long task occupies the first. A lease outlasts that. It exceeds the interval
/// of pulses, because tokio wakes a thread for each timer that becomes its earliest.
const DELAY_MAX: Duration = Duration::from_millis(250);

/// The delay of one socket's next write; `None` between writes.
#[derive(Default)]
pub(super) struct Cork(Option<Delay>);

struct Delay {
    yielded: Arc<Yielded>,
    deadline: Pin<Box<Sleep>>,
}

/// Tells the end of the yield from other polls. TLS tries a write several times in one run of its task.
#[derive(Default)]
struct Yielded {
    is_over: AtomicBool,
    task: AtomicWaker,
}

impl Cork {
    /// Waits until `bytes` may be written. Stays open until [`Cork::close`].
    pub fn poll_open(&mut self, context: &mut Context<'_>, bytes: usize) -> Poll<()> {
        if bytes >= FULL_BYTES {
            return Poll::Ready(());
        }

        let delay = self.0.get_or_insert_with(Delay::begin);
        delay.yielded.task.register(context.waker());
        if delay.yielded.is_over.load(Ordering::Acquire) {
            return Poll::Ready(());
        }
        delay.deadline.as_mut().poll(context)
    }

    /// Makes the next write wait again.
    pub fn close(&mut self) {
        self.0 = None;
    }
}

impl Delay {
    fn begin() -> Self {
        let yielded = Arc::<Yielded>::default();
        let waker = Waker::from(yielded.clone());

        // The first poll hands the waker to the scheduler.
        let yielding = pin!(yield_now());
        let _ = yielding.poll(&mut Context::from_waker(&waker));

        Self { yielded, deadline: Box::pin(sleep(DELAY_MAX)) }
    }
}

impl Wake for Yielded {
    fn wake(self: Arc<Self>) {
        self.is_over.store(true, Ordering::Release);
        self.task.wake();
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures_util::FutureExt as _;
    use tokio::time::Instant;

    use super::*;

    async fn open(cork: &mut Cork, bytes: usize) {
        poll_fn(|context| cork.poll_open(context, bytes)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn each_short_write_waits_for_the_ready_tasks_but_for_no_timer() {
        let mut cork = Cork::default();
        let began = Instant::now();
        for _ in 0..2 {
            let other = tokio::spawn(async {});
            assert_eq!(open(&mut cork, 1).now_or_never(), None);

            open(&mut cork, 1).await;
            assert!(other.is_finished());
            cork.close();
        }
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[tokio::test]
    async fn a_write_that_grows_to_a_full_record_waits_no_longer() {
        let mut cork = Cork::default();
        assert_eq!(open(&mut cork, FULL_BYTES - 1).now_or_never(), None);
        assert_eq!(open(&mut cork, FULL_BYTES).now_or_never(), Some(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_yield_that_never_ends_delays_a_write_only_until_the_deadline() {
        let mut cork = Cork(Some(Delay { yielded: Arc::default(), ..Delay::begin() }));
        let began = Instant::now();

        open(&mut cork, 1).await;
        assert_eq!(began.elapsed(), DELAY_MAX);
    }
}
