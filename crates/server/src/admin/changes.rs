//! Describes the requests of the admin socket for the log and the audit trail.

use conclave_cluster::meta::{Actor, AuditOutcome, InvitationId};
use conclave_node::Node;

use super::operations::logins::{SourceKind, UserInvite};
use super::operations::remote_settings::CompareAndSet;
use super::operations::{cluster, room_moves, settings};
use super::{AdminRequest, AdminResponse, Reason};

impl AdminRequest {
    /// Describes a change, an export or a read of an archive, without passwords and message texts. The match has no wildcard, so
    /// that no new request escapes the audit trail.
    pub(super) fn change(&self) -> Option<String> {
        Some(match self {
            Self::Invite(invite) => format!("invite a node at {}", invite.peer),
            Self::Drain(cluster::DrainNode { node }) => format!("drain node {node}"),
            Self::DrainIfSafe(cluster::DrainNode { node }) => format!("drain node {node} if that is safe"),
            Self::Undrain(undrain) => format!("undrain node {}", undrain.node),
            Self::Remove(cluster::RemoveNode { node }) => format!("remove node {node}"),
            Self::RemoveAcceptingLoss(cluster::RemoveNode { node }) => format!("remove node {node}, accepting a loss"),
            Self::CancelRemoval(cluster::RemoveNode { node }) => format!("cancel the removal of node {node}"),
            // The URL is a secret, and can carry the key of an encrypted file.
            Self::FileDelete(delete) if !delete.dry_run => "delete a file".to_owned(),
            Self::Upgrade => "raise the feature level".to_owned(),
            Self::Verify(verify) if verify.tickets.is_empty() => "verify all archives and files".to_owned(),
            Self::RepairTime(repair) if repair.accept_clocks => "accept the system clocks".to_owned(),
            Self::RepairTime(_) => "repair the time of the shards".to_owned(),
            Self::Set(settings::SetSetting { key, value }) => format!("set {key} to {value:?}"),
            Self::CompareAndSet(CompareAndSet { key, value, old }) => format!("set {key} from {old:?} to {value:?}"),
            Self::RoomCreate(create) if create.options.is_empty() => format!("create the room {}", create.room),
            Self::RoomCreate(create) => format!("create the room {} with {}", create.room, listed(create.options.keys())),
            Self::RoomSet(set) => {
                format!("set {} of the room {}", listed(set.options.keys()), set.room)
            }
            Self::RoomAffiliate(set) => {
                format!("set the affiliation of {} to {} in the room {}", set.jid, set.affiliation, set.room)
            }
            Self::RoomMute(mute) => format!("mute {:?} in the room {}", mute.jid, mute.room),
            Self::RoomUnmute(unmute) => format!("unmute {:?} in the room {}", unmute.jid, unmute.room),
            Self::RoomRole(set) => format!("set the role of {:?} to {} in the room {}", set.nick, set.role, set.room),
            Self::RoomKick(kick) => format!("kick {:?} from the room {}", kick.nick, kick.room),
            Self::RoomSay(say) => format!("send a message to the room {}", say.room),
            Self::RoomInvite(invite) => format!("invite {} into the room {}", invite.jid, invite.room),
            Self::UserConversations(read) => format!("read the conversations of the account {:?}", read.name),
            Self::RoomMessages(read) => format!("read the archive of the room {}", read.room),
            Self::RoomMessage(read) => format!("read the message {:?} in the room {}", read.id, read.room),
            Self::RoomRetract(retract) => format!("retract the message {:?} in the room {}", retract.id, retract.room),
            Self::SenderMessages(read) if read.cursor.is_none() => format!("read {read}"),
            Self::Purge(purge) if purge.messages.cursor.is_none() => format!("begin to retract {}", purge.messages),
            Self::RoomDestroy(destroy) => format!("destroy the room {}", destroy.room),
            Self::ImportRoom(import) if import.step == room_moves::ImportStep::Finish => {
                format!("import the room {}", import.room)
            }
            Self::ExportRoom(export) if export.page.is_none() => format!("export the room {}", export.room),
            Self::UserAdd(user) => format!("add the account {:?}", user.name),
            Self::UserPasswd(user) => format!("set the password of the account {:?}", user.name),
            Self::UserSetName(user) => format!("set the full name of the account {:?}", user.name),
            Self::UserSetSource(set) => format!("set the source of the account {:?} to {}", set.name, source_name(set.source)),
            Self::UserDel(user) => format!("delete the account {:?}", user.name),
            Self::GrantAdmin(admin) => format!("make the account {:?} a console admin", admin.name),
            Self::RevokeAdmin(admin) => format!("revoke the console admin {:?}", admin.name),
            Self::UserInvite(invite) => invitation(invite),
            // The caller may have passed the token in place of the id.
            Self::UserUninvite(_) => "withdraw an invitation".to_owned(),
            Self::UserReset(user) => format!("create a reset link for the account {:?}", user.name),
            Self::UserLockout(user) if user.reinstate => {
                format!("lock out the devices of the account {:?}, and reinstate it", user.name)
            }
            Self::UserLockout(user) => format!("lock out the devices of the account {:?}", user.name),
            Self::UserExport(export) if export.page.is_none() => format!("export the account {:?}", export.name),
            Self::UserSuspend(user) => format!("suspend the account {:?}", user.name),
            Self::UserUnsuspend(user) => format!("unsuspend the account {:?}", user.name),
            Self::ImportAccount(import) if !import.dry_run => format!("import the account {:?}", import.name),
            Self::ExportAccount(export) => format!("export the keys of the account {:?}", export.name),
            Self::Announce(_) => "send an announcement".to_owned(),
            Self::GroupCreate(new) => {
                format!("create the group {:?} with {:?} and the rooms {:?}", new.name, new.members, new.rooms)
            }
            Self::GroupSet(set) => format!("set the name or options of the group {}", set.group),
            Self::GroupDelete(delete) => format!("delete the group {}", delete.group),
            Self::GroupAdd(add) => format!("add {:?} to the group {}", add.accounts, add.group),
            Self::GroupRemove(remove) => format!("remove {:?} from the group {}", remove.account, remove.group),
            Self::GroupAttach(attach) => format!("attach the room {:?} to the group {}", attach.room, attach.group),
            Self::GroupDetach(detach) => format!("detach the room {:?} from the group {}", detach.room, detach.group),
            Self::SessionEnd(end) => format!("close the sessions of {}", end.jid),
            Self::BanAdd(ban) => format!("ban {:?}", ban.jid),
            Self::BanDel(ban) => format!("lift the ban of {:?}", ban.jid),
            Self::TokenAdd(add) => format!("add the token {:?} for {}", add.name, add.may.join(", ")),
            Self::TokenDel(delete) => format!("delete the token {:?}", delete.name),
            Self::CertificateRenew(renew) if renew.new_keys => "renew the certificate with new keys".to_owned(),
            Self::CertificateRenew(_) => "renew the certificate".to_owned(),

            // Dry runs, and the other steps of the requests above.
            Self::Verify(_)
            | Self::FileDelete(_)
            | Self::SenderMessages(_)
            | Self::Purge(_)
            | Self::ImportAccount(_)
            | Self::ImportRoom(_)
            | Self::ImportMessages(_)
            | Self::ExportRoom(_)
            | Self::UserExport(_) => return None,

            // Their handlers call `record`.
            Self::DrainWhenSafe(_) | Self::Backup | Self::BackupWithFiles | Self::BackupWithin(_) => return None,

            // These change only the running process.
            Self::Linger(_) | Self::StopWaits(_) | Self::Log(_) | Self::Reload => return None,

            // These change nothing.
            Self::Status
            | Self::UserList(_)
            | Self::UserLines(_)
            | Self::UserSuspension(_)
            | Self::UserSource(_)
            | Self::UserName(_)
            | Self::UserNames(_)
            | Self::UserInvitations(_)
            | Self::PreviewInvitations(_)
            | Self::UserCheck(_)
            | Self::UserRooms(_)
            | Self::ClusterStatus
            | Self::CanStop(_)
            | Self::PlanRemoval(_)
            | Self::CertificateStatus
            | Self::Events
            | Self::FeedRead(_)
            | Self::Settings
            | Self::RoomList(_)
            | Self::RoomShow(_)
            | Self::RoomOptions(_)
            | Self::RoomAffiliations(_)
            | Self::RoomOccupants(_)
            | Self::RoomModerations(_)
            | Self::RoomIdle(_)
            | Self::GroupList(_)
            | Self::GroupShow(_)
            | Self::SessionList(_)
            | Self::ReportList(_)
            | Self::AuditList(_)
            | Self::BanShow(_)
            | Self::ListBans(_)
            | Self::TokenList
            | Self::ImportTerms => return None,
        })
    }
}

