//! The IQs of a session to other users that have no answer yet. A crowded session refuses the stanzas of other users, but a refused
//! answer would be lost: it cannot go back, and nobody sends it again.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

use conclave_xmpp::{Iq, Jid};

/// IQs that are remembered, at most; the oldest is forgotten for the next. A client may ask each occupant of a room at once, but few
/// know that many real JIDs.
const AWAITED_MAX: usize = 256;

/// Each IQ as a hash of its receiver and its id, which may both be long.
#[derive(Debug, Default)]
pub(crate) struct Awaited(VecDeque<(u64, Answer)>);

/// What an answer means to the session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    First,
    /// The request has timed out on its way, and the session has got an error.
    Second,
}

impl Awaited {
    /// The session sends a request.
    pub fn note(&mut self, request: &Iq) {
        let key = key(request.head.to.as_ref(), request);
        // A client may retry with the same id.
        self.0.retain(|awaited| *awaited != (key, Answer::Second));
        if self.0.len() == AWAITED_MAX {
            self.0.pop_front();
        }
        self.0.push_back((key, Answer::First));
    }

    /// The edge has answered a request by a timeout. The request may still reach the other user.
    pub fn give_up(&mut self, request: &Iq) {
        let open = (key(request.head.to.as_ref(), request), Answer::First);
        self.0.iter_mut().find(|awaited| **awaited == open).into_iter().for_each(|(_, answer)| *answer = Answer::Second);
    }

    /// `None` if this answers none of the requests.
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
    let mut hasher = DefaultHasher::new();
    (other.map(Jid::as_str), iq.head.id.as_deref()).hash(&mut hasher);
    hasher.finish()
}
