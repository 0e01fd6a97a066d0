//! When a backlog allocates and frees its buffer. An idle session must be small, and a busy one must not allocate for each write.

use std::collections::VecDeque;

/// The capacity that any empty queue keeps, so that a single message needs no allocation. More stanzas at once are a burst.
const IDLE_STANZAS_MAX: usize = 4;

/// The most capacity that a queue reserves ahead of a burst, or keeps between two bursts.
const RESERVED_STANZAS_MAX: usize = 64;

/// A queue with this many recent bursts keeps its buffer.
const BUSY_BURSTS: u8 = 8;

/// The count of bursts stops here, so that three single stanzas free the buffer again.
const BURSTS_MAX: u8 = BUSY_BURSTS + 2;

/// The recent use of one queue.
#[derive(Debug, Default)]
pub(super) struct Capacity {
    /// The capacity that the queue had when it last freed its buffer.
    last: u16,
    /// Whether the queue has held a burst since it was last empty.
    has_burst: bool,
    /// Rises when the queue empties after a burst, and falls when it empties without one.
    bursts: u8,
}

impl Capacity {
    #[inline]
    pub fn before_push<T>(&mut self, queue: &mut VecDeque<T>) {
        if queue.len() == IDLE_STANZAS_MAX {
            self.has_burst = true;

            // The queue will probably grow as long as last time. Reserving that capacity at once is cheaper than repeated growth.
            let last = usize::from(std::mem::take(&mut self.last));
            queue.reserve(last.saturating_sub(IDLE_STANZAS_MAX));
        }
    }

    #[inline]
    pub fn after_removal<T>(&mut self, queue: &mut VecDeque<T>) {
        if !queue.is_empty() {
            return;
        }

        let had_burst = std::mem::take(&mut self.has_burst);
        self.bursts = if had_burst { BURSTS_MAX.min(self.bursts + 1) } else { self.bursts.saturating_sub(1) };

        let kept_max = if self.bursts >= BUSY_BURSTS { RESERVED_STANZAS_MAX } else { IDLE_STANZAS_MAX };
        if queue.capacity() > kept_max {
            self.last = queue.capacity().min(RESERVED_STANZAS_MAX) as u16;
            *queue = VecDeque::new();
        } else {
            // The next stanzas then go to the start of the buffer, which the processor's cache is most likely to hold.
            queue.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_queue_keeps_its_buffer() {
        let busy_then = |lengths: &[usize]| [&[20; 300], lengths].concat();
        let cases = [
            ("a join", vec![1, 1, 30, 20], false),
            ("a busy room", busy_then(&[]), true),
            ("a short lull", busy_then(&[1, 1]), true),
            ("only pings", busy_then(&[1, 1, 1]), false),
            ("a very long burst", busy_then(&[1000]), false),
        ];

        for (name, lengths, keeps) in cases {
            let mut capacity = Capacity::default();
            let mut queue = VecDeque::new();
            for length in lengths {
                for stanza in 0..length {
                    capacity.before_push(&mut queue);
                    queue.push_back(stanza);
                }
                while queue.pop_front().is_some() {
                    capacity.after_removal(&mut queue);
                }
            }
            assert_eq!(queue.capacity() > IDLE_STANZAS_MAX, keeps, "{name}");
        }
    }
}
