//! Uploaded files (XEP-0363). The uploader's shard keeps a record of each; the bytes never enter a log.
//!
//! A record begins as a slot, becomes a file, and ends. A file may wait in the trash before its end. An ended record stays until
//! its objects have left the bucket.

mod id;
mod links;
mod presentation;
mod records;
mod shares;
mod slots;

use std::sync::Arc;

use conclave_xmpp::timestamp::DAY_MS;
use conclave_xmpp::{BareJid, Timestamp};

use crate::{AccountStep, Decision};
pub use id::FileId;
pub use links::{FileLink, LinkChange, MessageKey};
pub use records::{CopyFate, FileRecords};
pub use shares::{Admission, Transfer};

/// How long a slot waits for its file, in milliseconds. In an hour, 100 MiB pass a line of 256 kbit/s.
pub const SLOT_MS: u64 = 3_600_000;

/// The files that were stored until this time have expired at `clock`. With 0 `days`, files stay for ever.
pub fn expired_until(clock: u64, days: u32) -> Option<u64> {
    clock.checked_sub(u64::from(days) * DAY_MS).filter(|_| days > 0)
}

/// The epoch and the number of a log entry. Later entries of a shard have higher positions.
pub type LogPosition = (u64, u64);

/// What a shard knows of one file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileRecord {
    /// The uploader: an account, or the domain of a component. After the erasure of the account, its domain.
    pub owner: BareJid,
    /// The version of the login that asked for the slot. Since feature level 21.
    pub login_version: u64,
    /// The entry that made the slot.
    pub slot: LogPosition,
    /// The size in bytes.
    pub size: u64,
    /// The name that the uploader gave, shortened if need be.
    pub name: Arc<str>,
    /// The media type that the uploader gave, without parameters; empty if it gave none.
    pub media_type: Arc<str>,
    /// How far the file has come.
    pub stage: FileStage,
    /// When the stage began, on the shard clock.
    pub since: u64,
    /// The digests of the uploader's messages that link the file. `None` if some are unknown, so that no retraction may take the
    /// file. Since feature level 22.
    pub links: Option<Arc<[u64]>>,
    /// Set while a stored file waits in the trash. Since feature level 22.
    pub trashed: Option<TrashedFile>,
}

/// How a file has come into the trash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TrashedFile {
    /// When, on the shard clock.
    pub since: u64,
    /// When, for people.
    pub time: Timestamp,
    /// The gravest cause so far.
    pub cause: TrashCause,
}

/// Why a file is in the trash, the mildest cause first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TrashCause {
    /// The uploader has retracted its last message with a link. Another such message brings the file back.
    Retracted,
    /// A moderator or a purge has retracted that message.
    Moderated,
    /// An admin has deleted the file.
    Deleted,
}

/// The stages of a record, in their order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileStage {
    /// The upload has yet to finish.
    Slot,
    /// The nodes serve these bytes.
    Stored(FileContent),
    /// The file has expired or was deleted. The record has no size, name or type any more.
    Ended,
}

/// Which bytes a file has, and where they are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileContent {
    /// Their SHA-256.
    pub hash: [u8; 32],
    /// Whether they are in the bucket. Otherwise they are on the disks of the shard's replicas.
    pub is_in_bucket: bool,
}

/// What a node asks the home to do with a record. Each action is idempotent, and the answer is the record after it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileAction {
    /// Changes nothing.
    Find,
    /// Fills an open slot. The bytes are durable.
    Store(FileContent),
    /// Puts a file into the trash, or ends a slot. Since feature level 22.
    Trash,
    /// Takes a file out of the trash. Since feature level 22.
    Restore,
    /// Ends a slot or a file.
    End,
    /// Removes an ended record. The bucket has none of its objects.
    Forget,
}

impl FileRecord {
    /// Whether this is an open slot, or a file outside the trash.
    pub fn is_in_use(&self) -> bool {
        self.stage != FileStage::Ended && self.trashed.is_none()
    }
}

impl Decision {
    /// Gives the file of an erased account to the account's domain. So the next holder of the name neither pays for it nor ends it.
    pub fn disown_file(&mut self, id: FileId) {
        let Some(record) = self.state.files.get(&id) else { return };
        if record.stage == FileStage::Slot {
            return self.change_file(id, FileAction::End);
        }

        let owner = BareJid::from_stored(record.owner.domain());
        self.push(AccountStep::File(id, Some(FileRecord { owner, ..record.clone() })));
    }

    /// Carries out an action, if the record is at a stage that allows it.
    pub fn change_file(&mut self, id: FileId, action: FileAction) {
        let Some(record) = self.state.files.get(&id) else { return };
        let next_stage = |stage| FileRecord { stage, since: self.at.clock, ..record.clone() };

        let after = match (action, record.stage) {
            (FileAction::Store(content), FileStage::Slot) => Some(next_stage(FileStage::Stored(content))),
            (FileAction::Trash, _) => return self.trash_file(id, TrashCause::Deleted),
            (FileAction::Restore, _) if record.trashed.is_some() => Some(FileRecord { trashed: None, ..record.clone() }),
            (FileAction::End, FileStage::Slot | FileStage::Stored(_)) => Some(FileRecord {
                size: 0,
                name: Arc::default(),
                media_type: Arc::default(),
                links: None,
                trashed: None,
                ..next_stage(FileStage::Ended)
            }),
            (FileAction::Forget, FileStage::Ended) => None,
            _ => return,
        };
        self.push(AccountStep::File(id, after));
    }

    /// A file that is in the trash already keeps its deadline.
    fn trash_file(&mut self, id: FileId, cause: TrashCause) {
        let Some(record) = self.state.files.get(&id) else { return };
        if !matches!(record.stage, FileStage::Stored(_)) {
            return self.change_file(id, FileAction::End);
        }

        let trashed = match record.trashed {
            Some(earlier) if earlier.cause >= cause => return,
            Some(earlier) => TrashedFile { cause, ..earlier },
            None => TrashedFile { since: self.at.clock, time: self.at.now, cause },
        };
        self.push(AccountStep::File(id, Some(FileRecord { trashed: Some(trashed), ..record.clone() })));
    }
}
