//! Writes the batches of a link's sessions and has the remote confirm them, for as long as one stream lasts.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::BytesMut;
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::gateway::confirmations::{BreakCause, Confirmed, KnownLimit};
use conclave_cluster::gateway::writing::{drop_senders, next_bytes, write_batch};
use conclave_node::locks::Locked;
use conclave_node::ticks;
use conclave_xmpp::management::Miscount;
use conclave_xmpp::peer::End;
use conclave_xmpp::stream::count_too_high;
use conclave_xmpp::{StreamCondition, StreamError, management};
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep_until, timeout};

use super::Outlet;
use super::task::{CHECK_EVERY, LinkTask};
use crate::connection::silence;
use crate::peers::{AckGuard, PeerAcks, RemoteKind, RemoteStream, SETTLE_MAX};

/// The writer takes no batch while the socket has not taken this much.
const BUFFER_BYTES: usize = 64 * 1024;

/// A stream to another server closes after this time without a stanza.
const IDLE_MS: u64 = 3_600_000;

/// After a failed write, the reader gets this long to find the remote's stream error.
const STREAM_ERROR_WAIT: Duration = Duration::from_millis(100);

/// The time from a batch to its request, and so the talk that a crash repeats.
const ASK_DELAY_MS: u64 = 50;

/// Other servers limit our bytes, and a ping is much longer than an `<r/>`.
const SERVER_PING_DELAY_MS: u64 = 1000;

#[derive(Debug, thiserror::Error)]
pub(super) enum StreamEnd {
    #[error("{0}")]
    Broken(End),
    #[error("the peer's count of stanzas is wrong")]
    Miscounted(StreamError),
    #[error("the peer confirms nothing")]
    Overdue,
    #[error("a newer connection replaces it")]
    Replaced,
    #[error("it was idle")]
    Idle,
    #[error("this node is giving up the gateway")]
    Resigned,
    #[error("the node that forwards it is stopping")]
    ForwarderLeaves,
    #[error("this node may no longer be the gateway")]
    NoLease,
}

impl StreamEnd {
    pub fn cause(&self) -> BreakCause {
        match self {
            StreamEnd::Broken(End::Theirs(StreamCondition::PolicyViolation | StreamCondition::NotWellFormed, _)) => {
                BreakCause::Refusal
            }
            StreamEnd::Broken(_) => BreakCause::Other,
            _ => BreakCause::Own,
        }
    }

    fn error(&self) -> Option<StreamError> {
        let condition = match self {
            StreamEnd::Miscounted(error) => return Some(error.clone()),
            StreamEnd::Overdue => StreamCondition::ConnectionTimeout,
            StreamEnd::Replaced => StreamCondition::Conflict,
            _ => return None,
        };
        Some(StreamError::new(condition).text(self.to_string()))
    }
}

pub(super) struct Writer<'a> {
    task: &'a mut LinkTask,
    stream: RemoteStream,
    buffer: BytesMut,
    /// Those of the stanzas whose errors are in the buffer.
    guards: Vec<AckGuard>,
    is_flushed: bool,
    confirmed_by: ConfirmedBy,
    /// How many of the remote's `<r/>` have their answer.
    requests_answered: u64,
    /// Set when an orderly close begins. At this time, the stream closes even with unconfirmed stanzas.
    closes_at: Option<u64>,
    written_at: u64,
}

