//! The cluster's metadata: its nodes and their incarnations, the placement of shards, the accounts, and the service settings.
//!
//! `decide` has the rules. It runs on the leader of the meta group, for one request at a time. `apply` applies the decisions
//! identically on every node. [`Liveness`], [`AbsenceTimers`] and [`OpenInvitations`] are the leader's local state. They are not
//! logged, so each new leader starts them afresh.

mod access;
mod accounts;
mod acme;
mod audit;
mod ban_lists;
mod bans;
pub mod decide;
mod formation;
mod liveness;
pub mod lives;
pub mod membership;
mod reports_to;
mod request;
mod restore;
mod service_settings;
mod stored;
mod teams;
#[cfg(test)]
mod tests;
mod topology;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use conclave_accounts::{AccountChange, Accounts};
use conclave_xmpp::BareJid;

use crate::incarnation::Incarnation;
use crate::meta::accounts::TokenDeletions;
use crate::meta::lives::Lives;

pub use access::{
    AccountInvitation, Actor, ApiRight, ApiToken, CheckedLogin, ConsoleLogin, ConsoleRequest, InvitationDigest, InvitationId,
    InvitationKind, InvitationUse, Issuer, Lockout, LoginDigest, PendingInvitation, TOKENS_MAX,
};
pub use accounts::{Deletion, FirstLogin, OpenDeletions, OwnChange};
pub use acme::{
    ACME_NAMES_MAX, Acme, AcmeAccount, AcmeCause, AcmeCertificate, AcmeFailedOrder, AcmeFailure, AcmeKey, AcmeNames, AcmeOrder,
    AcmeRateLimit, AcmeTarget,
};
pub use audit::{ActorKind, AuditOutcome, AuditRow, AuditTrail};
pub use ban_lists::{BanListCopy, BanListEdit, BanListSource};
pub use bans::{Ban, Bans};
pub use conclave_accounts::FullName;
pub use formation::{FormationStep, Forming, Newcomer, SeedReply};
pub use liveness::{DeathCause, Liveness, LivenessLimits};
pub use request::{EndReason, MetaDone, MetaRefusal, MetaRequest, NewNode};
pub use restore::{NewCluster, archived_in, for_backup, generation_in, is_account, is_room, last_change, node_in, with_archive};
pub use service_settings::ServiceSettings;
pub use stored::StoredMeta;
pub use teams::{NameRecord, Renames, Team, TeamChange, TeamEdit, TeamId, TeamRefusal, TeamRequest, Teams};
pub use topology::{
    Absence, AbsenceTimers, Acquaintance, DiskBytes, DueAbsences, FEATURE_LEVEL, FEATURE_LEVEL_FIRST, Location, Move, MovePlan,
    MoveReason, MoveRetries, MoveStage, NodeCapacity, NodeEntry, NodeRelays, NodeState, Obstacle, OfferedRelays, OpenInvitations,
    PlannedMove, REPLICAS, REPLICAS_MAX, SHARD_REPLICAS, StopWishes, ZONES_MIN, Zones,
};

/// The state of the meta group.
#[derive(Clone, Debug, Default)]
pub struct Meta {
    pub(crate) cluster: String,
    pub(crate) shards: u16,
    pub(crate) wait_for: u32,
    /// The cluster's feature level; 0 if it was never raised.
    pub(crate) feature_level: u32,
    pub(crate) authority: Option<Authority>,
    /// The highest node id ever assigned.
    pub(crate) last_node: u32,
    pub(crate) nodes: BTreeMap<u32, NodeEntry>,
    /// The nodes that should vote in the meta group, ascending; empty before the first node is registered.
    pub(crate) meta_voters: Vec<u32>,
    pub(crate) placements: BTreeMap<u16, Placement>,
    pub(crate) accounts: Accounts,
    /// The number of accounts deleted since the cluster reached feature level 2.
    pub(crate) deletions: u64,
    /// Deleted accounts that some shard has yet to remove from its rooms.
    pub(crate) deleted_accounts: OpenDeletions,
    pub(crate) token_deletions: TokenDeletions,
    pub(crate) teams: Teams,
    pub(crate) audit_trail: AuditTrail,
    pub(crate) ban_lists: BTreeMap<Arc<str>, BanListCopy>,
    pub(crate) service: ServiceSettings,
    /// The logins of console admins.
    pub(crate) console_logins: Arc<BTreeMap<LoginDigest, ConsoleLogin>>,
    /// The tokens for the HTTP API, by name.
    pub(crate) api_tokens: BTreeMap<String, ApiToken>,
    /// The invitations to create accounts. Clones share them, because each entry clones this state.
    pub(crate) invitations: Arc<BTreeMap<InvitationDigest, AccountInvitation>>,
    /// When the last backup was made, in seconds since 1970; 0 if there was none.
    pub(crate) last_backup: u64,
    pub(crate) acme: Arc<Acme>,
    pub(crate) bans: Bans,
}

