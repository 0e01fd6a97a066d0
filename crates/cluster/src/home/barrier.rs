//! The queue for output that is not logged, such as refusals and answers. Each item waits for proof that this replica is still
//! the home.
//!
//! A passed barrier or a committed entry is such a proof. The barrier or proposal must have started after the item's request
//! arrived. One proof can release many items.

use std::collections::VecDeque;
use std::sync::Arc;

use conclave_meta::TeamRequest;
use conclave_muc::{Effect, Letter, What};
use conclave_xmpp::{Attachment, BareJid, Session};

use super::accounts::queries::Reader;
use super::context::HomeContext;
use super::feed::FeedRead;
use super::lookups::LookingUp;
use super::rooms::archive_queries::Reading;
use super::sessions::resumption::caught_up;
use super::{HomeOutput, Job, Notice, Parts};
use crate::delivery::answer::Answer;
use crate::delivery::frame::{Direct, Frame};
use crate::planted::{self, Bug};
use crate::shard::Shard;

/// Output that is not logged. The home releases it once it has proof that it still leads.
#[derive(Debug, Default)]
pub struct Unlogged {
    /// A room's JID, and the unlogged effects to deliver in that room.
    pub room: Option<(BareJid, Vec<Effect>)>,
    /// Stanzas that go directly to one session rather than through a room, each with the receiver's attachment.
    pub direct: Vec<(Direct, Attachment)>,
    /// Answers to requests, each with the attachment of the session that asked.
    pub answers: Vec<(Answer, Attachment)>,
    /// The session whose request caused the effects in `room`, and its attachment.
    pub asker: Option<(Session, Attachment)>,
    /// Letters that a room in the trash sends to accounts.
    pub letters: Vec<Letter>,
    /// Reports that this shard has removed a deleted account from all its rooms. The `u64` is meta's number for the deletion.
    pub cleared: Option<(BareJid, u64)>,
    /// Requests to meta about groups.
    pub team_requests: Vec<TeamRequest>,
    /// A query to a room's archive.
    pub reading: Option<Reading>,
    /// A read of the feed of events.
    pub feed_read: Option<Box<FeedRead>>,
    /// A lookup in a room's archive. The home needs its result to decide a retraction.
    pub looking_up: Option<LookingUp>,
    /// A read of an account's data or archive.
    pub(super) reader: Option<Reader>,
    /// A resumed session, and the log index up to which it has its stanzas. When the home releases this output, it adds the
    /// session's later stanzas to the answer.
    pub catching_up: Option<(Session, u64)>,
    /// Whether this relays or refuses a signal, such as a chat state. It then has only stanzas and an answer.
    pub is_signal: bool,
}

impl Unlogged {
    fn answered_session(&self) -> Option<u64> {
        self.answers.first().map(|(answer, _)| answer.session)
    }

    fn shows_presence(&self) -> bool {
        let mut effects = self.room.iter().flat_map(|(_, effects)| effects);
        effects.any(|effect| matches!(effect, Effect::Send { what: What::Presence(_), .. }))
    }
}

/// The queue of output that waits for proof of leadership.
#[derive(Debug, Default)]
pub struct Barrier {
    waiting: VecDeque<Waiting>,
    /// The sequence number of the next barrier to start. Newly queued output waits for that barrier.
    next: u64,
    /// The sequence number of the newest barrier that has succeeded.
    passed: u64,
    running: bool,
}

#[derive(Debug)]
struct Waiting {
    /// How many entries the home had proposed when it queued this output.
    after: u64,
    barrier: u64,
    unlogged: Unlogged,
}

impl Barrier {
    /// Puts an item at the end of the queue. `proposed` is the number of proposals so far.
    pub fn push(&mut self, unlogged: Unlogged, proposed: u64) {
        let after = proposed + u64::from(planted::is(Bug::ProbeOvertaken) && unlogged.shows_presence());
        self.waiting.push_back(Waiting { after, barrier: self.next.max(1), unlogged });
        self.next = self.next.max(1);
    }

