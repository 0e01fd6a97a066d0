//! Answers another server's requests for acknowledgements (XEP-0198). A count covers only stanzas whose outcome survives a crash
//! of this node.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::sessions::session::ack_counter::AckCounter;
use futures_util::future::BoxFuture;
use tokio::time::timeout;

use super::AckGuard;
use super::streams::Gate;

/// After this time, an answer has the count so far, and another follows. The stanzas of a user who floods wait for their pace.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Acknowledgements {
    gate: Arc<Gate>,
    counter: Arc<AckCounter>,
    /// The count that the next answer should reach; `None` if no further answer is owed.
    requested: Option<u64>,
    answer: Option<Answer>,
}

/// An answer that is being prepared.
struct Answer {
    requested: u64,
    count: BoxFuture<'static, u64>,
}

impl Acknowledgements {
    pub fn new(gate: Arc<Gate>) -> Acknowledgements {
        Acknowledgements { gate, counter: Arc::default(), requested: None, answer: None }
    }

    /// The guard for the stanza that the stream has just `counted`, if any. Call this for each event.
    pub fn guard(&self, counted: Option<u64>) -> AckGuard {
        if counted? > self.counter.begun() { self.counter.begin(None) } else { None }
    }

    pub fn request(&mut self) {
        self.requested = Some(self.counter.begun());
    }

    /// Waits until an `<a/>` is due, and returns its count. Cancel-safe.
    pub async fn due(&mut self) -> u64 {
        if let Some(requested) = self.requested.take_if(|_| self.answer.is_none()) {
            let count = Box::pin(safe_count(self.gate.clone(), self.counter.clone(), requested));
            self.answer = Some(Answer { requested, count });
        }

        let Some(answer) = &mut self.answer else { return pending().await };
        let count = answer.count.as_mut().await;

        if count < answer.requested {
            self.requested.get_or_insert(answer.requested);
        }
        self.answer = None;
        count
    }
}

async fn safe_count(gate: Arc<Gate>, counter: Arc<AckCounter>, requested: u64) -> u64 {
    let _ = timeout(ANSWER_WITHIN, counter.reaches(requested)).await;
    let count = counter.handled();

    // Aborted streams drop their stanzas, and so the guards.
    let Some(receiver) = gate.receiver() else { return pending().await };
    receiver.mirrored().await;
    count
}
