//! The archive of a shard, as the feed of events reads it.

use conclave_archive::{ArchiveReader, Record, RecordQuery};
use conclave_cluster::feed::{self, EventSource, FeedQuery, ShardCursor, ShardPage};
use conclave_cluster::wire::archive::decode;
use conclave_cluster::wire::events::decode_event;
use conclave_muc::archive::ArchivedMessage;
use conclave_muc::events::{EVENTS_ARCHIVE, EventRecord};
use conclave_xmpp::{BareJid, Timestamp};

use super::Archives;
use super::source::Unreadable;

/// The maximum number of concurrent reads of the feed on this node. A reader that catches up never pauses, and must leave
/// cores for the rooms.
pub(super) const READS_MAX: usize = 2;

impl Archives {
    /// Reads a page of the feed; `None` if it needs a part of the archive that is missing or damaged.
    pub async fn read_feed(&self, shard: u16, query: FeedQuery, newest: ShardCursor) -> Option<ShardPage> {
        let read = move |reader| match feed::read(&query, newest, &EventFiles(reader)) {
            // Readers poll during the whole repair of a gap, which is no error to log.
            Err(Unreadable::File(damage)) if damage.is_gap() => Ok(None),
            page => page.map(Some),
        };
        self.read(shard, &self.reading_feed, read).await.ok().flatten()
    }
}

struct EventFiles(ArchiveReader);

impl EventFiles {
    fn events(&self, query: RecordQuery) -> Result<Vec<EventRecord>, Unreadable> {
        let page = self.0.page(&RecordQuery { owner: EVENTS_ARCHIVE, ..query }).map_err(Unreadable::File)?;
        page.records.iter().map(event_of).collect()
    }
}

impl EventSource for EventFiles {
    type Damage = Unreadable;

    fn events_after(&self, position: (u64, u32), max: usize) -> Result<Vec<EventRecord>, Unreadable> {
        self.events(RecordQuery { after: Some(position), max, ..RecordQuery::default() })
    }

    fn last_event(&self, (index, part): (u64, u32), until: Option<Timestamp>) -> Result<Option<EventRecord>, Unreadable> {
        let before = Some((index, part.saturating_add(1)));
        let end_ms = until.map(|until| until.0);
        Ok(self.events(RecordQuery { before, end_ms, backwards: true, max: 1, ..RecordQuery::default() })?.pop())
    }

    fn messages(&self, room: &BareJid, archive: u64, indexes: &[u64]) -> Result<Vec<ArchivedMessage>, Unreadable> {
        let mut messages = Vec::with_capacity(indexes.len());
        let mut rest = indexes;

        // One query is enough, unless messages without an event lie in between.
        while let (Some(first), Some(last)) = (rest.first(), rest.last()) {
            let after = first.checked_sub(1).map(|index| (index, u32::MAX));
            let query =
                RecordQuery { owner: archive, after, before: Some((*last, 1)), max: rest.len(), ..RecordQuery::default() };
            let records = self.0.page(&query).map_err(Unreadable::File)?.records;

            for record in records.iter().filter(|record| !record.body.is_empty() && rest.binary_search(&record.index).is_ok()) {
                messages.push(decode(&record.body, room, archive, record.index).map_err(Unreadable::Record)?);
            }

            let reached = records.last().map_or(*last, |record| record.index);
            rest = &rest[rest.partition_point(|index| *index <= reached)..];
        }
        Ok(messages)
    }
}

fn event_of(record: &Record) -> Result<EventRecord, Unreadable> {
    let event = decode_event(&record.body).map_err(Unreadable::Record)?;
    Ok(EventRecord { number: record.id_hash, index: record.index, part: record.part, time: Timestamp(record.time_ms), event })
}
