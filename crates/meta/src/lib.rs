//! The cluster's metadata: its nodes and their incarnations, the placement of shards, the accounts, and the service settings.
//!
//! `decide` has the rules. It runs on the leader of the meta group, for one request at a time. `apply` applies the decisions
//! identically on every node. [`Liveness`], [`AbsenceTimers`] and [`OpenInvitations`] are the leader's local state. They are not
//! logged, so each new leader starts them afresh.
//!
//! Each field of [`Meta`] is a part with private fields. It owns its records, and its rule for restores. A rule that reads several
//! parts is a method of `Meta`, in the folder of the part that it changes.
//!
//! Three modules judge the nodes from facts that no log has: [`scores`], [`wholeness`] and [`survival`].
//!
//! This crate is pure: it has no transport, no clock and no storage. It knows nothing of what is in a shard.

#![warn(missing_docs)]
// A field that is destructured, but not stored or restored, must not compile.
#![deny(unused_variables)]

mod access;
mod accounts;
mod acme;
mod audit;
mod ban_lists;
mod bans;
mod closed_reports;
mod decide;
mod formation;
mod incarnation;
mod limit;
mod liveness;
mod lives;
pub mod membership;
mod migration;
mod part;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
mod reconciliation;
mod reports_to;
mod request;
mod restore;
pub mod scores;
mod service_settings;
mod stored;
pub mod survival;
mod teams;
#[cfg(test)]
mod tests;
mod topology;
mod undecodable;
mod unix_seconds;
pub mod wholeness;
pub mod wire;

use std::sync::Arc;

use conclave_accounts::AccountChange;
use conclave_xmpp::{BareJid, Feature, Jid, Timestamp};

use access::Access;
use accounts::AccountTables;
use ban_lists::BanListCopies;
use part::Part;

pub use access::{
    AccountInvitation, Actor, ApiRight, ApiToken, CheckedLogin, ConsoleLogin, ConsoleRequest, InvitationDigest, InvitationId,
    InvitationKind, InvitationUse, Issuer, Leaver, Lockout, LoginDigest, PendingInvitation, TOKENS_MAX,
};
pub use accounts::{
    AccountNotes, AccountTrashAction, AccountTrashRequest, Binding, DeleteOptions, Deletion, FirstLogin, OpenDeletions,
    OwnChange, Suspension, UsedName,
};
pub use acme::{
    ACME_NAMES_MAX, Acme, AcmeAccount, AcmeCause, AcmeCertificate, AcmeFailedOrder, AcmeFailure, AcmeKey, AcmeNames, AcmeOrder,
    AcmeRateLimit, AcmeTarget,
};
pub use audit::{ActorKind, AuditOutcome, AuditRow, AuditTrail};
pub use ban_lists::{BanListCopy, BanListEdit, BanListSource};
pub use bans::{Ban, Bans};
pub use closed_reports::ClosedReports;
pub use conclave_accounts::FullName;
pub use formation::{FormationStep, Forming, Newcomer, SeedReply};
pub use incarnation::Incarnation;
pub use limit::{AS_ARCHIVE, Limit};
pub use liveness::{DeathCause, Liveness, LivenessLimits};
pub use lives::Lives;
pub(crate) use part::MetaHead;
pub use reconciliation::{NamesInShards, Reconciled};
pub use request::{EndReason, MetaDone, MetaRefusal, MetaRequest, NewNode};
pub use restore::{NewCluster, for_backup, is_account};
pub use service_settings::{SITE_ONLY_ROOMS, ServiceSettings};
pub use stored::{RecordChange, StoredMeta, StoredPair};
pub use teams::{
    FILTER_BYTES_MAX, LostRoom, NameRecord, Renames, Team, TeamChange, TeamEdit, TeamId, TeamRefusal, TeamRequest, Teams,
    TrashedTeam,
};
pub(crate) use topology::TopologyHead;
pub use topology::{
    Absence, AbsenceTimers, Acquaintance, Authority, DiskBytes, DueAbsences, FEATURE_LEVEL, FEATURE_LEVEL_MIN, Location, Move,
    MovePlan, MoveReason, MoveRetries, MoveStage, NodeCapacity, NodeEntry, NodeRelays, NodeState, Obstacle, OfferedRelays,
    OpenInvitations, Placement, PlannedMove, REPLICAS, REPLICAS_MAX, SHARD_REPLICAS, StopWishes, Topology, ZONES_MIN, Zones,
};
pub use undecodable::Undecodable;
pub use unix_seconds::UnixSeconds;

