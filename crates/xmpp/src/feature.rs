//! What each feature level brings.
//!
//! A node uses a feature only once the cluster has its level, because older nodes could not read the resulting records and
//! requests. The level of a released feature never changes.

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

            /// The sentence that describes this feature in `docs/formats.md`.
            pub fn summary(self) -> &'static str {
                match self {
                    $(Feature::$name => $summary.trim_start(),)*
                }
            }
        }
    };
}

features! {
    /// Rooms, accounts and sessions.
    Rooms = 1,

    /// Unguessable stanza ids that no other cluster repeats.
    KeyedStanzaIds = 2,
    /// Bounces of private stanzas that a crashed node did not deliver.
    Bounces = 2,
    /// Removal of a deleted account from all rooms.
    AccountCleanup = 2,
    /// Ids and languages of presences, notice of a modified nick, and the own delay of a message.
    StanzaDetails = 2,
    /// Roles that change with the configuration of a room.
    ConfiguredRoles = 2,
    /// The time until which a new room stays locked.
    LockDeadlines = 2,

    /// Creating rooms and posting to them through commands and the HTTP API.
    ServiceRequests = 3,
    /// API tokens.
    ApiTokens = 3,
    /// The time of the last change of a room.
    RoomUseTimes = 3,
    /// The time of the last backup.
    BackupTimes = 3,
    /// New nodes that replace the old node of their address.
    Succession = 3,
    /// Drains that wait until they are safe.
    SafeDrains = 3,

    /// Archives, which start with the recent history of each room.
    Archives = 4,
    /// Retractions, and stanza ids that prove their sender.
    Retractions = 4,
    /// Invite tokens.
    InviteTokens = 4,
    /// Mention notifications.
    Mentions = 4,
    /// Room avatars.
    RoomAvatars = 4,
    /// Hats.
    Hats = 4,
    /// Slow mode.
    SlowMode = 4,
    /// The shard clock.
    ShardClock = 4,
    /// Expiring bans and mutes.
    TimedModeration = 4,
    /// The moderation log.
    ModerationLog = 4,
    /// Presence and affiliation versioning.
    Versioning = 4,
    /// Lists of owners and admins in the configuration form.
    RankLists = 4,
    /// The creation time of a room, and options for what discovery shows.
    RoomInfo = 4,
    /// Pages of the room list.
    RoomPages = 4,
    /// Tombstones of destroyed rooms.
    RoomTombstones = 4,
    /// Invitations that survive a crash of the home.
    LettersInAnswers = 4,
    /// vCards of accounts.
    AccountVCards = 4,

    /// Sessions that resume at another node.
    SessionMoves = 5,

    /// Generations of accounts.
    Generations = 6,
    /// Retractions that wipe corrections.
    WipedCorrections = 6,
    /// Invitations that a room remembers for their declines.
    RememberedInvitations = 6,
    /// `room_defaults`, and rooms without a lock.
    RoomDefaults = 6,
    /// Repeated affiliations that nobody is told of.
    SilentReaffirmation = 6,
    /// Markers and reactions outside the history.
    HistoryFilter = 6,
    /// Histories that expire.
    HistoryExpiry = 6,
    /// Full JIDs in archives.
    ArchivedFullJids = 6,

    /// The creator of a room, against whose budgets it counts.
    RoomCreators = 7,
    /// Taking the time of a shard back.
    TimeRewinds = 7,

    /// One request between nodes for all IQs to accounts.
    AccountIqs = 8,

    /// Room tombstones that an unconfirmed jump of the clock does not shorten.
    TombstoneDelays = 9,

    /// Accounts with rosters, blocklists, archives and PEP, the outbox between shards, and the presence of sessions.
    AccountData = 10,
    /// Invitations that wait for an invitee who is offline.
    OfflineInvitations = 10,

    /// The gateway: remote occupants and contacts, and accounts at a host.
    Gateway = 11,

    /// Uploaded files.
    Files = 12,
    /// Push registrations.
    Push = 12,
    /// FAST tokens.
    FastTokens = 12,
    /// Accounts from a directory or an issuer of tokens.
    OutsideLogins = 12,
    /// Invitations to create an account.
    AccountInvitations = 12,
    /// `sasl_mechanisms`.
    MechanismChoice = 12,
    /// Rooms that admit guests.
    Guests = 12,

    /// Imported rooms, messages and accounts, and credentials with the keys of one hash.
    Imports = 13,
    /// Suspended accounts.
    Suspensions = 13,

    /// Scores, by which homes leave a node with a bad link or disk.
    Scores = 14,
    /// Five voters of meta.
    FiveMetaVoters = 14,
    /// The zone and the machine of a node.
    Zones = 14,
    /// The repair of an absent node's replicas.
    Repair = 14,
    /// `shard_replicas`.
    ReplicaCount = 14,
    /// Posted messages with a nick.
    AnnouncementNicks = 14,
    /// The adoption of a dead node's sessions without push.
    Adoption = 14,

    /// Direct messages that are pending until a client takes them, also outside the archive.
    PendingMessages = 15,
    /// Unavailable presences for each resource of a blocked contact.
    BlockedPresences = 15,
    /// Retractions that follow a mention, and end later corrections.
    LastingRetractions = 15,
    /// Further options of PEP nodes, such as expiry and the access model `roster`, and subscriptions of several devices.
    PepOptions = 15,
    /// Withdrawn invitations to create an account.
    InvitationWithdrawal = 15,

    /// Retractions that end corrections by any id.
    ThoroughRetractions = 16,
    /// Addresses with characters newer than Unicode 3.2, and one roster item for both spellings of a domain.
    WiderAddresses = 16,
    /// The remote rooms of a session, for the notice of a gap.
    RemoteRooms = 16,
    /// Upload slots for components.
    ComponentServices = 16,

    /// Rosters, affiliation lists and moderation logs that are packed into one record each.
    PackedLists = 17,

    /// Ids of posted messages that last two minutes, and slow mode for a whole crowd.
    LastingPostIds = 18,
    /// The time at which an account from a token was deleted.
    TokenDeletionTimes = 18,
    /// First logins in batches.
    BatchedLogins = 18,
    /// The token permissions `archive`, `moderate` and `events`.
    ApplicationRights = 18,
    /// Searches, retractions, mutes and richer posts by the service.
    MessageCalls = 18,
    /// The feed of events.
    EventFeed = 18,
    /// Guarded joins and messages.
    Guards = 18,
    /// `direct_messages`.
    DirectMessageSwitch = 18,

    /// `web_url`, password resets, and invitations that end with their issuer.
    WebLinks = 19,
    /// Groups, with their contacts, members and bookmarks.
    Teams = 19,
    /// Console admins and their logins.
    ConsoleAdmins = 19,
    /// The token permissions `groups`, `operate`, `settings` and `announce`.
    ConsoleRights = 19,
    /// Changes of a setting that name its old value, and drains that leave a node serving.
    CheckedChanges = 19,
    /// Announcements to accounts.
    Announcements = 19,

    /// Removals during which the node serves, and which can be cancelled.
    GradualRemovals = 20,
    /// Copies that may exceed `archive_bytes_max`.
    Ceilings = 20,
    /// Backups whose parts are hashed separately.
    SeparateBackupHashes = 20,
    /// A backend's answer `visitor` that outlasts changes of the role.
    AssignedVisitors = 20,
    /// Messages that are stored for the feed alone.
    FeedOnlyMessages = 20,
    /// Registrations that end with the membership of their domain.
    DomainMembers = 20,
    /// Certificates by ACME.
    Acme = 20,
    /// Bans of remote addresses.
    Bans = 20,
    /// The token permissions `bans`, `reports` and `files`.
    SpamRights = 20,
    /// Full names of accounts.
    FullNames = 20,
    /// Unread counts.
    UnreadCounts = 20,
    /// Searches by the kind of a message.
    ContentKinds = 20,
    /// Reports of spam and abuse.
    AbuseReports = 20,
    /// Lockouts of an account's devices.
    Lockouts = 20,
    /// `activity_notices`.
    ActivityNotices = 20,
    /// The token permissions `names` and `audit`.
    PeopleRights = 20,
    /// The audit trail.
    AuditTrail = 20,
    /// Searches in archives.
    Search = 20,
    /// Shared ban lists.
    BanLists = 20,

    /// The relays for calls of all nodes.
    SiteRelays = 21,
    /// `acme_names`, and the kinds of ACME errors.
    AcmeNames = 21,
    /// The descriptions in the audit rows of API calls.
    AuditDescriptions = 21,
    /// The repair of seats in remote rooms.
    SeatRepairs = 21,
    /// The revocation of session snapshots.
    SnapshotRevocations = 21,
    /// Grants that end with the login that made them.
    LoginVersions = 21,
    /// Invite tokens that do not admit a member who was removed later.
    RemovedMembers = 21,
    /// The mark on seats that only a service admin's rights allow.
    PrivilegedSeats = 21,
    /// `site_domains`, `site_only_rooms` and the room option `siteonly`.
    SiteOnlyRooms = 21,
    /// Backups that count the uploaded files that no node could read.
    UnreadFileCounts = 21,
    /// `undo_hours`, and the trash of rooms.
    Trash = 21,
    /// A sole voter keeps a second node as a learner. Node entries say whether a removal awaits the copies of the node.
    SoleVoters = 21,
    /// The mark on accounts that have left their LDAP directory.
    Leavers = 21,
    /// Shards forget answered requests after ten minutes.
    RequestExpiry = 21,
    /// Imported personal archives and offline messages.
    MessageImports = 21,
    /// The wish of a remote member for copies of the talk during its absence.
    OfflineCopies = 21,
    /// `more_service_domains`.
    MoreRoomDomains = 21,
    /// The stanza id of an unarchived line names the previous line.
    UnstoredIds = 21,
    /// Closed reports, and the purge of a whole server.
    SpamCleanup = 21,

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
