//! A connection's end of a session's queue. It interleaves the stanzas with other stream elements.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use conclave_xmpp::backlog::Amount;
use conclave_xmpp::management;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::web_socket::Framing;
use tokio::time::Instant;

use super::{Outbound, WriteBatch};

/// The server requests an acknowledgement after this many stanzas. More often would be costly: each answer drains a phone's
/// battery, and costs the node as much as several deliveries.
const ASK_AT: usize = 256;

/// The server requests an acknowledgement whenever it has written `1 / ASK_AT_ONE_IN` of the queue's capacity. Unacknowledged
/// stanzas take up queue space, and the client's next archive query may be waiting for that space.
const ASK_AT_ONE_IN: usize = 16;

/// Under light traffic, the server requests an acknowledgement at this interval, so that few stanzas stay unacknowledged. The
/// request is always appended to a batch of stanzas, and never sent in a packet of its own.
const ASK_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct Outflow {
    /// Stream elements other than stanzas, ready for the wire. Each is paired with the number of stanzas that must be written
    /// before it.
    framed: VecDeque<(u64, Bytes)>,
    /// When the server last requested an acknowledgement (XEP-0198 §4).
    asked_at: Option<Instant>,
    awaits_answer: bool,
    /// The stanzas written since the last request for an acknowledgement.
    unasked: Amount,
}

impl Outflow {
    /// Queues a serialized stream element after all stanzas that are ready to be written.
    pub fn push(&mut self, outbound: &Outbound, framed: Bytes) {
        self.framed.push_back((outbound.queue().backlog.progress().1, framed));
    }

    /// Starts counting stanzas from 0 (XEP-0198). Elements that are already queued are written before the first counted stanza.
    pub fn begin_counting(&mut self, outbound: &Outbound) {
        outbound.queue().backlog.begin_counting();
        self.framed.iter_mut().for_each(|(before, _)| *before = 0);
    }

    /// Records that the client has sent an acknowledgement (XEP-0198).
    pub fn answered(&mut self) {
        self.awaits_answer = false;
    }

    pub fn is_ready(&self, outbound: &Outbound) -> bool {
        let queue = outbound.queue();
        queue.is_writable() && (!self.framed.is_empty() || queue.is_ready())
    }

    /// Waits until there is something to write, and returns true. Returns false if another node has fetched the session snapshot
    /// to take over the session. Cancel-safe.
    pub async fn ready(&self, outbound: &Outbound) -> bool {
        while !self.is_ready(outbound) {
            if outbound.given().is_some() {
                return false;
            }
            outbound.ready.notified().await;
        }
        true
    }

    /// Takes the next batch of stanzas and other elements to write to the client. What does not fit into the batch stays queued.
    pub fn batch(&mut self, outbound: &Outbound, to: &Bytes, framing: Framing) -> WriteBatch {
        let mut queue = outbound.queue();
        let mut batch = WriteBatch::new();
        // Whether the batch has a stanza that needs a prompt acknowledgement. Without one, it comes back or causes a push.
        let (mut is_urgent, has_push) = (false, outbound.has_push());
        while !batch.is_full() && queue.is_writable() {
            if self.framed.front().is_some_and(|(before, _)| *before <= queue.backlog.progress().0) {
                self.framed.pop_front().into_iter().for_each(|(_, framed)| batch.push_framed(framed));
            } else if let Some(outgoing) = queue.backlog.write_next(outbound.limits) {
                let is_important = || [Urgency::Message, Urgency::Call].iter().any(|urgency| urgency.is_of(&outgoing));
                is_urgent = is_urgent || outgoing.comes_back_if_unread() || (has_push && is_important());
                batch.push(&outgoing, to, framing);
            } else {
                break;
            }
        }
        queue.under_way = batch.amount;
        let is_counted = queue.backlog.is_counted();
        drop(queue);
        if is_counted && self.asks(batch.amount, is_urgent, outbound.share(1, ASK_AT_ONE_IN)) {
            batch.push_framed(framing.element(management::REQUEST.to_vec()).into());
        }
        batch
    }

    /// Whether this batch ends with a request for an acknowledgement.
    fn asks(&mut self, batch: Amount, is_urgent: bool, unasked_max: Amount) -> bool {
        self.unasked = self.unasked.plus(batch);
        let is_much = self.unasked.stanzas >= ASK_AT || !self.unasked.is_within(unasked_max);
        let is_due = || !self.awaits_answer && self.asked_at.is_none_or(|at| at.elapsed() >= ASK_AFTER);
        let asks = is_urgent || is_much || (self.unasked.stanzas > 0 && is_due());
        if asks {
            (self.asked_at, self.awaits_answer, self.unasked) = (Some(Instant::now()), true, Amount::default());
        }
        asks
    }
}
