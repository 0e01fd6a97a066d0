//! Batches the entries of a busy shard. Fifty entries in one batch cost little more to replicate and deliver than a single entry.
//!
//! The home delays a batch briefly, until the batch reaches its expected size. That size is the peak number of entries in flight
//! during the previous batch. A quiet shard therefore never waits.

/// The assumed arrival rate of entries: 2000 a second. The home waits as long as a batch would take to fill at this rate, but at
/// most `WAIT_MS_MAX`.
const ENTRIES_PER_MS: usize = 2;

/// Above this many expected entries, the batch delay grows quadratically. Many entries in flight indicate slow commits, and clients
/// that wait for those commits send their next requests late.
const SMALL_BATCH: usize = 4;

/// The maximum delay of a batch, in milliseconds. Users do not notice so short a delay in a conversation.
const WAIT_MS_MAX: u64 = 20;

/// A batch of proposed entries that wait to be submitted to the log.
#[derive(Debug, Default)]
pub struct BatchDelay {
    waiting: usize,
    /// When the first entry of the batch was proposed.
    since: u64,
    /// The expected batch size: the peak number of entries in flight while the previous batch was collected. `most` is the same
    /// peak for the current batch.
    expected: usize,
    most: usize,
}

impl BatchDelay {
    /// Adds a proposed entry to the batch. `in_flight` is how many entries the home has in flight, including this batch.
    pub fn add(&mut self, in_flight: usize, now: u64) {
        if self.waiting == 0 {
            self.since = now;
        }
        self.waiting += 1;
        self.most = self.most.max(in_flight);
    }

    /// When the batch must be submitted; `None` if it is empty.
    pub fn due(&self) -> Option<u64> {
        let filled_in = self.expected * self.expected.max(SMALL_BATCH) / (ENTRIES_PER_MS * SMALL_BATCH);
        let wait = if self.waiting >= self.expected { 0 } else { WAIT_MS_MAX.min(filled_in as u64) };
        (self.waiting > 0).then_some(self.since + wait)
    }

    /// Returns the number of entries to submit now: the whole batch, or 0 if it is not due.
    pub fn release(&mut self, now: u64) -> usize {
        if self.due().is_none_or(|due| due > now) {
            return 0;
        }
        self.expected = std::mem::take(&mut self.most);
        std::mem::take(&mut self.waiting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds `entries` entries at the time `now`, each with one more in flight. Returns the sizes of the released batches.
    fn propose(batch_delay: &mut BatchDelay, entries: usize, now: u64) -> Vec<usize> {
        let released = (1..=entries).map(|in_flight| {
            batch_delay.add(in_flight, now);
            batch_delay.release(now)
        });
        released.filter(|released| *released > 0).collect()
    }

    #[test]
    fn a_client_that_waits_for_each_answer_never_waits_here() {
        let mut batch_delay = BatchDelay::default();
        for now in 0..10 {
            assert_eq!(propose(&mut batch_delay, 1, now), [1]);
        }
    }

    #[test]
    fn entries_that_were_in_flight_together_go_together_next_time() {
        let mut batch_delay = BatchDelay::default();
        assert_eq!(propose(&mut batch_delay, 64, 0), [1, 1, 2, 4, 8, 16, 32]);
        assert_eq!(propose(&mut batch_delay, 64, 30), [64]);
    }

    #[test]
    fn the_wait_grows_faster_than_the_batch() {
        let due = [2, 4, 8, 12, 1024].map(|expected| BatchDelay { waiting: 1, expected, ..BatchDelay::default() }.due());
        assert_eq!(due, [1, 2, 8, 18, WAIT_MS_MAX].map(Some));
    }

    #[test]
    fn after_a_rush_one_entry_waits_and_the_next_does_not() {
        let mut batch_delay = BatchDelay::default();
        propose(&mut batch_delay, 64, 0);
        assert_eq!(propose(&mut batch_delay, 1, 30), []);
        assert_eq!(batch_delay.due(), Some(30 + WAIT_MS_MAX));
        assert_eq!([49, 50].map(|now| batch_delay.release(now)), [0, 1]);
        assert_eq!(propose(&mut batch_delay, 1, 51), [1]);
    }
}
