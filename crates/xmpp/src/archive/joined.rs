//! An archive has a live part, and perhaps an *older part* with the messages that a merge has added. A query reads the older part
//! first, although its records have the higher log indexes. So it orders the records by their *positions*.

use std::collections::BTreeMap;

use super::{ArchiveRecord, Extent, MessagePage, MessageSource, Retention, ScannedMessage, Wanted, place_of};
use crate::Timestamp;
use crate::stamp::TIES_MAX;

/// The ids of archives are log indexes, which never get this high.
const OLDER_PART: u64 = 1 << 61;

/// The position of a live record is its log index plus this. That of an older record is its log index.
pub const LIVE: u64 = 1 << 62;

/// The archive id for the records in the older part of `archive`.
pub fn older_part(archive: u64) -> u64 {
    archive | OLDER_PART
}

/// The reverse of [`older_part`]. It leaves the id of a live part as it is.
pub fn live_part(archive: u64) -> u64 {
    archive & !OLDER_PART
}

/// The position of the record at `index` in the part with the id `archive`.
pub fn position_in(archive: u64, index: u64) -> u64 {
    if archive == older_part(archive) { index } else { LIVE + index }
}

/// The position that a stanza id names, if it is not an imported one.
pub fn position_of(id: &str) -> Option<u64> {
    place_of(id).filter(|index| *index < LIVE).map(|index| LIVE + index)
}

/// A position as a cursor for clients and commands. That of a live record is its log index.
pub fn cursor_of(position: u64) -> i64 {
    position.wrapping_sub(LIVE).cast_signed()
}

/// The reverse of [`cursor_of`].
pub fn position_at(cursor: i64) -> u64 {
    LIVE.saturating_add_signed(cursor)
}

/// A record of a [`Joined`] archive. Its [`ArchiveRecord::index`] is its position.
#[derive(Clone, Debug)]
pub struct Placed<R> {
    /// Its position.
    pub position: u64,
    /// The record, as its part has it.
    pub record: R,
}

/// Both parts of an archive, without the messages beyond its retention limits. Its [`Wanted`] ranges are positions.
pub struct Joined<'a, S> {
    older: Option<Part<'a, S>>,
    live: Part<'a, S>,
}

struct Part<'a, S> {
    source: &'a S,
    extent: Extent,
    /// The position of the log index 0.
    start: u64,
}

impl<'a, S: MessageSource> Joined<'a, S> {
    /// `older` is the [older part](MessageSource::older) of `live`. Each part loses its own expired messages, because the times of
    /// the two can overlap. The older part gets what the live part leaves of the limit of messages.
    ///
    /// # Errors
    /// Fails if a part cannot be read.
    pub fn of(live: &'a S, older: Option<&'a S>, retention: Retention) -> Result<Joined<'a, S>, S::Damage> {
        let live = Part { source: live, extent: live.extent(retention)?, start: LIVE };
        let Some(older) = older else { return Ok(Joined { older: None, live }) };

