//! Counts the unread messages of a conversation, and finds its last one, in one backward scan. Nothing is stored.
//!
//! Ids are compared only for equality. A restore reuses log indexes, and an imported id has none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use super::source::SCANNED_AT_ONCE;
use super::{ArchiveQuery, ArchiveRecord, MessagePage, MessageSource, Wanted};
use crate::content::{Classified, ContentKind, classify};
use crate::talk::is_ciphertext;
use crate::{Element, ns};

/// A count stops here, in messages. A badge shows "99+" from then on.
const COUNT_MAX: u32 = 100;

/// The length of a preview, in characters: two lines of a list.
pub const PREVIEW_CHARS: usize = 200;

/// How many records the first read takes. Most conversations are read, and need no more.
const FIRST_READ: usize = 10;

/// A list asks hundreds of rooms, so each gets a few milliseconds.
const ROOM_SCAN: ScanLimit = ScanLimit { records: 1000, bytes: 1024 * 1024 };

/// Where a scan gives up.
#[derive(Clone, Copy)]
pub struct ScanLimit {
    /// The maximum number of records.
    pub records: usize,
    /// The maximum size of their contents.
    pub bytes: usize,
}

/// What a count needs to know of an archived message.
pub struct ScannedMessage<'a> {
    /// Tells the senders of one conversation apart. No reply shows it.
    pub sender: &'a str,
    /// The sender's nick in a room.
    pub nick: Option<&'a str>,
    /// Whether the requester sent it.
    pub is_own: bool,
    /// Whether it is a room's. Markers then name only its stanza id, because another occupant can repeat the sender's ids.
    pub is_groupchat: bool,
    /// The `id` attribute that the sender gave it.
    pub client_id: Option<String>,
    /// Its payloads.
    pub payloads: Vec<Element>,
}

/// The count of one conversation. It takes the messages newest first.
#[derive(Default)]
pub struct UnreadCount {
    /// The stanza id up to which the requester says it has read.
    after: Option<String>,
    /// The ids in the requester's own `<displayed/>` markers.
    displayed: BTreeSet<String>,
    has_reached_read: bool,
    /// Whether the scan began below the newest message, and so has missed markers and retractions.
    is_partial: bool,
    /// The newest edit of each message that the scan has yet to reach.
    edits: BTreeMap<SentId, Edit>,
    count: u32,
    last: Option<Element>,
}

/// An id of a message, with its sender. Nobody else can edit the message.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SentId {
    sender: String,
    id: String,
}

/// Of two edits of one message, the greater one holds.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Edit {
    Corrected { index: u64, preview: Preview },
    Retracted,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Preview {
    Text(String),
    Encrypted,
}

impl UnreadCount {
    /// `after` is a read position. A count that `is_partial` skips the newest messages: it is never exact, and shows no text.
    pub fn new(after: Option<String>, is_partial: bool) -> UnreadCount {
        UnreadCount { after, is_partial, ..UnreadCount::default() }
    }

    /// Whether older messages change nothing.
    pub fn is_done(&self) -> bool {
        self.has_message() && (self.has_reached_read || self.count == COUNT_MAX)
    }

    /// Whether the scan has found a message to show.
    pub fn has_message(&self) -> bool {
        self.last.is_some()
    }

    /// Takes the next older message.
    pub fn add(&mut self, record: &impl ArchiveRecord, message: &ScannedMessage) {
        debug_assert!(!self.is_done(), "a finished count takes no message");
        self.follow_markers(record.stanza_id(), message);

        match classify(&message.payloads) {
            Classified { kind: ContentKind::Retraction, target: Some(id) } => {
                self.note_edit(message.sent_id(id), Edit::Retracted)
            }
            // A later edit may name this correction instead of the original.
            Classified { kind: ContentKind::Correction, target: Some(id) } => {
                let own = || Edit::Corrected { index: record.index(), preview: message.preview() };
                let edit = self.take_edit(record.stanza_id(), message).unwrap_or_else(own);
                self.note_edit(message.sent_id(id), edit);
            }
            Classified { kind: ContentKind::Text, .. } => self.add_text(record, message),
            _ => {}
        }
    }

    /// Adds `count`, `exact` and `<last/>` to `element`. `is_whole` says that the scan has reached the archive's start.
    pub fn fill(self, element: Element, is_whole: bool) -> Element {
        let has_position = self.after.is_some() || !self.displayed.is_empty();
        // Wherever a missing position was, it cannot lower a count of zero.
        let has_counted_all = is_whole && (!has_position || self.count == 0) && self.count < COUNT_MAX;
        let is_exact = !self.is_partial && (self.has_reached_read || has_counted_all);

        element.with("count", &self.count.to_string()).with("exact", &is_exact.to_string()).with_children(self.last)
    }