/// The state of the meta group. Each entry clones it, so the clones of a large table must share their memory.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Meta {
    topology: Topology,
    service: ServiceSettings,
    account_tables: AccountTables,
    teams: Teams,
    access: Access,
    bans: Bans,
    closed_reports: ClosedReports,
    ban_lists: BanListCopies,
    audit_trail: AuditTrail,
    acme: Arc<Acme>,
}

/// A change of meta's state, as recorded in meta's log.
#[derive(Clone, PartialEq, Debug)]
pub enum MetaChange {
    /// Creates the cluster. This is the first change, and occurs once.
    Begin {
        /// The cluster's name.
        cluster: String,
        /// The number of shards, which never changes.
        shards: u16,
        /// How many nodes must be registered before meta places the shards on nodes.
        wait_for: u32,
        /// The cluster's CA.
        authority: Authority,
    },
    /// Sets the `NodeEntry` of the node with this id.
    Node(u32, NodeEntry),
    /// Removes a node. Its id is never reused.
    Forget(u32),
    /// Sets the ids of the nodes that should vote in the meta group. The ids are in ascending order.
    MetaVoters(Vec<u32>),
    /// Sets the placement of the shard with this id.
    Place(u16, Placement),
    /// Raises the feature level. All nodes support the new level, and may now write the records that it introduced.
    FeatureLevel(u32),
    /// A change of the accounts.
    Account(AccountChange),
    /// Sets the listed service settings. Settings that are not listed keep their values.
    Service(ServiceSettings),
    /// Records the deletion of an account, or the shards' progress in removing that account from their rooms. Since feature level
    /// 2.
    Deletion(BareJid, Deletion),
    /// Sets the API token of this name; `None` deletes it. Since feature level 3.
    ApiToken(String, Option<ApiToken>),
    /// Adds the login of a console admin; `None` ends it. Since feature level 19.
    ConsoleLogin(LoginDigest, Option<ConsoleLogin>),
    /// Records the time of the latest backup. Since feature level 3.
    BackedUp(UnixSeconds),
    /// Adds an invitation to create an account; `None` removes it. Since feature level 12.
    Invitation(InvitationDigest, Option<AccountInvitation>),
    /// Records the deletion of an account of this name; `None` removes the record. Since feature level 18.
    UsedName(BareJid, Option<UsedName>),
    /// Sets the notes on an account. Since feature level 22.
    AccountNotes(BareJid, AccountNotes),
    /// A change of the teams. Since feature level 19.
    Team(TeamChange),
    /// Replaces the record of ACME. Since feature level 20.
    Acme(Arc<Acme>),
    /// Bans a remote address; `None` lifts its ban. Since feature level 20.
    Ban(BareJid, Option<Ban>),
    /// The reports about an address are closed up to this time; `None` opens them. Since feature level 21.
    ClosedReports(Jid, Option<Timestamp>),
    /// Sets the row of the audit trail with this number; `None` evicts it. Since feature level 20.
    AuditRow(u64, Option<AuditRow>),
    /// Changes a shared ban list. Since feature level 20.
    BanList(BanListEdit),
    /// Deletes the shared ban list with this name. Since feature level 20.
    BanListGone(String),
}

