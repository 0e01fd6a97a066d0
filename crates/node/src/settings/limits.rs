//! The limits of a node: the keys of `[limits]`.

use super::key::{Key, Takes};

/// One table for the struct, the defaults and the keys. If a limit may be 0, its unit says what 0 means. If a limit says
/// `for_all`, the cluster keeps one value of it for all nodes.
macro_rules! limits {
    ($($(#[doc = $doc:literal])+ $name:ident: $type:ty = $default:literal, $range:expr, $unit:literal $(, $for_all:ident)?;)+) => {
        /// The limits of a node. Some of them are limits of the service, and the cluster keeps their values. For rates and for
        /// connections per address, 0 means no limit.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct Limits {
            $($(#[doc = $doc])+ pub $name: $type,)+
        }

        impl Default for Limits {
            fn default() -> Limits {
                Limits { $($name: $default,)+ }
            }
        }

        pub(super) const LIMITS: &[Key] = &[$(Key {
            name: stringify!($name),
            table: Some("limits"),
            help: concat!($($doc),+),
            // The ranges fit the types, so nothing is cut off.
            takes: Takes::Number {
                range: $range,
                unit: $unit,
                default: $default,
                set: |draft, number| draft.limits.$name = number as $type,
            },
        },)+];

        /// The limits of the service, each with its value as text.
        pub(super) const SERVICE_LIMITS: &[(&str, fn(&Limits) -> String)] =
            &[$($((stringify!($name), |limits| $for_all(&limits.$name)),)?)+];
    };
}

fn for_all(limit: &impl ToString) -> String {
    limit.to_string()
}

limits! {
    /// Maximum size of a stanza from a logged-in client. The node buffers up to this much per client. RFC 6120 §13.12 requires at
    /// least 10000.
    stanza_bytes_max: usize = 262_144, 10_000..=16_777_216, "bytes";
    /// Maximum size of a groupchat stanza. Every occupant gets a copy, and the history stores it.
    groupchat_bytes_max: usize = 65_536, 10_000..=16_777_216, "bytes", for_all;
    /// Maximum number of bytes that a client may send before it has logged in.
    unauthenticated_bytes_max: usize = 8_192, 2_048..=1_048_576, "bytes";
    /// Timeout for logging in and binding a resource. Whitespace keepalives do not extend it.
    unauthenticated_seconds_max: u32 = 30, 1..=3_600, "seconds";
    /// Maximum nesting depth of the elements of a stanza. The server walks them recursively.
    depth_max: usize = 64, 16..=512, "elements";
    /// Maximum number of attributes of one element. Each is compared with all the others.
    attributes_max: usize = 64, 16..=1_024, "attributes";
    /// Maximum number of concurrent client connections. Each needs a file descriptor.
    connections_max: usize = 20_000, 1..=1_000_000, "connections";
    /// Maximum number of concurrent connections from one IP address. A whole office may share one address. An IPv6 /64 counts as
    /// one address.
    connections_per_address_max: usize = 256, 0..=1_000_000, "connections; 0 for no limit";
    /// Maximum number of concurrent sessions of one account, including stale ones that have not timed out yet.
    sessions_per_account_max: usize = 32, 1..=10_000, "sessions", for_all;
    /// Maximum number of rooms that one session may be in. Each seat takes memory on three nodes, and a log entry when the
    /// session ends.
    rooms_per_session_max: usize = 1_000, 0..=10_000_000, "rooms; 0 for no limit";
    /// Idle time after which a client is pinged (XEP-0199); at most 90 seconds over WebSocket. Each ping wakes a sleeping phone.
    ping_after_seconds: u32 = 300, 0..=86_400, "seconds; 0 for no pings";
    /// Timeout for a client to send anything after a ping; at most 45 seconds over WebSocket. After it, the connection is treated
    /// as broken.
    ping_answer_seconds_max: u32 = 120, 1..=86_400, "seconds";
    /// Maximum number of bytes queued for a session. Above it, the session is closed if the client reads nothing for two seconds,
    /// or if the queue reaches eight times this limit. Must be at least twice `stanza_bytes_max`.
    outbound_queue_bytes_max: usize = 4_194_304, 65_536..=1_073_741_824, "bytes";
    /// Maximum number of stanzas queued for a session. Above it, the session is closed if the client reads nothing for two
    /// seconds, or if the queue reaches eight times this limit. Joining a room queues one stanza per occupant.
    outbound_queue_stanzas_max: usize = 10_000, 100..=1_000_000, "stanzas";
    /// Sustained rate of stanzas that a session may send; a faster session is throttled. Messages without a body, such as chat
    /// states and markers, are counted separately from all other stanzas.
    session_stanzas_per_second: u32 = 10, 0..=1_000_000, "stanzas per second; 0 for no limit";
    /// Number of stanzas that a session may send in a burst before `session_stanzas_per_second` applies. A client joins all its
    /// rooms when it starts.
    session_stanzas_burst: u32 = 100, 1..=1_000_000, "stanzas";
    /// Maximum rate of messages in one room, from all occupants together. A long message counts as several. Four markers,
    /// reactions or presence changes count as one, separately from chat messages. For members, admins and owners only invitations
    /// and mentions are limited.
    room_messages_per_second: u32 = 200, 0..=1_000_000, "messages per second; 0 for no limit", for_all;
    /// Maximum number of rooms in the service.
    rooms_max: usize = 10_000, 1..=10_000_000, "rooms", for_all;
    /// Maximum number of occupants of one room. A room's own limit can only be lower.
    occupants_per_room_max: u32 = 1_000, 2..=100_000, "occupants", for_all;
    /// Maximum number of history messages that a room may keep and send to joining occupants.
    history_max: u32 = 100, 0..=10_000, "messages; 0 for none", for_all;
    /// Retention period of room archives. Older messages are hidden at once, and deleted together with the archive file of their
    /// day. Owners can limit their rooms to fewer days or messages.
    archive_days: u32 = 90, 0..=36_500, "days; 0 for no expiry", for_all;
    /// Number of Raft log entries that a shard keeps before its last checkpoint. A replica that lags further behind gets a
    /// snapshot instead. A node that is short of disk space keeps fewer.
    log_entries_kept: u64 = 1_000, 0..=10_000_000, "entries";
    /// How long a session can be resumed after its connection breaks (XEP-0198); 0 turns XEP-0198 off. Meanwhile the session
    /// stays in its rooms, and its stanzas are queued up to the queue limits. If its node dies, `detach_grace_ms` applies
    /// instead.
    resume_seconds_max: u32 = 300, 0..=86_400, "seconds; 0 for no resumption";
    /// Timeout after which a new room that its creator has not configured is unlocked with its current configuration.
    room_lock_seconds_max: u32 = 300, 0..=86_400, "seconds; 0 for no lock", for_all;
    /// Maximum number of existing rooms that one account has created, whoever owns them now. Rooms from before feature level 7 do
    /// not count. Admins are exempt, and existing rooms stay.
    rooms_per_account_max: usize = 100, 0..=10_000_000, "rooms; 0 for no limit", for_all;
    /// Maximum rate at which the sessions of one account may send stanzas to one node, and their burst. Above it, long stanzas get a
    /// `wait` error. Admins are exempt.
    account_bytes_per_minute: u64 = 8_388_608, 0..=1_099_511_627_776, "bytes per minute; 0 for no limit", for_all;
    /// Maximum memory that one account may hold at each node: a quarter for its seats, a quarter for the affiliations in the rooms
    /// that it has created, and the rest for the queues of its sessions. Admins are exempt.
    account_memory_bytes_max: u64 = 67_108_864, 0..=1_099_511_627_776, "bytes; 0 for no limit", for_all;
    /// Maximum size of all archives on a node. Above it, the node deletes the oldest messages of all rooms.
    archive_bytes_max: u64 = 0, 0..=1_125_899_906_842_624, "bytes; 0 for no limit", for_all;
    /// Free disk space below which the node raises the alarm `disk_full`, and rooms refuse whatever adds data.
    disk_reserve_bytes: u64 = 0, 0..=1_099_511_627_776, "bytes; 0 for a tenth of the disk, from 64 MiB to 1 GiB, at most a third";
    /// Rate of failed logins, from one address or for one account, above which the node delays or refuses further attempts.
    login_failures_per_minute: u32 = 10, 0..=1_000_000, "failures per minute; 0 for no limit";
}
