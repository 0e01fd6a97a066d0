//! The service settings that bound what the cluster keeps.

use crate::ServiceSettings;

/// The value of `files_days` that stands for the value of `archive_days`.
pub const AS_ARCHIVE: &str = "archive";

/// The settings that erase something when they are lowered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs, reason = "each is named like its setting")]
pub enum Limit {
    UndoHours,
    ArchiveDays,
    ArchiveBytesMax,
    FilesDays,
    RoomsMax,
    AccountMemoryBytesMax,
}

impl Limit {
    /// All of them.
    pub const ALL: [Limit; 6] = [
        Limit::UndoHours,
        Limit::ArchiveDays,
        Limit::ArchiveBytesMax,
        Limit::FilesDays,
        Limit::RoomsMax,
        Limit::AccountMemoryBytesMax,
    ];

    /// The name of the setting.
    pub fn key(self) -> &'static str {
        match self {
            Limit::UndoHours => "undo_hours",
            Limit::ArchiveDays => "archive_days",
            Limit::ArchiveBytesMax => "archive_bytes_max",
            Limit::FilesDays => "files_days",
            Limit::RoomsMax => "rooms_max",
            Limit::AccountMemoryBytesMax => "account_memory_bytes_max",
        }
    }

    /// The limit with this key.
    pub fn named(key: &str) -> Option<Limit> {
        Limit::ALL.into_iter().find(|limit| limit.key() == key)
    }

    /// The value of this limit among `settings`; `None` if they lack it.
    pub fn value_in(self, settings: &ServiceSettings) -> Option<u64> {
        let source = if self.follows_archive_in(settings) { Limit::ArchiveDays } else { self };
        settings.get(source.key())?.parse().ok()
    }

    /// Whether this limit has the value of `archive_days` among `settings`, whatever that is.
    pub fn follows_archive_in(self, settings: &ServiceSettings) -> bool {
        settings.get(self.key()).is_some_and(|value| value == AS_ARCHIVE)
    }
}
