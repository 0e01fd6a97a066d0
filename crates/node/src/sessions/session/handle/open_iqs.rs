//! Tracks a session's unanswered IQs to other users.
//!
//! A queue that is over half full refuses stanzas from other users, but must accept the answers to these IQs. A refused answer
//! would be lost: it cannot bounce, and its sender does not retry.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

use conclave_xmpp::jid::a_labels;
use conclave_xmpp::{Iq, Jid};

/// The maximum number of unanswered IQs tracked per session. A further IQ evicts the oldest. IQs to our rooms do not count,
/// so querying all occupants of a large room does not reach the limit.
const AWAITED_MAX: usize = 256;

/// The session's unanswered IQs, oldest first. The `u64` is a hash of the IQ's `to` and `id`, because both may be long.
#[derive(Debug, Default)]
pub(crate) struct Awaited(VecDeque<(u64, Answer)>);

/// Whether an incoming IQ reply is the first that the client gets for that IQ. It is the second if the client already got a
/// timeout error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    First,
    /// The IQ timed out, and the client already got an error for it. The late answer is dropped.
    Second,
}

impl Awaited {
    pub fn note(&mut self, request: &Iq) {
        let key = key(request.head.to.as_ref(), request);
        // The client may be retrying a timed-out IQ with the same id. Forget that timeout, or the answer to the retry would be
        // dropped as late.
        self.0.retain(|awaited| *awaited != (key, Answer::Second));
        if self.0.len() == AWAITED_MAX {
            self.0.pop_front();
        }
        self.0.push_back((key, Answer::First));
    }

    /// Records that the edge has answered `request` with a timeout error. The request may still reach the other user.
    pub fn give_up(&mut self, request: &Iq) {
        let open = (key(request.head.to.as_ref(), request), Answer::First);
        self.0.iter_mut().find(|awaited| **awaited == open).into_iter().for_each(|(_, answer)| *answer = Answer::Second);
    }

    /// Removes the IQ request that `answer` replies to, and returns its state; `None` if no such request is recorded.
    pub fn take(&mut self, answer: &Iq) -> Option<Answer> {
        let key = key(answer.head.from.as_ref(), answer);
        let at = self.0.iter().position(|(awaited, _)| *awaited == key).filter(|_| !answer.is_request())?;
        self.0.remove(at).map(|(_, answer)| answer)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn key(other: Option<&Jid>, iq: &Iq) -> u64 {
    // The answer may have the other spelling of the domain.
    let other = other.map(|jid| (jid.local(), a_labels(jid.domain()), jid.resource()));

    let mut hasher = DefaultHasher::new();
    (other, iq.head.id.as_deref()).hash(&mut hasher);
    hasher.finish()
}
