//! A value that stays encoded until its first use. Most rooms and accounts of a large site are idle, and their decoded lists would
//! take most of a node's memory.

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

/// A value `T`, or its encoded form with a summary `S`. Dereferencing decodes it; its own methods leave it encoded.
#[derive(Clone)]
pub struct Lazy<T, S> {
    /// The default while there is an encoded form.
    decoded: T,
    encoded: Option<Arc<Encoded<T, S>>>,
}

struct Encoded<T, S> {
    summary: S,
    decode: Box<dyn Fn() -> T + Send + Sync>,
    /// All clones get the same value, because a checkpoint finds the changed parts by their addresses.
    decoded: OnceLock<T>,
}

impl<T: Clone + Default, S> Lazy<T, S> {
    /// `decode` must always give the same result.
    pub fn encoded(summary: S, decode: impl Fn() -> T + Send + Sync + 'static) -> Self {
        let encoded = Encoded { summary, decode: Box::new(decode), decoded: OnceLock::new() };
        Lazy { decoded: T::default(), encoded: Some(Arc::new(encoded)) }
    }

    /// `None` unless there is an encoded form.
    pub fn summary(&self) -> Option<&S> {
        Some(&self.encoded.as_ref()?.summary)
    }

    /// Whether the decoded value is in memory.
    pub fn is_decoded(&self) -> bool {
        self.encoded.as_ref().is_none_or(|encoded| encoded.decoded.get().is_some())
    }

    /// Whether both are unchanged clones of one encoded value.
    pub fn shares_encoding(&self, other: &Self) -> bool {
        matches!((&self.encoded, &other.encoded), (Some(own), Some(other)) if Arc::ptr_eq(own, other))
    }

    /// The value, for a reader of all rooms or accounts, such as a snapshot.
    pub fn to_value(&self) -> T {
        match &self.encoded {
            Some(encoded) => encoded.decoded.get().cloned().unwrap_or_else(&encoded.decode),
            None => self.decoded.clone(),
        }
    }
}

impl<T, S> Deref for Lazy<T, S> {
    type Target = T;

    fn deref(&self) -> &T {
        match &self.encoded {
            Some(encoded) => encoded.decoded.get_or_init(&encoded.decode),
            None => &self.decoded,
        }
    }
}

impl<T: Clone, S> DerefMut for Lazy<T, S> {
    fn deref_mut(&mut self) -> &mut T {
        if let Some(encoded) = self.encoded.take() {
            self.decoded = encoded.decoded.get_or_init(&encoded.decode).clone();
        }
        &mut self.decoded
    }
}

impl<T, S> From<T> for Lazy<T, S> {
    fn from(decoded: T) -> Self {
        Lazy { decoded, encoded: None }
    }
}