impl Meta {
    /// The nodes, the feature level, and the placement of the shards.
    pub fn topology(&self) -> &Topology {
        &self.topology
    }

    /// Whether the cluster's feature level has `feature`.
    pub fn has(&self, feature: Feature) -> bool {
        self.topology.has(feature)
    }

    /// Fails unless the cluster's feature level has `feature`.
    pub fn check_level(&self, feature: Feature) -> Result<(), MetaRefusal> {
        self.topology.check_level(feature)
    }

    /// The groups of accounts.
    pub fn teams(&self) -> &Teams {
        &self.teams
    }

    /// The reports of spam that a moderator has dealt with.
    pub fn closed_reports(&self) -> &ClosedReports {
        &self.closed_reports
    }

    /// The bans of remote addresses.
    pub fn bans(&self) -> &Bans {
        &self.bans
    }

    /// What admins, commands and API tokens have done.
    pub fn audit_trail(&self) -> &AuditTrail {
        &self.audit_trail
    }

    /// Whether `other` agrees on the nodes' current incarnations, the deleted accounts and the groups. A shard's replica needs
    /// only these parts of meta.
    pub fn has_lives_of(&self, other: &Meta) -> bool {
        self.topology.incarnations() == other.topology().incarnations()
            && self.deleted_accounts().is_clone_of(other.deleted_accounts())
            && self.teams.revision() == other.teams.revision()
    }

    /// Applies a change without validating it, because `decide` has already done that.
    pub fn apply(&mut self, change: &MetaChange) {
        match change {
            MetaChange::Begin { .. }
            | MetaChange::Node(..)
            | MetaChange::Forget(_)
            | MetaChange::MetaVoters(_)
            | MetaChange::Place(..)
            | MetaChange::FeatureLevel(_)
            | MetaChange::BackedUp(_) => self.topology.apply(change),
            MetaChange::Service(settings) => {
                self.service.extend(settings.clone());
                self.topology.apply(change);
            }
            MetaChange::Account(change) => self.account_tables.change_account(change),
            MetaChange::Deletion(account, deletion) => self.account_tables.set_deletion(account, deletion),
            MetaChange::UsedName(name, used) => self.account_tables.set_used_name(name, used.as_ref()),
            MetaChange::AccountNotes(account, notes) => self.account_tables.set_notes(account, notes),
            MetaChange::Team(change) => self.teams.apply(change),
            MetaChange::ApiToken(name, token) => self.access.set_api_token(name, token.as_ref()),
            MetaChange::ConsoleLogin(digest, login) => self.access.set_console_login(digest, login.as_ref()),
            MetaChange::Invitation(digest, invitation) => self.access.set_invitation(digest, invitation.as_ref()),
            MetaChange::Ban(jid, ban) => self.bans.set(jid, ban.as_ref()),
            MetaChange::ClosedReports(address, until) => self.closed_reports.set(address, *until),
            MetaChange::BanList(edit) => self.ban_lists.edit(edit),
            MetaChange::BanListGone(list) => self.ban_lists.remove(list),
            MetaChange::AuditRow(number, Some(row)) => self.audit_trail.put(*number, row),
            MetaChange::AuditRow(number, None) => self.audit_trail.remove(*number),
            MetaChange::Acme(acme) => self.acme = acme.clone(),
        }
    }

    fn parts(&self) -> [&dyn Part; 10] {
        let Meta { topology, service, account_tables, teams, access, bans, closed_reports, ban_lists, audit_trail, acme } = self;
        [topology, service, account_tables, teams, access, bans, closed_reports, ban_lists, audit_trail, acme]
    }

    fn parts_mut(&mut self) -> [&mut dyn Part; 10] {
        let Meta { topology, service, account_tables, teams, access, bans, closed_reports, ban_lists, audit_trail, acme } = self;
        [topology, service, account_tables, teams, access, bans, closed_reports, ban_lists, audit_trail, acme]
    }
}
