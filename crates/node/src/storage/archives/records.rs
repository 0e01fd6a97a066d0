//! Converts archive changes to records. `proto/archive.proto` describes the record header of each kind.

use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

use conclave_archive::{Archive, NOBODY, Record, imported_part};
use conclave_cluster::wire::archive::{
    AccountRecord, decode, decode_of_account, decode_trimmed, encode, encode_imported_of_account, encode_of_account,
    encode_trimmed, party_names,
};
use conclave_cluster::wire::events::encode_event;
use conclave_muc::archive::{Archived, ArchivedMessage, Tombstone, live_part, room_archive, whole_archive};
use conclave_muc::events::EVENTS_ARCHIVE;
use conclave_xmpp::BareJid;
use conclave_xmpp::archive::ArchiveRecord;

/// The lowest `owner` value that marks a record as a `Wipe`, an instruction to erase other records. In a message record, `owner`
/// is an archive id, which is always lower.
pub(super) const WIPES: u64 = 1 << 63;

const _: () = assert!(EVENTS_ARCHIVE < WIPES, "repeating the wipes must not read the events");

/// Returns the `Record::owner` for the tombstone of a retracted message. `index` is the message's log index. Each message gets a
/// different value, so a lookup by owner finds its tombstone.
pub(super) fn tombstones_of(index: u64) -> u64 {
    WIPES | index
}

/// The `Record::kind` of a tombstone in the archive of an account.
const OF_ACCOUNT: u8 = 1;

/// The `Record::owner` value of the records that mark the end of a room.
const ENDINGS: u64 = u64::MAX;

/// The `Record::owner` value of the records that wipe the oldest messages of a room.
const TRIMS: u64 = ENDINGS - 1;

/// The `Record::owner` values of all tombstones.
pub(super) const TOMBSTONES: RangeInclusive<u64> = WIPES..=TRIMS - 1;

/// Converts changes, given in log order, to records. `Record::part` numbers the records of one log entry from 0. If the entry has
/// a message, that comes first. For an imported message, the numbers begin at the hash of its stanza id.
pub(crate) fn records_of(archived: &[Archived]) -> Vec<Record> {
    let entries = archived.chunk_by(|one, next| one.index() == next.index());
    let first_part = |entry: &[Archived]| match entry {
        [Archived::Imported(kept), ..] => imported_part(kept.stanza_id()),
        [Archived::ImportedOfAccount(message), ..] => imported_part(message.stanza_id()),
        _ => 0,
    };
    entries
        .flat_map(|entry| entry.iter().zip(first_part(entry)..))
        .map(|(change, part)| Record { part, ..record_of(change) })
        .collect()
}

fn record_of(change: &Archived) -> Record {
    let wipe = Record { index: change.index(), id_hash: change.archive(), ..Record::default() };
    match change {
        Archived::Kept(kept) => message_record(kept.archive, kept, encode(kept)),
        Archived::Imported(kept) => Record { kind: 0, id_hash: 0, ..message_record(kept.archive, kept, encode(kept)) },
        Archived::OfAccount(message) => message_record(message.archive, &**message, encode_of_account(message)),
        Archived::ImportedOfAccount(message) => {
            Record { kind: 0, id_hash: 0, ..message_record(message.archive, &**message, encode_imported_of_account(message)) }
        }
        Archived::Retracted(Tombstone { archive, of, message, .. }) => {
            let body = encode(&ArchivedMessage { archive: *archive, index: *of, message: message.clone(), sender: None });
            Record { time_ms: message.time.0, owner: tombstones_of(*of), body, ..wipe }
        }
        Archived::WipedOfAccount { time, tombstone, .. } => {
            let body = encode_imported_of_account(tombstone);
            Record { time_ms: time.0, owner: tombstones_of(tombstone.index), kind: OF_ACCOUNT, body, ..wipe }
        }
        Archived::Event(record) => Record {
            index: record.index,
            time_ms: record.time.0,
            owner: EVENTS_ARCHIVE,
            id_hash: record.number,
            body: encode_event(&record.event),
            ..Record::default()
        },
        Archived::Trimmed { time, messages, .. } => {
            Record { time_ms: time.0, owner: TRIMS, body: encode_trimmed(messages), ..wipe }
        }
        Archived::Ended { time, .. } => Record { time_ms: time.0, owner: ENDINGS, ..wipe },
    }
}

