//! What an administrator asks of a shard's trash, and the home's answer.

use conclave_accounts::files::{FileId, FileRecord, LogPosition};
use conclave_xmpp::BareJid;

use crate::shard::trash::RoomEnd;

/// A request about the rooms in a shard's trash. A retry changes nothing more.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TrashRequest {
    /// Lists a page of them, the oldest first.
    List {
        /// Only those with a higher id.
        after: u64,
        /// Only those that had this address.
        room: Option<BareJid>,
        /// Whether the temporary ones are listed too.
        with_temporary: bool,
    },
    /// Brings the room with this id back.
    Restore(u64),
    /// Erases the room with this id now.
    Erase(u64),
    /// Takes from a tombstone the archive that it keeps. The archive ends unless a room in the trash has it too.
    EraseKept {
        /// The address of the tombstone.
        room: BareJid,
        /// Only if it keeps this archive.
        archive: Option<u64>,
    },
}

/// The answer to a [`TrashRequest`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TrashAnswer {
    /// What the home has done.
    pub outcome: TrashOutcome,
    /// The page of a list.
    pub lines: Vec<TrashedRoomRow>,
    /// Whether another page follows.
    pub has_more: bool,
    /// How many rooms the shard has outside the trash.
    pub rooms: u64,
}

/// What the home has done.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TrashOutcome {
    /// What was asked.
    #[default]
    Done,
    /// Nothing, because the trash has no room with that id.
    Missing,
    /// Nothing, because a room has the address.
    AddressTaken,
    /// Nothing, because another change of the trash is in flight. The caller retries.
    Busy,
}

/// A room in the trash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrashedRoomRow {
    /// Unique within the shard.
    pub id: u64,
    /// The address that it had.
    pub room: BareJid,
    /// How it has ended.
    pub end: RoomEnd,
    /// The id of its archive.
    pub archive: Option<u64>,
    /// How long it stays at least, unless a disk or the trash is full.
    pub left_ms: u64,
}

/// How many files one answer lists: a page of the trash, and one that shows whether it has more.
pub const FILE_LINES_MAX: usize = 101;

/// Asks for the files in the trash of a shard, in the order of their slots.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WantedFiles {
    /// The lowest slot.
    pub first: LogPosition,
    /// Only the files with this part in their names, in any case.
    pub name: Option<String>,
}

/// A file in the trash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrashedFileRow {
    /// Its id.
    pub id: FileId,
    /// Its record, without the links.
    pub record: FileRecord,
    /// How long it stays, at the least.
    pub left_ms: u64,
}
