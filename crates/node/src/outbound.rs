//! The queue of stanzas to one session: bounded, of shared bytes. Each vectored write takes all that is ready.

mod outflow;

use std::collections::VecDeque;
use std::io::IoSlice;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use conclave_xmpp::web_socket::{Framing, message_head};
use conclave_xmpp::{Encoded, management};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::time::Instant;

pub use outflow::Outflow;

/// So many bytes at the start of a write are copied into one slice, because the system takes longer for three small slices than for
/// the copy. The rest stays shared, so that a client that does not read holds little memory of its own.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// Slices of one write, at most (Linux takes 1024).
const SLICES_MAX: usize = 1020;

/// Bytes after which a batch is full. A larger one gains nothing, and the connection has to finish it before it can end the stream.
const BATCH_BYTES_MAX: usize = 128 * 1024;

/// One thing to be written.
#[derive(Clone, Debug)]
pub enum Outgoing {
    /// A stanza for this very session; its JID is spliced in.
    Stanza(Encoded),
    /// A stanza that has its `to`.
    Whole(Bytes),
    /// Bytes that are no stanza, in the framing of the present connection.
    Framed(Bytes),
}

/// How much may wait for a session that does not read.
#[derive(Clone, Copy, Debug)]
pub struct OutboundLimits {
    pub bytes_max: usize,
    pub stanzas_max: usize,
}

/// A session above its limits that takes nothing for so long does not read. To be above them is not enough: one room's history, or one long list, may be longer
/// than the limits before its first byte can be written.
const STALL_MAX: Duration = Duration::from_secs(2);

/// A session that reads may have so many times its limits in the queue.
const BURST_FACTOR: usize = 8;

/// The end of the queue for all that send to the session.
#[derive(Debug)]
pub struct Outbound {
    queue: UnboundedSender<Outgoing>,
    limits: OutboundLimits,
    bytes: AtomicUsize,
    stanzas: AtomicUsize,
    /// When the client last took something, or the queue stopped being empty; in milliseconds from `start`.
    moved: AtomicU64,
    start: Instant,
    /// Length of the session's escaped JID.
    to_len: usize,
}

/// The queue is full: the session reads too slowly to be kept.
#[derive(Debug, PartialEq, Eq)]
pub struct Full;

impl Outbound {
    /// A queue for a session whose escaped JID has `to_len` bytes.
    pub fn new(limits: OutboundLimits, to_len: usize) -> (Outbound, Outflow) {
        // Bounded by `push`, in bytes and in stanzas.
        let (queue, receiver) = mpsc::unbounded_channel();
        let (bytes, stanzas, moved) = (AtomicUsize::new(0), AtomicUsize::new(0), AtomicU64::new(0));
        let outbound = Outbound { queue, limits, bytes, stanzas, moved, start: Instant::now(), to_len };
        (outbound, Outflow::of(receiver))
    }

    /// Queues, never blocks.
    pub fn push(&self, outgoing: Outgoing) -> Result<(), Full> {
        let length = self.length(&outgoing);
        let before = self.bytes.fetch_add(length, Ordering::Relaxed);
        let stanzas = self.stanzas.fetch_add(1, Ordering::Relaxed) + 1;
        if before == 0 {
            self.note_movement();
        }
        if self.is_full(before + length, stanzas) {
            return Err(Full);
        }
        // A closed queue belongs to a connection that is gone.
        let _ = self.queue.send(outgoing);
        Ok(())
    }

    /// Whether the queue is so long that a stanza should be refused if its sender can be told.
    pub fn is_crowded(&self) -> bool {
        let OutboundLimits { bytes_max, stanzas_max } = self.limits;
        self.bytes.load(Ordering::Relaxed) > bytes_max / 2 || self.stanzas.load(Ordering::Relaxed) > stanzas_max / 2
    }

    fn is_full(&self, bytes: usize, stanzas: usize) -> bool {
        let OutboundLimits { bytes_max, stanzas_max } = self.limits;
        if bytes <= bytes_max && stanzas <= stanzas_max {
            return false;
        }
        bytes / BURST_FACTOR > bytes_max || stanzas / BURST_FACTOR > stanzas_max || self.unmoved() > STALL_MAX
    }

