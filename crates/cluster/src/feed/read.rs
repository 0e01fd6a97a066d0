//! Makes a page from a replica's archive. The numbers of the events reveal a gap, and a history that has gone back.

use std::collections::BTreeMap;

use conclave_muc::archive::room_archive;
use conclave_muc::events::{Event, EventData, EventRecord, SentMessage};
use conclave_xmpp::{BareJid, Timestamp};

use super::{EventSource, FeedContent, FeedItem, FeedQuery, FeedStart, PAGE_BYTES_MAX, PAGE_EVENTS_MAX, ShardCursor, ShardPage};
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::wire::events::encode_event;

/// The page for `query`, if it needs no archive. `newest` is the place after the shard's newest event.
pub(crate) fn without_archive(query: &FeedQuery, newest: ShardCursor) -> Option<ShardPage> {
    let next = match query.start {
        FeedStart::Now | FeedStart::Applied => newest,
        FeedStart::Oldest if newest.number == 0 => newest,
        FeedStart::After(cursor) if cursor.number == newest.number && cursor.time == newest.time => cursor,
        FeedStart::Oldest | FeedStart::After(_) => return None,
    };
    Some(ShardPage { items: Vec::new(), next })
}

/// Reads the page for `query`. `newest` is the place after the shard's newest event, taken after a barrier; `source` must have got
/// the records up to there. An error means that the shard is unavailable.
pub fn read<S: EventSource>(query: &FeedQuery, newest: ShardCursor, source: &S) -> Result<ShardPage, S::Damage> {
    if let Some(page) = without_archive(query, newest) {
        return Ok(page);
    }

    let given = if let FeedStart::After(cursor) = query.start { Some(cursor) } else { None };
    let events_max = query.events_max.clamp(1, PAGE_EVENTS_MAX) as usize;
    let mut records = source.events_after(given.unwrap_or_default().position(), events_max)?;
    records.retain(|record| record.number <= newest.number);

    let start = match given {
        Some(cursor) if !is_in_history(cursor, records.first(), newest, source)? => return reset(cursor.time, newest, source),
        Some(cursor) => cursor,
        None => records.first().map_or(without_record(newest), before),
    };

    let end = (records.len() < events_max).then_some(newest);
    let mut items = with_gaps(start, records, end);
    items.truncate(events_max);
    items.truncate(count_within(&items, query.bytes_max.min(PAGE_BYTES_MAX) as usize));
    add_messages(&mut items, source)?;

    let next = items.last().map_or(start, |item| item.cursor);
    Ok(ShardPage { items, next })
}

/// Whether a cursor that is not the newest place fits between the records around it. After a restore or an accepted loss, other
/// events may have its number or its position.
fn is_in_history<S: EventSource>(
    cursor: ShardCursor,
    following: Option<&EventRecord>,
    newest: ShardCursor,
    source: &S,
) -> Result<bool, S::Damage> {
    if newest.number <= cursor.number || following.is_some_and(|record| record.number <= cursor.number) {
        return Ok(false);
    }

    Ok(match source.last_event(cursor.position(), None)? {
        // Expiry and eviction take the oldest records first.
        None => true,
        Some(record) if cursor.is_stored => ShardCursor::after(&record) == cursor,
        Some(record) => record.number <= cursor.number && record.time <= cursor.time,
    })
}

/// The notice of a reset. The feed goes on after `time`, because the reader has had the events that both histories share.
fn reset<S: EventSource>(time: Timestamp, newest: ShardCursor, source: &S) -> Result<ShardPage, S::Damage> {
    let next = if newest.time <= time {
        without_record(newest)
    } else {
        source.last_event(newest.position(), Some(time))?.as_ref().map(ShardCursor::after).unwrap_or_default()
    };
    Ok(ShardPage { items: vec![FeedItem { cursor: next, content: FeedContent::Reset }], next })
}

/// Puts a notice wherever the numbers skip. `end` is the newest place, if no further record follows.
fn with_gaps(start: ShardCursor, records: Vec<EventRecord>, end: Option<ShardCursor>) -> Vec<FeedItem> {
    let mut items = Vec::with_capacity(records.len());
    let mut number = start.number;

    for record in records {
        items.extend(lost(number, before(&record)));
        number = record.number;
        items.push(FeedItem { cursor: ShardCursor::after(&record), content: FeedContent::Event(record.event) });
    }

    items.extend(end.and_then(|end| lost(number, without_record(end))));
    items
}

/// The notice for the events after `number` and up to `cursor`, if there are any.
fn lost(number: u64, cursor: ShardCursor) -> Option<FeedItem> {
    let is_gap = number < cursor.number && !planted::is(Bug::GapUnreported);
    is_gap.then(|| FeedItem { cursor, content: FeedContent::Lost { first: number + 1, last: cursor.number } })
}

fn before(record: &EventRecord) -> ShardCursor {
    let (index, part) = match record.part.checked_sub(1) {
        Some(part) => (record.index, part),
        None => (record.index.saturating_sub(1), u32::MAX),
    };
    ShardCursor { number: record.number.saturating_sub(1), index, part, time: record.time, is_stored: false }
}

fn without_record(cursor: ShardCursor) -> ShardCursor {
    ShardCursor { is_stored: false, ..cursor }
}

/// How many of the first items fit into `bytes_max`; at least one.
fn count_within(items: &[FeedItem], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let fits = |item: &&FeedItem| {
        bytes += item.bytes();
        bytes <= bytes_max
    };
    items.iter().take_while(fits).count().max(1)
}

/// Reads the messages of each room together. One search for each message would take most of a page's time.
fn add_messages<S: EventSource>(items: &mut [FeedItem], source: &S) -> Result<(), S::Damage> {
    let mut by_archive: BTreeMap<(&BareJid, u64), BTreeMap<u64, &mut SentMessage>> = BTreeMap::new();
    for item in items {
        let index = item.cursor.index;
        if let Some((room, sent)) = item.sent_mut()
            && let Some(archive) = sent.archive
        {
            by_archive.entry((room, archive)).or_default().insert(index, sent);
        }
    }

    for ((room, archive), mut events) in by_archive {
        let indexes: Vec<u64> = events.keys().copied().collect();
        for message in source.messages(room, archive, &indexes)? {
            if let Some(sent) = events.remove(&message.index) {
                sent.message = Some(Box::new(message));
            }
        }
    }
    Ok(())
}

impl ShardPage {
    /// Removes the messages of archives that have ended. The files wipe those only after a while.
    pub(crate) fn erase_ended(&mut self, shard: &Shard) {
        for (room, sent) in self.items.iter_mut().filter_map(FeedItem::sent_mut) {
            if shard.archive_of(room) != sent.archive.map(room_archive) {
                sent.message = None;
            }
        }
    }
}

impl FeedItem {
    /// The room and the data of a `message.sent`.
    pub fn sent(&self) -> Option<(&BareJid, &SentMessage)> {
        match &self.content {
            FeedContent::Event(Event::Room(room, EventData::MessageSent(sent))) => Some((room, sent)),
            _ => None,
        }
    }

    pub(crate) fn sent_mut(&mut self) -> Option<(&BareJid, &mut SentMessage)> {
        match &mut self.content {
            FeedContent::Event(Event::Room(room, EventData::MessageSent(sent))) => Some((&*room, sent)),
            _ => None,
        }
    }

    fn bytes(&self) -> usize {
        let FeedContent::Event(event) = &self.content else { return 0 };
        encode_event(event).len() + self.sent().map_or(0, |(_, sent)| sent.content_bytes as usize)
    }
}
