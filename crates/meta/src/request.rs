//! Requests to the meta group, and their outcomes.

use std::sync::Arc;

use conclave_accounts::{AccountRefusal, AccountRequest, Secret};
use conclave_xmpp::{BareJid, Jid, Timestamp};

use super::{
    AccountInvitation, AccountTrashRequest, Acme, ApiToken, AuditRow, Authority, Ban, BanListEdit, Binding, ConsoleRequest,
    Deletion, FirstLogin, InvitationDigest, InvitationId, InvitationUse, Leaver, Location, Lockout, Move, NodeRelays, OwnChange,
    ServiceSettings, Suspension, TeamRefusal, TeamRequest, UnixSeconds,
};
use crate::Incarnation;

/// The requests of nodes and administrators to meta. Each is safe to retry if its outcome is unknown. A repeated `Register` is
/// not idempotent, but only wastes an incarnation number.
#[derive(Clone, PartialEq, Debug)]
pub enum MetaRequest {
    /// Creates the cluster.
    Begin {
        /// The cluster's name, which is a DNS label.
        cluster: String,
        /// The number of shards. It is fixed for the life of the cluster.
        shards: u16,
        /// Meta places the shards on nodes once this many nodes have registered.
        wait_for: u32,
        /// The master secret, from which the service derives all its long-lived secrets.
        secret: Secret,
        /// The cluster's CA.
        authority: Authority,
        /// The initial nodes. Meta treats them as already invited to the cluster, so they may register.
        nodes: Vec<NewNode>,
        /// The settings of the service.
        service: ServiceSettings,
    },
    /// Invites a new node to join the cluster.
    Invite {
        /// The address at which other nodes will reach the invited node.
        peer: String,
    },
    /// Withdraws the invitation of a node that has not joined in time.
    Withdraw {
        /// The id of the invited node.
        node: u32,
    },
    /// Registers a new incarnation of a node, and ends its former one.
    Register {
        /// The id of the node that registers.
        node: u32,
        /// The address at which other nodes reach the registering node.
        peer: String,
        /// The version of Conclave that the node runs.
        version: String,
        /// The addresses at which clients reach the node.
        clients: Vec<String>,
        /// The node's HTTP address for monitoring.
        http: Option<String>,
        /// The highest feature level that the node supports.
        feature_level: u32,
        /// The service settings from the node's own configuration. Meta adopts those for which it has no value yet. The domains
        /// must match the cluster's.
        service: ServiceSettings,
        /// The node's zone and machine.
        location: Location,
    },
    /// Records the location of a node whose registration lacked it. Only 0.22.0 sends this, right after a raise from below level 14.
    Locate {
        /// The id of the node.
        node: u32,
        /// Its zone and machine.
        location: Location,
    },
    /// Records a node's relays for calls, and whether they work.
    ReportRelays {
        /// The id of the node.
        node: u32,
        /// `None` if it has no secret for relays.
        relays: Option<NodeRelays>,
    },
    /// Marks a node that is down as absent, or ends the wait of one that has returned.
    MarkAbsent {
        /// The node's newest incarnation.
        incarnation: Incarnation,
        /// Whether it has been down for long enough, rather than up.
        is_absent: bool,
    },
    /// Begins or withdraws a move.
    Move(Move),
    /// Ends an incarnation.
    End {
        /// The incarnation to end.
        incarnation: Incarnation,
        /// Why the incarnation ends.
        why: EndReason,
    },
    /// Drains a node, so that the node hands its work over to the other nodes.
    Drain {
        /// The id of the node to drain.
        node: u32,
    },
    /// Drains a node, unless another node is down or draining. Exception: if all running nodes request this, the whole cluster is
    /// stopping, so all of them may drain.
    DrainWhenSafe {
        /// The id of the node to drain.
        node: u32,
        /// Whether the node can stop without costing any Raft group its majority, according to the groups' leaders.
        is_safe: bool,
        /// The nodes that have recently requested `DrainWhenSafe`. The leader of meta fills this in.
        leaving: Vec<u32>,
    },
    /// Drains a serving node, unless it is the last one, or another node is down or draining.
    DrainIfOthersServe {
        /// The id of the node to drain.
        node: u32,
    },
    /// Removes a node permanently.
    Remove {
        /// The id of the node to remove.
        node: u32,
    },
    /// Makes a node that is being removed a member again.
    CancelRemoval {
        /// The id of that node.
        node: u32,
    },
    /// Reports that a shard's group was created, or that its voters have changed.
    Made {
        /// The shard whose Raft group is reported.
        shard: u16,
        /// The ids of the current voters of the shard's Raft group, and of a learner that is about to be promoted.
        voters: Vec<u32>,
    },
    /// A request that concerns user accounts.
    Account(AccountRequest),
    /// Deletes an account, undoes that, or erases it.
    AccountTrash(AccountTrashRequest),
    /// A request that concerns teams.
    Team(TeamRequest),
    /// Creates the accounts of first logins, and skips the refused ones. The asking node finds the results in its replica.
    AdmitAll {
        /// The logins, in the order of their arrival.
        logins: Vec<FirstLogin>,
        /// The asking node's time.
        now: UnixSeconds,
    },
    /// Deletes an account. If its source is tokens, meta keeps the time.
    DeleteAccount {
        /// The account to delete.
        account: BareJid,
        /// The asking node's time.
        now: UnixSeconds,
    },
    /// Adds an invitation to create an account.
    AddInvitation(InvitationDigest, AccountInvitation),
    /// Checks such an invitation, or uses it.
    UseInvitation(InvitationUse),
    /// Withdraws such an invitation.
    WithdrawInvitation(InvitationId),
    /// Changes the password of a session's account, or deletes it, unless it was reset since the login.
    ChangeOwnAccount(OwnChange),
    /// Locks all devices out of an account.
    LockOut(Box<Lockout>),
    /// Ends the logins of an account whose outside source no longer knows the person.
    LogOutLeaver(Box<Leaver>),
    /// From a round of the directory: gives unbound accounts their subjects. Since feature level 22, like the next two requests.
    BindAccounts(Vec<Binding>),
    /// From the node at which these accounts have logged in.
    NoteLogins {
        /// The accounts.
        accounts: Vec<BareJid>,
        /// The asking node's time.
        now: UnixSeconds,
    },
    /// Says when and why this account was suspended.
    NoteSuspension(BareJid, Suspension),
    /// Reports that shards have removed a deleted account from all their rooms.
    Cleared {
        /// The deleted account.
        account: BareJid,
        /// The number of the deletion, and the shards that have removed the account from their rooms. The number is needed
        /// because the same account name can be deleted more than once.
        cleared: Deletion,
    },
    /// Changes a service setting.
    Set {
        /// The name of the setting to change.
        key: String,
        /// The setting's new value. The caller has already validated it.
        value: String,
    },
    /// Changes a service setting, unless another change came first.
    CompareAndSet {
        /// The name of the setting to change.
        key: String,
        /// The value that the caller has seen.
        old: String,
        /// The setting's new value. The caller has already validated it.
        value: String,
    },
    /// Adds a token for the HTTP API.
    AddApiToken {
        /// The name of the new API token.
        name: String,
        /// The token's digest, permissions and expiry.
        token: ApiToken,
    },
    /// Revokes a token for the HTTP API.
    DeleteApiToken {
        /// The name of the API token to revoke.
        name: String,
    },
    /// A request that concerns console admins.
    Console(Box<ConsoleRequest>),
    /// Adds rows to the audit trail, or outcomes to its rows.
    AddAuditRows(Vec<AuditRow>),
    /// Changes a shared ban list. A repetition is refused, and changes nothing.
    EditBanList(BanListEdit),
    /// Replaces the record of ACME, if this is its next revision.
    Acme(Arc<Acme>),
    /// Bans a remote address; `None` lifts its ban.
    Ban(BareJid, Option<Ban>),
    /// Closes the reports about an address up to this time; `None` opens them again.
    CloseReports(Jid, Option<Timestamp>),
    /// A backup of the cluster was made.
    BackedUp {
        /// When the backup was made.
        seconds: UnixSeconds,
    },
    /// Raises the feature level, if all nodes support the new one.
    RaiseFeatureLevel {
        /// The new feature level.
        to: u32,
        /// The asking node's own `undo_hours`, for a cluster that has no trash yet.
        undo_hours: u32,
        /// Whether no user of another server can be in a room, so that `site_only_rooms` would unseat nobody.
        closes_rooms: bool,
    },
}

