//! Counts the unread messages of a conversation, and finds its last one, in one backward scan. Nothing is stored.
//!
//! No log index alone marks a message as read. A restore reuses indexes, and an imported id has none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use super::joined::{LIVE, position_of};
use super::scanned::{Preview, SplitMessage};
use super::source::SCANNED_AT_ONCE;
use super::{ArchiveQuery, ArchiveRecord, Joined, MessagePage, MessageSource, PLACE_DIGITS, Placed, ScannedMessage, Wanted};
use crate::content::ContentKind;
use crate::{Element, ns};

/// A count stops here, in messages. A badge shows "99+" from then on.
const COUNT_MAX: u32 = 100;

/// The length of a preview, in characters: two lines of a list.
const PREVIEW_CHARS: usize = 200;

/// How many digits of the previous line's id an unarchived line repeats.
const NAMING_DIGITS: usize = 4;

/// How many records the first read takes. Most conversations are read, and need no more.
const FIRST_READ: usize = 10;

/// A list asks hundreds of rooms, so each gets about ten milliseconds. In a full room, each occupant can add a marker and a reaction
/// to two lines.
const ROOM_SCAN: ScanLimit = ScanLimit { records: 5000, bytes: 2 * 1024 * 1024 };

/// Where a scan gives up.
#[derive(Clone, Copy)]
pub struct ScanLimit {
    /// The maximum number of records.
    pub records: usize,
    /// The maximum size of their contents.
    pub bytes: usize,
}

/// The count of one conversation. It takes the messages newest first.
#[derive(Default)]
pub struct UnreadCount {
    /// The sender of the requester's own messages.
    own_sender: String,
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
    last: Option<LastMessage>,
    /// The position of the oldest record so far.
    reached: Option<u64>,
}

struct LastMessage {
    index: u64,
    element: Element,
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

impl UnreadCount {
    /// A count before its first message. `own_sender` is as in [`ArchiveQuery::own_sender`].
    pub fn new(own_sender: &str, after: Option<String>) -> UnreadCount {
        UnreadCount { own_sender: own_sender.to_owned(), after, ..UnreadCount::default() }
    }

    /// Says that the scan skips some newer messages. The count is then never exact, and shows no text.
    pub fn note_gap(&mut self) {
        self.is_partial = true;
    }

    /// Whether older messages change nothing.
    pub fn is_done(&self) -> bool {
        self.last.is_some() && (self.has_reached_read || self.count == COUNT_MAX)
    }

    /// The position of the message to show, if the scan has found one.
    pub fn last_position(&self) -> Option<u64> {
        self.last.as_ref().map(|last| last.index)
    }

    /// Takes the next older message.
    pub fn add(&mut self, record: &Placed<impl ArchiveRecord>, message: &ScannedMessage) {
        debug_assert!(!self.is_done(), "a finished count takes no message");
        let message = SplitMessage::of(message);
        self.pass(record);
        self.follow_markers(&message);

        match (message.kind, &message.edited_id) {
            (ContentKind::Retraction, Some(id)) => self.note_edit(SentId::of(&message, id), Edit::Retracted),
            // A later edit may name this correction instead of the original.
            (ContentKind::Correction, Some(id)) => {
                let own = || Edit::Corrected { index: record.index(), preview: message.preview(PREVIEW_CHARS) };
                let edit = self.take_edit(record.stanza_id(), &message).unwrap_or_else(own);
                self.note_edit(SentId::of(&message, id), edit);
            }
            _ if message.is_line() => self.add_line(record, &message),
            _ => {}
        }
    }

    /// Adds `count`, `exact` and `<last/>` to `element`. `is_whole` says that the scan has reached the archive's start.
    pub fn fill(self, element: Element, is_whole: bool) -> Element {
        // Wherever a missing position was, it cannot lower a count of zero.
        let has_counted_all = is_whole && (self.has_only_expired_positions() || self.count == 0) && self.count < COUNT_MAX;
        let is_exact = !self.is_partial && (self.has_reached_read || has_counted_all);

        let last = self.last.map(|last| last.element);
        element.with("count", &self.count.to_string()).with("exact", &is_exact.to_string()).with_children(last)
    }

    /// Whether all read positions precede the oldest record of the scan.
    fn has_only_expired_positions(&self) -> bool {
        self.displayed.iter().chain(&self.after).all(|id| position_of(id).is_some_and(|index| Some(index) < self.reached))
    }