/// The cluster's CA, which signs the certificates of nodes. A holder of its key can impersonate any node.
#[derive(Clone, PartialEq, Eq)]
pub struct Authority {
    /// The CA certificate, in PEM.
    pub certificate: String,
    /// The CA's private key, in PEM.
    pub key: String,
}

/// The nodes on which a shard is placed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Placement {
    /// The ids of the nodes that should have a replica of the shard, ascending.
    pub target: Vec<u32>,
    /// The ids of the shard's Raft voters, in ascending order. The shard's leader reports them, and adds a new voter just
    /// before its promotion. Empty until the Raft group is created.
    pub voters: Vec<u32>,
    /// The node that must create the shard's Raft group; `None` once the group exists.
    pub maker: Option<u32>,
}

impl Placement {
    /// Whether `node` has a replica of the shard, or is to get one.
    pub fn has(&self, node: u32) -> bool {
        self.voters.contains(&node) || self.target.contains(&node)
    }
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
    /// Records the time of the latest backup, in seconds since 1970. Since feature level 3.
    BackedUp(u64),
    /// Adds an invitation to create an account; `None` removes it. Since feature level 12.
    Invitation(InvitationDigest, Option<AccountInvitation>),
    /// Records when the account of a token was deleted, in seconds since 1970; `None` removes the record. Since feature level 18.
    TokenDeletion(BareJid, Option<u64>),
    /// A change of the teams. Since feature level 19.
    Team(TeamChange),
    /// Replaces the record of ACME. Since feature level 20.
    Acme(Arc<Acme>),
    /// Bans a remote address; `None` lifts its ban. Since feature level 20.
    Ban(BareJid, Option<Ban>),
    /// Sets the row of the audit trail with this number; `None` evicts it. Since feature level 20.
    AuditRow(u64, Option<AuditRow>),
    /// Changes a shared ban list. Since feature level 20.
    BanList(BanListEdit),
    /// Deletes the shared ban list with this name. Since feature level 20.
    BanListGone(String),
}

impl Meta {
    /// Whether the cluster has been created.
    pub fn has_begun(&self) -> bool {
        !self.cluster.is_empty()
    }

    /// The cluster's name, a DNS label. Certificates name node 3 as `node-3.<cluster>`.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// How many shards there are.
    pub fn shards(&self) -> u16 {
        self.shards
    }

    /// The cluster's CA; `None` before the cluster is created.
    pub fn authority(&self) -> Option<&Authority> {
        self.authority.as_ref()
    }

    /// All nodes of the cluster, by id.
    pub fn nodes(&self) -> &BTreeMap<u32, NodeEntry> {
        &self.nodes
    }

    /// The highest node id ever assigned. Ids are never reused.
    pub fn last_node(&self) -> u32 {
        self.last_node
    }

    /// The accounts of the service.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    /// Whether an incarnation lives: it is registered, and has not ended.
    pub fn is_current(&self, incarnation: Incarnation) -> bool {
        let entry = self.nodes.get(&incarnation.node);
        incarnation.number != 0 && entry.is_some_and(|entry| entry.incarnation == incarnation.number && entry.lives)
    }

