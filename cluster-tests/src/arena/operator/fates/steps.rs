//! What users and admins do with marked items. A `pick` counts round the candidates that exist when the step begins.

use serde::{Deserialize, Serialize};

use crate::arena::operator::plan::Target;

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum FateStep {
    /// Creates two accounts, a room, and a group with a room of its own. Then the accounts talk.
    Fill {
        keeps_archive: bool,
    },
    /// Two accounts send room messages, direct messages and files, and publish a note.
    Talk,
    /// A user creates a temporary room, talks there, and leaves it or drops the connection.
    Meet {
        drops_connection: bool,
    },
    /// A user creates and leaves more temporary rooms than a small trash holds.
    Flood,
    /// An account goes online, and gets its undelivered messages.
    Fetch {
        pick: u8,
    },
    Delete {
        kind: HolderKind,
        pick: u8,
        manner: Manner,
    },
    Undo {
        pick: u8,
    },
    /// Runs `trash erase`.
    Erase {
        pick: u8,
    },
    /// Runs `user add` for the name of a deleted account.
    AddAgain {
        pick: u8,
    },
    Retract {
        message: Retracted,
        pick: u8,
    },
    Purge {
        pick: u8,
    },
    LimitRoom {
        pick: u8,
        limit: RoomLimit,
    },
    LimitService {
        setting: Setting,
        days: u64,
        now: bool,
    },
    Age {
        hours: u64,
    },
    /// Restarts a node in order. In a run with two programs, it also installs the new one.
    Restart(Target),
    /// Installs the new program on all nodes, and raises the feature level.
    Upgrade,
    Export,
    /// Makes a backup, and extracts all rooms and accounts from it.
    BackUp,
    /// A daily job makes a backup, and then one for which the files do not fit.
    BackUpWithoutSpace,
    /// Restores the last backup. Without a backup, it first makes one.
    Restore,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum HolderKind {
    Room,
    Account,
    Group,
    File,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Manner {
    Command {
        now: bool,
        /// Only for an account.
        erases_files: bool,
    },
    /// The owner destroys a room, or a user deletes the own account.
    Client,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Retracted {
    InRoom { by_admin: bool, has_link: bool },
    Direct { has_link: bool },
}

#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub enum RoomLimit {
    #[default]
    None,
    OneDay,
    OneMessage,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Setting {
    ArchiveDays,
    FilesDays,
}

impl Setting {
    pub fn key(self) -> &'static str {
        match self {
            Setting::ArchiveDays => "archive_days",
            Setting::FilesDays => "files_days",
        }
    }
}

impl FateStep {
    /// Whether the model knows the outcome of this step only from feature level 22 on.
    pub fn needs_upgrade(self) -> bool {
        matches!(self, FateStep::Purge { .. } | FateStep::LimitService { .. } | FateStep::Export | FateStep::BackUpWithoutSpace)
    }
}

/// `None` if there is no candidate.
pub fn picked<T>(mut candidates: Vec<T>, pick: u8) -> Option<T> {
    let index = usize::from(pick).checked_rem(candidates.len())?;
    Some(candidates.swap_remove(index))
}
