//! The requests of an administrator.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A request to the node.
#[derive(Serialize, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case", deny_unknown_fields)]
pub enum Ask {
    /// Says what the node is, and where it listens.
    Status,
    /// Adds an account.
    UserAdd {
        /// `romeo` or `romeo@example.org`.
        name: String,
        /// In the clear. The node keeps only the keys derived from it.
        password: String,
    },
    /// Gives an account another password.
    UserPasswd {
        /// `romeo` or `romeo@example.org`.
        name: String,
        /// In the clear. The node keeps only the keys derived from it.
        password: String,
    },
    /// Deletes an account.
    UserDel {
        /// `romeo` or `romeo@example.org`.
        name: String,
    },
    /// Lists up to [`LIST_MAX`](super::LIST_MAX) accounts, by address.
    UserList {
        /// The last account of the answer before. None: from the first account on.
        behind: Option<String>,
    },
    /// Shows the state of the cluster.
    ClusterStatus,
    /// Makes a token for a new node.
    Invite {
        /// The address at which the others will reach the node, `host:port`.
        peer: String,
    },
    /// Makes a node hand over all that it leads, and its clients.
    Drain {
        /// The number of the node.
        node: u32,
    },
    /// Makes a drained node take clients and homes again.
    Undrain {
        /// The number of the node.
        node: u32,
        /// Also if groups have no quorum while the node restarts.
        #[serde(default)]
        force: bool,
    },
    /// Says whether a node can be stopped without harm.
    CanStop {
        /// The number of the node.
        node: u32,
    },
    /// Drains a node as soon as the others can do without it. A command that waits asks again every second.
    DrainWhenSafe {
        /// The number of the node.
        node: u32,
    },
    /// Sets the time between the word that this node is not ready and the end of its clients' streams, when it is drained.
    Linger {
        /// In seconds.
        seconds: u32,
    },
    /// Shows what has happened in the cluster lately.
    Events,
    /// Makes a backup of the cluster. Its bytes follow the answer, see [`backup`](super::backup).
    Backup,
    /// Changes what this node logs.
    Log {
        /// As in the setting `log`.
        level: String,
        /// After so many seconds the node logs again as its settings say.
        seconds: Option<u64>,
    },
    /// Makes this node read its certificate again.
    Reload,
    /// Removes a node for ever.
    Remove {
        /// The number of the node.
        node: u32,
    },
    /// Raises the feature level to the highest that all nodes speak.
    Upgrade,
    /// Takes back the time of shards that is ahead.
    RepairTime {
        /// Instead, all nodes believe their wall clocks.
        accept_clocks: bool,
    },
    /// Lists the settings of the service.
    Settings,
    /// Changes a setting of the service.
    Set {
        /// The key of the setting.
        key: String,
        /// The new value. The accounts of a list have blanks between them.
        value: String,
    },
    /// Lists as many rooms as fit, by address.
    RoomList {
        /// The last room of the answer before. None: from the first room on.
        behind: Option<String>,
    },
    /// Shows one room, and the node that is its home.
    RoomShow {
        /// `garden` or `garden@conference.example.org`.
        room: String,
    },
    /// Makes a room that is open at once, with all that is given here, or nothing.
    RoomCreate {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// Its first owner, a bare JID. None: only admins of the service run the room.
        owner: Option<String>,
        /// Fields of the room's form (XEP-0045 §10.1.3) and their values, as `muc#roomconfig_roomname` or `roomname`.
        #[serde(default)]
        options: BTreeMap<String, Vec<String>>,
        /// Bare JIDs, each with its affiliation.
        #[serde(default)]
        affiliations: BTreeMap<String, String>,
    },
    /// Changes fields of a room's form. The others stay.
    RoomSet {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// As in [`Ask::RoomCreate`].
        options: BTreeMap<String, Vec<String>>,
    },
    /// Shows the fields of a room's form, with their values.
    RoomOptions {
        /// `garden` or `garden@conference.example.org`.
        room: String,
    },
    /// Lists the affiliations of a room, by JID.
    RoomAffiliations {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The last JID of the answer before. None: from the first one on.
        behind: Option<String>,
    },
    /// Gives somebody an affiliation with a room: owner, admin, member, outcast or none.
    RoomAffiliate {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// A bare JID.
        jid: String,
        /// The affiliation.
        affiliation: String,
        /// The reason that the person and the occupants are told.
        reason: Option<String>,
        /// A ban ends by itself after so many seconds. None: it lasts. Older nodes do not know this field.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        seconds: Option<u32>,
    },
    /// Lists the occupants of a room, by nick.
    RoomOccupants {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The last nick of the answer before. None: from the first one on.
        behind: Option<String>,
    },
    /// Gives an occupant a role: moderator, participant, visitor, or none, which removes it.
    RoomRole {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The nick of the occupant.
        nick: String,
        /// The role.
        role: String,
        /// The reason that everybody is told.
        reason: Option<String>,
        /// The occupant gets its voice back after so many seconds. None: a moderator has to give it.
        seconds: Option<u32>,
    },
    /// Lists who moderated what in a room, the oldest first.
    RoomModerations {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The id of the last line of the answer before. None: from the first one on.
        behind: Option<String>,
    },
    /// Removes an occupant, who may come back.
    RoomKick {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The nick of the occupant.
        nick: String,
        /// The reason that everybody is told.
        reason: Option<String>,
    },
    /// Says something to all occupants, in the name of the room.
    RoomSay {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The text.
        body: String,
        /// The id of the message. What was said with an id is not said again.
        id: Option<String>,
    },
    /// Invites somebody into a room (XEP-0249). A members-only room makes the person a member.
    RoomInvite {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// A bare JID.
        jid: String,
        /// The reason that the person is told.
        reason: Option<String>,
    },
    /// Lists the rooms without occupants in which nothing has happened for so long.
    RoomIdle {
        /// Days, at least 1.
        days: u32,
        /// The last room of the answer before. None: from the first room on.
        behind: Option<String>,
    },
    /// Tells whether this is the account's password.
    UserCheck {
        /// `romeo` or `romeo@example.org`.
        name: String,
        /// In the clear.
        password: String,
    },
    /// Lists the rooms in which an account is, or with which it has an affiliation.
    UserRooms {
        /// `romeo` or `romeo@example.org`.
        name: String,
        /// The last room of the answer before. None: from the first room on.
        behind: Option<String>,
    },
    /// Lists the sessions of all nodes.
    SessionList {
        /// The last session of the answer before. None: from the first session on.
        behind: Option<String>,
    },
    /// Ends a session, or all sessions of an account.
    SessionEnd {
        /// A full JID, or a bare one.
        jid: String,
    },
    /// Makes a token for the HTTP API.
    TokenAdd {
        /// Its name, for people.
        name: String,
        /// What its holder may do: `rooms`, `messages`, `accounts`, `cluster`.
        may: Vec<String>,
        /// How many days it holds.
        days: u32,
    },
    /// Lists the tokens.
    TokenList,
    /// Deletes a token.
    TokenDel {
        /// Its name.
        name: String,
    },
    /// Destroys a room.
    RoomDestroy {
        /// `garden` or `garden@conference.example.org`.
        room: String,
        /// The reason that its occupants are told.
        reason: Option<String>,
        /// The room that its occupants are told to join instead: `meadow`, `meadow@conference.example.org`, or a room of another
        /// service.
        alternate: Option<String>,
        /// The room is destroyed only if it is idle for so many days still, as in [`Ask::RoomIdle`]. None: in any case.
        idle_days: Option<u32>,
    },
}