    /// The newest incarnation of each node, and whether it is alive. Homes use this view of meta.
    pub fn incarnations(&self) -> Lives {
        let newest = self.nodes.iter().map(|(node, entry)| Incarnation { node: *node, number: entry.incarnation });
        Lives::new(newest.map(|incarnation| (incarnation, self.is_current(incarnation))), self.last_node)
    }

    /// Whether `other` agrees on the nodes' current incarnations, the deleted accounts and the groups. A shard's replica needs
    /// only these parts of meta.
    pub fn has_lives_of(&self, other: &Meta) -> bool {
        self.incarnations() == other.incarnations()
            && self.deleted_accounts.is_clone_of(&other.deleted_accounts)
            && self.teams.revision() == other.teams.revision()
    }

    /// Whether `other` has the same nodes, meta voters and placements. Leaders of Raft groups need only these parts of meta.
    pub fn has_places_of(&self, other: &Meta) -> bool {
        (&self.nodes, &self.meta_voters, &self.placements) == (&other.nodes, &other.meta_voters, &other.placements)
    }

    /// When the last backup was made, in seconds since 1970; `None` if there was none.
    pub fn last_backup(&self) -> Option<u64> {
        Some(self.last_backup).filter(|seconds| *seconds != 0)
    }

    /// The placement of a shard; `None` until it is placed.
    pub fn placement(&self, shard: u16) -> Option<&Placement> {
        self.placements.get(&shard)
    }

    /// Applies a change without validating it, because `decide` has already done that.
    pub fn apply(&mut self, change: &MetaChange) {
        match change {
            MetaChange::Begin { cluster, shards, wait_for, authority } => {
                (self.cluster, self.shards, self.wait_for) = (cluster.clone(), *shards, *wait_for);
                self.authority = Some(authority.clone());
            }
            MetaChange::Node(node, entry) => {
                self.last_node = self.last_node.max(*node);
                self.nodes.insert(*node, entry.clone());
            }
            MetaChange::Forget(node) => {
                self.nodes.remove(node);
            }
            MetaChange::MetaVoters(voters) => self.meta_voters = voters.clone(),
            MetaChange::Place(shard, placement) => {
                self.placements.insert(*shard, placement.clone());
            }
            MetaChange::FeatureLevel(level) => self.feature_level = *level,
            MetaChange::Account(change) => self.accounts.apply(change),
            MetaChange::Team(change) => self.teams.apply(change),
            MetaChange::Service(settings) => self.service.extend(settings.clone()),
            MetaChange::Deletion(account, deletion) => {
                self.deletions = self.deletions.max(deletion.number);
                self.deleted_accounts.set(account.clone(), deletion.clone());
            }
            MetaChange::ApiToken(name, Some(token)) => drop(self.api_tokens.insert(name.clone(), token.clone())),
            MetaChange::ApiToken(name, None) => drop(self.api_tokens.remove(name)),
            MetaChange::ConsoleLogin(digest, login) => self.set_console_login(digest, login.as_ref()),
            MetaChange::AuditRow(number, Some(row)) => self.audit_trail.put(*number, row),
            MetaChange::AuditRow(number, None) => self.audit_trail.remove(*number),
            MetaChange::BanList(edit) => self.ban_lists.entry(edit.list.as_str().into()).or_default().apply(edit),
            MetaChange::BanListGone(list) => drop(self.ban_lists.remove(list.as_str())),
            MetaChange::Acme(acme) => self.acme = acme.clone(),
            MetaChange::Ban(jid, ban) => self.bans.set(jid, ban.as_ref()),
            MetaChange::BackedUp(seconds) => self.last_backup = *seconds,
            MetaChange::TokenDeletion(account, time) => self.token_deletions.set(account, *time),
            MetaChange::Invitation(digest, Some(new)) => drop(Arc::make_mut(&mut self.invitations).insert(*digest, new.clone())),
            MetaChange::Invitation(digest, None) => drop(Arc::make_mut(&mut self.invitations).remove(digest)),
        }
    }
}

/// Does not print the key.
impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authority")
    }
}
