//! Finds out whether a later message has corrected or retracted the hit of a search. A client that pages gets that message too, but
//! one that searches does not.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};

use sha1::{Digest, Sha1};

use super::scanned::SplitMessage;
use super::unread::{ScanLimit, scan_back};
use super::{ArchiveRecord, Joined, MessagePage, MessageSource, Placed, Wanted, scan};

/// An edit is found if it is among this many records after its message. They take some tens of milliseconds.
const DISTANCE_MAX: usize = 10_000;

/// What one query reads in all to find edits: twice what it may scan for hits. Hits beyond that stay unchecked.
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// What one query reads in all to find the originals of corrections. Most are among the last few records before them.
const ORIGINALS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Reading a record costs about as much as this many bytes of its content.
const RECORD_BYTES: usize = 64;

/// The edits that follow the hits of one page. The hits must come in the order of the archive, or in the reverse.
#[derive(Default)]
pub(super) struct LaterEdits {
    /// The messages that use an id, by that id and their position.
    uses: BTreeMap<(SentId, u64), Use>,
    /// The positions for which `uses` reaches far enough.
    covered: Option<RangeInclusive<u64>>,
    read_bytes: usize,
    originals_bytes: usize,
}

/// A hash of an id with its sender and its conversation. Each of them can have a kilobyte.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SentId([u8; 20]);

#[derive(PartialEq, Eq)]
enum Use {
    Edit,
    /// The sender has given the id to another message, which later edits then mean.
    Repetition,
}

impl LaterEdits {
    pub fn has_any<S: MessageSource>(&mut self, hit: &Placed<S::Record>, source: &Joined<S>) -> Result<bool, S::Damage> {
        self.cover(hit.index(), source)?;

        let scanned = hit.scanned();
        let message = SplitMessage::of(&scanned);
        let own_ids = message.senders_ids().chain([hit.stanza_id().into()]);
        let mut ids = Vec::from_iter(own_ids.map(|id| SentId::of(&message, &id)));

        // Later edits name the original, and a retraction may do so by another id than this correction.
        if let Some(id) = &message.edited_id {
            let original = SentId::of(&message, id);
            ids.push(original);
            ids.extend(self.ids_of(original, hit.index(), source)?);
        }

        let next_use = |id: SentId| self.uses.range((id, hit.index() + 1)..=(id, u64::MAX)).next();
        Ok(ids.into_iter().any(|id| next_use(id).is_some_and(|(_, next)| *next == Use::Edit)))
    }

    /// All ids that the sender gave to the last message with the id `named` before the position `before`.
    fn ids_of<S: MessageSource>(&mut self, named: SentId, before: u64, source: &Joined<S>) -> Result<Vec<SentId>, S::Damage> {
        let mut found = Vec::new();
        if self.originals_bytes >= ORIGINALS_BYTES_MAX {
            return Ok(found);
        }

        let range = Wanted { before: Some(before), ..Wanted::default() };
        let limit = ScanLimit { records: DISTANCE_MAX, bytes: ORIGINALS_BYTES_MAX };
        let visit = |record: &Placed<S::Record>| {
            self.originals_bytes += RECORD_BYTES + record.bytes();

            let scanned = record.scanned();
            let message = SplitMessage::of(&scanned);
            let ids = Vec::from_iter(message.senders_ids().map(|id| SentId::of(&message, &id)));
            if !ids.contains(&named) {
                return ControlFlow::Continue(());
            }

            found = ids;
            ControlFlow::Break(())
        };

        scan_back(|wanted| source.page(wanted), range, limit, visit)?;
        Ok(found)
    }

    fn cover<S: MessageSource>(&mut self, index: u64, source: &Joined<S>) -> Result<(), S::Damage> {
        if self.covered.as_ref().is_some_and(|covered| covered.contains(&index)) {
            return Ok(());
        }

        // Going backward, the records after the last hit are known. Going forward, one scan serves many hits.
        let before = self.covered.as_ref().map(|covered| *covered.start() + 1).filter(|before| index < *before);
        let is_first = self.covered.is_none();
        let max = if before.is_some() || is_first { DISTANCE_MAX } else { 2 * DISTANCE_MAX };

        let mut indexes = vec![index];
        let wanted = Wanted { after: Some(index), before, ..Wanted::default() };
        let read_bytes = Cell::new(self.read_bytes);
        let read = |wanted: &Wanted| {
            let is_spent = read_bytes.get() >= BYTES_MAX;
            if is_spent { Ok(MessagePage { messages: Vec::new(), complete: true }) } else { source.page(wanted) }
        };
        let note = |record: &Placed<S::Record>| {
            read_bytes.set(read_bytes.get() + RECORD_BYTES + record.bytes());
            indexes.push(record.index());
            self.note(record.index(), &SplitMessage::of(&record.scanned()));
        };
        let is_whole = scan(wanted, max, read, note)?;
        self.read_bytes = read_bytes.get();

        let last = if is_whole { u64::MAX } else { indexes[indexes.len().saturating_sub(DISTANCE_MAX + 1)] };
        self.covered = Some(index..=last);
        Ok(())
    }

    fn note(&mut self, index: u64, message: &SplitMessage) {
        if let Some(id) = &message.edited_id {
            self.uses.insert((SentId::of(message, id), index), Use::Edit);
        } else if message.is_line() {
            for id in message.senders_ids() {
                self.uses.insert((SentId::of(message, &id), index), Use::Repetition);
            }
        }
    }
}

impl SentId {
    fn of(message: &SplitMessage, id: &str) -> SentId {
        // XML has no NUL.
        let parts = [message.head.conversation, message.head.sender, id];
        SentId(parts.iter().fold(Sha1::new(), |hash, part| hash.chain_update(part).chain_update([0])).finalize().into())
    }
}
