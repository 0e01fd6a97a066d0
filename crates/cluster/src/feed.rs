//! One shard's feed of events. The reader keeps the cursor, and the shard keeps nothing about its readers.

mod read;
mod source;

use conclave_muc::events::{Event, EventRecord};
use conclave_xmpp::Timestamp;

pub use read::read;
pub(crate) use read::without_archive;
pub use source::{EventSource, EventsInMemory};

/// The maximum number of items in a page. It bounds the time for which a read holds a thread.
pub const PAGE_EVENTS_MAX: u32 = 200;

/// The maximum size of a page with more than one event, in bytes. A page shares its stream with the frames of rooms.
pub const PAGE_BYTES_MAX: u32 = 256 * 1024;

/// A place in a shard's feed. The default is before its first event. A reader must return all fields unchanged: the home tells
/// by them whether the shard's history has gone back.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ShardCursor {
    /// The number of the last event that the reader has got, or knows to be lost.
    pub number: u64,
    /// The log index of that event's record.
    pub index: u64,
    /// The part of that record.
    pub part: u32,
    /// The time of that event.
    pub time: Timestamp,
    /// Whether the event had a record. Otherwise the index, the part and the time are upper bounds.
    pub is_stored: bool,
}

impl ShardCursor {
    /// The place after `record`.
    pub fn after(record: &EventRecord) -> ShardCursor {
        ShardCursor { number: record.number, index: record.index, part: record.part, time: record.time, is_stored: true }
    }

    /// The position in the archive.
    pub fn position(&self) -> (u64, u32) {
        (self.index, self.part)
    }
}

/// Where a page begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FeedStart {
    /// At the oldest event that the home has. Earlier ones do not count as lost.
    Oldest,
    /// After the newest committed event. The page is empty, and gives the cursor.
    Now,
    /// Like `Now`, but without a barrier, so a home that is cut off may give an older place.
    Applied,
    /// After this place.
    After(ShardCursor),
}

/// A request for one page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedQuery {
    /// Where the page begins.
    pub start: FeedStart,
    /// The maximum number of items, from 1 to [`PAGE_EVENTS_MAX`].
    pub events_max: u32,
    /// The maximum size of the stored events and their texts, up to [`PAGE_BYTES_MAX`]. The first event may exceed it.
    pub bytes_max: u32,
}

/// A part of a shard's feed. It is empty only if the reader has caught up.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardPage {
    /// The items, oldest first.
    pub items: Vec<FeedItem>,
    /// The place after the whole page.
    pub next: ShardCursor,
}

/// An item of a page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeedItem {
    /// The place after this item, so that a reader can take just a part of the page. For an event, it has its number and time.
    pub cursor: ShardCursor,
    /// What the item says.
    pub content: FeedContent,
}

/// An event, or a notice about the feed itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeedContent {
    /// A committed event.
    Event(Event),
    /// `events.lost`: the home has no record of some events.
    Lost {
        /// The number of the first lost event.
        first: u64,
        /// The number of the last lost event.
        last: u64,
    },
    /// `events.reset`: the shard's history no longer has the reader's place.
    Reset,
}
