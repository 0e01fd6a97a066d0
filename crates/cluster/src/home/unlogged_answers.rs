//! Requests that the home has answered without an entry in the log. It remembers them for each edge, as long as the edge attends
//! by the same stream.
//!
//! An edge that attends again repeats its unanswered requests. A repeat may cross with its answer, if that leaves by the new
//! stream. Judging the repeat again could commit a request that the client was already told had been refused. Answers that left
//! by a former stream may be lost with it, so repeats of those requests are judged again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Answers that the home remembers for each edge, at most. These are the answers of some seconds in a busy shard. That is enough,
/// because an edge repeats its requests only when it begins to attend.
const ANSWERS_MAX: usize = 4096;

/// By node.
#[derive(Debug, Default)]
pub struct Answered(BTreeMap<u32, Edge>);

/// The session and the number of each request.
#[derive(Debug, Default)]
struct Edge {
    known: BTreeSet<(u64, u64)>,
    oldest_first: VecDeque<(u64, u64)>,
}

impl Answered {
    /// Notes that a request of a session on this node was answered.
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

    /// Whether the answer has left by the node's present stream.
    pub fn has(&self, node: u32, session: u64, number: u64) -> bool {
        self.0.get(&node).is_some_and(|edge| edge.known.contains(&(session, number)))
    }

    /// A session comes back to a node, which has forgotten what it was told about that session.
    pub fn forget(&mut self, node: u32, session: u64) {
        if let Some(edge) = self.0.get_mut(&node) {
            edge.known.retain(|(asker, _)| *asker != session);
        }
    }

    /// The node attends by another stream. Answers that left by the former one may be lost.
    pub fn attends(&mut self, node: u32) {
        self.0.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_known_as_long_as_the_link_lasts_and_no_more_than_there_may_be() {
        let mut answered = Answered::default();
        answered.note(1, 7, 3);
        answered.note(1, 7, 3);
        assert!(answered.has(1, 7, 3) && !answered.has(2, 7, 3) && !answered.has(1, 7, 4));
        (0..ANSWERS_MAX as u64).for_each(|number| answered.note(1, 8, number));
        assert!(!answered.has(1, 7, 3) && answered.has(1, 8, 0));
        answered.attends(1);
        assert!(!answered.has(1, 8, 0));
    }
}
