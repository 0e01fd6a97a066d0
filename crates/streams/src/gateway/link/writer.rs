//! Writes the batches of a link's sessions and the pings that confirm them, for as long as one stream lasts.

use std::pin::pin;
use std::sync::atomic::Ordering;

use bytes::BytesMut;
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::gateway::writing::{STANZA_BYTES_MAX, write_batch};
use conclave_node::locks::Locked;
use conclave_node::ticks;
use conclave_xmpp::{Element, StanzaName, StanzaWriter, StreamCondition, StreamError, ns};
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep_until, timeout};

use super::task::{CHECK_EVERY, LinkTask};
use crate::peers::{RemoteKind, RemoteStream};

/// The writer takes no batch while the socket has not taken this much.
const BUFFER_BYTES: usize = 64 * 1024;

/// A stream to another server closes after this time without a stanza.
const IDLE_MS: u64 = 3_600_000;

#[derive(Debug, thiserror::Error)]
pub(super) enum StreamEnd {
    #[error("{0}")]
    Broken(String),
    #[error("the peer confirms nothing")]
    Overdue,
    #[error("a newer connection replaces it")]
    Replaced,
    #[error("it was idle")]
    Idle,
    #[error("this node is giving up the gateway")]
    Resigned,
    #[error("this node may no longer be the gateway")]
    NoLease,
}

pub(super) struct Writer<'a> {
    task: &'a mut LinkTask,
    stream: RemoteStream,
    buffer: BytesMut,
    is_flushed: bool,
    /// Some components answer no IQ. Until one has answered a ping, a write confirms.
    answers_pings: bool,
    is_closing: bool,
    written_at: u64,
}

