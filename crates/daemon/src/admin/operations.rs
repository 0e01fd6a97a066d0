//! The administrative operations. Each implements `Operation` or `Query`. The `calls` functions list the HTTP API endpoints.
//!
//! A request that derives `Args` is also the argument list of its command, so the comments of its fields are help texts. If it
//! derives `JsonSchema`, the HTTP API validates it by that schema, and the comments appear in the OpenAPI document.
//!
//! Lists come in pages. `after` is the key of the last row of the previous page, or `None` for the first page. On the admin
//! socket the field is named `behind`. That name must stay, because commands talk to nodes of other versions.

pub mod accounts;
pub mod admins;
pub mod affiliations;
pub mod announcements;
pub mod archive;
pub mod audit;
pub mod bans;
pub mod certificate;
pub mod cluster;
pub mod conversations;
pub mod deletions;
pub mod drill;
pub mod exports;
pub mod feed;
pub mod files;
pub mod import_export;
pub mod invitation_preview;
pub mod invitations;
pub mod join_requests;
pub mod lockouts;
pub mod logins;
pub mod messages;
pub mod mutes;
pub mod names;
mod new_accounts;
pub mod occupants;
pub mod purge;
mod refusals;
pub mod remote_settings;
pub mod removal;
pub mod reports;
pub mod resets;
pub mod rooms;
pub mod sessions;
pub mod settings;
pub mod suspensions;
pub mod teams;
pub mod tokens;
pub mod trash;
pub mod undrain;
pub mod upkeep;
pub mod verify;

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::Meta;
use conclave_node::Node;
use conclave_xmpp::Timestamp;
use tokio::time::timeout;

use super::cluster::{ClusterStatus, Upgraded};
use super::message_json::MessageJson;
use super::rooms::{AffiliationRow, IdleRoomRow, ModerationRow, OccupantRow, RoomRow, RoomShown, UserRoomRow};
use super::{Accepted, AdminError, Done, Exported, NewToken, Obeyed, Page, RoomChanged, backup, events, protocol, safe_stop};
use crate::admin::api::calls::Call;
use crate::admin::api::login;
use teams::replies::{GroupShown, TeamRow};

/// The size limit of a response with messages, a group or an export. The fullest account has a page of about 5 MiB, and JSON can
/// double that.
const LARGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The timeout for a request to the cluster. It allows for a leader election. The command-line client's own timeout is longer.
const ANSWER_MAX: Duration = Duration::from_secs(20);

/// How long a change waits to learn the former state. This outlasts a failover, and leaves the change its own timeout.
const FORMER_STATE_MAX: Duration = Duration::from_secs(3);

