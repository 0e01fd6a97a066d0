//! All admin requests, with the handler and the log message of each.

use conclave_node::Node;
use serde::{Deserialize, Serialize};

use super::cluster::Membership;
use super::operations::{
    accounts, affiliations, cluster, in_time, messages, occupants, rooms, sessions, settings, tokens, undrain, upkeep,
};
use super::rooms::Rooms;
use super::{AdminError, AdminResponse, AdminResult, events, safe_stop};

/// A request to the node. It has no `Debug`, because it may contain a password.
#[derive(Serialize, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case", deny_unknown_fields)]
pub enum AdminRequest {
    Status,
    UserAdd(accounts::UserPassword),
    UserPasswd(accounts::UserPassword),
    UserDel(accounts::UserDel),
    UserList(accounts::UserList),
    ClusterStatus,
    Invite(cluster::Invite),
    Drain(cluster::DrainNode),
    Undrain(undrain::Undrain),
    CanStop(safe_stop::CanStop),
    DrainWhenSafe(safe_stop::DrainWhenSafe),
    Linger(safe_stop::Linger),
    Events,
    /// Requests a backup. The admin socket's listener handles this itself, because it streams the backup after the response.
    Backup,
    Log(upkeep::SetLogLevel),
    /// Reloads the TLS certificate that the node shows to clients.
    Reload,
    Remove(cluster::RemoveNode),
    /// Raises the feature level to the highest that all nodes support.
    Upgrade,
    RepairTime(cluster::RepairTime),
    Settings,
    Set(settings::SetSetting),
    RoomList(rooms::RoomList),
    RoomShow(rooms::RoomShow),
    RoomCreate(rooms::RoomCreate),
    RoomSet(rooms::RoomSet),
    RoomOptions(rooms::RoomShow),
    RoomAffiliations(affiliations::RoomAffiliations),
    RoomAffiliate(affiliations::RoomAffiliate),
    RoomOccupants(occupants::RoomOccupants),
    RoomRole(occupants::RoomRole),
    RoomModerations(affiliations::RoomModerations),
    RoomKick(occupants::RoomKick),
    RoomSay(messages::RoomSay),
    RoomInvite(messages::RoomInvite),
    RoomIdle(rooms::RoomIdle),
    UserCheck(accounts::UserPassword),
    UserRooms(accounts::UserRooms),
    SessionList(sessions::SessionList),
    SessionEnd(sessions::SessionEnd),
    TokenAdd(tokens::TokenAdd),
    TokenList,
    TokenDel(tokens::TokenDel),
    RoomDestroy(rooms::RoomDestroy),
}

/// What admin requests operate on: a real node, or a test double with fake rooms or a fake cluster.
pub(crate) trait Target: Sync {
    fn node(&self) -> &Node;

    fn rooms(&self) -> &dyn Rooms {
        self.node()
    }

    fn membership(&self) -> &dyn Membership {
        self.node()
    }
}

impl Target for Node {
    fn node(&self) -> &Node {
        self
    }
}

impl AdminRequest {
    pub(crate) async fn answer(self, target: &dyn Target) -> AdminResponse {
        self.run(target).await.unwrap_or_else(Into::into)
    }

