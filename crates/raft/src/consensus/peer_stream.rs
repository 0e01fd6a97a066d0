//! One long-lived stream to each peer, for pulses and small appends. A message on it is much cheaper than a separate gRPC call.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use prost::Message as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

use crate::NodeId;
use crate::node::held;
use crate::tasks;
use crate::transport::Transport;
use crate::wire::{self, to_follower::Word, to_leader::Answer};

/// The maximum bytes of unanswered appends on one stream. Further appends go as separate gRPC calls. This bounds the delay of
/// pulses on the stream, and keeps a stalled group from blocking the appends of other groups.
const APPEND_BYTES_MAX: usize = 64 * 1024;

/// Each append counts this many extra bytes towards `APPEND_BYTES_MAX`, so that the limit also bounds the number of appends.
const APPEND_BYTES_MIN: usize = 128;

/// The maximum number of unanswered pulses on one stream. Further pulses would not help a peer that is so far behind.
const PULSES_MAX: usize = 8;

/// The maximum number of unanswered messages on one stream.
pub(super) const WORDS_MAX: usize = APPEND_BYTES_MAX / APPEND_BYTES_MIN + PULSES_MAX;

/// This node's streams, one to each peer.
pub(crate) struct Streams {
    transport: Arc<Transport>,
    open: Mutex<BTreeMap<NodeId, Arc<Stream>>>,
}

struct Stream {
    /// The outgoing messages. The semaphores `append_bytes` and `pulses` bound this queue.
    words: mpsc::UnboundedSender<wire::ToFollower>,
    append_bytes: Arc<Semaphore>,
    pulses: Arc<Semaphore>,
    is_accepted: AtomicBool,
    /// The sent messages that await a reply; `None` once the stream has ended.
    unanswered: Mutex<Option<Unanswered>>,
}

#[derive(Default)]
struct Unanswered {
    last: u64,
    by_number: BTreeMap<u64, (oneshot::Sender<Answer>, OwnedSemaphorePermit)>,
}

impl Streams {
    pub fn new(transport: Arc<Transport>) -> Arc<Streams> {
        Arc::new(Streams { transport, open: Mutex::default() })
    }

    /// Sends a pulse, opening the stream if needed. Returns a receiver for the reply, or `None` if too many pulses are
    /// unanswered. The receiver fails if the stream ends.
    pub fn pulse(self: &Arc<Self>, to: NodeId, pulse: wire::Pulse) -> Option<oneshot::Receiver<Answer>> {
        let stream = held(&self.open).entry(to).or_insert_with(|| self.begin(to)).clone();
        Some(stream.say(Word::Pulse(pulse), stream.pulses.clone().try_acquire_owned().ok()?))
    }

    /// Sends an append. If the stream is full or not open, returns the append in `Err`, and the caller makes a separate call.
    pub fn append(&self, to: NodeId, append: wire::AppendRequest) -> Result<oneshot::Receiver<Answer>, wire::AppendRequest> {
        let stream = held(&self.open).get(&to).filter(|stream| stream.is_accepted.load(Ordering::Relaxed)).cloned();
        let weight = u32::try_from(append.encoded_len() + APPEND_BYTES_MIN).unwrap_or(u32::MAX);
        match stream.and_then(|stream| Some((stream.append_bytes.clone().try_acquire_many_owned(weight).ok()?, stream))) {
            Some((permit, stream)) => Ok(stream.say(Word::Append(append), permit)),
            None => Err(append),
        }
    }

    fn begin(self: &Arc<Self>, to: NodeId) -> Arc<Stream> {
        let (words, receiver) = mpsc::unbounded_channel();
        let stream = Arc::new(Stream {
            words,
            append_bytes: Arc::new(Semaphore::new(APPEND_BYTES_MAX)),
            pulses: Arc::new(Semaphore::new(PULSES_MAX)),
            is_accepted: AtomicBool::new(false),
            unanswered: Mutex::new(Some(Unanswered::default())),
        });
        let (streams, begun) = (self.clone(), stream.clone());
        tasks::spawn(async move {
            // However the stream ends, the next pulse opens another.
            let _ = begun.listen(&streams.transport, to, receiver).await;
            begun.is_accepted.store(false, Ordering::Relaxed);
            held(&begun.unanswered).take();
            held(&streams.open).remove(&to);
        });
        stream
    }
}

impl Stream {
    fn say(&self, word: Word, permit: OwnedSemaphorePermit) -> oneshot::Receiver<Answer> {
        let (answer, receiver) = oneshot::channel();
        if let Some(unanswered) = held(&self.unanswered).as_mut() {
            unanswered.last += 1;
            if self.words.send(wire::ToFollower { number: unanswered.last, word: Some(word) }).is_ok() {
                unanswered.by_number.insert(unanswered.last, (answer, permit));
            }
        }
        receiver
    }

    /// Opens the stream to a peer. Until the stream ends, passes each reply to the caller that waits for it.
    async fn listen(
        &self,
        transport: &Transport,
        to: NodeId,
        words: mpsc::UnboundedReceiver<wire::ToFollower>,
    ) -> Result<(), Status> {
        let Some(mut client) = transport.client(to) else { return Ok(()) };
        let mut answers = client.lead(UnboundedReceiverStream::new(words)).await?.into_inner();
        self.is_accepted.store(true, Ordering::Relaxed);
        while let Some(wire::ToLeader { number, answer }) = answers.message().await? {
            let asked = held(&self.unanswered).as_mut().and_then(|unanswered| unanswered.by_number.remove(&number));
            if let Some(((asker, _), answer)) = asked.zip(answer) {
                // The caller may have stopped waiting.
                let _ = asker.send(answer);
            }
        }
        Ok(())
    }
}
