//! Remembers which requests the home has answered without a log entry, so that it does not decide them twice.
//!
//! When an edge subscribes again, it retries its unanswered requests. The home's refusal of such a request may already be on its
//! way over the new stream. A second decision could then commit the request, although the client gets an error.
//!
//! Answers on an old stream may be lost. So the home forgets an edge's requests when that edge opens a new stream.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How many answered requests the home remembers per edge, to detect retries. An edge retries only right after it subscribes, so
/// a few seconds of a busy shard's requests are enough.
const ANSWERS_MAX: usize = 4096;

/// The requests that the home has answered without a log entry. The key is the node that sent them.
#[derive(Debug, Default)]
pub struct UnloggedAnswers(BTreeMap<u32, Edge>);

/// The requests of one edge that the home has answered without a log entry, as pairs of session id and request number.
#[derive(Debug, Default)]
struct Edge {
    known: BTreeSet<(u64, u64)>,
    oldest_first: VecDeque<(u64, u64)>,
}

impl UnloggedAnswers {
    /// Records that the home has answered request `number` of `session`, which is on `node`.
    pub fn note(&mut self, node: u32, session: u64, number: u64) {
        let edge = self.0.entry(node).or_default();
        if edge.known.insert((session, number)) {
            edge.oldest_first.push_back((session, number));
        }
        if edge.oldest_first.len() > ANSWERS_MAX
            && let Some(oldest) = edge.oldest_first.pop_front()
        {
            edge.known.remove(&oldest);
        }
    }

    /// Whether the home has answered request `number` of `session`. Only answers on the current stream to `node` count.
    pub fn has(&self, node: u32, session: u64, number: u64) -> bool {
        self.0.get(&node).is_some_and(|edge| edge.known.contains(&(session, number)))
    }

    /// Forgets which requests of `session` the home has answered through `node`. Call this when the session is resumed on `node`.
    /// The client then resends its unacknowledged stanzas, and the home must decide them again.
    pub fn forget(&mut self, node: u32, session: u64) {
        if let Some(edge) = self.0.get_mut(&node) {
            while let Some(&request) = edge.known.range((session, 0)..=(session, u64::MAX)).next() {
                edge.known.remove(&request);
            }
        }
    }

    /// Forgets which requests of `node` were answered. Call this when its edge opens a new stream, because answers may have been
    /// lost with the old stream.
    pub fn note_subscription(&mut self, node: u32) {
        self.0.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_known_as_long_as_the_link_lasts_and_no_more_than_there_may_be() {
        let mut answered = UnloggedAnswers::default();
        answered.note(1, 7, 3);
        answered.note(1, 7, 3);
        assert!(answered.has(1, 7, 3) && !answered.has(2, 7, 3) && !answered.has(1, 7, 4));
        (0..ANSWERS_MAX as u64).for_each(|number| answered.note(1, 8, number));
        assert!(!answered.has(1, 7, 3) && answered.has(1, 8, 0));
        answered.note_subscription(1);
        assert!(!answered.has(1, 8, 0));
    }
}
