//! Changes that only the service itself asks for.

use compact_str::CompactString;
use conclave_xmpp::Fragment;

use super::Item;
use crate::config::RoomConfig;

/// A room that the service creates fully configured, so that it is never locked.
#[derive(Clone, PartialEq, Debug)]
pub struct WholeRoom {
    /// Its configuration.
    pub config: RoomConfig,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// The initial affiliations, in the order in which they are applied.
    pub items: Vec<Item>,
    /// Whether the room records its creation time. False in entries from before feature level 4.
    pub notes_time: bool,
}

/// A groupchat message from the room itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Announcement {
    /// The id that the author assigned. The room remembers it, so that a retry is not broadcast again.
    pub id: Option<CompactString>,
    /// The content.
    pub content: Fragment,
}