impl Writer<'_> {
    pub fn new(task: &mut LinkTask, stream: RemoteStream) -> Writer<'_> {
        let confirmed_by = ConfirmedBy::of(task, &stream);
        let limit = match task.link.kind {
            RemoteKind::Host => Some(KnownLimit::Configured(task.gateway.node.settings.limits.host_stanza_bytes_max)),
            RemoteKind::Server | RemoteKind::Component => stream.stanza_bytes_max().map(KnownLimit::Announced),
        };

        task.link.state.locked().answers.clear();
        task.confirmations.begin_stream(confirmed_by.delay_ms(task.link.kind), limit);

        Writer {
            task,
            stream,
            buffer: BytesMut::new(),
            guards: Vec::new(),
            is_flushed: true,
            confirmed_by,
            requests_answered: 0,
            closes_at: None,
            written_at: ticks::now(),
        }
    }

    pub async fn run(mut self) -> StreamEnd {
        if self.confirmed_by == ConfirmedBy::Writes {
            self.ask();
        }

        let end = self.write().await;
        let _ = self.take_confirmations();
        if let StreamEnd::ForwarderLeaves = end {
            self.task.link.assume_reachable();
        }

        // The closing tag must not begin in the middle of a stanza.
        if self.buffer.is_empty() {
            self.stream.close(end.error()).await;
        }
        end
    }

    async fn write(&mut self) -> StreamEnd {
        let gateway = self.task.gateway.clone();
        let link = self.task.link.clone();
        let mut ended = pin!(self.stream.ended());
        let mut acks = self.stream.acks.clone();
        let leaving = self.stream.leaving.clone();

        loop {
            if let Err(error) = self.take_confirmations() {
                return StreamEnd::Miscounted(error);
            }
            if let Some(end) = self.check_end() {
                return end;
            }

            if !gateway.has_lease() {
                match timeout(gateway.renewal_interval(), &mut ended).await {
                    Ok(_) => return StreamEnd::NoLease,
                    Err(_) => continue,
                }
            }

            self.fill().await;
            link.state.locked().oldest_unconfirmed = self.task.confirmations.oldest();

            let wake_at = self.wake_at();
            let flush = async {
                self.stream.write_all_buf(&mut self.buffer).await?;
                self.stream.flush().await
            };

            tokio::select! {
                why = &mut ended => return if gateway.has_lease() { StreamEnd::Broken(why) } else { StreamEnd::NoLease },
                flushed = flush, if !self.is_flushed => match flushed {
                    Ok(()) => self.note_flushed(),
                    Err(cause) => {
                        let end = timeout(STREAM_ERROR_WAIT, &mut ended).await;
                        return StreamEnd::Broken(end.unwrap_or_else(|_| End::Broken(cause.to_string())));
                    }
                },
                () = gateway.closing.cancelled(), if self.closes_at.is_none() => self.begin_closing(),
                () = leaving.cancelled(), if self.closes_at.is_none() => self.begin_closing(),
                Some(()) = async { acks.as_mut()?.changed().await.ok() } => {}
                () = link.changed.notified() => {}
                () = sleep_until(ticks::at(wake_at)) => {}
            }
        }
    }

    fn wake_at(&self) -> u64 {
        let pause = if self.is_flushed { IDLE_MS } else { CHECK_EVERY.as_millis() as u64 };
        [self.ask_at(), self.closes_at].into_iter().flatten().fold(ticks::now() + pause, u64::min)
    }

    fn begin_closing(&mut self) {
        self.closes_at = Some(ticks::now() + SETTLE_MAX.as_millis() as u64);
        if self.task.confirmations.oldest().is_some() {
            self.ask();
        }
    }

    fn check_end(&mut self) -> Option<StreamEnd> {
        let is_settled = self.is_flushed && self.task.confirmations.oldest().is_none();
        let must_close = self.closes_at.is_some_and(|at| is_settled || ticks::now() >= at);
        let is_replaced = self.task.link.state.locked().offered.is_some();
        let is_idle = self.task.link.kind == RemoteKind::Server && ticks::now() >= self.written_at + IDLE_MS;

        let ends = [
            (is_replaced, StreamEnd::Replaced),
            (self.task.check_overdue(), StreamEnd::Overdue),
            (must_close && self.stream.leaving.is_cancelled(), StreamEnd::ForwarderLeaves),
            (must_close, StreamEnd::Resigned),
            (is_settled && is_idle, StreamEnd::Idle),
        ];
        ends.into_iter().find_map(|(applies, end)| applies.then_some(end))
    }

    async fn fill(&mut self) {
        if self.buffer.len() < BUFFER_BYTES {
            let mut replies = std::mem::take(&mut self.task.link.state.locked().replies);
            drop_senders(&mut replies.bytes, &self.stream.refused_senders);
            self.append(&replies.bytes);
            self.task.confirmations.wrote_others(replies.guards.len());
            self.guards.extend(replies.guards);
            self.answer_requests();
        }

        let now = ticks::now();
        let mut batch = Vec::new();
        while self.buffer.len() < BUFFER_BYTES && self.closes_at.is_none() {
            let Some(outlet) = self.task.link.state.locked().ready.pop_front() else { break };
            // Status 333 follows an ended session, and nothing of that session may follow it.
            if outlet.handle.is_ended() {
                continue;
            }

            let outbound = outlet.handle.outbound();
            let first_bytes = outbound.with(|backlog| next_bytes(backlog, &outlet.address));
            let Some(limits) = self.task.confirmations.admit(first_bytes, now) else {
                self.task.link.state.locked().ready.push_front(outlet);
                break;
            };

            batch.clear();
            let taken = outbound.with(|backlog| write_batch(backlog, &outlet.address, limits, &mut batch));
            outbound.written();
            outlet.is_ready.store(false, Ordering::SeqCst);
            outlet.taken.notify_one();

            let has_lost = drop_senders(&mut batch, &self.stream.refused_senders);
            self.append(&batch);
            if taken.has_gap || has_lost {
                self.task.confirmations.wrote_others(taken.written.stanzas);
                outlet.end();
                continue;
            }
            for stanza in taken.bounced {
                let bounce =
                    Bounce { session: outlet.handle.session.clone(), stanza: stanza.to_vec(), why: Undelivered::TooLong };
                self.task.gateway.hub.bounce(bounce).await;
            }

            self.is_flushed = false;
            self.task.confirmations.wrote(outlet, taken.written, now);
        }

        if self.ask_at().is_some_and(|at| at <= now) {
            self.ask();
        }
    }

    fn append(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.buffer.extend_from_slice(bytes);
            self.is_flushed = false;
            self.written_at = ticks::now();
        }
    }

    fn note_flushed(&mut self) {
        // Most of the streams to other servers are idle, and need no buffer.
        self.buffer = BytesMut::new();
        self.guards = Vec::new();
        self.is_flushed = true;

        if self.confirmed_by == ConfirmedBy::Writes {
            self.confirm_all();
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ConfirmedBy {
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
    fn ask_at(&self) -> Option<u64> {
        self.task.confirmations.ask_at().filter(|_| self.confirmed_by != ConfirmedBy::Writes)
    }

    fn ask(&mut self) {
        let number = self.task.confirmations.ask(ticks::now());
        if self.confirmed_by == ConfirmedBy::Acks {
            return self.append(management::REQUEST);
        }

        let link = &self.task.link;
        let ping = silence::ping(&link.route.local, &format!("{}{number}", link.ping_prefix));
        self.append(&ping.for_receiver(link.route.remote.as_str()));
    }

    /// A server sends no stanzas on our stream, but Prosody probes a quiet one with an `<r/>`.
    fn answer_requests(&mut self) {
        let requests = self.peer_acks().requests;
        if requests > self.requests_answered {
            self.requests_answered = requests;
            // The answer does not keep the stream from being idle.
            self.buffer.extend_from_slice(management::acknowledgement(0).to_string().as_bytes());
            self.is_flushed = false;
        }
    }

    /// Fails if the remote has sent a wrong count.
    fn take_confirmations(&mut self) -> Result<(), StreamError> {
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

    fn confirm_all(&mut self) {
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