// Commands talk to nodes of other versions, so the names in quotes must stay.
protocol::requests! {
    "status": upkeep::GetStatus => upkeep::NodeStatus as "status";
    "user_add": accounts::UserAdd => deletions::AccountChanged as "done";
    "user_add_new": deletions::UserAddNew => Done as "done";
    "user_passwd": accounts::UserPasswd => Done as "done";
    "grant_admin": admins::GrantAdmin => admins::Grant;
    "revoke_admin": admins::RevokeAdmin => Done as "done";
    "user_del": deletions::UserDel => deletions::AccountChanged as "done";
    "user_list": accounts::UserList => Page<String> as "accounts";
    "user_lines": suspensions::UserRows => Page<suspensions::AccountRow> as "account_lines";
    "user_suspend": suspensions::UserSuspend => Done as "done";
    "user_unsuspend": suspensions::UserUnsuspend => Done as "done";
    "user_suspension": suspensions::UserSuspension => suspensions::AccountRow as "account_line";
    "user_name": names::UserName => names::NameRow as "name";
    "user_set_name": names::UserSetName => names::NameRow as "name";
    "user_names": names::UserNames => Page<names::NameRow> as "names";
    "user_source": logins::UserSource => logins::SourceShown as "source";
    "user_set_source": logins::UserSetSource => logins::SourceShown as "source";
    "user_invite": logins::UserInvite => logins::InvitationMade as "invitation";
    "user_invitations": invitations::UserInvitations => Page<invitations::InvitationRow> as "invitations";
    "user_uninvite": invitations::UserUninvite => invitations::InvitationWithdrawn as "invitation_withdrawn";
    "user_reset": resets::UserReset => resets::ResetMade as "reset";
    "user_lockout": lockouts::UserLockout => lockouts::LockedOut as "locked_out";
    "preview_invitations": invitation_preview::PreviewInvitations => invitation_preview::InvitationPreview as "invitation_preview";
    "cluster_status": cluster::GetClusterStatus => ClusterStatus as "cluster";
    "invite": cluster::Invite => NewToken as "invited";
    "drain": cluster::DrainNode => Accepted as "decided";
    "drain_if_safe": cluster::DrainIfSafe => Accepted as "decided";
    "undrain": undrain::Undrain => undrain::Undrains as "undrains";
    "can_stop": safe_stop::CanStop => safe_stop::StopVerdict as "can_stop";
    "drain_when_safe": safe_stop::DrainWhenSafe => safe_stop::Drains as "drains";
    "linger": safe_stop::Linger => Obeyed as "obeyed";
    "stop_waits": safe_stop::StopWaits => Accepted as "decided";
    "events": events::GetEvents => events::NodeEvents as "events";
    "feed_read": feed::FeedRead => feed::FeedPage as "feed", max feed::PAGE_BYTES_MAX;
    #[streamed] "backup": backup::Backup => Accepted as "backup_follows";
    #[streamed] "backup_with_files": backup::BackupWithFiles => Accepted as "backup_follows";
    #[streamed] "backup_within": backup::BackupSpace => Accepted as "backup_follows";
    "file_delete": files::FileDelete => files::FileDeleted as "obeyed";
    "log": upkeep::SetLogLevel => Obeyed as "obeyed";
    "reload": upkeep::Reload => Obeyed as "obeyed";
    "certificate_status": certificate::GetCertificate => certificate::CertificateStatus as "certificate";
    "certificate_renew": certificate::CertificateRenew => certificate::CertificateStatus as "certificate";
    "remove": cluster::RemoveNode => Accepted as "decided";
    "remove_accepting_loss": cluster::RemoveAcceptingLoss => Accepted as "decided";
    "plan_removal": cluster::PlanRemoval => removal::RemovalPlan as "removal";
    "cancel_removal": removal::CancelRemoval => Obeyed as "obeyed";
    "upgrade": cluster::Upgrade => Upgraded as "upgraded";
    "repair_time": cluster::RepairTime => Obeyed as "obeyed";
    "verify": verify::Verify => verify::Scrubs as "scrubs";
    "settings": settings::ListSettings => settings::SettingRows as "settings";
    "set": settings::SetSetting => settings::SettingChanged as "set";
    "compare_and_set": remote_settings::CompareAndSet => settings::SettingChanged as "set";
    "room_list": rooms::RoomList => Page<RoomRow> as "rooms";
    "room_show": rooms::RoomShow => RoomShown as "room";
    "room_create": rooms::RoomCreate => RoomChanged as "room_changed";
    "room_set": rooms::RoomSet => RoomChanged as "room_changed";
    "room_options": rooms::RoomOptions => rooms::OptionRows as "options";
    "room_affiliations": affiliations::RoomAffiliations => Page<AffiliationRow> as "affiliations";
    "room_affiliate": affiliations::RoomAffiliate => RoomChanged as "room_changed";
    "room_requests": join_requests::RoomRequests => Page<join_requests::RequestRow> as "requests";
    "room_approve": join_requests::RoomApprove => RoomChanged as "room_changed";
    "room_decline": join_requests::RoomDecline => RoomChanged as "room_changed";
    "room_occupants": occupants::RoomOccupants => Page<OccupantRow> as "occupants";
    "room_mute": mutes::RoomMute => RoomChanged as "room_changed";
    "room_unmute": mutes::RoomUnmute => RoomChanged as "room_changed";
    "room_role": occupants::RoomRole => RoomChanged as "room_changed";
    "room_moderations": affiliations::RoomModerations => Page<ModerationRow> as "moderations";
    "room_kick": occupants::RoomKick => RoomChanged as "room_changed";
    "room_say": messages::RoomSay => RoomChanged as "room_changed";
    "room_invite": messages::RoomInvite => RoomChanged as "room_changed";
    "room_messages": archive::RoomMessages => archive::MessagePage as "messages", max LARGE_BYTES_MAX;
    "room_message": archive::RoomMessage => MessageJson as "message", max LARGE_BYTES_MAX;
    "room_retract": archive::RoomRetract => RoomChanged as "room_changed";
    "sender_messages": purge::SenderMessages => purge::SenderPage as "sender_page", max LARGE_BYTES_MAX;
    "purge": purge::Purge => purge::PurgePage as "purge_page";
    "room_idle": rooms::RoomIdle => Page<IdleRoomRow> as "idle_rooms";
    "user_check": accounts::UserCheck => accounts::Checked as "checked";
    "user_rooms": accounts::UserRooms => Page<UserRoomRow> as "rooms_of_user";
    "user_conversations": conversations::UserConversations => conversations::ConversationPage as "conversations";
    "user_export": accounts::UserExport => Exported as "exported", max LARGE_BYTES_MAX;
    "group_list": teams::GroupList => Page<TeamRow> as "groups";
    "group_create": teams::GroupCreate => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_show": teams::GroupShow => GroupShown as "group", max LARGE_BYTES_MAX;
    "group_set": teams::GroupSet => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_delete": teams::GroupDelete => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_add": teams::GroupAdd => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_remove": teams::GroupRemove => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_attach": teams::GroupAttach => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "group_detach": teams::GroupDetach => GroupShown as "group_changed", max LARGE_BYTES_MAX;
    "session_list": sessions::SessionList => Page<sessions::SessionRow> as "sessions";
    "session_end": sessions::SessionEnd => sessions::SessionsEnded as "sessions_ended";
    "announce": announcements::SendAnnouncement => announcements::AnnouncementReport as "announced";
    #[streamed] "introduce": audit::Introduce => Accepted as "introduced";
    "audit_list": audit::AuditList => Page<audit::ListedAuditRow> as "audit_rows";
    "report_list": reports::ReportList => reports::ReportPage as "reports";
    "close_reports": reports::CloseReports => Done as "done";
    "reopen_reports": reports::ReopenReports => Done as "done";
    "ban_add": bans::BanAdd => Done as "done";
    "ban_del": bans::BanDel => Done as "done";
    "ban_show": bans::BanShow => bans::BanShown as "ban";
    "list_bans": bans::ListBans => Page<bans::BanRow> as "bans";
    "trash_list": trash::TrashItems => Page<trash::TrashRow> as "trash";
    "trash_undo": trash::TrashUndo => Obeyed as "obeyed";
    "trash_erase": trash::TrashErase => Obeyed as "obeyed";
    "token_add": tokens::TokenAdd => NewToken as "token_made";
    "token_list": tokens::TokenList => tokens::TokenRows as "tokens";
    "token_del": tokens::TokenDel => tokens::TokenDeleted as "token_deleted";
    "room_destroy": rooms::RoomDestroy => RoomChanged as "room_destroyed";
    "drill_begin": drill::DrillBegin => drill::DrillBegun as "drill_begun";
    "drill_end": drill::DrillEnd => drill::DrillEnded as "drill_ended";
    "import_terms": import_export::GetImportSettings => import_export::ImportSettings as "import_terms";
    "import_account": import_export::ImportAccount => import_export::AccountImport as "account_import";
    "import_direct_messages": import_export::ImportDirectMessages => import_export::DirectImport as "direct_import";
    "export_account": import_export::ExportAccount => Exported as "exported", max LARGE_BYTES_MAX;
    "find_unused_imports": import_export::FindUnusedImports => import_export::UnusedImports as "unused_imports";
    "import_room": import_export::ImportRoom => import_export::RoomImport as "room_import";
    "import_messages": import_export::ImportMessages => RoomChanged as "room_changed";
    "export_many": exports::ExportMany => exports::FirstPages as "first_pages", max LARGE_BYTES_MAX;
    "find_join_requests": exports::FindJoinRequests => Page<exports::RoomWithRequests> as "rooms_with_requests";
    "export_room": import_export::ExportRoom => Exported as "exported", max LARGE_BYTES_MAX;
}