impl Writer<'_> {
    pub fn new(task: &mut LinkTask, stream: RemoteStream) -> Writer<'_> {
        task.link.state.locked().answers.clear();
        let answers_pings = task.link.kind != RemoteKind::Component;
        Writer {
            task,
            stream,
            buffer: BytesMut::new(),
            is_flushed: true,
            answers_pings,
            is_closing: false,
            written_at: ticks::now(),
        }
    }

    pub async fn run(mut self) -> StreamEnd {
        if !self.answers_pings {
            self.ping();
        }

        let end = self.write().await;
        self.take_answers();

        let condition = match end {
            StreamEnd::Overdue => Some(StreamCondition::ConnectionTimeout),
            StreamEnd::Replaced => Some(StreamCondition::Conflict),
            _ => None,
        };
        // The closing tag must not begin in the middle of a stanza.
        if self.buffer.is_empty() {
            self.stream.close(condition.map(|condition| StreamError::new(condition).text(end.to_string()))).await;
        }
        end
    }

    async fn write(&mut self) -> StreamEnd {
        let gateway = self.task.gateway.clone();
        let link = self.task.link.clone();
        let mut ended = pin!(self.stream.ended());

        loop {
            self.take_answers();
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

            let ping_at = self.task.confirmations.ping_at().filter(|_| self.answers_pings);
            let wake_at =
                ping_at.unwrap_or_else(|| ticks::now() + if self.is_flushed { IDLE_MS } else { CHECK_EVERY.as_millis() as u64 });
            let flush = async {
                self.stream.write_all_buf(&mut self.buffer).await?;
                self.stream.flush().await
            };

            tokio::select! {
                why = &mut ended => return if gateway.has_lease() { StreamEnd::Broken(why) } else { StreamEnd::NoLease },
                flushed = flush, if !self.is_flushed => match flushed {
                    Ok(()) => self.note_flushed(),
                    Err(cause) => return StreamEnd::Broken(cause.to_string()),
                },
                () = gateway.closing.cancelled(), if !self.is_closing => {
                    self.is_closing = true;
                    if self.task.confirmations.oldest().is_some() {
                        self.ping();
                    }
                }
                () = link.changed.notified() => {}
                () = sleep_until(ticks::at(wake_at)) => {}
            }
        }
    }

    fn check_end(&mut self) -> Option<StreamEnd> {
        let is_settled = self.is_flushed && self.task.confirmations.oldest().is_none();
        let is_replaced = self.task.link.state.locked().offered.is_some();
        let is_idle = self.task.link.kind == RemoteKind::Server && ticks::now() >= self.written_at + IDLE_MS;

        let ends = [
            (is_replaced, StreamEnd::Replaced),
            (self.task.check_overdue(), StreamEnd::Overdue),
            (is_settled && self.is_closing, StreamEnd::Resigned),
            (is_settled && is_idle, StreamEnd::Idle),
        ];
        ends.into_iter().find_map(|(applies, end)| applies.then_some(end))
    }

    async fn fill(&mut self) {
        if self.buffer.len() < BUFFER_BYTES {
            let replies = std::mem::take(&mut self.task.link.state.locked().replies);
            self.append(&replies);
        }

        let max = self.stream.stanza_bytes_max().unwrap_or(usize::MAX).min(STANZA_BYTES_MAX);
        let now = ticks::now();
        let mut batch = Vec::new();
        while self.buffer.len() < BUFFER_BYTES && self.task.confirmations.has_capacity() && !self.is_closing {
            let Some(outlet) = self.task.link.state.locked().ready.pop_front() else { break };
            // Status 333 follows an ended session, and nothing of that session may follow it.
            if outlet.handle.is_ended() {
                continue;
            }

            batch.clear();
            let outbound = outlet.handle.outbound();
            let (unwritten, count) = outbound.with(|backlog| {
                let unwritten = write_batch(backlog, &outlet.address, max, &mut batch);
                (unwritten, backlog.progress().0)
            });
            outbound.written();
            outlet.is_ready.store(false, Ordering::SeqCst);
            outlet.taken.notify_one();

            self.append(&batch);
            if unwritten.has_gap {
                outlet.end();
                continue;
            }
            for stanza in unwritten.bounced {
                let bounce =
                    Bounce { session: outlet.handle.session.clone(), stanza: stanza.to_vec(), why: Undelivered::TooLong };
                self.task.gateway.hub.bounce(bounce).await;
            }

            self.is_flushed = false;
            self.task.confirmations.wrote(outlet, count, batch.len(), now);
        }

        if self.answers_pings && self.task.confirmations.ping_at().is_some_and(|at| at <= now) {
            self.ping();
        }
    }

    fn append(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.buffer.extend_from_slice(bytes);
            self.is_flushed = false;
            self.written_at = ticks::now();
        }
    }

    fn ping(&mut self) {
        let link = &self.task.link;
        let number = self.task.confirmations.ping(ticks::now());
        let ping = StanzaWriter::new(StanzaName::Iq)
            .attribute("from", link.route.local.as_str())
            .attribute("id", &format!("{}{number}", link.ping_prefix))
            .attribute("type", "get")
            .element(&Element::new("ping", ns::PING));
        self.append(&ping.finish().for_receiver(link.route.remote.as_str()));
    }

    fn note_flushed(&mut self) {
        // Most of the streams to other servers are idle, and need no buffer.
        self.buffer = BytesMut::new();
        self.is_flushed = true;

        if !self.answers_pings {
            let number = self.task.confirmations.ping(ticks::now());
            self.confirm(number);
        }
    }

    fn take_answers(&mut self) {
        let answers = std::mem::take(&mut self.task.link.state.locked().answers);
        for number in answers {
            if self.task.confirmations.is_out_of_turn(number) {
                self.task.link.state.locked().answered_elsewhere_at = Some(ticks::now());
            }
            self.answers_pings = true;
            self.confirm(number);
        }
    }

    fn confirm(&mut self, ping: u64) {
        for (outlet, count) in self.task.confirmations.answered(ping) {
            self.task.waits_since = None;
            // This fails if the session has ended, or has begun to write the batch again.
            let _ = outlet.handle.outbound().with(|backlog| backlog.acknowledge(count as u32));
            outlet.handle.touch();
        }
    }
}