    fn follow_markers(&mut self, stanza_id: &str, message: &ScannedMessage) {
        self.has_reached_read |= self.after.as_deref() == Some(stanza_id) || self.displayed.contains(stanza_id);

        if message.is_own {
            self.displayed.extend(message.id_in("displayed", ns::CHAT_MARKERS).map(str::to_owned));
        } else if !message.is_groupchat {
            self.has_reached_read |= message.senders_ids().any(|id| self.displayed.contains(id));
        }
    }

    fn add_text(&mut self, record: &impl ArchiveRecord, message: &ScannedMessage) {
        let corrected = match self.take_edit(record.stanza_id(), message) {
            Some(Edit::Retracted) => return,
            Some(Edit::Corrected { preview, .. }) => Some(preview),
            None => None,
        };

        self.count += u32::from(!message.is_own && !self.has_reached_read);
        if self.has_message() {
            return;
        }

        let last = Element::new("last", ns::UNREAD)
            .with("id", record.stanza_id())
            .with("time", &record.time().to_string())
            .with_some("nick", message.nick);
        self.last = Some(match corrected.unwrap_or_else(|| message.preview()) {
            Preview::Encrypted => last.with("encrypted", "true"),
            Preview::Text(_) if self.is_partial => last,
            Preview::Text(text) => last.with_text(&text),
        });
    }

    fn note_edit(&mut self, target: SentId, edit: Edit) {
        if self.edits.get(&target).is_none_or(|noted| *noted < edit) {
            self.edits.insert(target, edit);
        }
    }

    /// If a sender has reused an id, an edit means the latest such message.
    fn take_edit(&mut self, stanza_id: &str, message: &ScannedMessage) -> Option<Edit> {
        message.senders_ids().chain([stanza_id]).filter_map(|id| self.edits.remove(&message.sent_id(id))).max()
    }
}

impl ScannedMessage<'_> {
    fn payload(&self, name: &str, namespace: &str) -> Option<&Element> {
        self.payloads.iter().find(|payload| payload.is(name, namespace))
    }

    fn id_in(&self, name: &str, namespace: &str) -> Option<&str> {
        self.payload(name, namespace)?.attribute("id")
    }

    fn senders_ids(&self) -> impl Iterator<Item = &str> {
        self.client_id.as_deref().into_iter().chain(self.id_in("origin-id", ns::STANZA_ID))
    }

    fn sent_id(&self, id: &str) -> SentId {
        SentId { sender: self.sender.to_owned(), id: id.to_owned() }
    }

    fn preview(&self) -> Preview {
        if self.payloads.iter().any(is_ciphertext) {
            return Preview::Encrypted;
        }

        let body = self.payload("body", ns::CLIENT).map(Element::text).unwrap_or_default();
        Preview::Text(body.chars().take(PREVIEW_CHARS).collect())
    }
}

/// The `<unread/>` element for the messages in `range`, which are one conversation.
pub(super) fn count<Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &Q,
    after: Option<String>,
    range: Wanted,
    source: &S,
) -> Result<Element, S::Damage> {
    let mut count = UnreadCount::new(after, false);
    let stop = scan_back(source, range, ROOM_SCAN, |record| {
        if !query.hides(record) {
            count.add(record, &query.scanned(record));
        }
        if count.is_done() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;

    Ok(count.fill(Element::new("unread", ns::UNREAD), stop.is_none()))
}

/// Visits the records in `range`, newest first. Returns the log index of the last one that it visited, if older ones are left.
///
/// # Errors
/// Fails if the source cannot be read.
pub fn scan_back<S: MessageSource>(
    source: &S,
    range: Wanted,
    mut left: ScanLimit,
    mut visit: impl FnMut(&S::Record) -> ControlFlow<()>,
) -> Result<Option<u64>, S::Damage> {
    let mut wanted = Wanted { newest: true, max: FIRST_READ, ..range };
    loop {
        let MessagePage { messages, complete } = source.page(&wanted)?;
        for (older, record) in messages.iter().enumerate().rev() {
            left.records = left.records.saturating_sub(1);
            left.bytes = left.bytes.saturating_sub(record.bytes());

            if visit(record).is_break() || left.records == 0 || left.bytes == 0 {
                return Ok((older > 0 || !complete).then(|| record.index()));
            }
        }
        if complete {
            return Ok(None);
        }

        assert!(!messages.is_empty(), "an incomplete page has a message");
        wanted.pass(&messages);
        wanted.max = left.records.min(SCANNED_AT_ONCE);
    }
}
