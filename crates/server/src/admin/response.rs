//! The responses of the admin socket.

use conclave_config::Addresses;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterStatus, Upgraded};
use super::events::NodeEvent;
use super::operations::sessions::SessionLine;
use super::operations::tokens::TokenLine;
use super::rooms::{AffiliationLine, IdleRoomLine, ModerationLine, OccupantLine, OptionLine, RoomRow, RoomShown, UserRoomLine};
use super::startup::Starting;

/// A response on the admin socket. `account` and `room` are bare JIDs. In paged lists, `more` is true if another page follows.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum AdminResponse {
    /// The response to `Status`.
    Status(NodeStatus),
    /// The response to `Status` and `ClusterStatus` while the node has not yet registered with meta.
    Starting(Starting),
    /// The account was added, changed or deleted.
    Done { account: String },
    /// A page of at most `LIST_MAX` bare JIDs, sorted.
    Accounts { accounts: Vec<String>, more: bool },
    /// The response to `ClusterStatus`.
    Cluster(ClusterStatus),
    /// The token with which one new node can join the cluster.
    Invited { token: String },
    /// The response to `Drain` and `Remove`. Meta has committed the request, but the drain or removal has yet to happen.
    Decided,
    /// Why the node cannot be stopped; empty if it can.
    CanStop { reasons: Vec<String> },
    /// The response to `DrainWhenSafe`. `waits` says why the drain cannot begin yet. `is_done` is true when the node has no
    /// clients left.
    Drains { waits: Vec<String>, is_done: bool },
    /// The response to `Undrain`, which restarts a drained node. `ending` is the incarnation number that the restart will end. It
    /// is `None` if the node was not drained.
    Undrains { ending: Option<u32> },
    /// A list of node events, sorted by time.
    Events { events: Vec<NodeEvent> },
    /// Announces a backup, whose bytes follow this response on the socket.
    BackupFollows,
    /// The response to `Linger`, `Log`, `Reload` and `RepairTime`. The text tells the operator what was done.
    Obeyed { text: String },
    /// The response to `Upgrade`.
    Upgraded(Upgraded),
    /// The settings, in the order in which they are printed.
    Settings { settings: Vec<SettingLine> },
    /// The old and the new value of a setting. The change is committed, and takes effect on each node when that node applies the
    /// entry.
    Set { from: String, to: String },
    /// A page of rooms, sorted by JID.
    Rooms { rooms: Vec<RoomRow>, more: bool },
    /// The response to `RoomShow`.
    Room(RoomShown),
    /// The room's destruction is committed.
    RoomDestroyed { room: String },
    /// A room's options, in the order of its configuration form.
    Options { options: Vec<OptionLine> },
    /// A page of a room's affiliations, sorted by JID.
    Affiliations { affiliations: Vec<AffiliationLine>, more: bool },
    /// A page of a room's occupants, sorted by nick.
    Occupants { occupants: Vec<OccupantLine>, more: bool },
    /// A page of a room's moderation actions, oldest first.
    Moderations { moderations: Vec<ModerationLine>, more: bool },
    /// A page of idle rooms, sorted by JID.
    IdleRooms { rooms: Vec<IdleRoomLine>, more: bool },
    /// A page of one user's rooms, sorted by JID.
    RoomsOfUser { rooms: Vec<UserRoomLine>, more: bool },
    /// A change of the room, or a message to the room, is committed.
    RoomChanged { room: String },
    /// `fits` is true if the account exists and has this password.
    Checked { fits: bool },
    /// A page of sessions, sorted by JID.
    Sessions { sessions: Vec<SessionLine>, more: bool },
    /// The number of sessions that were closed.
    SessionsEnded { sessions: u64 },
    /// The secret of a new API token. Only this response reveals the secret.
    TokenMade { token: String },
    /// All API tokens, sorted by name.
    Tokens { tokens: Vec<TokenLine> },
    /// The response to `TokenDel`.
    TokenDeleted { name: String },
    /// The request failed. `reason` is for programs, and `text` for people.
    Refused { reason: Reason, text: String },
}

/// The result of handling an admin request.
pub type AdminResult = Result<AdminResponse, AdminError>;

/// The failure of an admin request. It is sent as `AdminResponse::Refused`.
#[derive(Debug)]
pub struct AdminError {
    pub reason: Reason,
    pub text: String,
}

impl AdminError {
    pub fn invalid(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Invalid, text: text.into() }
    }

    pub fn unavailable(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Unavailable, text: text.into() }
    }
}

impl From<AdminError> for AdminResponse {
    fn from(AdminError { reason, text }: AdminError) -> AdminResponse {
        AdminResponse::Refused { reason, text }
    }
}

/// A cluster-wide setting.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct SettingLine {
    /// The name of the setting, as written in a settings file.
    pub key: String,
    /// The setting's value. The items of a list are separated by spaces.
    pub value: String,
}

/// The status of a running node.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct NodeStatus {
    pub pid: u32,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
    /// Where the node listens.
    pub addresses: Addresses,
}

/// Why a request was not carried out.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// The node's version of Conclave cannot parse the request.
    Malformed,
    /// An argument, such as a name or a password, is not acceptable.
    Invalid,
    /// The account or the room exists already, or the change conflicts with the state of the room.
    Exists,
    /// There is no such account, room, occupant or session.
    Absent,
    /// The request cannot be carried out now, or not by this node.
    Unavailable,
}