/// The endpoints of the HTTP API.
pub(crate) fn calls() -> Vec<Call> {
    let lists = [
        rooms::calls,
        affiliations::calls,
        join_requests::calls,
        occupants::calls,
        mutes::calls,
        archive::calls,
        purge::calls,
        files::calls,
        messages::calls,
        login::calls,
        accounts::calls,
        conversations::calls,
        invitations::calls,
        invitation_preview::calls,
        resets::calls,
        lockouts::calls,
        logins::calls,
        names::calls,
        suspensions::calls,
        teams::calls,
        sessions::calls,
        cluster::calls,
        remote_settings::calls,
        announcements::calls,
        audit::calls,
        bans::calls,
        reports::calls,
        trash::calls,
        feed::calls,
    ];
    lists.into_iter().flat_map(|calls| calls()).collect()
}

/// Awaits a cluster request. If the request fails or times out, returns an "unavailable" error.
pub(crate) async fn in_time<T>(request: impl Future<Output = Result<T, String>>) -> Result<T, AdminError> {
    let seconds = ANSWER_MAX.as_secs();
    let late = |_| Err(format!("timed out after {seconds} s waiting for the cluster; the request may still take effect"));
    timeout(ANSWER_MAX, request).await.unwrap_or_else(late).map_err(AdminError::unavailable)
}

/// The state that a change is about to replace. `None` if meta's leader is slow: a lagging replica could take a change for none.
async fn former_meta(node: &Node) -> Option<Arc<Meta>> {
    timeout(FORMER_STATE_MAX, node.cluster.confirmed_meta()).await.ok()?
}

fn unix_seconds(time: Timestamp) -> u64 {
    time.0 / 1000
}

fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}
