//! Remembers which requests the home has answered without a log entry, so that it does not decide them twice.
//!
//! An edge that subscribes again retries its unanswered requests. The home may just have refused one of them on the new stream.
//! If the home decided the retry too, it could commit a request for which the client gets an error.
//!
//! When an edge opens a new stream, the home forgets that edge's requests, because answers on the old stream may be lost.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How many answered requests the home remembers per edge, to detect retries. That covers a few seconds in a busy shard, which is
/// enough: an edge retries only right after it subscribes.
const ANSWERS_MAX: usize = 4096;

/// The requests that the home has answered without a log entry, by the node id of their edge.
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

    /// Whether the home has answered request `number` of `session` on its current stream to the edge on `node`.
    pub fn has(&self, node: u32, session: u64, number: u64) -> bool {
        self.0.get(&node).is_some_and(|edge| edge.known.contains(&(session, number)))
    }

    /// Forgets which requests of `session` were answered at `node`. Call this when the session is resumed on `node`: the client
    /// then resends its unanswered stanzas, and the home must decide them again.
    pub fn forget(&mut self, node: u32, session: u64) {
        if let Some(edge) = self.0.get_mut(&node) {
            edge.known.retain(|(asker, _)| *asker != session);
        }
    }

    /// Forgets which requests of `node` were answered, because its edge has opened a new stream. The answers may have been lost
    /// with the old stream.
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
