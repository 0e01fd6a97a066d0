//! The protocol of the admin socket: all requests and responses, with the handler of each request.

use conclave_cluster::meta::Actor;
use conclave_config::Addresses;
use conclave_node::Node;
use serde::{Deserialize, Serialize};

use super::backup::BackupSpace;
use super::cluster::{ClusterStatus, Membership, Upgraded};
use super::events::NodeEvent;
use super::message_json::MessageJson;
use super::operations::admins::{AdminGranted, GrantAdmin, RevokeAdmin};
use super::operations::announcements::{AnnouncementReport, SendAnnouncement};
use super::operations::audit::{AuditLine, AuditList};
use super::operations::bans::{BanAdd, BanLine, BanShown, ListBans, OneBan};
use super::operations::certificate::{self, CertificateRenew, CertificateStatus};
use super::operations::conversations::{ConversationPage, UserConversations};
use super::operations::feed::{FeedPage, FeedRead};
use super::operations::files::FileDelete;
use super::operations::invitation_preview::{InvitationPreview, PreviewInvitations};
use super::operations::lockouts::{LockedOut, UserLockout};
use super::operations::purge::{Purge, PurgePage, SenderMessages, SenderPage};
use super::operations::remote_settings::CompareAndSet;
use super::operations::removal::RemovalPlan;
use super::operations::reports::{ReportList, ReportPage};
use super::operations::sessions::SessionLine;
use super::operations::tokens::TokenLine;
use super::operations::{
    account_moves, accounts, affiliations, archive, cluster, in_time, invitations, logins, messages, mutes, names, occupants,
    resets, room_moves, rooms, sessions, settings, suspensions, teams, tokens, undrain, upkeep, verify,
};
use super::rooms::{
    AffiliationLine, IdleRoomLine, ModerationLine, OccupantLine, OptionLine, RoomRow, RoomShown, Rooms, UserRoomLine,
};
use super::startup::Starting;
use super::{AdminError, AdminResult, Reason, events, safe_stop};

