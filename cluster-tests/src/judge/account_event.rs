//! What devices ask of their accounts, and what they are shown. Each message, status and item is the name of the send that made it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// An event of the traffic `contacts`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum AccountEvent {
    /// The session begins.
    Bound,
    /// The session is over for its device.
    Ended { why: String },
    /// The device sends a stanza with the id `send`.
    Asked { send: String, request: Request },
    /// An IQ has its result, a presence its reflection, or any other stanza its acknowledgement (XEP-0198).
    Done { send: String },
    /// An error came back. It may follow an acknowledgement.
    Failed { send: String, error: String },
    /// The session is shown a direct message.
    Message { send: String, stanza_id: Option<String>, via: Via },
    /// The result of a [`Request::Read`].
    Listed { send: String, list: List, items: BTreeMap<String, String> },
    /// A push or a PEP event. Without a value, the item is gone.
    Pushed { owner: String, list: List, key: String, value: Option<String> },
    /// Without a status, `from` is unavailable.
    Presence { from: String, status: Option<String> },
    /// The whole archive at the end of the run: the stanza id and the send of each message.
    Archive { messages: Vec<(String, String)> },
    /// The operator begins to delete the account whose bare JID is the session of the line.
    Deleting,
    /// A new account has that name.
    Recreated,
    /// The age of the oldest envelope at the node of the line.
    Outbox { seconds: u64 },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Enables carbons.
    Carbons,
    Presence,
    Message {
        to: String,
    },
    /// `kind` is the type of the presence.
    Subscription {
        to: String,
        kind: String,
    },
    /// Without a value, it removes the item.
    Write {
        list: List,
        key: String,
        value: Option<String>,
    },
    Read {
        owner: String,
        list: List,
    },
    /// A page of the messages that the device may have missed.
    CatchUp {
        after: Option<String>,
    },
    /// A page for [`AccountEvent::Archive`].
    Audit {
        after: Option<String>,
    },
}

/// How a message reached a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Via {
    Live,
    /// It has waited for a login or a resumption.
    Delayed,
    Carbon,
    CatchUp,
}

/// A map that an account stores.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum List {
    /// The names of contacts.
    Roster,
    /// `to`, `from` or `both` for each contact. It comes with the roster.
    Subscriptions,
    /// The values are empty.
    Blocklist,
    Bookmarks,
    /// A PEP node that subscribers may read.
    Notes,
    /// The same with large items, and without events.
    Keys,
}
