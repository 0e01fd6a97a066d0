//! A connection's end of a session's queue. It puts the elements that are no stanzas between the stanzas.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::management;
use conclave_xmpp::web_socket::Framing;
use tokio::time::Instant;

use super::{Batch, Outbound};

/// After so many stanzas the server asks the client. The answer costs a phone energy, and the node as much as several deliveries.
const ASK_AT: usize = 256;

/// It also asks after this fraction of the queue's limits, because a query to an archive waits for the acknowledgement of earlier
/// pages.
const ASK_AT_ONE_IN: usize = 16;

/// With fewer stanzas it asks so long after its last question, so that a quiet session keeps few. It never asks in a packet of its own.
const ASK_AFTER: Duration = Duration::from_secs(5);

/// What one connection writes besides stanzas.
#[derive(Debug, Default)]
pub struct Outflow {
    /// Bytes in the framing of the connection, each with the number of stanzas that come before it.
    framed: VecDeque<(u64, Bytes)>,
    /// When the client was last asked how many stanzas it has (XEP-0198 §4).
    asked_at: Option<Instant>,
    awaits_answer: bool,
    /// Stanzas since that question.
    unasked: Amount,
}

impl Outflow {
    /// Queues bytes after all stanzas that may be written now.
    pub fn push(&mut self, outbound: &Outbound, framed: Bytes) {
        self.framed.push_back((outbound.queue().backlog.progress().1, framed));
    }

    /// The stanzas are numbered from 0 again. Bytes that wait come before all of them.
    pub fn begin_counting(&mut self, outbound: &Outbound) {
        outbound.queue().backlog.begin_counting();
        self.framed.iter_mut().for_each(|(before, _)| *before = 0);
    }

    /// The client has said how many stanzas it has.
    pub fn answered(&mut self) {
        self.awaits_answer = false;
    }

    /// Whether something is to be written.
    pub fn is_ready(&self, outbound: &Outbound) -> bool {
        let queue = outbound.queue();
        queue.given.is_none() && (!self.framed.is_empty() || queue.is_ready())
    }

    /// Waits until something is to be written. Returns false if another node has got the session's parcel instead. Cancel-safe.
    pub async fn ready(&self, outbound: &Outbound) -> bool {
        while !self.is_ready(outbound) {
            if outbound.given().is_some() {
                return false;
            }
            outbound.ready.notified().await;
        }
        true
    }

    /// The next batch of slices. The rest stays for the one after it.
    pub fn batch(&mut self, outbound: &Outbound, to: &Bytes, framing: Framing) -> Batch {
        let mut queue = outbound.queue();
        let mut batch = Batch::new();
        // The sender of such a stanza gets an error if it is never acknowledged.
        let mut is_urgent = false;
        while !batch.is_full() && queue.given.is_none() {
            if self.framed.front().is_some_and(|(before, _)| *before <= queue.backlog.progress().0) {
                self.framed.pop_front().into_iter().for_each(|(_, framed)| batch.push_framed(framed));
            } else if let Some(outgoing) = queue.backlog.write_next(outbound.limits) {
                is_urgent |= matches!(*outgoing, Outgoing::Whole(_));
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

    /// Whether a batch of so many stanzas ends with a request for an acknowledgement.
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
