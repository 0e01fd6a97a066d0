//! What an application's backend sees and decides. These service settings are also state of each shard, so that they change at
//! one place in its log, and hold across a failover.

use std::collections::BTreeSet;

use conclave_xmpp::BareJid;

use crate::events::EventKinds;

/// The list item that stands for all rooms, or for all kinds of event.
pub(crate) const ALL: &str = "*";

/// The maximum number of prefixes in one setting. Each request is compared with all, and they must fit into one log entry.
const PREFIXES_MAX: usize = 100;

/// The service settings `events`, `guarded_joins` and `guarded_messages`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BackendSettings {
    /// The kinds of event in the feed.
    pub events: EventKinds,
    /// The rooms in which a join needs the backend's consent.
    pub guarded_joins: RoomPrefixes,
    /// The rooms in which a message needs the backend's consent.
    pub guarded_messages: RoomPrefixes,
}

impl BackendSettings {
    /// The keys of these settings.
    pub const KEYS: [&str; 3] = ["events", "guarded_joins", "guarded_messages"];
}

/// A set of rooms, given by prefixes of their names or by `*`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RoomPrefixes(BTreeSet<String>);

impl RoomPrefixes {
    /// Parses the items of a setting, and normalises them as room names.
    pub fn parse(items: &[String]) -> Result<RoomPrefixes, String> {
        if items.len() > PREFIXES_MAX {
            return Err(format!("it has {} prefixes, and the maximum is {PREFIXES_MAX}", items.len()));
        }
        items.iter().map(|item| parse_prefix(item)).collect::<Result<_, _>>().map(RoomPrefixes)
    }

    /// Takes the result of [`RoomPrefixes::texts`] without checking it.
    pub fn from_stored(texts: Vec<String>) -> RoomPrefixes {
        RoomPrefixes(texts.into_iter().collect())
    }

    /// The items, sorted.
    pub fn texts(&self) -> Vec<String> {
        self.0.iter().cloned().collect()
    }

    /// Whether the set has no room.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the set has every room of `other`.
    pub fn includes(&self, other: &RoomPrefixes) -> bool {
        other.0.iter().all(|item| self.0.iter().any(|prefix| prefix == ALL || item.starts_with(prefix.as_str())))
    }

    /// Whether the set has `room`.
    pub fn covers(&self, room: &BareJid) -> bool {
        self.0.iter().any(|prefix| prefix == ALL || room.local().is_some_and(|name| name.starts_with(prefix.as_str())))
    }
}

fn parse_prefix(item: &str) -> Result<String, String> {
    if item == ALL {
        return Ok(item.to_owned());
    }

    // A room's name may have `*` and `,`. But a pattern or a list that passed for one prefix would leave its rooms unguarded.
    if let Some(character) = item.chars().find(|character| "*,@/".contains(*character)) {
        return Err(format!(
            "the prefix {item:?} contains {character:?}; give only the start of a room's name, such as \"live-\""
        ));
    }

    let room = BareJid::parse(&format!("{item}@example.org")).ok();
    let prefix = room.as_ref().and_then(|room| room.local());
    prefix.map(str::to_owned).ok_or_else(|| format!("no room's name can begin with {item:?}"))
}
