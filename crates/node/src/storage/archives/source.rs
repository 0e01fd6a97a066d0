//! The archive of one room or account, as a query reads it.

use std::collections::BTreeMap;

use conclave_accounts::features::wipes::blank_tombstone;
use conclave_archive::{ArchiveReader, Damage, Party, Record, RecordPage, RecordQuery, imported_part};
use conclave_cluster::wire::archive::{
    AccountRecord, CountedMessage, content_of_account, content_of_room, decode, decode_of_account, encode,
};
use conclave_meta::Undecodable;
use conclave_muc::archive::{ArchivedMessage, Extent, MessagePage, MessageSource, Retention, Wanted, feed_only_archive};
use conclave_muc::effect::GroupchatMessage;
use conclave_muc::trimming::PartEnds;
use conclave_xmpp::archive::joined::{older_part, position_in};
use conclave_xmpp::archive::{AccountMessage, ArchiveRecord, PartyName, Sieve};
use conclave_xmpp::stamp::TIES_MAX;
use conclave_xmpp::{BareJid, Fragment, Timestamp};

use super::records::{Wipe, stanza_id, tombstones_of};

/// The maximum number of tombstones to read when searching for the tombstone of a retracted message.
///
/// The search goes by the log index in the stanza id, and normally finds one tombstone. But a room cannot verify stanza ids from
/// before feature level 4. A moderator can therefore retract a made-up id with the same index, which adds another tombstone.
const TOMBSTONES_MAX: usize = 4;

pub(super) struct Source<O> {
    pub reader: ArchiveReader,
    pub owner: O,
    pub archive: u64,
    /// Whether the owner's state records a merge. The reader cannot tell if a damaged segment has the whole older part.
    pub is_merged: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Room<'a> {
    pub jid: &'a BareJid,
    /// What the room's limits have erased.
    pub trimmed: PartEnds,
}

#[derive(Clone, Copy)]
pub(super) struct Account<'a>(pub &'a BareJid);

/// Decodes the records of one kind of archive.
pub(super) trait Decode {
    type Message: ArchiveRecord;
    /// What an unread count needs of a message.
    type Counted: ArchiveRecord;

    /// The XML in the body of a record.
    fn content(body: &[u8]) -> Option<&[u8]>;
    fn read(&self, record: &Record) -> Result<Self::Message, Unreadable>;
    fn read_to_count(&self, record: Record) -> Result<Self::Counted, Unreadable>;

    /// The log index behind which queries begin. Wiped records keep their headers, and a wipe takes a while.
    fn trimmed(&self) -> u64 {
        0
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Unreadable {
    #[error("{0}")]
    File(Damage),
    #[error("{0}")]
    Record(Undecodable),
}

impl Decode for Source<Account<'_>> {
    type Message = AccountMessage;
    type Counted = AccountMessage;

    fn content(body: &[u8]) -> Option<&[u8]> {
        content_of_account(body)
    }

    fn read(&self, record: &Record) -> Result<AccountMessage, Unreadable> {
        let body = if record.body.is_empty() { Ok(self.wiped(record)) } else { decode_of_account(&record.body) };
        let AccountRecord { from, to, stanza, imported_id } = body.map_err(Unreadable::Record)?;
        Ok(AccountMessage {
            account: self.owner.0.clone(),
            archive: self.archive,
            index: record.index,
            time: Timestamp(record.time_ms),
            stanza_id: imported_id.unwrap_or_else(|| stanza_id(record)),
            from,
            to,
            stanza,
        })
    }

    fn read_to_count(&self, record: Record) -> Result<AccountMessage, Unreadable> {
        self.read(&record)
    }
}

impl Source<Account<'_>> {
    /// The tombstone of a wiped message.
    fn wiped(&self, record: &Record) -> AccountRecord {
        if let Some(Wipe::OfAccount { tombstone, .. }) = self.wipe_of(record) {
            return tombstone;
        }

        let account = self.owner.0;
        AccountRecord {
            from: account.clone().into(),
            to: account.clone().into(),
            stanza: blank_tombstone(account),
            imported_id: None,
        }
    }
}

impl Decode for Source<Room<'_>> {
    type Message = ArchivedMessage;
    type Counted = CountedMessage;

    fn content(body: &[u8]) -> Option<&[u8]> {
        content_of_room(body)
    }

    fn read(&self, record: &Record) -> Result<ArchivedMessage, Unreadable> {
        if record.body.is_empty() {
            return Ok(self.wiped(record));
        }
        decode(&record.body, self.owner.jid, self.archive, record.index).map_err(Unreadable::Record)
    }

    fn read_to_count(&self, record: Record) -> Result<CountedMessage, Unreadable> {
        let index = record.index;
        let body = if record.body.is_empty() { encode(&self.wiped(&record)) } else { record.body };
        CountedMessage::decode(body, index).map_err(Unreadable::Record)
    }

    fn trimmed(&self) -> u64 {
        if self.archive == older_part(self.archive) { self.owner.trimmed.older } else { self.owner.trimmed.live }
    }
}

impl Source<Room<'_>> {
    /// The tombstone of a retracted message. If the tombstone is unreadable, returns only the message's index, time and stanza
    /// id.
    fn wiped(&self, record: &Record) -> ArchivedMessage {
        let message = GroupchatMessage {
            room: self.owner.jid.clone(),
            nick: None,
            occupant_id: None,
            id: None,
            stanza_id: stanza_id(record).into(),
            lang: None,
            content: Fragment::default(),
            time: Timestamp(record.time_ms),
            dated: false,
        };
        let empty = ArchivedMessage { archive: self.archive, index: record.index, message: message.into(), sender: None };
        match self.wipe_of(record) {
            Some(Wipe::Message(tombstone)) => empty.replaced_by(&tombstone.message),
            _ => empty,
        }
    }
}

