//! Finds out whether a later message has corrected or retracted the hit of a search. A client that pages gets that message too, but
//! one that searches does not.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};

use sha1::{Digest, Sha1};

use super::batches::Batches;
use super::scanned::SplitMessage;
use super::sieve::REJECTIONS_PER_SEARCH;
use super::source::SCANNED_AT_ONCE;
use super::unread::{ScanLimit, scan_back};
use super::{ArchiveRecord, Joined, MessagePage, MessageSource, Placed, Sieve, Wanted};

/// An edit is found if it is among this many records after its message. They take some tens of milliseconds.
const DISTANCE_MAX: usize = 10_000;

/// What one query reads in all to find edits, and again to find repeated ids: twice what it may scan for hits. Hits
/// beyond that stay unchecked.
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// What one query reads in all to find the originals of corrections. Most are among the last few records before them.
const ORIGINALS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Reading a record costs about as much as this many bytes of its content.
const RECORD_BYTES: usize = 64;

/// The edits that follow the hits of one page. The hits must come in the order of the archive, or in the reverse.
pub(super) struct LaterEdits {
    /// The uses in the records that may be edits. Few hits have an edit, and this scan decodes few records.
    of_edits: LaterUses,
    /// The uses in all records. They tell whether an edit means the hit, or a later message with the same id.
    of_all: LaterUses,
    originals_bytes: usize,
}

/// The uses of ids in the records that follow some hits.
#[derive(Default)]
struct LaterUses {
    sieve: Option<Sieve>,
    /// The messages that use an id, by that id and their position.
    uses: BTreeMap<(SentId, u64), Use>,
    /// The positions for which `uses` reaches far enough.
    covered: Option<RangeInclusive<u64>>,
    decoded_bytes: usize,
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

impl Default for LaterEdits {
    fn default() -> LaterEdits {
        let of_edits = LaterUses { sieve: Some(Sieve::for_edits()), ..LaterUses::default() };
        LaterEdits { of_edits, of_all: LaterUses::default(), originals_bytes: 0 }
    }
}

impl LaterEdits {
    pub fn has_any<S: MessageSource>(&mut self, hit: &Placed<S::Record>, source: &Joined<S>) -> Result<bool, S::Damage> {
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

        self.of_edits.cover(hit.index(), source)?;
        if !ids.iter().any(|id| self.of_edits.after(*id, hit.index()).any(|later| *later == Use::Edit)) {
            return Ok(false);
        }

        self.of_all.cover(hit.index(), source)?;
        Ok(ids.iter().any(|id| self.of_all.after(*id, hit.index()).next() == Some(&Use::Edit)))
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
}

impl LaterUses {
    /// The known uses of `id` after a position, in their order.
    fn after(&self, id: SentId, index: u64) -> impl Iterator<Item = &Use> {
        self.uses.range((id, index + 1)..=(id, u64::MAX)).map(|(_, later)| later)
    }

    fn cover<S: MessageSource>(&mut self, index: u64, source: &Joined<S>) -> Result<(), S::Damage> {
        if self.covered.as_ref().is_some_and(|covered| covered.contains(&index)) {
            return Ok(());
        }

        // Going backward, the records after the last hit are known. Going forward, one scan serves many hits.
        let before = self.covered.as_ref().map(|covered| *covered.start() + 1).filter(|before| index < *before);
        let is_forward = before.is_none() && self.covered.is_some();

        let last = match self.read(index, before, source)? {
            None => u64::MAX,
            Some(middle) if is_forward => self.read(middle, None, source)?.map_or(u64::MAX, |_| middle),
            Some(_) => index,
        };
        self.covered = Some(index..=last);
        Ok(())
    }

    /// Notes the uses in the next [`DISTANCE_MAX`] records. Returns the position of the last; `None` if nothing is left to read.
    fn read<S: MessageSource>(&mut self, after: u64, before: Option<u64>, source: &Joined<S>) -> Result<Option<u64>, S::Damage> {
        let wanted = Wanted { after: Some(after), before, max: SCANNED_AT_ONCE, ..Wanted::default() };
        let mut batches = Batches::of(wanted, DISTANCE_MAX, self.sieve.as_ref());

        while self.read_bytes() < BYTES_MAX {
            let MessagePage { messages, complete } = batches.read(source)?;
            for record in &messages {
                self.decoded_bytes += RECORD_BYTES + record.bytes();
                Self::note(&mut self.uses, record.index(), &SplitMessage::of(&record.scanned()));
            }

            if complete || batches.is_spent() {
                return Ok(messages.last().map(ArchiveRecord::index).filter(|_| !complete));
            }
        }
        Ok(None)
    }

    fn read_bytes(&self) -> usize {
        self.decoded_bytes + self.sieve.as_ref().map_or(0, Sieve::rejected_bytes) / REJECTIONS_PER_SEARCH
    }

    fn note(uses: &mut BTreeMap<(SentId, u64), Use>, index: u64, message: &SplitMessage) {
        if let Some(id) = &message.edited_id {
            uses.insert((SentId::of(message, id), index), Use::Edit);
        } else if message.is_line() {
            for id in message.senders_ids() {
                uses.insert((SentId::of(message, &id), index), Use::Repetition);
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
