//! A queue that stays encoded while its room is idle: a history or a moderation log.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use conclave_xmpp::Timestamp;
use conclave_xmpp::lazy::Lazy;
use rpds::QueueSync;

type Queue<T> = QueueSync<Arc<T>>;

/// What a [`LazyQueue`] needs to know of its items.
pub trait QueueItem {
    /// When the room accepted the item.
    fn time(&self) -> Timestamp;

    /// The bytes that count towards the queue's limit, if it has one.
    fn content_bytes(&self) -> usize {
        0
    }
}

/// A queue, oldest item first. Dereferencing decodes it; its own methods leave it encoded.
#[derive(Clone)]
pub struct LazyQueue<T>(Lazy<Queue<T>, Summary>);

#[derive(Clone)]
struct Summary {
    len: usize,
    oldest_time: Timestamp,
    content_bytes: usize,
}

impl<T: QueueItem> LazyQueue<T> {
    /// Runs `decode` once to check it, and again when the items are needed. It must always give the same result.
    pub fn encoded<E: fmt::Debug>(decode: impl Fn() -> Result<Vec<T>, E> + Send + Sync + 'static) -> Result<Self, E> {
        let items = decode()?;
        let Some(oldest) = items.first() else { return Ok(Self::default()) };

        let decode_again = move || {
            let items = decode().expect("the same bytes were decoded before");
            items.into_iter().map(Arc::new).collect()
        };
        let content_bytes = items.iter().map(T::content_bytes).sum();
        let summary = Summary { len: items.len(), oldest_time: oldest.time(), content_bytes };
        Ok(LazyQueue(Lazy::encoded(summary, decode_again)))
    }

    pub(crate) fn oldest_time(&self) -> Option<Timestamp> {
        match self.0.summary() {
            Some(summary) => Some(summary.oldest_time),
            None => self.peek().map(|oldest| oldest.time()),
        }
    }

    pub(crate) fn content_bytes(&self) -> usize {
        match self.0.summary() {
            Some(summary) => summary.content_bytes,
            None => self.iter().map(|item| item.content_bytes()).sum(),
        }
    }

    /// Whether the queue holds decoded items, and none of them is from after `time`.
    pub fn is_decoded_and_idle_since(&self, time: Timestamp) -> bool {
        self.is_decoded() && !self.is_empty() && self.iter().all(|item| item.time() <= time)
    }
}

impl<T> LazyQueue<T> {
    /// The number of items.
    pub fn len(&self) -> usize {
        self.0.summary().map_or_else(|| Queue::len(self), |summary| summary.len)
    }

    /// Whether there is no item.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the decoded items are in memory.
    pub fn is_decoded(&self) -> bool {
        self.0.is_decoded()
    }

    /// Whether both are unchanged clones of one encoded queue.
    pub fn shares_encoding(&self, other: &Self) -> bool {
        self.0.shares_encoding(&other.0)
    }

    /// The items, for a reader of all rooms, such as a snapshot.
    pub fn to_queue(&self) -> Queue<T> {
        self.0.to_value()
    }
}

impl<T> Deref for LazyQueue<T> {
    type Target = Queue<T>;

    fn deref(&self) -> &Queue<T> {
        &self.0
    }
}

impl<T> DerefMut for LazyQueue<T> {
    fn deref_mut(&mut self) -> &mut Queue<T> {
        &mut self.0
    }
}

impl<T> Default for LazyQueue<T> {
    fn default() -> Self {
        LazyQueue(Queue::default().into())
    }
}

impl<T> FromIterator<Arc<T>> for LazyQueue<T> {
    fn from_iter<I: IntoIterator<Item = Arc<T>>>(items: I) -> Self {
        LazyQueue(Queue::from_iter(items).into())
    }
}

impl<T: fmt::Debug> fmt::Debug for LazyQueue<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.to_queue().iter()).finish()
    }
}
