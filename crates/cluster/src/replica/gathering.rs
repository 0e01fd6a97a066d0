//! When the entries of a busy shard go to the log. A round of the log, and a write to each occupant, cost nearly the same for
//! one entry as for fifty. So a home waits a moment for as many entries as it had in flight before. In a quiet shard nothing waits.

/// The wait is a millisecond for so many expected entries. Only a shard with more than 2000 entries a second fills each wait
/// with more than it expects, and so gets to the longest one.
const ENTRIES_PER_MS: usize = 2;

/// The longest wait, in milliseconds. Nobody notices it in a conversation.
const WAIT_MS_MAX: u64 = 20;

/// The entries that a home has proposed and its log has not got yet.
#[derive(Debug, Default)]
pub struct Gathering {
    waiting: usize,
    /// When the first of them was proposed.
    since: u64,
    /// The most entries that were in flight at once, up to the last release and since then.
    expected: usize,
    most: usize,
}

impl Gathering {
    /// The home proposes an entry. It has so many `in_flight` now, those that wait here included.
    pub fn add(&mut self, in_flight: usize, now: u64) {
        if self.waiting == 0 {
            self.since = now;
        }
        self.waiting += 1;
        self.most = self.most.max(in_flight);
    }

    /// When the entries are to go; `None` if none waits.
    pub fn due(&self) -> Option<u64> {
        let wait = if self.waiting >= self.expected { 0 } else { WAIT_MS_MAX.min((self.expected / ENTRIES_PER_MS) as u64) };
        (self.waiting > 0).then_some(self.since + wait)
    }

    /// Returns how many entries go to the log now.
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

    /// Adds entries at a time, each with one more in flight. Returns the sizes of the releases.
    fn propose(gathering: &mut Gathering, entries: usize, now: u64) -> Vec<usize> {
        let released = (1..=entries).map(|in_flight| {
            gathering.add(in_flight, now);
            gathering.release(now)
        });
        released.filter(|released| *released > 0).collect()
    }

    #[test]
    fn a_client_that_waits_for_each_answer_never_waits_here() {
        let mut gathering = Gathering::default();
        for now in 0..10 {
            assert_eq!(propose(&mut gathering, 1, now), [1]);
        }
    }

    #[test]
    fn entries_that_were_in_flight_together_go_together_next_time() {
        let mut gathering = Gathering::default();
        assert_eq!(propose(&mut gathering, 64, 0), [1, 1, 2, 4, 8, 16, 32]);
        assert_eq!(propose(&mut gathering, 64, 30), [64]);
    }

    #[test]
    fn after_a_rush_one_entry_waits_and_the_next_does_not() {
        let mut gathering = Gathering::default();
        propose(&mut gathering, 64, 0);
        assert_eq!(propose(&mut gathering, 1, 30), []);
        assert_eq!(gathering.due(), Some(30 + WAIT_MS_MAX));
        assert_eq!([49, 50].map(|now| gathering.release(now)), [0, 1]);
        assert_eq!(propose(&mut gathering, 1, 51), [1]);
    }
}
