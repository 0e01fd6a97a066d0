//! The features that a cluster may still lack: those above the lowest feature level at which this program serves.
//!
//! A node uses such a feature only once the cluster has its level, because older nodes could not read the resulting records and
//! requests. The level of a released feature never changes. `docs/internals/formats.md` lists what the lower levels have brought.

macro_rules! features {
    ($(#[doc = $summary:literal] $name:ident = $level:literal,)*) => {
        /// A capability that a cluster has from some feature level on.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Feature {
            $(#[doc = $summary] $name,)*
        }

        impl Feature {
            /// All features, by ascending level.
            pub const ALL: &[Feature] = &[$(Feature::$name),*];

            /// The level that brings this feature.
            pub const fn level(self) -> u32 {
                match self {
                    $(Feature::$name => $level,)*
                }
            }

            /// The sentence that describes this feature in `docs/internals/formats.md`.
            pub fn summary(self) -> &'static str {
                match self {
                    $(Feature::$name => $summary.trim_start(),)*
                }
            }
        }
    };
}

features! {
    /// `files_days = archive`, and a trash in every upgraded cluster.
    KeepingDefaults = 22,
    /// Temporary rooms in the trash, who has ended a room, and the erasure of a kept archive.
    TemporaryTrash = 22,
    /// Accounts and groups in the trash.
    AccountTrash = 22,
    /// The wipe of retracted and purged direct messages.
    DirectWipes = 22,
    /// Files in the trash, and the messages that link a file.
    FileTrash = 22,
    /// Limits of rooms that erase, and purges in the trash.
    RoomTrimming = 22,
    /// Previews of a room's changes, and the audit rows of batches and of requests that changed nothing.
    Effects = 22,
    /// An admin's new password that ends the sessions, and rooms that are site-only after an upgrade.
    ClosedDefaults = 22,
    /// One account for each subject, used names, groups that follow the directory, and notes on logins and suspensions.
    Identities = 22,
    /// Requests to join a room, and their events.
    JoinRequests = 22,
    /// The presences that follow status 172.
    ResentPresences = 22,
    /// Stanza ids that name the last archived line while a room archives nothing.
    PausedArchiveIds = 22,
    /// What a client knows of a remote room, and repairs that restore it.
    RoomViews = 22,
    /// When a membership began, and the room option `archivesincemembership`.
    MembershipDates = 22,
    /// Carbons of private messages in rooms.
    PrivateCarbons = 22,
    /// The recent messages of other servers, by which a room drops a duplicate.
    RemoteDuplicates = 22,
    /// A wish for copies that outlasts an admin's change of the reserved nick.
    LastingWishes = 22,
    /// The older part of an archive, and the retraction of imported messages.
    OlderParts = 22,
    /// A purge that skips idle rooms.
    RecentRooms = 22,
    /// A search in many rooms.
    RoomSearches = 22,
    /// One question for all copies of a dead node's sessions, and a restarted node that is ready only after their adoption.
    PromptAdoption = 22,
}

impl Feature {
    /// Whether a cluster at feature level `level` has this feature.
    pub const fn exists_at(self, level: u32) -> bool {
        level >= self.level()
    }
}
