//! The configuration of a PEP node (XEP-0060 §16.4.4).

use std::sync::Arc;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::ns;

use crate::features::roster::Contact;
use crate::planted::{self, Bug};

/// What `max` means for `pubsub#max_items`. Every query of a node sorts its items.
pub(super) const ITEMS_MAX: u32 = 1000;

/// The options of a node. A record from before feature level 15 has the defaults for those after `names_publisher`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeConfig {
    /// Who may read the node.
    pub access: Access,
    /// How many items the node keeps. A further item evicts the oldest.
    pub max_items: u32,
    /// When a subscriber gets the newest item without asking.
    pub last_item: LastItem,
    /// Whether items name their publisher (`pubsub#itemreply`).
    pub names_publisher: bool,
    /// The roster groups that [`Access::Roster`] admits, sorted.
    pub groups: Arc<[Box<str>]>,
    /// How long an item stays after its publication; `None` means for ever.
    pub expire_seconds: Option<u32>,
    /// Whether the node stores the items that it announces.
    pub persists: bool,
    /// Whether events have the payload of their item.
    pub delivers_payloads: bool,
    /// Whether retractions and purges cause an event.
    pub notifies_retract: bool,
    /// Whether the node's deletion causes an event.
    pub notifies_delete: bool,
    /// A name for people.
    pub title: Arc<str>,
    /// What the node is about.
    pub description: Arc<str>,
    /// The kind of the payloads, usually their namespace. The server does not check it.
    pub payload_type: Arc<str>,
}

/// The access models of §4.5.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// Everybody may read.
    Open,
    /// The subscribers to the account's presence may read.
    Presence,
    /// The contacts in certain groups may read. Since feature level 15.
    Roster,
    /// Only the account itself may read.
    Whitelist,
}

/// The values of `pubsub#send_last_published_item`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum LastItem {
    Never,
    OnSubscription,
    OnPresence,
}

/// Bookmarks have the passwords of rooms, and read markers (XEP-0490) name every chat. So no client can open these nodes to
/// others, or make one item evict another.
pub(super) fn is_private(node: &str) -> bool {
    matches!(node, ns::BOOKMARKS | ns::BOOKMARKS_OLD | ns::MDS) && !planted::is(Bug::BookmarksShared)
}

impl NodeConfig {
    /// The default configuration of a node (XEP-0163 §5).
    pub(crate) fn of(node: &str) -> NodeConfig {
        let usual = NodeConfig {
            access: Access::Presence,
            max_items: 1,
            last_item: LastItem::OnPresence,
            names_publisher: false,
            groups: Arc::default(),
            expire_seconds: None,
            persists: true,
            delivers_payloads: true,
            notifies_retract: true,
            notifies_delete: true,
            title: Arc::default(),
            description: Arc::default(),
            payload_type: Arc::default(),
        };

        match is_private(node) {
            true => NodeConfig { access: Access::Whitelist, max_items: ITEMS_MAX, last_item: LastItem::Never, ..usual },
            false => usual,
        }
    }

    /// Whether another user may read. `contact` is that user's item in the account's roster.
    pub(crate) fn admits(&self, contact: Option<&Contact>) -> bool {
        match self.access {
            Access::Open => true,
            Access::Presence => contact.is_some_and(|contact| contact.effective_subscription().from),
            // Only the user's own groups count. Otherwise an admin could open the node by renaming a team.
            Access::Roster => contact.is_some_and(|contact| contact.groups.iter().any(|group| self.groups.contains(group))),
            Access::Whitelist => false,
        }
    }

    /// The bytes that the configuration counts towards the account's storage.
    pub(super) fn bytes(&self) -> usize {
        let texts = [&*self.title, &*self.description, &*self.payload_type];
        self.groups.iter().map(|group| &**group).chain(texts).map(escaped_len).sum()
    }
}
