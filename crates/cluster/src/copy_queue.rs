//! A node's queue of the copies that rooms send to absent members. It is apart from that of letters, so that no invitation waits
//! behind copies. Rooms take turns.

use std::collections::VecDeque;

use conclave_accounts::RemoteStanza;
use conclave_muc::OfflineCopies;
use conclave_xmpp::{BareJid, Stanza};

/// The most copies that a node sends in a second. Each costs a log entry.
pub const COPIES_PER_SECOND: u64 = 200;

/// A copy that has waited this long is dropped. Its room has chosen text and receivers, and would not learn of a later retraction
/// or ban.
const WAIT_MS_MAX: u64 = 2000;

/// More rooms would not get a turn within [`WAIT_MS_MAX`].
const ROOMS_MAX: usize = (COPIES_PER_SECOND * WAIT_MS_MAX / 1000) as usize;

/// The copies that wait for their turn.
#[derive(Default, Debug)]
pub struct CopyQueue {
    turns: VecDeque<Waiting>,
    dropped: u64,
}

#[derive(Debug)]
struct Waiting {
    copies: OfflineCopies,
    sent: usize,
    since: u64,
}

impl Waiting {
    fn rest(&self) -> &[BareJid] {
        &self.copies.to[self.sent..]
    }
}

impl CopyQueue {
    /// Adds the copies of one message. `now` is in milliseconds.
    pub fn push(&mut self, copies: OfflineCopies, now: u64) {
        if self.turns.len() >= ROOMS_MAX {
            self.dropped += copies.to.len() as u64;
            return;
        }
        self.turns.push_back(Waiting { copies, sent: 0, since: now });
    }

    /// The copy whose turn it is.
    pub fn pop(&mut self, now: u64) -> Option<RemoteStanza> {
        loop {
            let waiting = self.turns.pop_front()?;
            let Some(to) = waiting.rest().first().cloned().filter(|_| now < waiting.since + WAIT_MS_MAX) else {
                self.dropped += waiting.rest().len() as u64;
                continue;
            };

            let message = Stanza::Message(waiting.copies.message.clone());
            let copy = RemoteStanza::new(waiting.copies.from.clone(), to.into(), message);
            if waiting.rest().len() > 1 {
                self.turns.push_back(Waiting { sent: waiting.sent + 1, ..waiting });
            }
            return Some(copy);
        }
    }

    /// Whether no copy waits.
    pub fn is_empty(&self) -> bool {
        self.turns.is_empty()
    }

    /// How many copies were dropped since the last call.
    pub fn take_dropped(&mut self) -> u64 {
        std::mem::take(&mut self.dropped)
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{Head, Message, MessageKind};

    use super::*;

    fn copies(room: &str, members: &[&str]) -> OfflineCopies {
        let message = Message { head: Head::default(), kind: MessageKind::Groupchat, payloads: Vec::new() };
        let to = members.iter().map(|member| BareJid::from_stored(member)).collect();
        OfflineCopies { from: BareJid::from_stored(room).into(), message, to }
    }

    #[test]
    fn rooms_take_turns_and_late_copies_are_counted() {
        let mut queue = CopyQueue::default();
        queue.push(copies("large@c", &["a@h", "b@h", "c@h", "d@h"]), 0);
        queue.push(copies("small@c", &["x@h", "y@h"]), 1);

        let receivers =
            [0, 1, WAIT_MS_MAX - 1, WAIT_MS_MAX, WAIT_MS_MAX].map(|now| queue.pop(now).map(|copy| copy.to.to_string()));
        assert_eq!(receivers.map(Option::unwrap_or_default), ["a@h", "x@h", "b@h", "y@h", ""]);
        assert_eq!(queue.take_dropped(), 2);
    }

    #[test]
    fn the_queue_has_a_bound() {
        let mut queue = CopyQueue::default();
        (0..=ROOMS_MAX).for_each(|_| queue.push(copies("r@c", &["a@h"]), 0));

        assert_eq!(queue.take_dropped(), 1);
        assert_eq!(std::iter::from_fn(|| queue.pop(0)).count(), ROOMS_MAX);
    }
}
