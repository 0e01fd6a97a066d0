//! Asks the remote for confirmations, and passes them on to the sessions.

use std::sync::Arc;

use conclave_cluster::gateway::confirmations::Confirmed;
use conclave_node::locks::Locked;
use conclave_node::ticks;
use conclave_xmpp::management::{self, Miscount};
use conclave_xmpp::stream::count_too_high;
use conclave_xmpp::{StreamCondition, StreamError};

use super::Writer;
use crate::connection::silence;
use crate::gateway::link::Outlet;
use crate::gateway::link::task::LinkTask;
use crate::peers::{PeerAcks, RemoteKind, RemoteStream};

/// The time from a batch to its request, and so the talk that a crash repeats.
const ASK_DELAY_MS: u64 = 50;

/// Other servers limit our bytes, and a ping is much longer than an `<r/>`.
const SERVER_PING_DELAY_MS: u64 = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConfirmedBy {
    /// XEP-0198.
    Acks,
    Pings,
    /// Some components answer no IQ. Until one has answered a ping, a write confirms.
    Writes,
}

impl ConfirmedBy {
    pub fn of(task: &LinkTask, stream: &RemoteStream) -> ConfirmedBy {
        match task.link.kind {
            RemoteKind::Component => ConfirmedBy::Writes,
            RemoteKind::Server if stream.acks.is_some() && !task.has_miscounted => ConfirmedBy::Acks,
            RemoteKind::Server | RemoteKind::Host => ConfirmedBy::Pings,
        }
    }

    pub fn delay_ms(self, kind: RemoteKind) -> u64 {
        if self == ConfirmedBy::Pings && kind == RemoteKind::Server { SERVER_PING_DELAY_MS } else { ASK_DELAY_MS }
    }
}

impl Writer<'_> {
    pub(super) fn ask_at(&self) -> Option<u64> {
        self.task.confirmations.ask_at().filter(|_| self.confirmed_by != ConfirmedBy::Writes)
    }

    pub(super) fn ask(&mut self) {
        let number = self.task.confirmations.ask(ticks::now());
        if self.confirmed_by == ConfirmedBy::Acks {
            return self.append(management::REQUEST);
        }

        let link = &self.task.link;
        let ping = silence::ping(&link.route.local, &format!("{}{number}", link.ping_prefix));
        self.append(&ping.for_receiver(link.route.remote.as_str()));
    }

    /// A server sends no stanzas on our stream, but Prosody probes a quiet one with an `<r/>`.
    pub(super) fn answer_requests(&mut self) {
        let requests = self.peer_acks().requests;
        if requests > self.requests_answered {
            self.requests_answered = requests;
            // The answer does not keep the stream from being idle.
            self.buffer.extend_from_slice(management::acknowledgement(0).to_string().as_bytes());
            self.is_flushed = false;
        }
    }

    /// Fails if the remote has sent a wrong count.
    pub(super) fn take_confirmations(&mut self) -> Result<(), StreamError> {
        if self.confirmed_by == ConfirmedBy::Acks {
            return self.take_count();
        }

        let answers = std::mem::take(&mut self.task.link.state.locked().answers);
        for number in answers {
            if self.task.confirmations.is_out_of_turn(number) {
                self.task.link.state.locked().answered_elsewhere_at = Some(ticks::now());
            }
            self.confirmed_by = ConfirmedBy::Pings;

            let confirmed = self.task.confirmations.answered(number);
            self.release(confirmed);
        }
        Ok(())
    }

    pub(super) fn confirm_all(&mut self) {
        let number = self.task.confirmations.ask(ticks::now());
        let confirmed = self.task.confirmations.answered(number);
        self.release(confirmed);
    }

    fn take_count(&mut self) -> Result<(), StreamError> {
        let handled = self.peer_acks().handled;
        let confirmed = self.task.confirmations.acknowledged(handled).map_err(|miscount| match miscount {
            Miscount::High(sent) => count_too_high(handled, sent),
            Miscount::Low => StreamError::new(StreamCondition::UndefinedCondition)
                .text(format!("you acknowledged {handled} stanzas, which is fewer than before")),
        })?;

        self.release(confirmed);
        Ok(())
    }

    fn peer_acks(&self) -> PeerAcks {
        self.stream.acks.as_ref().map(|acks| *acks.borrow()).unwrap_or_default()
    }

    fn release(&mut self, confirmed: Vec<Confirmed<Arc<Outlet>>>) {
        for Confirmed { session: outlet, count } in confirmed {
            self.task.waits_since = None;
            // This fails if the session has ended, or has begun to write the batch again.
            let _ = outlet.handle.outbound().with(|backlog| backlog.acknowledge(count as u32));
            outlet.handle.touch();
        }
    }
}