    /// How long the client has taken nothing of a queue that is not empty.
    fn unmoved(&self) -> Duration {
        self.start.elapsed().saturating_sub(Duration::from_millis(self.moved.load(Ordering::Relaxed)))
    }

    fn note_movement(&self) {
        let now = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.moved.store(now, Ordering::Relaxed);
    }

    fn length(&self, outgoing: &Outgoing) -> usize {
        match outgoing {
            Outgoing::Stanza(encoded) => encoded.len_with(self.to_len),
            Outgoing::Whole(bytes) | Outgoing::Framed(bytes) => bytes.len(),
        }
    }

    /// The client took a batch, or its connection broke.
    pub fn written(&self, batch: &Batch) {
        self.bytes.fetch_sub(batch.bytes, Ordering::Relaxed);
        self.stanzas.fetch_sub(batch.stanzas, Ordering::Relaxed);
        self.note_movement();
    }

    /// The next batch of slices. The rest stays for the one after it.
    pub fn batch(&self, outflow: &mut Outflow, to: &Bytes, framing: Framing) -> Batch {
        let copied = Vec::with_capacity(self.bytes.load(Ordering::Relaxed).min(COPIED_BYTES_MAX));
        let mut batch = Batch { copied, ..Batch::default() };
        while batch.length < BATCH_BYTES_MAX && batch.slices.len() + 3 <= SLICES_MAX {
            let Some(outgoing) = self.next(outflow, &mut batch) else { break };
            let length = self.length(&outgoing);
            if let Some(counted) = &mut outflow.counted {
                counted.note(&outgoing, length, self.limits);
            }
            batch.length += length;
            batch.push(outgoing, to, framing);
        }
        if batch.length > 0 && outflow.counted.as_mut().is_some_and(|counted| counted.asks(outflow.held_back.is_some())) {
            batch.slices.push_back(framing.element(management::REQUEST.to_vec()).into());
        }
        if !batch.copied.is_empty() {
            batch.slices.push_front(std::mem::take(&mut batch.copied).into());
        }
        batch
    }

    /// The next thing to write. The batch accounts for all that leaves the queue, also if it is held back or dropped.
    fn next(&self, outflow: &mut Outflow, batch: &mut Batch) -> Option<Outgoing> {
        loop {
            if let Some(outgoing) = outflow.first.pop_front() {
                return Some(outgoing);
            }
            let outgoing = outflow.taken.pop_front()?;
            batch.bytes += self.length(&outgoing);
            batch.stanzas += 1;
            if !outflow.sifts() {
                return Some(outgoing);
            }
            if let Some(outgoing) = outflow.sift(outgoing) {
                return Some(outgoing);
            }
        }
    }
}

/// Slices that go out in as few writes as possible.
#[derive(Debug, Default)]
pub struct Batch {
    /// The first slice, while the batch is filled.
    copied: Vec<u8>,
    slices: VecDeque<Bytes>,
    /// Bytes of its stanzas.
    length: usize,
    /// What it has taken out of the queue.
    bytes: usize,
    stanzas: usize,
}

impl Batch {
    fn push(&mut self, outgoing: Outgoing, to: &Bytes, framing: Framing) {
        match outgoing {
            Outgoing::Whole(bytes) if framing == Framing::Web => self.slices.push_back(message_head(&bytes, bytes.len()).into()),
            Outgoing::Whole(bytes) | Outgoing::Framed(bytes) => self.slices.push_back(bytes),
            Outgoing::Stanza(stanza) => {
                let head = match framing {
                    Framing::Stream => Bytes::from_static(stanza.name.head()),
                    Framing::Web => message_head(stanza.name.head(), stanza.len_with(to.len())).into(),
                };
                if self.slices.is_empty() && self.length <= COPIED_BYTES_MAX {
                    [&head, to, &stanza.rest].into_iter().for_each(|part| self.copied.extend_from_slice(part));
                } else {
                    self.slices.extend([head, to.clone(), stanza.rest]);
                }
            }
        }
    }

