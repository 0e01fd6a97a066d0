//! How the room reads the messages of its archive.

use std::convert::Infallible;

use conclave_xmpp::Timestamp;

use super::Kept;

/// The limits within which an archive shows messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// None from before this time.
    pub since: Option<Timestamp>,
    /// Only the newest so many.
    pub messages_max: Option<u64>,
}

/// The messages within a [`Retention`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Extent {
    /// The place of the last message that is hidden.
    pub after: Option<u64>,
    /// How many follow it; `None` if the source lacks a part of the archive.
    pub count: Option<u64>,
}

/// Messages that a source is asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Wanted {
    /// Only those behind this place in the log.
    pub after: Option<u64>,
    /// Only those in front of this place in the log.
    pub before: Option<u64>,
    /// None from before this time.
    pub since: Option<Timestamp>,
    /// None from after this time.
    pub until: Option<Timestamp>,
    /// Whether the newest of them are wanted, not the oldest.
    pub newest: bool,
    /// How many, at most.
    pub max: usize,
}

/// The answer of a source.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Page {
    /// The messages, the oldest first.
    pub messages: Vec<Kept>,
    /// Whether these are all that there are.
    pub complete: bool,
}

/// Where the messages of an archive lie.
pub trait Source {
    /// What it says if it cannot read them.
    type Damage;
    /// Some of the messages.
    fn page(&self, wanted: &Wanted) -> Result<Page, Self::Damage>;
    /// The message at this place in the log.
    fn at(&self, index: u64) -> Result<Option<Kept>, Self::Damage>;
    /// Where the messages begin that are within these limits, and how many they are.
    fn extent(&self, retention: Retention) -> Result<Extent, Self::Damage>;
}

/// Messages of one archive that are in memory, in their order.
pub struct InMemory<'a>(pub &'a [Kept]);

impl Source for InMemory<'_> {
    type Damage = Infallible;

    fn page(&self, wanted: &Wanted) -> Result<Page, Infallible> {
        let mut found: Vec<&Kept> = self.0.iter().filter(|kept| wanted.takes(kept)).collect();
        let complete = found.len() <= wanted.max;
        if !complete {
            let left = if wanted.newest { found.len() - wanted.max } else { 0 };
            found = found[left..left + wanted.max].to_vec();
        }
        Ok(Page { messages: found.into_iter().cloned().collect(), complete })
    }

    fn at(&self, index: u64) -> Result<Option<Kept>, Infallible> {
        Ok(self.0.iter().find(|kept| kept.index == index).cloned())
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Infallible> {
        let young = self.0.iter().filter(|kept| Some(kept.message.time) >= retention.since).count() as u64;
        let count = retention.messages_max.map_or(young, |max| young.min(max));
        Ok(Extent { after: self.0.iter().rev().nth(count as usize).map(|kept| kept.index), count: Some(count) })
    }
}

impl Wanted {
    /// Narrows the bounds to the page that follows these messages.
    pub(super) fn pass(&mut self, messages: &[Kept]) {
        if self.newest {
            self.before = messages.first().map(|kept| kept.index).or(self.before);
        } else {
            self.after = messages.last().map(|kept| kept.index).or(self.after);
        }
    }

    /// Whether a message is within the bounds.
    pub fn takes(&self, kept: &Kept) -> bool {
        let time = kept.message.time;
        self.after.is_none_or(|after| kept.index > after)
            && self.before.is_none_or(|before| kept.index < before)
            && self.since.is_none_or(|since| time >= since)
            && self.until.is_none_or(|until| time <= until)
    }
}

/// Messages that a scan reads at once. It holds no more of them in memory.
pub(super) const SCANNED_AT_ONCE: usize = 100;

/// Visits the wanted messages page by page, up to about `max` of them. Returns whether those were all.
pub(super) fn scan<E>(
    mut wanted: Wanted,
    max: usize,
    read: impl Fn(&Wanted) -> Result<Page, E>,
    mut visit: impl FnMut(&Kept),
) -> Result<bool, E> {
    wanted.max = SCANNED_AT_ONCE;
    for _ in 0..max.div_ceil(SCANNED_AT_ONCE) {
        let Page { messages, complete } = read(&wanted)?;
        messages.iter().for_each(&mut visit);
        if complete {
            return Ok(true);
        }
        wanted.pass(&messages);
    }
    Ok(false)
}

/// A source without the messages that are hidden.
pub(super) struct Retained<'a, S> {
    pub all: &'a S,
    pub extent: Extent,
}

impl<S: Source> Retained<'_, S> {
    pub fn page(&self, wanted: &Wanted) -> Result<Page, S::Damage> {
        self.all.page(&Wanted { after: wanted.after.max(self.extent.after), ..*wanted })
    }

    pub fn at(&self, index: u64) -> Result<Option<Kept>, S::Damage> {
        if Some(index) > self.extent.after { self.all.at(index) } else { Ok(None) }
    }
}