/// A request to the node. It has no `Debug`, because it may contain a password.
#[derive(Serialize, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case", deny_unknown_fields)]
pub enum AdminRequest {
    Status,
    UserAdd(accounts::UserPassword),
    UserPasswd(accounts::UserPassword),
    GrantAdmin(GrantAdmin),
    RevokeAdmin(RevokeAdmin),
    UserDel(accounts::UserDel),
    UserList(accounts::UserList),
    UserLines(accounts::UserList),
    UserSuspend(suspensions::UserSuspension),
    UserUnsuspend(suspensions::UserSuspension),
    UserSuspension(suspensions::UserSuspension),
    UserName(names::UserName),
    UserSetName(names::UserSetName),
    UserNames(names::UserNames),
    UserSource(logins::UserSource),
    UserSetSource(logins::UserSetSource),
    UserInvite(logins::UserInvite),
    UserInvitations(invitations::UserInvitations),
    UserUninvite(invitations::UserUninvite),
    UserReset(resets::UserReset),
    UserLockout(UserLockout),
    PreviewInvitations(PreviewInvitations),
    ClusterStatus,
    Invite(cluster::Invite),
    Drain(cluster::DrainNode),
    DrainIfSafe(cluster::DrainNode),
    Undrain(undrain::Undrain),
    CanStop(safe_stop::CanStop),
    DrainWhenSafe(safe_stop::DrainWhenSafe),
    Linger(safe_stop::Linger),
    StopWaits(safe_stop::StopWaits),
    Events,
    FeedRead(FeedRead),
    /// Requests a backup. The admin socket's listener handles this itself, because it streams the backup after the response.
    Backup,
    /// Like `Backup`, with the bytes of the uploaded files.
    BackupWithFiles,
    /// Like `BackupWithFiles` if the files fit, and otherwise like `Backup`.
    BackupWithin(BackupSpace),
    FileDelete(FileDelete),
    Log(upkeep::SetLogLevel),
    /// Reloads the TLS certificate that the node shows to clients.
    Reload,
    CertificateStatus,
    CertificateRenew(CertificateRenew),
    Remove(cluster::RemoveNode),
    /// Also removes a node that is down, and may have the only copy of some data.
    RemoveAcceptingLoss(cluster::RemoveNode),
    PlanRemoval(cluster::RemoveNode),
    CancelRemoval(cluster::RemoveNode),
    /// Raises the feature level to the highest that all nodes support.
    Upgrade,
    RepairTime(cluster::RepairTime),
    Verify(verify::Verify),
    Settings,
    Set(settings::SetSetting),
    CompareAndSet(CompareAndSet),
    RoomList(rooms::RoomList),
    RoomShow(rooms::RoomShow),
    RoomCreate(rooms::RoomCreate),
    RoomSet(rooms::RoomSet),
    RoomOptions(rooms::RoomShow),
    RoomAffiliations(affiliations::RoomAffiliations),
    RoomAffiliate(affiliations::RoomAffiliate),
    RoomOccupants(occupants::RoomOccupants),
    RoomMute(mutes::RoomMute),
    RoomUnmute(mutes::RoomUnmute),
    RoomRole(occupants::RoomRole),
    RoomModerations(affiliations::RoomModerations),
    RoomKick(occupants::RoomKick),
    RoomSay(messages::RoomSay),
    RoomInvite(messages::RoomInvite),
    RoomMessages(archive::RoomMessages),
    RoomMessage(archive::RoomMessage),
    RoomRetract(archive::RoomRetract),
    SenderMessages(SenderMessages),
    Purge(Purge),
    RoomIdle(rooms::RoomIdle),
    UserCheck(accounts::UserPassword),
    UserRooms(accounts::UserRooms),
    UserConversations(UserConversations),
    UserExport(accounts::UserExport),
    GroupList(teams::GroupList),
    GroupCreate(teams::GroupCreate),
    GroupShow(teams::OneGroup),
    GroupSet(teams::GroupSet),
    GroupDelete(teams::OneGroup),
    GroupAdd(teams::GroupAdd),
    GroupRemove(teams::GroupRemove),
    GroupAttach(teams::GroupRoom),
    GroupDetach(teams::GroupRoom),
    SessionList(sessions::SessionList),
    SessionEnd(sessions::SessionEnd),
    Announce(SendAnnouncement),
    AuditList(AuditList),
    ReportList(ReportList),
    BanAdd(BanAdd),
    BanDel(OneBan),
    BanShow(OneBan),
    ListBans(ListBans),
    TokenAdd(tokens::TokenAdd),
    TokenList,
    TokenDel(tokens::TokenDel),
    RoomDestroy(rooms::RoomDestroy),
    ImportTerms,
    ImportAccount(account_moves::ImportAccount),
    ExportAccount(account_moves::ExportAccount),
    ImportRoom(room_moves::ImportRoom),
    ImportMessages(room_moves::ImportMessages),
    ExportRoom(room_moves::ExportRoom),
}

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
    /// The response to `UserLines`: a page of accounts, sorted by JID.
    AccountLines { accounts: Vec<suspensions::AccountLine>, more: bool },
    /// The response to `UserSuspension`.
    AccountLine(suspensions::AccountLine),
    /// The response to `GrantAdmin`.
    AdminGranted(AdminGranted),
    /// `GrantAdmin` has changed nothing: no link can set the password, so the request must have one.
    PasswordNeeded,
    /// The response to `ImportAccount`.
    AccountImport(account_moves::AccountImport),
    /// The response to `ClusterStatus`.
    Cluster(ClusterStatus),
    /// The token with which one new node can join the cluster.
    Invited { token: String },
    /// The response to `Drain` and `Remove`. Meta has committed the request, but the drain or removal has yet to happen.
    Decided,
    /// The response to `PlanRemoval`.
    Removal(RemovalPlan),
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
    /// The response to `FeedRead`.
    Feed(FeedPage),
    /// Announces a backup, whose bytes follow this response on the socket.
    BackupFollows,
    /// The response to `FileDelete`, `Linger`, `Log`, `Reload` and `RepairTime`. The text tells the operator what was done.
    Obeyed { text: String },
    /// The response to `CertificateStatus` and `CertificateRenew`.
    Certificate(CertificateStatus),
    /// The response to `Verify`.
    Scrubs { nodes: Vec<verify::NodeScrub> },
    /// The response to `Upgrade`.
    Upgraded(Upgraded),
    /// The settings, in the order in which they are printed.
    Settings { settings: Vec<SettingLine> },
    /// The old and the new value of a setting. The change is committed, and takes effect on each node when that node applies the
    /// entry.
    Set {
        from: String,
        to: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    },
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
    /// A page of a room's messages.
    Messages(archive::MessagePage),
    /// The response to `UserConversations`.
    Conversations(ConversationPage),
    /// The response to `RoomMessage`.
    Message(Box<MessageJson>),
    /// The response to `SenderMessages`.
    SenderPage(SenderPage),
    /// The response to `Purge`.
    PurgePage(PurgePage),
    /// A page of idle rooms, sorted by JID.
    IdleRooms { rooms: Vec<IdleRoomLine>, more: bool },
    /// A page of one user's rooms, sorted by JID.
    RoomsOfUser { rooms: Vec<UserRoomLine>, more: bool },
    /// A change of the room, or a message to the room, is committed.
    RoomChanged {
        room: String,
        /// The stanza id of a posted message.
        #[serde(skip_serializing_if = "Option::is_none")]
        stanza_id: Option<String>,
    },
    /// `fits` is true if the account exists and has this password.
    Checked { fits: bool },
    /// The full name of an account.
    Name(names::NameLine),
    /// A page of full names, sorted by JID.
    Names { names: Vec<names::NameLine>, more: bool },
    /// Who verifies the logins of an account.
    Source(logins::SourceShown),
    /// A new invitation to create an account. Only this response reveals its token.
    Invitation(logins::InvitationMade),
    /// A new link that resets a password.
    Reset(resets::ResetMade),
    /// The response to `UserLockout`.
    LockedOut(LockedOut),
    /// The response to `PreviewInvitations`.
    InvitationPreview(InvitationPreview),
    /// A page of invitations, sorted by id.
    Invitations { invitations: Vec<invitations::InvitationLine>, more: bool },
    /// The response to `UserUninvite`.
    InvitationWithdrawn { id: String },
    /// The response to `ImportTerms`.
    ImportTerms(room_moves::ImportTerms),
    /// The response to `ImportRoom`.
    RoomImport(room_moves::RoomImport),
    /// A piece of the export of an account or a room, and the name of the next page.
    Exported { xml: String, next: Option<String> },
    /// A page of groups, sorted by name.
    Groups { groups: Vec<teams::replies::GroupLine>, more: bool },
    /// The response to `GroupShow`.
    Group(Box<teams::replies::GroupShown>),
    /// Meta has committed a change of this group. A deleted group has no members and no rooms.
    GroupChanged(Box<teams::replies::GroupShown>),
    /// A page of sessions, sorted by JID.
    Sessions { sessions: Vec<SessionLine>, more: bool },
    /// The number of sessions that were closed.
    SessionsEnded { sessions: u64 },
    /// A page of bans, sorted by JID.
    Bans { bans: Vec<BanLine>, more: bool },
    /// The response to `BanShow`.
    Ban(BanShown),
    /// The response to `Announce`.
    Announced(AnnouncementReport),
    /// A page of reports of spam.
    Reports(ReportPage),
    /// A page of the audit trail, newest first.
    AuditRows { rows: Vec<AuditLine>, more: bool },
    /// The secret of a new API token. Only this response reveals the secret.
    TokenMade { token: String },
    /// All API tokens, sorted by name.
    Tokens { tokens: Vec<TokenLine> },
    /// The response to `TokenDel`.
    TokenDeleted { name: String },
    /// The request failed. `reason` is for programs, and `text` for people.
    Refused { reason: Reason, text: String },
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
    /// Handles a request from the admin socket.
    pub(crate) async fn answer(self, target: &dyn Target) -> AdminResponse {
        self.run(target, &Actor::Socket).await.unwrap_or_else(Into::into)
    }

    pub(crate) async fn run(self, target: &dyn Target, actor: &Actor) -> AdminResult {
        match self {
            Self::Status => Ok(upkeep::status(target.node())),
            Self::UserAdd(request) => request.add(target.node()).await,
            Self::UserPasswd(request) => request.set(target.node(), actor).await,
            Self::GrantAdmin(request) => request.run(target.node()).await,
            Self::RevokeAdmin(request) => request.run(target.node()).await,
            Self::UserDel(request) => request.run(target.node(), actor).await,
            Self::UserList(request) => request.run(target.node()),
            Self::UserLines(request) => Ok(request.lines(target.node(), actor)),
            Self::UserSuspend(request) => request.set(target.node(), true, actor).await,
            Self::UserUnsuspend(request) => request.set(target.node(), false, actor).await,
            Self::UserSuspension(request) => request.show(target.node(), actor),
            Self::ImportAccount(request) => request.run(target.node()).await,
            Self::ExportAccount(request) => request.run(target.node()).await,
            Self::UserName(request) => request.run(target.node()),
            Self::UserSetName(request) => request.run(target.node()).await,
            Self::UserNames(request) => request.run(target.node()),
            Self::UserSource(request) => request.run(target.node()),
            Self::UserSetSource(request) => request.run(target.node(), actor).await,
            Self::UserInvite(request) => request.run(target.node(), actor).await,
            Self::UserReset(request) => request.run(target.node(), actor).await.map(AdminResponse::Reset),
            Self::UserLockout(request) => request.run(target.node(), actor).await,
            Self::PreviewInvitations(request) => request.run(target.node()).await,
            Self::UserInvitations(request) => Ok(request.run(target.node(), actor)),
            Self::UserUninvite(request) => request.run(target.node()).await,
            Self::ClusterStatus => in_time(target.membership().status()).await.map(AdminResponse::Cluster),
            Self::Invite(request) => request.run(target.membership()).await,
            Self::Drain(request) => request.run(target.membership()).await,
            Self::DrainIfSafe(request) => request.run_if_safe(target.node()).await,
            Self::Undrain(request) => request.run(target.node()).await,
            Self::CanStop(request) => Ok(request.run(target.node()).await),
            Self::DrainWhenSafe(request) => Ok(request.run(target.node()).await),
            Self::Linger(request) => Ok(request.run(target.node())),
            Self::StopWaits(request) => Ok(request.run(target.node())),
            Self::Events => Ok(events::answer(target.node()).await),
            Self::FeedRead(request) => request.run(target.node()).await.map(AdminResponse::Feed),
            Self::FileDelete(request) => Ok(AdminResponse::Obeyed { text: request.run(target.node()).await?.to_string() }),
            Self::Backup | Self::BackupWithFiles | Self::BackupWithin(_) => {
                Err(AdminError::unavailable("a backup is available only on the admin socket"))
            }
            Self::Log(request) => request.run(&target.node().settings, &target.node().ended),
            Self::CertificateStatus => certificate::status(target.node()),
            Self::CertificateRenew(request) => request.run(target.node()).await,
            Self::Reload => upkeep::reload(target.node()).await,
            Self::Remove(request) => request.run(target.node(), false).await,
            Self::RemoveAcceptingLoss(request) => request.run(target.node(), true).await,
            Self::PlanRemoval(request) => request.plan(target.node()).await.map(AdminResponse::Removal),
            Self::CancelRemoval(request) => request.cancel(target.node()).await,
            Self::Upgrade => in_time(target.membership().upgrade()).await.map(AdminResponse::Upgraded),
            Self::Verify(request) => request.run(target.node()).await,
            Self::RepairTime(request) => request.run(target.node()).await,
            Self::Settings => Ok(settings::list(target.node())),
            Self::Set(request) => request.run(target.node()).await,
            Self::CompareAndSet(request) => request.run(target.node(), actor).await,
            Self::RoomList(request) => request.run(target.rooms()).await,
            Self::RoomShow(request) => request.run(target.rooms()).await,
            Self::RoomCreate(request) => request.run(target.rooms()).await,
            Self::RoomSet(request) => request.run(target.rooms()).await,
            Self::RoomOptions(request) => request.options(target.rooms()).await,
            Self::RoomAffiliations(request) => request.run(target.rooms()).await,
            Self::RoomAffiliate(request) => request.run(target.rooms()).await,
            Self::RoomOccupants(request) => request.run(target.node()).await,
            Self::RoomMute(request) => request.run(target.rooms()).await,
            Self::RoomUnmute(request) => request.run(target.rooms()).await,
            Self::RoomRole(request) => request.run(target.rooms()).await,
            Self::RoomModerations(request) => request.run(target.rooms()).await,
            Self::RoomKick(request) => request.run(target.rooms()).await,
            Self::RoomSay(request) => request.run(target.rooms()).await,
            Self::RoomInvite(request) => request.run(target.rooms()).await,
            Self::RoomMessages(request) => request.run(target.node()).await,
            Self::RoomMessage(request) => request.run(target.node()).await,
            Self::RoomRetract(request) => request.run(target.rooms()).await,
            Self::SenderMessages(request) => request.run(target.node()).await,
            Self::Purge(request) => request.run(target.node()).await,
            Self::RoomIdle(request) => request.run(target.rooms()).await,
            Self::UserCheck(request) => request.check(target.node(), actor).await,
            Self::UserRooms(request) => request.run(target.node()).await,
            Self::UserConversations(request) => request.run(target.node()).await,
            Self::UserExport(request) => request.run(target.node()).await,
            Self::Announce(request) => request.run(target.node()).await,
            Self::GroupList(request) => request.run(target.node()),
            Self::GroupCreate(request) => request.run(target.node()).await,
            Self::GroupShow(request) => request.show(target.node()).await,
            Self::GroupSet(request) => request.run(target.node()).await,
            Self::GroupDelete(request) => request.delete(target.node()).await,
            Self::GroupAdd(request) => request.run(target.node()).await,
            Self::GroupRemove(request) => request.run(target.node()).await,
            Self::GroupAttach(request) => request.attach(target.node()).await,
            Self::GroupDetach(request) => request.detach(target.node()).await,
            Self::SessionList(request) => request.run(target.node()).await,
            Self::SessionEnd(request) => request.run(target.node()).await,
            Self::ReportList(request) => request.run(target.node()).await,
            Self::AuditList(request) => request.run(target.node()).await,
            Self::BanAdd(request) => request.run(target.node(), actor).await,
            Self::BanDel(request) => request.lift(target.node()).await,
            Self::BanShow(request) => request.show(target.node()),
            Self::ListBans(request) => Ok(request.run(target.node())),
            Self::TokenAdd(request) => request.run(target.node()).await,
            Self::TokenList => Ok(tokens::list(target.node())),
            Self::TokenDel(request) => request.run(target.node()).await,
            Self::ImportTerms => room_moves::terms(target.node()).await,
            Self::ImportRoom(request) => request.run(target.node()).await,
            Self::ImportMessages(request) => request.run(target.node()).await,
            Self::ExportRoom(request) => request.run(target.node()).await,
            Self::RoomDestroy(request) => request.run(target.rooms()).await,
        }
    }
}