    /// Writes the rest. A cancelled write can be continued.
    pub async fn write<W: AsyncWrite + Unpin>(&mut self, io: &mut W) -> std::io::Result<()> {
        while !self.slices.is_empty() {
            let written = {
                let mut slices = Vec::with_capacity(self.slices.len().min(SLICES_MAX));
                slices.extend(self.slices.iter().take(SLICES_MAX).map(|bytes| IoSlice::new(bytes)));
                io.write_vectored(&slices).await?
            };
            if written == 0 {
                return Err(std::io::ErrorKind::WriteZero.into());
            }
            self.advance(written);
        }
        io.flush().await
    }

    fn advance(&mut self, mut written: usize) {
        while let Some(first) = self.slices.front_mut() {
            if written < first.len() {
                first.advance(written);
                return;
            }
            written -= first.len();
            self.slices.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    const LIMITS: OutboundLimits = OutboundLimits { bytes_max: 200, stanzas_max: 3 };

    #[tokio::test]
    async fn everything_ready_goes_out_with_the_receiver_spliced_in() {
        let (outbound, mut outflow) = Outbound::new(LIMITS, 3);
        let stanza = StanzaWriter::new(StanzaName::Message).attribute("id", "1").finish();
        outbound.push(Outgoing::Stanza(stanza)).unwrap();
        outbound.push(Outgoing::Whole(Bytes::from_static(b"<a/>"))).unwrap();
        outflow.ready().await;
        let mut batch = outbound.batch(&mut outflow, &Bytes::from_static(b"a@b"), Framing::Stream);
        let mut out = Vec::new();
        batch.write(&mut out).await.unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), "<message to='a@b' id='1'/><a/>");
        outbound.written(&batch);
        assert_eq!((outbound.bytes.into_inner(), outbound.stanzas.into_inner()), (0, 0));
    }

    #[tokio::test]
    async fn a_write_that_stops_anywhere_goes_on_there() {
        for at in 1..30 {
            let (outbound, mut outflow) = Outbound::new(LIMITS, 3);
            let stanza = StanzaWriter::new(StanzaName::Iq).attribute("id", "12").finish();
            outbound.push(Outgoing::Whole(Bytes::from_static(b"<a/>"))).unwrap();
            outbound.push(Outgoing::Stanza(stanza)).unwrap();
            outflow.ready().await;
            let mut batch = outbound.batch(&mut outflow, &Bytes::from_static(b"a@b"), Framing::Stream);
            let whole: Vec<u8> = batch.slices.iter().flatten().copied().collect();
            batch.advance(at.min(whole.len()));
            let rest: Vec<u8> = batch.slices.iter().flatten().copied().collect();
            assert_eq!(rest, whole[at.min(whole.len())..]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_queue_is_full_when_nothing_moves_or_when_it_is_far_too_much() {
        let bytes = |n| Outgoing::Whole(Bytes::from(vec![b' '; n]));
        let (outbound, mut outflow) = Outbound::new(LIMITS, 3);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!((outbound.push(bytes(150)), outbound.push(bytes(51))), (Ok(()), Ok(())), "a burst may pass the limit");
        assert!(outbound.is_crowded());
        tokio::time::advance(STALL_MAX + Duration::from_millis(1)).await;
        assert_eq!(outbound.push(bytes(1)), Err(Full), "but must be read");
        outflow.ready().await;
        outbound.written(&outbound.batch(&mut outflow, &Bytes::new(), Framing::Stream));
        assert_eq!(outbound.push(bytes(150)), Ok(()), "a session that reads is let off");
        assert_eq!(outbound.push(bytes(BURST_FACTOR * 200)), Err(Full), "to a point");
        let (outbound, _outflow) = Outbound::new(LIMITS, 3);
        let accepted = (0..100).filter(|_| outbound.push(bytes(1)).is_ok()).count();
        assert_eq!(accepted, LIMITS.stanzas_max * BURST_FACTOR + BURST_FACTOR - 1, "stanzas have their limit, too");
    }
}