impl<O> Source<O> {
    /// The wipe that has erased `record`; `None` if it is unreadable.
    fn wipe_of(&self, record: &Record) -> Option<Wipe> {
        let (owner, after) = (tombstones_of(record.index), Some((record.index, u32::MAX)));
        let found = self.reader.page(&RecordQuery { owner, after, max: TOMBSTONES_MAX, ..RecordQuery::default() }).ok()?;
        found.records.iter().filter_map(Wipe::of).find(|wipe| wipe.concerns(record))
    }

    fn records(&self, wanted: &Wanted) -> Result<RecordPage, Unreadable> {
        self.reader.page(&self.query(wanted)).map_err(Unreadable::File)
    }

    fn query(&self, wanted: &Wanted) -> RecordQuery {
        RecordQuery {
            owner: self.archive,
            after: wanted.after.map(|index| (index, u32::MAX)),
            before: wanted.before.map(|index| (index, 0)),
            start_ms: wanted.since.map(|since| since.0),
            end_ms: wanted.until.map(|until| until.0),
            party: None,
            backwards: wanted.newest,
            max: wanted.max,
        }
    }
}

impl<O: Copy> MessageSource for Source<O>
where
    Self: Decode,
{
    type Record = <Self as Decode>::Message;
    type Damage = Unreadable;

    fn page(&self, wanted: &Wanted) -> Result<MessagePage<Self::Record>, Unreadable> {
        let page = self.records(wanted)?;
        let messages = page.records.iter().map(|record| self.read(record)).collect::<Result<_, _>>()?;
        Ok(MessagePage { messages, complete: page.complete })
    }

    fn sifted_page(&self, wanted: &Wanted, sieve: &Sieve) -> Result<MessagePage<Self::Record>, Unreadable> {
        let party = sieve.party().map(|name| match name {
            PartyName::Nick(nick) => Party::first_named(nick.as_bytes()),
            PartyName::LocalPart(local) => Party::named(local.as_bytes()),
        });
        let query = RecordQuery { party, ..self.query(wanted) };

        // A wiped record has no body. Its tombstone may match.
        let is_needed = |body: &[u8]| body.is_empty() || sieve.passes(body, Self::content);
        let page = self.reader.sifted_page(&query, is_needed).map_err(Unreadable::File)?;

        let messages = page.records.iter().map(|record| self.read(record)).collect::<Result<_, _>>()?;
        Ok(MessagePage { messages, complete: page.complete })
    }

    fn page_to_count(&self, wanted: &Wanted) -> Result<MessagePage<impl ArchiveRecord + use<O>>, Unreadable> {
        let page = self.records(wanted)?;
        let messages = page.records.into_iter().map(|record| self.read_to_count(record)).collect::<Result<Vec<_>, _>>()?;
        Ok(MessagePage { messages, complete: page.complete })
    }

    fn at(&self, index: u64) -> Result<Option<Self::Record>, Unreadable> {
        let wanted = Wanted { after: index.checked_sub(1), before: index.checked_add(1), max: 1, ..Wanted::default() };
        Ok(self.page(&wanted)?.messages.pop())
    }

    fn indexes_at(&self, time: Timestamp) -> Result<Vec<u64>, Unreadable> {
        self.reader.indexes_at(self.archive, time.0, TIES_MAX).map_err(Unreadable::File)
    }

    fn imported(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, Unreadable> {
        let (parts, mut found) = (ids.iter().copied().map(imported_part).collect(), BTreeMap::new());
        let note = |record: &Record| {
            let message = self.read(record).ok().filter(|message| ids.contains(&message.stanza_id()));
            found.extend(message.map(|message| (message.stanza_id().to_owned(), position_in(record.owner, record.index))));
            found.len() == ids.len()
        };

        let owners = Vec::from_iter([self.archive].into_iter().chain(self.older().map(|older| older.archive)));
        self.reader.find_imported(&owners, &parts, note).map_err(Unreadable::File)?;
        Ok(found)
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Unreadable> {
        let (since, max) = (retention.since.unwrap_or_default(), retention.messages_max.unwrap_or(u64::MAX));
        let extent = self.reader.extent(self.archive, (since.0, crate::ticks::wall_clock().0), max).map_err(Unreadable::File)?;
        let after = extent.after.map(|(index, _)| index);

        let trimmed = self.trimmed();
        if after.unwrap_or(0) >= trimmed {
            return Ok(Extent { after, count: extent.count });
        }
        let count = extent.count.map(|_| self.reader.count_after(self.archive, trimmed)).transpose().map_err(Unreadable::File)?;
        Ok(Extent { after: Some(trimmed), count })
    }

    fn older(&self) -> Option<Self> {
        let archive = older_part(self.archive);
        let exists = self.is_merged || self.reader.count(archive) > 0;
        exists.then(|| Source { reader: self.reader.clone(), archive, ..*self })
    }

    fn has_hidden_start(&self) -> Result<bool, Unreadable> {
        for owner in [feed_only_archive(self.archive), older_part(self.archive)] {
            let query = RecordQuery { owner, before: Some((self.archive + 1, 0)), max: 1, ..RecordQuery::default() };
            if !self.reader.page(&query).map_err(Unreadable::File)?.records.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