    /// Like `push`, for a request that has just caused the newest proposal. The commit of that entry is the proof.
    pub fn push_after_own_entry(&mut self, unlogged: Unlogged, proposed: u64) {
        self.waiting.push_back(Waiting { after: proposed, barrier: self.passed, unlogged });
    }

    /// Takes the oldest waiting item, if all earlier proposals have committed and the home's leadership is confirmed. `committed`
    /// is the number of proposals committed so far.
    pub fn pop(&mut self, committed: u64) -> Option<Unlogged> {
        let front = self.waiting.front()?;
        let passed = self.passed >= front.barrier || planted::is(Bug::BarrierOff);
        let proved = committed > front.after || (committed >= front.after && passed) || planted::is(Bug::RefusalOvertakes);
        if !proved {
            return None;
        }
        self.waiting.pop_front().map(|waiting| waiting.unlogged)
    }

    /// Takes the signals that were queued before the newest committed entry was proposed. A signal passes the output for other
    /// sessions, but no answer to its own.
    fn take_earlier_signals(&mut self, committed: u64) -> Vec<Unlogged> {
        let mut signals = Vec::new();
        let mut at = 0;

        while let Some(waiting) = self.waiting.get(at).filter(|waiting| waiting.after < committed) {
            let session = waiting.unlogged.answered_session();
            let is_of_another = |earlier: &Waiting| earlier.unlogged.answered_session() != session;
            if waiting.unlogged.is_signal && self.waiting.range(..at).all(is_of_another) {
                signals.extend(self.waiting.remove(at).map(|waiting| waiting.unlogged));
            } else {
                at += 1;
            }
        }
        signals
    }

    /// Returns true if the caller must start a barrier, which then counts as running. Only one barrier runs at a time.
    ///
    /// A commit proves leadership as well. So no barrier is needed if an entry was proposed after the last waiting item.
    pub fn begin(&mut self, proposed: u64) -> bool {
        let needed = self.waiting.back().is_some_and(|last| last.after == proposed && last.barrier > self.passed);
        let begin = needed && !self.running;
        if begin {
            self.running = true;
            // The barrier that starts now does not cover output queued later. That output waits for the next barrier.
            self.next += 1;
        }
        begin
    }

    /// Records whether the running barrier has succeeded. If it has failed, the queued output needs a new barrier.
    pub fn ended(&mut self, passed: bool) {
        self.running = false;
        if passed {
            self.passed = self.next - 1;
        }
    }

    /// Whether an answer to this request is already queued. If so, the home must ignore a retry of the request, because the
    /// queued answer will be sent anyway.
    pub fn answers(&self, node: u32, session: u64, number: u64) -> bool {
        let mut answers = self.waiting.iter().flat_map(|waiting| &waiting.unlogged.answers);
        answers.any(|(answer, at)| at.node() == node && answer.session == session && answer.number == number)
    }

    pub fn len(&self) -> usize {
        self.waiting.len()
    }
}

impl HomeContext<'_> {
    /// Queues output behind the entries in flight. The caller must call `begin_barrier`.
    pub fn queue(&mut self, unlogged: Unlogged) {
        self.shared.barrier.push(unlogged, self.shared.ahead.proposed());
    }

    pub fn begin_barrier(&mut self) {
        if self.shared.barrier.begin(self.shared.ahead.proposed()) {
            self.out.push(HomeOutput::Barrier);
        }
    }

    /// Sends the signals for which the entry that has just committed is the proof. Call this before sending the entry's frame.
    ///
    /// An edge releases a held chat state together with the sender's next message. If the message overtook it, the sender would
    /// seem to type on.
    pub fn release_earlier_signals(&mut self) {
        for signal in self.shared.barrier.take_earlier_signals(self.shared.ahead.committed()) {
            self.send_now(signal);
        }
    }

    /// Sends stanzas and answers that need no further proof of leadership.
    pub fn send_now(&mut self, unlogged: Unlogged) {
        for (answer, at) in &unlogged.answers {
            self.shared.answered.note(at.node(), answer.session, answer.number);
        }

        let frame = soft_frame(self.shard, unlogged);
        if !frame.nodes.is_empty() {
            self.out.push(HomeOutput::Frame(Arc::new(frame)));
        }
    }
}

