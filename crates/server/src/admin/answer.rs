//! The answers to an administrator.

use conclave_node::Addresses;
use serde::{Deserialize, Serialize};

#[cfg(doc)]
use super::Ask;
use super::cluster::{ClusterStatus, Upgraded};
use super::events;
use super::rooms::{AffiliationLine, IdleRoomLine, ModerationLine, OccupantLine, OptionLine, RoomLine, RoomShown, UserRoomLine};
use super::sessions::SessionLine;
use super::starting::Starting;
use super::tokens::TokenLine;

/// An answer of the node.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum Answer {
    /// To [`Ask::Status`].
    Status(Status),
    /// To [`Ask::Status`] and [`Ask::ClusterStatus`], from a node that is not registered yet.
    Starting(Starting),
    /// The request was carried out for this account.
    Done {
        /// The bare JID.
        account: String,
    },
    /// To [`Ask::UserList`].
    Accounts {
        /// Bare JIDs.
        accounts: Vec<String>,
        /// Whether more accounts follow the last one.
        more: bool,
    },
    /// To [`Ask::ClusterStatus`].
    Cluster(ClusterStatus),
    /// To [`Ask::Invite`].
    Invited {
        /// The token, which makes one directory a node.
        token: String,
    },
    /// To [`Ask::Drain`] and [`Ask::Remove`]: the cluster has decided it.
    Decided,
    /// To [`Ask::CanStop`].
    CanStop {
        /// Why the node cannot be stopped; empty if it can.
        reasons: Vec<String>,
    },
    /// To [`Ask::DrainWhenSafe`].
    Drains {
        /// Why the node has to wait; empty if it does not.
        waits: Vec<String>,
        /// Whether the node has no clients any more.
        is_done: bool,
    },
    /// To [`Ask::Undrain`].
    Undrains {
        /// The incarnation that ends with the node's restart. Null: the node is not drained.
        ending: Option<u32>,
    },
    /// To [`Ask::Events`].
    Events {
        /// By time.
        events: Vec<events::Event>,
    },
    /// To [`Ask::Backup`]: the bytes follow.
    BackupFollows,
    /// To [`Ask::Linger`], [`Ask::Log`] and [`Ask::Reload`]: this node has done it. The text says what.
    Obeyed {
        /// For people.
        text: String,
    },
    /// To [`Ask::Upgrade`].
    Upgraded(Upgraded),
    /// To [`Ask::Settings`].
    Settings {
        /// By key, in the order in which people should read them.
        settings: Vec<SettingLine>,
    },
    /// To [`Ask::Set`]: the cluster has decided it, and each node goes by the new value as soon as it hears of it.
    Set {
        /// The old value.
        from: String,
        /// The new value.
        to: String,
    },
    /// To [`Ask::RoomList`].
    Rooms {
        /// By address.
        rooms: Vec<RoomLine>,
        /// Whether more rooms follow the last one.
        more: bool,
    },
    /// To [`Ask::RoomShow`].
    Room(RoomShown),
    /// To [`Ask::RoomDestroy`]: the end of the room is committed.
    RoomDestroyed {
        /// Bare JID.
        room: String,
    },
    /// To [`Ask::RoomOptions`].
    Options {
        /// In the order of the form.
        options: Vec<OptionLine>,
    },
    /// To [`Ask::RoomAffiliations`], by JID.
    Affiliations {
        /// As many as fit.
        affiliations: Vec<AffiliationLine>,
        /// Whether more follow the last one.
        more: bool,
    },
    /// To [`Ask::RoomOccupants`], by nick.
    Occupants {
        /// As many as fit.
        occupants: Vec<OccupantLine>,
        /// Whether more follow the last one.
        more: bool,
    },
    /// To [`Ask::RoomModerations`], by time.
    Moderations {
        /// As many as fit.
        moderations: Vec<ModerationLine>,
        /// Whether more follow the last one.
        more: bool,
    },
    /// To [`Ask::RoomIdle`], by address.
    IdleRooms {
        /// As many as fit.
        rooms: Vec<IdleRoomLine>,
        /// Whether more follow the last one.
        more: bool,
    },
    /// To [`Ask::UserRooms`], by address.
    RoomsOfUser {
        /// As many as fit.
        rooms: Vec<UserRoomLine>,
        /// Whether more follow the last one.
        more: bool,
    },
    /// To requests that change a room or say something there: it is committed.
    RoomChanged {
        /// Bare JID.
        room: String,
    },
    /// To [`Ask::UserCheck`].
    Checked {
        /// Whether the account exists and has this password.
        fits: bool,
    },
    /// To [`Ask::SessionList`], by JID.
    Sessions {
        /// As many as fit.
        sessions: Vec<SessionLine>,
        /// Whether more sessions follow the last one.
        more: bool,
    },
    /// To [`Ask::SessionEnd`].
    SessionsEnded {
        /// How many there were.
        sessions: u64,
    },
    /// To [`Ask::TokenAdd`].
    TokenMade {
        /// The token itself. Nobody can read it again.
        token: String,
    },
    /// To [`Ask::TokenList`], by name.
    Tokens {
        /// All of them.
        tokens: Vec<TokenLine>,
    },
    /// To [`Ask::TokenDel`].
    TokenDeleted {
        /// Its name.
        name: String,
    },
    /// The request was not carried out.
    Refused {
        /// For machines.
        reason: Reason,
        /// For people.
        text: String,
    },
}

/// A setting of the service.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct SettingLine {
    /// As in a settings file.
    pub key: String,
    /// The accounts of a list have blanks between them.
    pub value: String,
}

/// A running node.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Status {
    /// The id of the process.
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
    /// The line is no request that this version knows.
    Malformed,
    /// The name or the password cannot be used.
    Invalid,
    /// The account or the room exists already, or something there stands against it.
    Exists,
    /// There is no such account, room, occupant or session.
    Absent,
    /// The request cannot be carried out now, or not by this node.
    Unavailable,
}
