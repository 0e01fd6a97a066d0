//! A queue that stays encoded from the start of a node until its first use. Most rooms of a large site are idle, and their decoded
//! histories and moderation logs would take most of the node's memory.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use conclave_xmpp::Timestamp;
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
pub struct LazyQueue<T> {
    /// Empty while there is an encoded form.
    decoded: Queue<T>,
    encoded: Option<Arc<Encoded<T>>>,
}

struct Encoded<T> {
    len: usize,
    oldest_time: Timestamp,
    content_bytes: usize,
    decode: Box<dyn Fn() -> Queue<T> + Send + Sync>,
    /// All clones get the same items, because a checkpoint finds the changed ones by their addresses.
    decoded: OnceLock<Queue<T>>,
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
        let encoded = Encoded {
            len: items.len(),
            oldest_time: oldest.time(),
            content_bytes: items.iter().map(T::content_bytes).sum(),
            decode: Box::new(decode_again),
            decoded: OnceLock::new(),
        };
        Ok(LazyQueue { decoded: Queue::default(), encoded: Some(Arc::new(encoded)) })
    }

    pub(crate) fn oldest_time(&self) -> Option<Timestamp> {
        match &self.encoded {
            Some(encoded) => Some(encoded.oldest_time),
            None => self.decoded.peek().map(|oldest| oldest.time()),
        }
    }

    pub(crate) fn content_bytes(&self) -> usize {
        match &self.encoded {
            Some(encoded) => encoded.content_bytes,
            None => self.decoded.iter().map(|item| item.content_bytes()).sum(),
        }
    }
}

impl<T> LazyQueue<T> {
    /// The number of items.
    pub fn len(&self) -> usize {
        self.encoded.as_ref().map_or(self.decoded.len(), |encoded| encoded.len)
    }

    /// Whether there is no item.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the decoded items are in memory.
    pub fn is_decoded(&self) -> bool {
        self.encoded.as_ref().is_none_or(|encoded| encoded.decoded.get().is_some())
    }

    /// Whether both are unchanged clones of one encoded queue.
    pub fn shares_encoding(&self, other: &Self) -> bool {
        matches!((&self.encoded, &other.encoded), (Some(own), Some(other)) if Arc::ptr_eq(own, other))
    }

    /// The items, for a reader of all rooms, such as a snapshot.
    pub fn to_queue(&self) -> Queue<T> {
        match &self.encoded {
            Some(encoded) => encoded.decoded.get().cloned().unwrap_or_else(&encoded.decode),
            None => self.decoded.clone(),
        }
    }
}

impl<T> Deref for LazyQueue<T> {
    type Target = Queue<T>;

    fn deref(&self) -> &Queue<T> {
        match &self.encoded {
            Some(encoded) => encoded.decoded.get_or_init(&encoded.decode),
            None => &self.decoded,
        }
    }
}

impl<T> DerefMut for LazyQueue<T> {
    fn deref_mut(&mut self) -> &mut Queue<T> {
        if let Some(encoded) = self.encoded.take() {
            self.decoded = encoded.decoded.get_or_init(&encoded.decode).clone();
        }
        &mut self.decoded
    }
}

impl<T> Default for LazyQueue<T> {
    fn default() -> Self {
        LazyQueue { decoded: Queue::default(), encoded: None }
    }
}

impl<T> FromIterator<Arc<T>> for LazyQueue<T> {
    fn from_iter<I: IntoIterator<Item = Arc<T>>>(items: I) -> Self {
        LazyQueue { decoded: items.into_iter().collect(), encoded: None }
    }
}

impl<T: fmt::Debug> fmt::Debug for LazyQueue<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.to_queue().iter()).finish()
    }
}
