//! Translates a client's progress through its queue into log indexes of its account's shard.

use std::collections::VecDeque;

/// Beyond this many marks, the newest one moves instead. A client may read without ever acknowledging.
const MARKS_MAX: usize = 4096;

/// How far a client has taken the stanzas of its account.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// The log index of the last mark that the client has passed; 0 before the first.
    pub taken: u64,
    /// Whether a mark is still ahead of the client.
    pub has_more: bool,
}

/// The marks in a queue, oldest first.
#[derive(Debug, Default)]
pub(super) struct Marks {
    ahead: VecDeque<Mark>,
    taken: u64,
    has_ended: bool,
}

#[derive(Debug)]
struct Mark {
    /// How many stanzas the queue had got.
    position: u64,
    index: u64,
}

impl Marks {
    pub fn add(&mut self, position: u64, index: u64) {
        if self.has_ended {
            return;
        }

        self.ahead.truncate(MARKS_MAX - 1);
        self.ahead.push_back(Mark { position, index });
    }

    /// Notes that the client has taken `position` stanzas.
    pub fn advance(&mut self, position: u64) -> Progress {
        let passed = self.ahead.partition_point(|mark| mark.position <= position);
        if let Some(last) = self.ahead.drain(..passed).next_back() {
            self.taken = last.index;
        }

        if self.ahead.is_empty() {
            self.ahead.shrink_to_fit();
        }
        Progress { taken: self.taken, has_more: !self.ahead.is_empty() }
    }

    /// Notes that the client has taken `position` stanzas, and takes no more.
    pub fn end_at(&mut self, position: u64) {
        self.advance(position);
        self.has_ended = true;
        self.ahead = VecDeque::new();
    }
}