fn message_record(owner: u64, message: &impl ArchiveRecord, body: Vec<u8>) -> Record {
    let end = message.stanza_id().get(16..).unwrap_or_default();
    let (kind, id_hash) = (end.len() as u8, u64::from_str_radix(end, 16).unwrap_or(0));
    Record { index: message.index(), part: 0, time_ms: message.time().0, owner, kind, id_hash, body }
}

pub(crate) fn is_message(record: &Record) -> bool {
    has_messages(record.owner)
}

fn has_messages(owner: u64) -> bool {
    owner != NOBODY && owner < EVENTS_ARCHIVE
}

/// Opens the archive of a shard, with an index of the parties of its messages.
pub(crate) fn open_archive(dir: &Path) -> io::Result<Archive> {
    Archive::open_with_parties(dir, |owner, body| if has_messages(owner) { party_names(body) } else { None })
}

/// Rebuilds a message's stanza id from its record header, which remains when the body is erased.
pub(super) fn stanza_id(record: &Record) -> String {
    match usize::from(record.kind) {
        0 => format!("{:016x}", record.index),
        digits => format!("{:016x}{:0digits$x}", record.index, record.id_hash),
    }
}

/// An instruction to erase the bodies of other records. It is stored as a record itself.
pub(crate) enum Wipe {
    /// A message was retracted. The value has that message's archive and log index, and the tombstone that replaces its content.
    Message(ArchivedMessage),
    /// The message at the log index `of` was wiped from the archive of an account.
    OfAccount { archive: u64, of: u64, tombstone: AccountRecord },
    /// Wipes the messages of the archive with the id `archive`, because its room has ended at log index `index`.
    Room { archive: u64, index: u64 },
    /// A room's limits wipe its oldest messages.
    Oldest(Trim),
}

pub(crate) struct Trim {
    pub archive: u64,
    /// The log index of the wipe itself.
    pub index: u64,
    /// The log indexes of the messages that no earlier `Trim` covers.
    pub messages: RangeInclusive<u64>,
}

impl Trim {
    /// Whether a tombstone of this archive, with this owner and log index, ends with its message.
    pub(super) fn ends_tombstone(&self, owner: u64, index: u64) -> bool {
        owner <= tombstones_of(*self.messages.end()) && index < self.index
    }
}

impl Wipe {
    /// Decodes the `Wipe` in a record. Returns `None` if the record is a message or an erased retraction. A retraction is erased
    /// when its room ends.
    pub fn of(record: &Record) -> Option<Wipe> {
        match record.owner {
            ENDINGS => Some(Wipe::Room { archive: record.id_hash, index: record.index }),
            TRIMS => {
                let messages = decode_trimmed(&record.body).ok()?;
                Some(Wipe::Oldest(Trim { archive: record.id_hash, index: record.index, messages }))
            }
            WIPES.. if record.kind == OF_ACCOUNT => {
                let tombstone = decode_of_account(&record.body).ok()?;
                Some(Wipe::OfAccount { archive: record.id_hash, of: record.owner - WIPES, tombstone })
            }
            // Decode with an empty room JID: the record does not store the JID, and a wipe does not need it.
            WIPES.. => {
                decode(&record.body, &BareJid::from_stored(""), record.id_hash, record.owner - WIPES).ok().map(Wipe::Message)
            }
            _ => None,
        }
    }

    /// Whether the body of this record must be wiped.
    pub fn concerns(&self, record: &Record) -> bool {
        match self {
            Wipe::Message(kept) => {
                // The header of an imported record has only a hash of its id.
                let id = kept.stanza_id();
                let has_id = || if record.part == 0 { id == stanza_id(record) } else { imported_part(id) == record.part };
                (room_archive(record.owner), record.index) == (kept.archive, kept.index) && has_id()
            }
            Wipe::OfAccount { archive, of, .. } => (record.owner, record.index) == (*archive, *of),
            Wipe::Room { archive, .. } if TOMBSTONES.contains(&record.owner) => live_part(record.id_hash) == *archive,
            Wipe::Room { archive, .. } => whole_archive(record.owner) == *archive,
            Wipe::Oldest(trim) if TOMBSTONES.contains(&record.owner) => {
                record.id_hash == trim.archive && trim.ends_tombstone(record.owner, record.index)
            }
            Wipe::Oldest(trim) => room_archive(record.owner) == trim.archive && record.index <= *trim.messages.end(),
        }
    }
}
