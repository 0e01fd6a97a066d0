//! Refusals, answers and other stanzas that are not logged. They wait for a proof that this is still the home.
//!
//! The proof is a read barrier (ReadIndex) that began later, or a committed entry that was proposed later. One proof serves all
//! that came before it.

use std::collections::VecDeque;

use conclave_muc::{Effect, Letter, What};
use conclave_xmpp::{Attachment, BareJid, Session};

use crate::delivery::answer::Answer;
use crate::delivery::frame::Direct;
use crate::home::lookups::LookingUp;
use crate::home::reading::Reading;
use crate::planted::{self, Bug};

/// Something that is not logged, and leaves when the proof is there.
#[derive(Debug, Default)]
pub struct Soft {
    /// Effects in a room.
    pub room: Option<(BareJid, Vec<Effect>)>,
    /// Stanzas for single sessions, outside of rooms, each with the receiver's attachment.
    pub direct: Vec<(Direct, Attachment)>,
    /// Answers to requests, each with the attachment of the session that asked.
    pub answers: Vec<(Answer, Attachment)>,
    /// The session that asked, and its attachment.
    pub asker: Option<(Session, Attachment)>,
    /// Letters of a room.
    pub letters: Vec<Letter>,
    /// The deleted account that no room knows any more, and the number of its deletion.
    pub cleared: Option<(BareJid, u64)>,
    /// A question to the archive of a room.
    pub reading: Option<Reading>,
    /// A lookup in the archive of a room.
    pub looking_up: Option<LookingUp>,
    /// The answer is to say what this session was sent after this index, up to the moment in which the answer leaves.
    pub catching_up: Option<(Session, u64)>,
}

impl Soft {
    fn shows_presence(&self) -> bool {
        let mut effects = self.room.iter().flat_map(|(_, effects)| effects);
        effects.any(|effect| matches!(effect, Effect::Send { what: What::Presence(_), .. }))
    }
}

/// The queue of everything that waits for a proof.
#[derive(Debug, Default)]
pub struct Barrier {
    waiting: VecDeque<Waiting>,
    /// The number of the barrier for which new items have to wait.
    next: u64,
    /// The number of the newest barrier that has passed.
    passed: u64,
    running: bool,
}

#[derive(Debug)]
struct Waiting {
    /// The number of proposals that were made before.
    after: u64,
    barrier: u64,
    soft: Soft,
}

impl Barrier {
    /// Puts an item at the end of the queue. `proposed` is the number of proposals so far.
    pub fn push(&mut self, soft: Soft, proposed: u64) {
        let after = proposed + u64::from(planted::is(Bug::ProbeOvertaken) && soft.shows_presence());
        self.waiting.push_back(Waiting { after, barrier: self.next.max(1), soft });
        self.next = self.next.max(1);
    }

    /// Takes the first item, if it may leave now that this many proposals are committed.
    pub fn pop(&mut self, committed: u64) -> Option<Soft> {
        let front = self.waiting.front()?;
        let passed = self.passed >= front.barrier || planted::is(Bug::BarrierOff);
        let proved = committed > front.after || (committed >= front.after && passed) || planted::is(Bug::RefusalOvertakes);
        if !proved {
            return None;
        }
        self.waiting.pop_front().map(|waiting| waiting.soft)
    }

    /// Whether a barrier must begin now: an item waits, no barrier is under way, and no later proposal will serve as the proof.
    pub fn begin(&mut self, proposed: u64) -> bool {
        let needed = self.waiting.back().is_some_and(|last| last.after == proposed && last.barrier > self.passed);
        let begin = needed && !self.running;
        if begin {
            self.running = true;
            // This barrier proves nothing for items that come after its beginning.
            self.next += 1;
        }
        begin
    }

    /// The barrier has passed; or it has failed, and another one is needed.
    pub fn ended(&mut self, passed: bool) {
        self.running = false;
        if passed {
            self.passed = self.next - 1;
        }
    }

    /// Whether the answer to a node's request waits here. If so, a repeat of the request must not be judged again, because this answer
    /// leaves in any case.
    pub fn answers(&self, node: u32, session: u64, number: u64) -> bool {
        let mut answers = self.waiting.iter().flat_map(|waiting| &waiting.soft.answers);
        answers.any(|(answer, at)| at.node() == node && answer.session == session && answer.number == number)
    }

    /// The number of items that wait.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn soft() -> Soft {
        Soft::default()
    }

    #[test]
    fn one_barrier_serves_all_who_came_before_it_began() {
        let mut barrier = Barrier::default();
        assert!(!barrier.begin(0));
        barrier.push(soft(), 0);
        barrier.push(soft(), 0);
        assert!(barrier.begin(0));
        barrier.push(soft(), 0);
        assert!(!barrier.begin(0), "one at a time");
        assert!(barrier.pop(0).is_none());
        barrier.ended(true);
        assert!(barrier.pop(0).is_some() && barrier.pop(0).is_some());
        assert!(barrier.pop(0).is_none(), "it came after the barrier began");
        assert!(barrier.begin(0));
        barrier.ended(false);
        assert!(barrier.pop(0).is_none());
        assert!(barrier.begin(0), "another try");
        barrier.ended(true);
        assert!(barrier.pop(0).is_some());
        assert!(!barrier.begin(0));
    }

    #[test]
    fn a_later_entry_proves_as_much() {
        let mut barrier = Barrier::default();
        barrier.push(soft(), 5);
        assert!(!barrier.begin(6), "the sixth entry will serve");
        assert!(barrier.pop(5).is_none());
        assert!(barrier.pop(6).is_some());
        barrier.push(soft(), 8);
        assert!(barrier.begin(8));
        barrier.ended(true);
        assert!(barrier.pop(7).is_none(), "what was proposed before comes first");
        assert!(barrier.pop(8).is_some());
    }
}