impl AdminResponse {
    pub(super) fn outcome(&self) -> AuditOutcome {
        match self {
            Self::Refused { reason: Reason::Unavailable, .. } => AuditOutcome::Unknown,
            Self::Refused { .. } => AuditOutcome::Refused,
            _ => AuditOutcome::Done { link: self.link() },
        }
    }

    /// The invitation or reset link that the request has created or withdrawn.
    pub(crate) fn link(&self) -> Option<InvitationId> {
        let id = match self {
            Self::Invitation(made) => &made.id,
            Self::Reset(made) => &made.id,
            Self::LockedOut(locked) => &locked.reset.as_ref()?.id,
            Self::AdminGranted(granted) => granted.link_id.as_ref()?,
            Self::InvitationWithdrawn { id } => id,
            _ => return None,
        };
        InvitationId::parse(id)
    }
}

/// Adds what a command has done to the audit trail.
pub(super) async fn record(node: &Node, change: &str) {
    node.cluster.audit(&Actor::Socket, change, "").await.finish(AuditOutcome::Done { link: None });
}

fn invitation(invite: &UserInvite) -> String {
    let invitee = invite.name.as_ref().map_or_else(|| "a person".to_owned(), |name| format!("{name:?}"));
    if invite.groups.is_empty() {
        return format!("invite {invitee}");
    }
    format!("invite {invitee} to the groups {}", listed(&invite.groups))
}

fn source_name(source: SourceKind) -> &'static str {
    match source {
        SourceKind::Password => "password",
        SourceKind::Ldap => "ldap",
        SourceKind::Token => "token",
    }
}

fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}
