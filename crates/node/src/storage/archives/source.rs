//! The archive of one room, as `conclave_muc` reads it.

use std::fmt;

use conclave_archive::{Damage, Query, Reader, Record};
use conclave_cluster::wire::Undecodable;
use conclave_cluster::wire::archive::decode;
use conclave_muc::archive::{Extent, Kept, Page, Retention, Source, Wanted};
use conclave_muc::effect::Message;
use conclave_xmpp::{BareJid, Fragment, Timestamp};

use super::records::{Wipe, stanza_id, tombstones_of};

/// Tombstones for one place that are read, at most. The first one is right, unless a moderator has named a wrong id of an old form.
const TOMBSTONES_MAX: usize = 4;

/// The messages of one room.
pub(super) struct Room<'a> {
    pub reader: Reader,
    pub room: &'a BareJid,
    pub archive: u64,
}

/// Why a message cannot be read.
#[derive(Debug)]
pub(super) enum Unreadable {
    File(Damage),
    Record(Undecodable),
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unreadable::File(damage) => damage.fmt(f),
            Unreadable::Record(cause) => cause.fmt(f),
        }
    }
}

impl Room<'_> {
    fn read(&self, record: &Record) -> Result<Kept, Unreadable> {
        if record.body.is_empty() {
            return Ok(self.wiped(record));
        }
        decode(&record.body, self.room, self.archive, record.index).map_err(Unreadable::Record)
    }

    /// The tombstone of a message that was retracted. If that cannot be read, the place, the time and the id are left.
    fn wiped(&self, record: &Record) -> Kept {
        let message = Message {
            room: self.room.clone(),
            nick: None,
            occupant_id: None,
            id: None,
            stanza_id: stanza_id(record).into(),
            lang: None,
            content: Fragment::default(),
            time: Timestamp(record.time_ms),
            dated: false,
        };
        let empty = Kept { archive: self.archive, index: record.index, message: message.into(), sender: None };
        let (owner, after) = (tombstones_of(record.index), Some((record.index, u32::MAX)));
        let found = self.reader.page(&Query { owner, after, max: TOMBSTONES_MAX, ..Query::default() }).unwrap_or_default();
        match found.records.iter().filter_map(Wipe::of).find(|wipe| wipe.concerns(record)) {
            Some(Wipe::Message(tombstone)) => empty.replaced_by(&tombstone.message),
            _ => empty,
        }
    }
}

impl Source for Room<'_> {
    type Damage = Unreadable;

    fn page(&self, wanted: &Wanted) -> Result<Page, Unreadable> {
        let query = Query {
            owner: self.archive,
            after: wanted.after.map(|index| (index, u32::MAX)),
            before: wanted.before.map(|index| (index, 0)),
            start_ms: wanted.since.map(|since| since.0),
            end_ms: wanted.until.map(|until| until.0),
            backwards: wanted.newest,
            max: wanted.max,
        };
        let page = self.reader.page(&query).map_err(Unreadable::File)?;
        let messages = page.records.iter().map(|record| self.read(record)).collect::<Result<_, _>>()?;
        Ok(Page { messages, complete: page.complete })
    }

    fn at(&self, index: u64) -> Result<Option<Kept>, Unreadable> {
        let record = self.reader.get(self.archive, index, 0).map_err(Unreadable::File)?;
        record.map(|record| self.read(&record)).transpose()
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Unreadable> {
        let (since, max) = (retention.since.unwrap_or_default(), retention.messages_max.unwrap_or(u64::MAX));
        let extent = self.reader.extent(self.archive, (since.0, crate::ticks::wall_clock().0), max).map_err(Unreadable::File)?;
        Ok(Extent { after: extent.after.map(|(index, _)| index), count: extent.count })
    }
}
