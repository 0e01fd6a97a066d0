//! The requests of sessions to rooms, and the answers of the rooms.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A request of a session. `§` is a section of XEP-0045.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "act", rename_all = "snake_case")]
pub enum Act {
    /// §7.4: a message to all occupants.
    Say {
        /// The text; none if the text is the name of the send.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        body: Option<String>,
    },
    /// §7.2: to enter the room.
    Enter {
        nick: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        password: Option<String>,
        /// §7.2.13: at most this many messages of the history. Without a number the room sends as many as it usually does.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        history: Option<usize>,
    },
    /// §7.14: to leave the room.
    Leave,
    /// §7.6: to take another nick.
    Rename { nick: String },
    /// §7.7: to send another presence.
    Presence { status: String },
    /// §7.5: a message to the occupant with the nick `to`.
    Whisper { to: String, body: String },
    /// §8.1: to set the subject.
    Subject { text: String },
    /// §8.2-8.5: to give an occupant another role.
    Role {
        nick: String,
        /// `none` is a kick.
        role: String,
    },
    /// §9: to give an account another affiliation.
    Affiliation {
        /// The bare JID of the account.
        jid: String,
        /// `outcast` is a ban.
        affiliation: String,
    },
    /// §9: to list the accounts with an affiliation.
    Affiliations {
        /// Such as `outcast`.
        affiliation: String,
    },
    /// §10.2: to change some fields of the configuration.
    Configure {
        /// The names are those of the form, without the prefix `muc#roomconfig_`.
        fields: BTreeMap<String, String>,
    },
    /// §10.2: to read the configuration.
    Configuration,
    /// §7.10: to register a nick.
    Register { nick: String },
    /// §7.10: to give up the registered nick.
    Unregister,
    /// §7.10: to ask which nick the account has registered.
    Registration,
    /// §6.5: to ask who is in the room.
    Occupants,
    /// XEP-0410: to ask whether the session itself is in the room.
    Ping,
    /// XEP-0313 §4: to read a page of the archive. Without an id it is the first page.
    Archive {
        /// The page after the message with this id.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        after: Option<String>,
        /// The page before the message with this id. If the id is empty, it is the last page.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        before: Option<String>,
        /// The most messages that the page may have.
        max: usize,
    },
    /// XEP-0424: to retract an own message.
    Retract {
        /// The id that the room gave the message.
        id: String,
    },
    /// XEP-0425: to retract the message of somebody else, as a moderator.
    Moderate {
        /// The id that the room gave the message.
        id: String,
    },
    /// §7.8.2: to invite somebody through the room.
    Invite {
        /// The full JID.
        jid: String,
    },
    /// §10.9: to destroy the room.
    Destroy,
}

/// The answer to an [`Act`] that succeeded.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum ActResult {
    /// To a message or a subject: the room reflected it to the sender.
    Reflected {
        /// The id that the room gave the message (XEP-0359).
        stanza_id: String,
    },
    /// To [`Act::Enter`]: the session's own presence, with status 110.
    Inside {
        /// The nick that the session has now.
        nick: String,
        /// Status 201: the room did not exist, and this session made it.
        created: bool,
        affiliation: String,
        role: String,
    },
    /// To a request that has nothing to return: the room carried it out.
    Done,
    /// To [`Act::Affiliations`].
    Jids {
        /// Bare JIDs, sorted.
        jids: Vec<String>,
    },
    /// To [`Act::Occupants`], or to a question for the registered nick.
    Nicks {
        /// Sorted. A registration has at most one nick.
        nicks: Vec<String>,
    },
    /// To [`Act::Configuration`].
    Fields {
        /// The names are those of the form, without the prefix `muc#roomconfig_`. Commas separate several values.
        fields: BTreeMap<String, String>,
    },
    /// To the administrator of a node, who asks for the size of the room.
    Count {
        occupants: usize,
        /// Their sessions that have no connection at the moment.
        detached: usize,
    },
    /// To [`Act::Ping`].
    Joined { joined: bool },
    /// To [`Act::Archive`]. The messages of the page have lines of their own before this one.
    Page {
        /// Whether the archive has no more in this direction.
        complete: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        first: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        last: Option<String>,
        /// How many messages the archive has.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        count: Option<usize>,
    },
}

impl Default for Act {
    fn default() -> Act {
        Act::Say { body: None }
    }
}

impl Act {
    /// The name of the act in histories.
    pub fn kind(&self) -> &'static str {
        match self {
            Act::Say { .. } => "say",
            Act::Enter { .. } => "enter",
            Act::Leave => "leave",
            Act::Rename { .. } => "rename",
            Act::Presence { .. } => "presence",
            Act::Whisper { .. } => "whisper",
            Act::Subject { .. } => "subject",
            Act::Role { .. } => "role",
            Act::Affiliation { .. } => "affiliation",
            Act::Affiliations { .. } => "affiliations",
            Act::Configure { .. } => "configure",
            Act::Configuration => "configuration",
            Act::Register { .. } => "register",
            Act::Unregister => "unregister",
            Act::Registration => "registration",
            Act::Occupants => "occupants",
            Act::Ping => "ping",
            Act::Archive { .. } => "archive",
            Act::Retract { .. } => "retract",
            Act::Moderate { .. } => "moderate",
            Act::Invite { .. } => "invite",
            Act::Destroy => "destroy",
        }
    }

    /// Whether the act changes nothing.
    pub fn is_question(&self) -> bool {
        matches!(
            self,
            Act::Affiliations { .. } | Act::Configuration | Act::Registration | Act::Occupants | Act::Ping | Act::Archive { .. }
        )
    }

    /// Whether the act is sent as an IQ.
    pub fn is_iq(&self) -> bool {
        let is_presence = matches!(self, Act::Enter { .. } | Act::Leave | Act::Rename { .. } | Act::Presence { .. });
        !is_presence && !self.is_for_all() && !matches!(self, Act::Whisper { .. } | Act::Invite { .. })
    }

    /// Whether the room logs the act with the name of its send: it says something, or takes something back.
    pub fn is_named_in_log(&self) -> bool {
        self.is_for_all() || matches!(self, Act::Whisper { .. } | Act::Moderate { .. })
    }

    /// Whether the act is a message that the room reflects to everybody.
    pub fn is_for_all(&self) -> bool {
        matches!(self, Act::Say { .. } | Act::Subject { .. } | Act::Retract { .. })
    }
}