impl Parts {
    pub fn release(&mut self, home: &mut HomeContext) {
        while let Some(mut unlogged) = home.shared.barrier.pop(home.shared.ahead.committed()) {
            home.pass_on(unlogged.cleared.take().map(|(account, number)| Notice::Cleared(account, number)));
            home.pass_on(unlogged.team_requests.drain(..).map(Box::new).map(Notice::AskMeta));

            if let Some(reading) = unlogged.reading.take() {
                home.start_job(Job::Read(reading.of_committed(home.shard)));
            }
            if let Some(asked) = unlogged.looking_up.take() {
                home.start_job(Job::LookUp(asked.of_committed(home.shard)));
            }

            home.pass_on(unlogged.letters.drain(..).map(Box::new).map(Notice::Letter));
            if let Some((session, after)) = unlogged.catching_up.take()
                && let Some((answer, _)) = unlogged.answers.first_mut()
            {
                answer.verdict = caught_up(home.shard, &session, after, &home.shared.directory.domains);
            }

            if let Some(read) = unlogged.feed_read.take() {
                home.start_feed_read(read);
            }

            match unlogged.reader.take() {
                Some(reader) => self.accounts.start_reader(home, reader),
                None => home.send_now(unlogged),
            }
        }
        home.begin_barrier();
    }
}

/// Builds the frame for unlogged output. It goes to the room's current occupants, who may have changed while the output waited
/// for its barrier.
fn soft_frame(shard: &Shard, unlogged: Unlogged) -> Frame {
    let mut frame = Frame::default();
    if let Some((room, effects)) = unlogged.room {
        let seats = shard.seating.get(&room);
        let asker = unlogged.asker.as_ref().map(|(session, at)| (session, *at));
        frame.add_soft(room, effects, seats, asker);
    }

    for (direct, attachment) in unlogged.direct {
        frame.concern(attachment);
        frame.direct.push(direct);
    }
    for (answer, attachment) in unlogged.answers {
        frame.answers.push(answer);
        frame.concern(attachment);
    }
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unlogged() -> Unlogged {
        Unlogged::default()
    }

    #[test]
    fn one_barrier_serves_all_who_came_before_it_began() {
        let mut barrier = Barrier::default();
        assert!(!barrier.begin(0));
        barrier.push(unlogged(), 0);
        barrier.push(unlogged(), 0);
        assert!(barrier.begin(0));
        barrier.push(unlogged(), 0);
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
    fn an_answer_behind_the_entry_of_its_own_request_needs_only_the_commit() {
        let mut barrier = Barrier::default();
        barrier.push(unlogged(), 5);
        barrier.push_after_own_entry(unlogged(), 6);

        assert!(!barrier.begin(6));
        assert!(barrier.pop(5).is_none());
        assert!(barrier.pop(6).is_some());
        assert!(barrier.pop(5).is_none());
        assert!(barrier.pop(6).is_some());
    }

    #[test]
    fn a_later_entry_proves_as_much() {
        let mut barrier = Barrier::default();
        barrier.push(unlogged(), 5);
        assert!(!barrier.begin(6), "the sixth entry will serve");
        assert!(barrier.pop(5).is_none());
        assert!(barrier.pop(6).is_some());
        barrier.push(unlogged(), 8);
        assert!(barrier.begin(8));
        barrier.ended(true);
        assert!(barrier.pop(7).is_none(), "what was proposed before comes first");
        assert!(barrier.pop(8).is_some());
    }
}