/// An initial node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewNode {
    /// The node's id.
    pub node: u32,
    /// The address at which other nodes reach this node.
    pub peer: String,
}

/// Why an incarnation is over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndReason {
    /// The node reported that it is stopping.
    Stopped,
    /// The meta leader declared the node dead: its heartbeats timed out, or its process has exited.
    Silent,
    /// The node was drained, and keeps running its replicas.
    Drained,
}

/// The outcome of a request that meta has accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetaDone {
    /// The request has succeeded, and has no value to return.
    Done,
    /// The node is now registered, as this new incarnation.
    Registered(Incarnation),
    /// The node was invited to the cluster, and has been given this id.
    Invited(u32),
    /// The request has changed the account with this JID.
    Account(BareJid),
    /// The setting was changed; this is its former value.
    Set(String),
}

/// Why meta refuses a request.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MetaRefusal {
    /// The cluster already exists.
    #[error("the cluster is already initialized")]
    HasBegun,
    /// The cluster has not been created yet.
    #[error("the cluster is not initialized yet; try again when its first node is running")]
    NotBegun,
    /// No node has this id.
    #[error("there is no node {0}: it was removed, or its invitation has expired; `conclave cluster status` lists the nodes")]
    NoSuchNode(u32),
    /// The node with this id is the last one, so no other node could take over its work.
    #[error("node {0} is the only running node that can serve; start or join another node first")]
    LastNode(u32),
    /// The node with this id was chosen to create a shard's Raft group, and has not reported success yet.
    #[error("node {0} is about to create the replicas of a shard; start it if it is down, and try again in a moment")]
    Making(u32),
    /// The node with this id has no shards left, so its removal cannot be cancelled.
    #[error(
        "it is too late to cancel the removal of node {0}, because all its shards have moved; when it has exited, empty its \
         directory and add it as a new node"
    )]
    RemovalEnds(u32),
    /// Too many invited nodes have not joined the cluster yet.
    #[error(
        "{max} invitations are pending, which is the maximum; withdraw one with `conclave cluster remove`, or wait until one \
         expires (after an hour at the earliest)"
    )]
    TooManyInvited {
        /// The maximum number of nodes that are invited to the cluster but have not joined yet.
        max: u32,
    },
    /// The node ids, or a node's incarnation numbers, are exhausted.
    #[error("the cluster has run out of node ids or incarnation numbers; create a new cluster")]
    NoNumberLeft,
    /// The parameters for the new cluster are invalid. The string says why.
    #[error("cannot initialize the cluster: {0}")]
    BadBeginning(String),
    /// The feature level cannot be lowered.
    #[error("the feature level is {is} and cannot be lowered")]
    Level {
        /// The cluster's current feature level.
        is: u32,
    },
    /// Some nodes run a version that is too old for a feature level.
    #[error("{} not support feature level {level}: upgrade the program there first", nodes_do(.nodes))]
    Behind {
        /// The ids of the nodes whose version is too old, in ascending order.
        nodes: Vec<u32>,
        /// The feature level that `nodes` do not support.
        level: u32,
    },
    /// A node's value differs from the cluster's, for a setting that must be the same everywhere.
    #[error(
        "`{key}` is {theirs:?} on node {node}, but the cluster's value is {ours:?} and cannot be changed: use that value, or \
         create a new cluster"
    )]
    Differs {
        /// The id of the node whose setting differs.
        node: u32,
        /// The name of the setting that differs.
        key: String,
        /// The setting's value in the node's configuration.
        theirs: String,
        /// The setting's value in the cluster.
        ours: String,
    },
    /// The service has no setting of this name.
    #[error("the service has no setting `{0}`; `conclave settings list` shows all settings")]
    NoSuchSetting(String),
    /// The setting of this name cannot be changed after the cluster is created.
    #[error("`{0}` cannot be changed after the cluster is created: it is part of every account or room address")]
    Lasting(String),
    /// A setting does not have the value that the request names as the old one.
    #[error("`{key}` was changed meanwhile, and is {value:?} now; check that value, and try again")]
    SettingChanged {
        /// The name of the setting.
        key: String,
        /// Its present value.
        value: String,
    },
    /// The node with this id is down or has not joined, so it cannot be drained.
    #[error("node {0} is not running, so it cannot be drained")]
    NotServing(u32),
    /// The record of ACME has changed since the sender read it.
    #[error("another node or a command has changed the order of the certificate")]
    AcmeChanged,
    /// The ban list has changed since the sender read it, or is no longer followed.
    #[error("another gateway or the setting has changed the ban list")]
    BanListChanged,
    /// The cluster cannot hold another ban.
    #[error("the maximum of {max} bans is reached; lift some, or refuse whole servers with `s2s_deny`")]
    TooManyBans {
        /// How many it holds.
        max: u32,
    },
    /// Meta refuses an `AccountRequest`, for the given reason.
    #[error("{0}")]
    Account(AccountRefusal),
    /// Meta refuses a `TeamRequest`, for the given reason.
    #[error("{0}")]
    Team(TeamRefusal),
    /// A node cannot be drained yet: other nodes are down or draining, or its shards need it for a majority.
    #[error("node {node} cannot be drained now{}", why_not_drained(.away))]
    Away {
        /// The id of the node that cannot be drained yet.
        node: u32,
        /// The nodes that are down or draining, ascending.
        away: Vec<u32>,
    },
    /// An API token of this name already exists.
    #[error("a token named {0:?} already exists; choose another name, or delete that token first")]
    ApiTokenExists(String),
    /// There is no API token of this name.
    #[error("there is no token {0:?}; `conclave token list` shows all tokens")]
    NoSuchApiToken(String),
    /// The cluster already has the maximum number of API tokens.
    #[error("the maximum of {max} tokens is reached; delete some first")]
    TooManyApiTokens {
        /// The maximum number of tokens.
        max: u32,
    },
    /// The cluster's feature level is too low for this request.
    #[error(
        "this needs feature level {needs}, but the cluster is at level {is}; once all nodes run this version, raise it with \
         `conclave cluster upgrade`"
    )]
    LevelTooLow {
        /// The cluster's current feature level.
        is: u32,
        /// The feature level that the request needs.
        needs: u32,
    },
}

fn nodes_do(nodes: &[u32]) -> String {
    match nodes {
        [node] => format!("node {node} does"),
        _ => format!("nodes {} do", listed(nodes)),
    }
}

fn why_not_drained(away: &[u32]) -> String {
    match away {
        [] => ": some of its shards need it for a majority".to_owned(),
        [node] => format!(", because another node is down or drained: {node}"),
        _ => format!(", because other nodes are down or drained: {}", listed(away)),
    }
}

fn listed(nodes: &[u32]) -> String {
    nodes.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")
}
