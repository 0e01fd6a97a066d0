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
    /// Bytes of one stanza of a client that has logged in. The node buffers as many for each client. RFC 6120 §13.12 asks for at
    /// least 10000.
    stanza_bytes_max: usize = 262_144, 10_000..=16_777_216, "bytes";
    /// Bytes of one groupchat stanza: every occupant gets a copy, and the history keeps it.
    groupchat_bytes_max: usize = 65_536, 10_000..=16_777_216, "bytes", for_all;
    /// Bytes that a client may send before it has logged in, because it may be anyone.
    unauthenticated_bytes_max: usize = 8_192, 2_048..=1_048_576, "bytes";
    /// Seconds that a client has to log in and bind a resource; blanks do not extend them.
    unauthenticated_seconds_max: u32 = 30, 1..=3_600, "seconds";
    /// How deep the elements of a stanza may be nested, because the server walks them by recursion.
    depth_max: usize = 64, 16..=512, "elements";
    /// Attributes of one element, because each is compared with all others.
    attributes_max: usize = 64, 16..=1_024, "attributes";
    /// Connections of clients at one time; each needs an open file.
    connections_max: usize = 20_000, 1..=1_000_000, "connections";
    /// Connections at one time from one address. A whole office may share one.
    connections_per_address_max: usize = 256, 0..=1_000_000, "connections; 0 for no limit";
    /// Sessions of one account at one time: those of its devices, and forgotten ones.
    sessions_per_account_max: usize = 32, 1..=10_000, "sessions", for_all;
    /// Rooms in which one session may be at one time. Each seat takes memory on three nodes, and an entry when the session ends.
    rooms_per_session_max: usize = 1_000, 0..=10_000_000, "rooms; 0 for no limit";
    /// Seconds of silence after which a client gets a ping (XEP-0199). Each ping wakes a sleeping phone.
    ping_after_seconds: u32 = 300, 0..=86_400, "seconds; 0 for no pings";
    /// Seconds in which a client has to send something after a ping. Otherwise its stream ends, and it leaves its rooms.
    ping_answer_seconds_max: u32 = 120, 1..=86_400, "seconds";
    /// Bytes that may wait for a session. With more, it is cut off when it takes nothing for two seconds, or at eight times as
    /// many.
    outbound_queue_bytes_max: usize = 4_194_304, 65_536..=1_073_741_824, "bytes";
    /// Stanzas that may wait for a session. With more, it is cut off when it takes nothing for two seconds, or at eight times as
    /// many. Joining a room sends one for each occupant.
    outbound_queue_stanzas_max: usize = 10_000, 100..=1_000_000, "stanzas";
    /// Stanzas a second that a session may send in the long run; a faster one is read more slowly. Messages without a text, such
    /// as chat states and markers, are counted apart from all others.
    session_stanzas_per_second: u32 = 10, 0..=1_000_000, "stanzas a second; 0 for no limit";
    /// Stanzas that a session may send at once before that rate holds. A client that starts joins all its rooms.
    session_stanzas_burst: u32 = 100, 1..=1_000_000, "stanzas";
    /// Messages a second in one room, from all occupants together: each goes to all of them. A long message counts as several.
    /// Four markers, reactions or changes of presence count as one, apart from the talk. Members, admins and owners are limited
    /// only in their invitations and mentions.
    room_messages_per_second: u32 = 200, 0..=1_000_000, "messages a second; 0 for no limit", for_all;
    /// Rooms of the service.
    rooms_max: usize = 10_000, 1..=10_000_000, "rooms", for_all;
    /// Occupants of one room; a room's own limit can only be lower.
    occupants_per_room_max: u32 = 1_000, 2..=100_000, "occupants", for_all;
    /// The most messages of history that a room may keep, and show to newcomers.
    history_max: u32 = 100, 0..=10_000, "messages; 0 for none", for_all;
    /// Days for which the archives of rooms keep messages. Older ones are hidden at once, and deleted with the file of their day.
    archive_days: u32 = 90, 0..=36_500, "days; 0 for ever", for_all;
    /// How many entries before its last checkpoint a shard keeps in the log. A replica that lags further gets the whole state
    /// instead.
    log_entries_kept: u64 = 1_000, 0..=10_000_000, "entries";
    /// Seconds for which a session whose connection broke waits for its client to resume it (XEP-0198). Meanwhile it stays in its
    /// rooms, and its stanzas wait within the limits of its queue. If its node dies, it waits for `detach_grace_ms`.
    resume_seconds_max: u32 = 300, 0..=86_400, "seconds; 0 for no resumption";
    /// Seconds after which a new room that its creator does not configure opens as it is.
    room_lock_seconds_max: u32 = 300, 1..=86_400, "seconds", for_all;
}
