//! How a query reads the messages of an archive.

use std::collections::BTreeMap;
use std::convert::Infallible;

use super::joined::LIVE;
use super::{ArchiveRecord, Sieve};
use crate::Timestamp;
use crate::stamp::TIES_MAX;

/// The retention limits of an archive. Queries do not see messages beyond them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// Hides messages before this time.
    pub since: Option<Timestamp>,
    /// The maximum number of visible messages. The newest ones stay visible.
    pub messages_max: Option<u64>,
}

/// The part of an archive that a [`Retention`] leaves visible.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Extent {
    /// The log index of the newest message that the retention limits hide; `None` if they hide none.
    pub after: Option<u64>,
    /// The number of messages within the retention limits; `None` if a part of the archive is missing.
    pub count: Option<u64>,
}

/// The range of messages to read from a `MessageSource`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Wanted {
    /// Includes only messages after this log index.
    pub after: Option<u64>,
    /// Includes only messages before this log index.
    pub before: Option<u64>,
    /// Excludes messages before this time.
    pub since: Option<Timestamp>,
    /// Excludes messages after this time.
    pub until: Option<Timestamp>,
    /// Whether to return the newest messages in the range instead of the oldest.
    pub newest: bool,
    /// The maximum number of messages to return.
    pub max: usize,
}

/// A page of messages read from a `MessageSource`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MessagePage<R> {
    /// The messages, the oldest first.
    pub messages: Vec<R>,
    /// Whether the page holds all messages in the requested range.
    pub complete: bool,
}

/// Read access to the messages of one archive.
pub trait MessageSource {
    /// The messages of the archive.
    type Record: ArchiveRecord;
    /// The error if the messages cannot be read.
    type Damage;
    /// Reads a page of the messages in the range `wanted`.
    fn page(&self, wanted: &Wanted) -> Result<MessagePage<Self::Record>, Self::Damage>;
    /// The same page for an unread count, which reads hundreds of messages. A source on disk can decode less of each.
    fn page_to_count(&self, wanted: &Wanted) -> Result<MessagePage<impl ArchiveRecord + use<Self>>, Self::Damage> {
        self.page(wanted)
    }

    /// A page that may lack the messages that `sieve` rejects, and that may end early. It has the message at which it has ended.
    /// Messages without the [party](Sieve::party) need not count towards `wanted.max`.
    fn sifted_page(&self, wanted: &Wanted, _sieve: &Sieve) -> Result<MessagePage<Self::Record>, Self::Damage> {
        self.page(&Wanted { max: wanted.max.min(SCANNED_AT_ONCE), ..*wanted })
    }

    /// The message with this log index.
    fn at(&self, index: u64) -> Result<Option<Self::Record>, Self::Damage>;
    /// The log indexes of the first [`TIES_MAX`] messages that have exactly this time, ascending.
    fn indexes_at(&self, time: Timestamp) -> Result<Vec<u64>, Self::Damage>;
    /// The [positions](super::joined) of those messages with these stanza ids that came from another server, in either part.
    fn imported(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, Self::Damage>;

    /// Where the messages visible under `retention` begin, and how many there are.
    fn extent(&self, retention: Retention) -> Result<Extent, Self::Damage>;

    /// The older part of the archive, if it has one. Only [`MessageSource::imported`] reads both parts.
    fn older(&self) -> Option<Self>
    where
        Self: Sized,
    {
        None
    }

    /// Whether the archive began with a record outside this part, and still has it. No later record has then expired.
    fn has_hidden_start(&self) -> Result<bool, Self::Damage> {
        Ok(false)
    }
}

/// A `MessageSource` in memory: the messages of one archive, oldest first.
pub struct InMemory<'a, R>(pub &'a [R]);

impl<R: ArchiveRecord> MessageSource for InMemory<'_, R> {
    type Record = R;
    type Damage = Infallible;

    fn page(&self, wanted: &Wanted) -> Result<MessagePage<R>, Infallible> {
        let mut found: Vec<&R> = self.0.iter().filter(|kept| wanted.takes(*kept)).collect();
        let complete = found.len() <= wanted.max;
        if !complete {
            let left = if wanted.newest { found.len() - wanted.max } else { 0 };
            found = found[left..left + wanted.max].to_vec();
        }
        Ok(MessagePage { messages: found.into_iter().cloned().collect(), complete })
    }

    fn at(&self, index: u64) -> Result<Option<R>, Infallible> {
        Ok(self.0.iter().find(|kept| kept.index() == index).cloned())
    }

    fn indexes_at(&self, time: Timestamp) -> Result<Vec<u64>, Infallible> {
        Ok(self.0.iter().filter(|kept| kept.time() == time).take(TIES_MAX).map(|kept| kept.index()).collect())
    }

    fn imported(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, Infallible> {
        let found = self.0.iter().filter(|kept| ids.contains(&kept.stanza_id()));
        Ok(found.map(|kept| (kept.stanza_id().to_owned(), LIVE + kept.index())).collect())
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Infallible> {
        let young = self.0.iter().filter(|kept| Some(kept.time()) >= retention.since).count() as u64;
        let count = retention.messages_max.map_or(young, |max| young.min(max));
        Ok(Extent { after: self.0.iter().rev().nth(count as usize).map(|kept| kept.index()), count: Some(count) })
    }
}

impl Wanted {
    /// Narrows the range so that the next page continues after `messages`.
    pub(super) fn pass(&mut self, messages: &[impl ArchiveRecord]) {
        if self.newest {
            self.before = messages.first().map(|kept| kept.index()).or(self.before);
        } else {
            self.after = messages.last().map(|kept| kept.index()).or(self.after);
        }
    }

    /// Whether a message's log index and time are within this range.
    pub fn takes(&self, kept: &impl ArchiveRecord) -> bool {
        let time = kept.time();
        self.after.is_none_or(|after| kept.index() > after)
            && self.before.is_none_or(|before| kept.index() < before)
            && self.since.is_none_or(|since| time >= since)
            && self.until.is_none_or(|until| time <= until)
    }
}

/// How many messages `scan` reads at a time. This bounds its memory use.
pub(super) const SCANNED_AT_ONCE: usize = 100;

/// Visits the messages in `wanted`, page by page. Stops after the page that reaches `max` messages. Returns true if it visited
/// the whole range.
pub fn scan<R: ArchiveRecord, E>(
    mut wanted: Wanted,
    max: usize,
    read: impl Fn(&Wanted) -> Result<MessagePage<R>, E>,
    mut visit: impl FnMut(&R),
) -> Result<bool, E> {
    wanted.max = SCANNED_AT_ONCE;
    for _ in 0..max.div_ceil(SCANNED_AT_ONCE) {
        let MessagePage { messages, complete } = read(&wanted)?;
        messages.iter().for_each(&mut visit);
        if complete {
            return Ok(true);
        }
        wanted.pass(&messages);
    }
    Ok(false)
}