    pub(crate) async fn run(self, target: &dyn Target) -> AdminResult {
        match self {
            Self::Status => Ok(upkeep::status(target.node())),
            Self::UserAdd(request) => request.add(target.node()).await,
            Self::UserPasswd(request) => request.set(target.node()).await,
            Self::UserDel(request) => request.run(target.node()).await,
            Self::UserList(request) => request.run(target.node()),
            Self::ClusterStatus => in_time(target.membership().status()).await.map(AdminResponse::Cluster),
            Self::Invite(request) => request.run(target.membership()).await,
            Self::Drain(request) => request.run(target.membership()).await,
            Self::Undrain(request) => request.run(target.node()).await,
            Self::CanStop(request) => Ok(request.run(target.node()).await),
            Self::DrainWhenSafe(request) => Ok(request.run(target.node()).await),
            Self::Linger(request) => Ok(request.run(target.node())),
            Self::Events => Ok(events::answer(target.node()).await),
            Self::Backup => Err(AdminError::unavailable("a backup is available only on the admin socket")),
            Self::Log(request) => request.run(&target.node().settings, &target.node().ended),
            Self::Reload => upkeep::reload(target.node()).await,
            Self::Remove(request) => request.run(target.membership()).await,
            Self::Upgrade => in_time(target.membership().upgrade()).await.map(AdminResponse::Upgraded),
            Self::RepairTime(request) => request.run(target.node()).await,
            Self::Settings => Ok(settings::list(target.node())),
            Self::Set(request) => request.run(target.node()).await,
            Self::RoomList(request) => request.run(target.rooms()).await,
            Self::RoomShow(request) => request.run(target.rooms()).await,
            Self::RoomCreate(request) => request.run(target.rooms()).await,
            Self::RoomSet(request) => request.run(target.rooms()).await,
            Self::RoomOptions(request) => request.options(target.rooms()).await,
            Self::RoomAffiliations(request) => request.run(target.rooms()).await,
            Self::RoomAffiliate(request) => request.run(target.rooms()).await,
            Self::RoomOccupants(request) => request.run(target.rooms()).await,
            Self::RoomRole(request) => request.run(target.rooms()).await,
            Self::RoomModerations(request) => request.run(target.rooms()).await,
            Self::RoomKick(request) => request.run(target.rooms()).await,
            Self::RoomSay(request) => request.run(target.rooms()).await,
            Self::RoomInvite(request) => request.run(target.rooms()).await,
            Self::RoomIdle(request) => request.run(target.rooms()).await,
            Self::UserCheck(request) => request.check(target.node()).await,
            Self::UserRooms(request) => request.run(target.node()).await,
            Self::SessionList(request) => request.run(target.node()).await,
            Self::SessionEnd(request) => request.run(target.node()).await,
            Self::TokenAdd(request) => request.run(target.node()).await,
            Self::TokenList => Ok(tokens::list(target.node())),
            Self::TokenDel(request) => request.run(target.node()).await,
            Self::RoomDestroy(request) => request.run(target.rooms()).await,
        }
    }

    /// Describes the change for the log, without passwords and message texts. `None` for read-only requests and for those that
    /// are logged elsewhere.
    pub(super) fn change(&self) -> Option<String> {
        Some(match self {
            Self::Invite(invite) => format!("invite a node at {}", invite.peer),
            Self::Drain(cluster::DrainNode { node }) => format!("drain node {node}"),
            Self::Undrain(undrain) => format!("undrain node {}", undrain.node),
            Self::Remove(cluster::RemoveNode { node }) => format!("remove node {node}"),
            Self::Upgrade => "raise the feature level".to_owned(),
            Self::RepairTime(repair) if repair.accept_clocks => "accept the system clocks".to_owned(),
            Self::RepairTime(_) => "repair the time of the shards".to_owned(),
            Self::Set(settings::SetSetting { key, value }) => format!("set {key} to {value:?}"),
            Self::RoomCreate(create) => format!("create the room {}", create.room),
            Self::RoomSet(set) => {
                format!("set {} of the room {}", set.options.keys().map(String::as_str).collect::<Vec<_>>().join(", "), set.room)
            }
            Self::RoomAffiliate(set) => {
                format!("set the affiliation of {} to {} in the room {}", set.jid, set.affiliation, set.room)
            }
            Self::RoomRole(set) => format!("set the role of {:?} to {} in the room {}", set.nick, set.role, set.room),
            Self::RoomKick(kick) => format!("kick {:?} from the room {}", kick.nick, kick.room),
            Self::RoomSay(say) => format!("send a message to the room {}", say.room),
            Self::RoomInvite(invite) => format!("invite {} into the room {}", invite.jid, invite.room),
            Self::RoomDestroy(destroy) => format!("destroy the room {}", destroy.room),
            Self::SessionEnd(end) => format!("close the sessions of {}", end.jid),
            Self::TokenAdd(add) => format!("add the token {:?} for {}", add.name, add.may.join(", ")),
            Self::TokenDel(delete) => format!("delete the token {:?}", delete.name),
            _ => return None,
        })
    }
}