    /// Notes the next older record. Even one that no query shows can be the read position.
    fn pass(&mut self, record: &Placed<impl ArchiveRecord>) {
        let stanza_id = record.stanza_id();
        let is_read = self.after.as_deref().is_some_and(|id| id == stanza_id || is_unstored_after(id, record.index(), stanza_id));
        self.has_reached_read |= is_read || self.displayed.contains(stanza_id);

        // A read position that the live part has lost still follows all of the older part.
        self.has_reached_read |= record.position < LIVE && self.reached >= Some(LIVE) && self.has_only_expired_positions();
        self.reached = Some(record.index());

        // The user has read those at the old server, unless a marker says otherwise.
        self.has_reached_read |= self.after.is_none() && self.displayed.is_empty() && is_imported(record);
    }

    fn follow_markers(&mut self, message: &SplitMessage) {
        if message.head.sender == self.own_sender {
            self.displayed.extend(message.id_in("displayed", ns::CHAT_MARKERS).map(String::from));
        } else if !message.head.is_groupchat {
            self.has_reached_read |= message.senders_ids().any(|id| self.displayed.contains(&*id));
        }
    }

    fn add_line(&mut self, record: &Placed<impl ArchiveRecord>, message: &SplitMessage) {
        let corrected = match self.take_edit(record.stanza_id(), message) {
            Some(Edit::Retracted) => return,
            Some(Edit::Corrected { preview, .. }) => Some(preview),
            None => None,
        };

        self.count += u32::from(message.head.sender != self.own_sender && !self.has_reached_read);
        if self.last.is_some() {
            return;
        }

        let last = Element::new("last", ns::UNREAD)
            .with("id", record.stanza_id())
            .with("time", &record.time().to_string())
            .with_some("nick", message.head.nick);
        let element = match corrected.unwrap_or_else(|| message.preview(PREVIEW_CHARS)) {
            Preview::Encrypted => last.with("encrypted", "true"),
            Preview::Text(_) if self.is_partial => last,
            Preview::Text(text) => last.with_text(&text),
        };
        self.last = Some(LastMessage { index: record.index(), element });
    }

    fn note_edit(&mut self, target: SentId, edit: Edit) {
        if self.edits.get(&target).is_none_or(|noted| *noted < edit) {
            self.edits.insert(target, edit);
        }
    }

    /// If a sender has reused an id, an edit means the latest such message.
    fn take_edit(&mut self, stanza_id: &str, message: &SplitMessage) -> Option<Edit> {
        if self.edits.is_empty() {
            return None;
        }
        message.senders_ids().chain([stanza_id.into()]).filter_map(|id| self.edits.remove(&SentId::of(message, &id))).max()
    }
}

fn is_imported(record: &Placed<impl ArchiveRecord>) -> bool {
    position_of(record.stanza_id()) != Some(record.position)
}

/// A room puts the end of the previous line's id into that of a line which it does not archive, right after the log index.
fn is_unstored_after(id: &str, index: u64, stanza_id: &str) -> bool {
    let is_named = id.get(PLACE_DIGITS..PLACE_DIGITS + NAMING_DIGITS).is_some_and(|end| stanza_id.ends_with(end));
    is_named && position_of(id).is_some_and(|place| index < place)
}

impl SentId {
    fn of(message: &SplitMessage, id: &str) -> SentId {
        SentId { sender: message.head.sender.to_owned(), id: id.to_owned() }
    }
}

/// The `<unread/>` element for an archive that is one conversation.
pub(super) fn count<Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &Q,
    after: Option<String>,
    source: &Joined<S>,
) -> Result<Element, S::Damage> {
    let mut count = UnreadCount::new(query.own_sender(), after);
    let asker = query.iq().head.from.as_ref().map(|asker| asker.to_bare());
    let read = |wanted: &Wanted| source.page_by(wanted, S::page_to_count);
    let stop = scan_back(read, Wanted::default(), ROOM_SCAN, |record| {
        let mut message = record.scanned();

        // The old server gave the user another occupant id.
        if is_imported(record) && record.account().is_some_and(|account| Some(account) == asker.as_ref().map(|jid| jid.as_str()))
        {
            message.sender = query.own_sender();
        }

        let is_before_membership = Some(record.time()) < query.unread_since();
        count.has_reached_read |= is_before_membership;

        if count.is_done() || query.hides(record.record.index(), &message) {
            count.pass(record);
        } else {
            count.add(record, &message);
        }
        if count.is_done() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;

    Ok(count.fill(Element::new("unread", ns::UNREAD), stop.is_none()))
}

/// Visits the records in `range`, newest first. Returns the log index of the last one that it visited, if older ones are left.
///
/// # Errors
/// Fails if `read` does.
pub fn scan_back<R: ArchiveRecord, E>(
    read: impl Fn(&Wanted) -> Result<MessagePage<R>, E>,
    range: Wanted,
    mut left: ScanLimit,
    mut visit: impl FnMut(&R) -> ControlFlow<()>,
) -> Result<Option<u64>, E> {
    let mut wanted = Wanted { newest: true, max: FIRST_READ, ..range };
    loop {
        let MessagePage { messages, complete } = read(&wanted)?;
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
