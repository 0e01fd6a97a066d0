//! The journal: the entries in the nodes' logs at the end of a run, as JSON lines. The checkers compare it with what clients did
//! and saw.

pub mod checkpoints;
pub mod reader;
pub mod replay;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::judge::ChosenSettings;

/// One committed entry of a shard, in words that people can read without the program.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LoggedEntry {
    pub shard: u16,
    pub index: u64,
    /// The epoch in which the home decided it.
    pub epoch: u64,
    /// Whether another epoch had begun before the entry came: then replicas pass over it, and it changes nothing.
    pub void: bool,
    /// When the home decided it, in milliseconds since 1970.
    pub time: u64,
    /// The bare JID of the room that it is about; none if it is about no room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room: Option<String>,
    /// The full JID of the session that asked for it; none if no session did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The id of that session, and the number of its request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<(u64, u64)>,
    /// The sessions that lost their seats by this entry, each with its room and its full JID.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<(String, String)>,
    /// The node to which that session was connected, and the incarnation of the node. Later entries detach, move or remove seats
    /// by this pair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<(u32, u32)>,
    #[serde(flatten)]
    pub deed: Deed,
}

impl LoggedEntry {
    /// The time by the clock of the home.
    pub fn microseconds(&self) -> i64 {
        i64::try_from(self.time).unwrap_or(i64::MAX / 1000).saturating_mul(1000)
    }
}

/// The effect of an entry.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "deed", rename_all = "snake_case")]
pub enum Deed {
    /// A home begins to serve. The index of this entry is the epoch from here on.
    Activate { node: u32, incarnation: u32 },
    /// A session takes a seat.
    Join {
        /// The full JID.
        jid: String,
        /// The nick as the room admitted it.
        nick: String,
        /// The role of a new occupant. A further session of an occupant has the occupant's role instead.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        role: String,
        creates: bool,
        /// The configuration of the room that this creates, as in [`Deed::Configure`].
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        fields: BTreeMap<String, String>,
        /// The full JID of the detached session that comes back by this entry.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replaces: Option<String>,
    },
    /// A session leaves, or the grace of a detached session ends.
    Leave {
        /// The full JID.
        jid: String,
        /// Whether the grace has ended.
        expired: bool,
        /// The entry that detached the session, if the grace has ended. The end of the grace has no effect if the seat has
        /// changed since.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        since: Option<u64>,
    },
    /// A session sends another presence.
    Presence {
        /// The full JID.
        jid: String,
    },
    /// A session takes another nick.
    Rename {
        /// The full JID.
        jid: String,
        from: String,
        to: String,
    },
    /// A message to all.
    Message {
        /// The id that the room gave the message.
        stanza_id: String,
        /// The id that the sender gave the message.
        send: Option<String>,
        /// The sender's nick.
        nick: String,
        body: Option<String>,
        /// The text of the subject, if it sets one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        subject: Option<String>,
        /// The id of the message that the sender retracts by it (XEP-0424).
        #[serde(default, skip_serializing_if = "Option::is_none")]
        retracts: Option<String>,
    },
    /// A moderator retracts a message (XEP-0425). The room tells everybody by a message of its own.
    Retract {
        /// The id of the room's message.
        stanza_id: String,
        /// The name of the moderator's send.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        send: Option<String>,
        /// The moderator's nick.
        nick: String,
        /// The id of the message that is retracted.
        id: String,
    },
    /// A message to one occupant.
    Whisper {
        /// The id that the sender gave the message.
        send: Option<String>,
        /// The sender's nick.
        from: String,
        /// The receiver's nick.
        to: String,
        body: Option<String>,
    },
    /// Roles and affiliations change.
    Moderate { items: Vec<NewRank> },
    /// An account reserves a nick.
    Register {
        /// The bare JID.
        jid: String,
        nick: String,
    },
    /// An account gives up its reserved nick.
    Unregister {
        /// The bare JID.
        jid: String,
    },
    /// The room gets another configuration.
    Configure {
        /// The nicks of the occupants whom the new configuration removes.
        removed: Vec<String>,
        /// The nicks and new roles of the occupants whose roles the new configuration changes.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        roles: Vec<(String, String)>,
        /// The whole configuration. The names are those of the form, without the prefix `muc#roomconfig_`. Commas separate
        /// several values.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        fields: BTreeMap<String, String>,
    },
    /// The room ends.
    Destroy,
    /// All connections through this incarnation of a node are gone. The room keeps their seats for the grace.
    Detach { node: u32, incarnation: u32 },
    /// A session has a connection again, or one through another node.
    Reattach { session: u64, node: u32, incarnation: u32 },
    /// A node that was taken for dead goes on as its next incarnation, with all its sessions.
    Moved {
        /// The node, and the incarnation that ended.
        from: (u32, u32),
        /// The node, and its incarnation from now on.
        to: (u32, u32),
    },
    /// This incarnation of a node missed frames that no replica has any more. The room removes all sessions that are connected
    /// through it.
    Lost { node: u32, incarnation: u32 },
    /// The kinds of event and the guards from here on.
    BackendSettings { settings: ChosenSettings },
    /// Any other entry: it is about no room.
    Other {
        /// The kind of the entry, in a word.
        what: String,
    },
}

impl Deed {
    /// The name of the send that asked for it, if the log has the name.
    pub fn send(&self) -> Option<&str> {
        match self {
            Deed::Message { send, .. } | Deed::Whisper { send, .. } | Deed::Retract { send, .. } => send.as_deref(),
            _ => None,
        }
    }
}

/// The new role of an occupant, or the new affiliation of an account.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "of", rename_all = "snake_case")]
pub enum NewRank {
    /// An occupant gets another role.
    Role {
        nick: String,
        /// `none` is a kick.
        role: String,
    },
    /// An account gets another affiliation.
    Affiliation {
        /// The bare JID of the account.
        jid: String,
        /// `outcast` is a ban.
        affiliation: String,
        /// The nick that is reserved for the account from now on.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        nick: Option<String>,
        /// The nicks of the occupants whom this removes. One of them may have borne the nick that is now reserved for the
        /// account.
        removed: Vec<String>,
        /// The nicks and new roles of the occupants whose roles this changes, and who stay.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        roles: Vec<(String, String)>,
    },
}

/// The state in which a replica ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FinalReplica {
    pub node: u32,
    /// None for a replica of meta.
    pub shard: Option<u16>,
    /// The index of the last entry that is in its last checkpoint.
    pub applied: u64,
    /// The hash of the state in that checkpoint.
    pub hash: String,
    /// The indexes of the first and the last entry that its log still has.
    pub entries: Option<(u64, u64)>,
    /// The digests of the entries in its log, from the first on. Two replicas must have the same digest for every index that both
    /// have.
    pub digests: Vec<u64>,
}

impl fmt::Display for LoggedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}