        let messages_max = retention.messages_max.map(|max| max.saturating_sub(live.extent.count.unwrap_or(max)));
        let older = Part { source: older, extent: older.extent(Retention { messages_max, ..retention })?, start: 0 };
        Ok(Joined { older: Some(older), live })
    }

    /// Both parts, with the messages that limits hide.
    pub fn whole(live: &'a S, older: Option<&'a S>) -> Joined<'a, S> {
        let part = |source, start| Part { source, extent: Extent { after: None, count: None }, start };
        Joined { older: older.map(|older| part(older, 0)), live: part(live, LIVE) }
    }

    /// The number of messages; `None` if some are missing.
    pub fn count(&self) -> Option<u64> {
        self.parts().map(|part| part.extent.count).sum()
    }

    /// The log index of the newest message of the live part that the limits hide.
    pub fn last_hidden_live(&self) -> Option<u64> {
        self.live.extent.after
    }

    /// The same for the older part.
    pub fn last_hidden_older(&self) -> Option<u64> {
        self.older.as_ref()?.extent.after
    }

    /// See [`MessageSource::page`].
    pub fn page(&self, wanted: &Wanted) -> Result<MessagePage<Placed<S::Record>>, S::Damage> {
        self.page_by(wanted, S::page)
    }

    /// Reads a page, and each part's share of it by `read`.
    pub fn page_by<R: ArchiveRecord>(
        &self,
        wanted: &Wanted,
        read: impl Fn(&S, &Wanted) -> Result<MessagePage<R>, S::Damage>,
    ) -> Result<MessagePage<Placed<R>>, S::Damage> {
        let mut parts = [self.older.as_ref(), Some(&self.live)];
        if wanted.newest {
            parts.reverse();
        }

        let mut page = MessagePage { messages: Vec::new(), complete: true };
        for part in parts.into_iter().flatten() {
            let Some(share) = part.share_of(wanted) else { continue };
            let MessagePage { messages, complete } =
                read(part.source, &Wanted { max: wanted.max - page.messages.len(), ..share })?;

            let end = if wanted.newest { 0 } else { page.messages.len() };
            page.messages.splice(end..end, messages.into_iter().map(|record| part.placed(record)));
            if !complete {
                page.complete = false;
                break;
            }
        }

        debug_assert!(page.messages.is_sorted_by_key(|placed| placed.position), "a page is out of order");
        Ok(page)
    }

    /// The message at a position.
    pub fn at(&self, position: u64) -> Result<Option<Placed<S::Record>>, S::Damage> {
        let Some(part) = self.part_showing(position) else { return Ok(None) };
        Ok(part.source.at(position - part.start)?.map(|record| part.placed(record)))
    }

    /// The positions of the first [`TIES_MAX`] messages that have exactly this time. Hidden ones count too, so that a stamp stays.
    pub fn positions_at(&self, time: Timestamp) -> Result<Vec<u64>, S::Damage> {
        let mut positions = Vec::new();
        for part in self.parts() {
            positions.extend(part.source.indexes_at(time)?.into_iter().map(|index| part.start + index));
        }
        positions.truncate(TIES_MAX);
        Ok(positions)
    }

    /// The same for the time of `record`. No live message can change the rank of an older one.
    pub(super) fn ties_of(&self, record: &Placed<S::Record>) -> Result<Vec<u64>, S::Damage> {
        match self.older.as_ref().filter(|_| record.position < LIVE) {
            Some(older) => older.source.indexes_at(record.time()),
            None => self.positions_at(record.time()),
        }
    }

    /// The positions of the messages with these ids. An imported id can look as if it named a log index.
    pub fn positions(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, S::Damage> {
        let mut positions = BTreeMap::new();
        for id in ids {
            let named = position_of(id).map(|position| self.at(position)).transpose()?.flatten();
            positions.extend(named.filter(|kept| kept.stanza_id() == *id).map(|kept| ((*id).to_owned(), kept.position)));
        }

        let others: Vec<&str> = ids.iter().copied().filter(|id| !positions.contains_key(*id)).collect();
        if !others.is_empty() {
            let imported = self.live.source.imported(&others)?;
            positions.extend(imported.into_iter().filter(|(_, position)| self.part_showing(*position).is_some()));
        }
        Ok(positions)
    }

    /// Whether no live message after the log index `index` has expired. `archive` is the archive's id.
    ///
    /// Messages expire oldest first, so a live one up to `index` proves it. So does the very first, whose index is `archive`.
    pub(super) fn is_whole_after(&self, index: u64, archive: u64) -> Result<bool, S::Damage> {
        let before = Some(LIVE.saturating_add(index.max(archive)).saturating_add(1));
        let earlier = self.page(&Wanted { after: Some(LIVE), before, newest: true, max: 1, ..Wanted::default() })?;
        Ok(!earlier.messages.is_empty() || (self.live.extent.after.is_none() && self.live.source.has_hidden_start()?))
    }

    pub(super) fn has_older_part(&self) -> bool {
        self.older.is_some()
    }

    /// `None` if the limits hide this position.
    fn part_showing(&self, position: u64) -> Option<&Part<'a, S>> {
        let part = if position >= LIVE { Some(&self.live) } else { self.older.as_ref() };
        part.filter(|part| Some(position - part.start) > part.extent.after)
    }

    fn parts(&self) -> impl Iterator<Item = &Part<'a, S>> {
        self.older.iter().chain([&self.live])
    }
}

impl<S> Part<'_, S> {
    /// `wanted` in this part's log indexes; `None` if it has none of this part.
    fn share_of(&self, wanted: &Wanted) -> Option<Wanted> {
        let end = self.start + LIVE;
        if wanted.after.is_some_and(|after| after >= end) || wanted.before.is_some_and(|before| before <= self.start) {
            return None;
        }

        let after = wanted.after.and_then(|after| after.checked_sub(self.start)).max(self.extent.after);
        let before = wanted.before.filter(|before| *before < end).map(|before| before - self.start);
        Some(Wanted { after, before, ..*wanted })
    }

    fn placed<R: ArchiveRecord>(&self, record: R) -> Placed<R> {
        Placed { position: self.start + record.index(), record }
    }
}

impl<R: ArchiveRecord> ArchiveRecord for Placed<R> {
    fn index(&self) -> u64 {
        self.position
    }

    fn time(&self) -> Timestamp {
        self.record.time()
    }

    fn stanza_id(&self) -> &str {
        self.record.stanza_id()
    }

    fn bytes(&self) -> usize {
        self.record.bytes()
    }

    fn account(&self) -> Option<&str> {
        self.record.account()
    }

    fn scanned(&self) -> ScannedMessage<'_> {
        self.record.scanned()
    }
}
