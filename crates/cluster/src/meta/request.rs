//! Requests to the meta group, and their outcomes.

use std::fmt;

use conclave_accounts::{AccountRefusal, AccountRequest, Secret};
use conclave_xmpp::BareJid;

use super::{ApiToken, Authority, Deletion, ServiceSettings};
use crate::incarnation::Incarnation;

/// The requests of nodes and administrators to meta. Each is safe to retry if its outcome is unknown. A repeated `Register` is
/// not idempotent, but only wastes an incarnation number.
#[derive(Clone, PartialEq, Debug)]
pub enum MetaRequest {
    /// Creates the cluster.
    Begin {
        /// Its name, a DNS label.
        cluster: String,
        /// The number of shards, which never changes.
        shards: u16,
        /// Shards are placed when this many nodes are registered.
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
    /// Invites a new node.
    Invite {
        /// The address at which other nodes will reach the invited node.
        peer: String,
    },
    /// Withdraws the invitation of a node that has not joined in time.
    Withdraw {
        /// The node.
        node: u32,
    },
    /// Registers a new incarnation of a node, and ends its former one.
    Register {
        /// The node.
        node: u32,
        /// Where other nodes reach it.
        peer: String,
        /// The version of its program.
        version: String,
        /// Where clients reach it.
        clients: Vec<String>,
        /// The node's HTTP address for monitoring.
        http: Option<String>,
        /// The highest feature level that the node supports.
        feature_level: u32,
        /// The service settings from the node's own configuration. Meta adopts those for which it has no value yet. The domains
        /// must match the cluster's.
        service: ServiceSettings,
    },
    /// Ends an incarnation.
    End {
        /// The incarnation.
        incarnation: Incarnation,
        /// Why it is over.
        why: EndReason,
    },
    /// Drains a node: it hands over its work.
    Drain {
        /// The node.
        node: u32,
    },
    /// Drains a node, unless another node is down or draining. Exception: if all running nodes request this, the whole cluster is
    /// stopping, so all of them may drain.
    DrainWhenSafe {
        /// The node.
        node: u32,
        /// Whether every Raft group of the node keeps a majority without the node, according to the groups' leaders.
        is_safe: bool,
        /// The nodes that have recently requested `DrainWhenSafe`. The leader of meta fills this in.
        leaving: Vec<u32>,
    },
    /// Removes a node permanently.
    Remove {
        /// The node.
        node: u32,
    },
    /// Reports that a shard's group was created, or that its voters have changed.
    Made {
        /// The shard.
        shard: u16,
        /// The nodes that vote now.
        voters: Vec<u32>,
    },
    /// A request about the accounts.
    Account(AccountRequest),
    /// Reports that shards have removed a deleted account from all their rooms.
    Cleared {
        /// The account.
        account: BareJid,
        /// The shards that have removed the account from their rooms. It also has the deletion's number, because an account name
        /// can be deleted more than once.
        cleared: Deletion,
    },
    /// Changes a service setting.
    Set {
        /// The key of the setting.
        key: String,
        /// The new value, which the caller has checked.
        value: String,
    },
    /// Adds a token for the HTTP API.
    AddApiToken {
        /// The name of the token.
        name: String,
        /// Its digest, permissions and expiry.
        token: ApiToken,
    },
    /// Revokes a token for the HTTP API.
    DeleteApiToken {
        /// The name of the token.
        name: String,
    },
    /// A backup of the cluster was made.
    BackedUp {
        /// When, in seconds since 1970.
        seconds: u64,
    },
    /// Raises the feature level, if all nodes support the new one.
    RaiseFeatureLevel {
        /// The new level.
        to: u32,
    },
}

/// An initial node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewNode {
    /// Its id.
    pub node: u32,
    /// Where other nodes reach it.
    pub peer: String,
}

/// Why an incarnation is over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndReason {
    /// The node reported that it is stopping.
    Stopped,
    /// Nothing was heard of the node for too long.
    Silent,
    /// The node was drained, and keeps running its replicas.
    Drained,
}

/// The outcome of a request that is not refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetaDone {
    /// The state is now as requested.
    Done,
    /// The node's new incarnation.
    Registered(Incarnation),
    /// The id of the invited node.
    Invited(u32),
    /// The account that was changed.
    Account(BareJid),
    /// The setting was changed; this is its former value.
    Set(String),
}

/// Why a request is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetaRefusal {
    /// The cluster already exists.
    HasBegun,
    /// The cluster has not been created yet.
    NotBegun,
    /// No node has this id.
    NoSuchNode(u32),
    /// No other node is left that could take over from this one.
    LastNode(u32),
    /// The node was designated to create a shard's group, and has not reported success yet.
    Making(u32),
    /// The node cannot be removed: some shards would lack a majority of running replicas, during the removal or after it.
    TooFewRun {
        /// The node that was to be removed.
        node: u32,
        /// The nodes that are down and have replicas of the affected shards, ascending.
        silent: Vec<u32>,
    },
    /// Too many invited nodes have not joined the cluster yet.
    TooManyInvited {
        /// The maximum number of nodes that are invited to the cluster but have not joined yet.
        max: u32,
    },
    /// The node ids, or a node's incarnation numbers, are exhausted.
    NoNumberLeft,
    /// The parameters for the new cluster are invalid. The string says why.
    BadBeginning(String),
    /// The feature level cannot be lowered.
    Level {
        /// The present level.
        is: u32,
    },
    /// Some nodes run a version that is too old for a feature level.
    Behind {
        /// These nodes, ascending.
        nodes: Vec<u32>,
        /// The level.
        level: u32,
    },
    /// A node's value differs from the cluster's, for a setting that must be the same everywhere.
    Differs {
        /// The node.
        node: u32,
        /// The key of the setting.
        key: String,
        /// The node's value.
        theirs: String,
        /// The service's value.
        ours: String,
    },
    /// The service has no setting of this name.
    NoSuchSetting(String),
    /// This setting cannot be changed after the cluster is created.
    Lasting(String),
    /// A request about the accounts is refused.
    Account(AccountRefusal),
    /// A node cannot be drained yet: other nodes are down or draining, or its shards need it for a majority.
    Away {
        /// The node that has to wait.
        node: u32,
        /// The nodes that are down or draining, ascending.
        away: Vec<u32>,
    },
    /// A token of this name exists.
    ApiTokenExists(String),
    /// There is no token of this name.
    NoSuchApiToken(String),
    /// The maximum number of tokens is reached.
    TooManyApiTokens {
        /// The maximum number of tokens.
        max: u32,
    },
    /// The cluster's feature level is too low for this request.
    LevelTooLow {
        /// The present level.
        is: u32,
        /// The level that the request needs.
        needs: u32,
    },
}

impl fmt::Display for MetaRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MetaRefusal::HasBegun => f.write_str("the cluster is already initialized"),
            MetaRefusal::NotBegun => f.write_str("the cluster is not initialized yet; try again when its first node is running"),
            MetaRefusal::NoSuchNode(node) => {
                write!(
                    f,
                    "there is no node {node}: it was removed, or its invitation has expired; `conclave cluster status` \
                     lists the nodes"
                )
            }
            MetaRefusal::LastNode(node) => {
                write!(f, "node {node} is the only running node that can serve; start or join another node first")
            }
            MetaRefusal::Making(node) => {
                write!(
                    f,
                    "node {node} is about to create the replicas of a shard; start it if it is down, and try again in a moment"
                )
            }
            MetaRefusal::TooFewRun { node, silent } => {
                write!(
                    f,
                    "node {node} cannot be removed now: some shards would lose their majority, because other nodes are \
                     down ({}); start or remove those nodes first",
                    listed(silent)
                )
            }
            MetaRefusal::TooManyInvited { max } => {
                write!(
                    f,
                    "{max} invitations are pending, which is the maximum; withdraw one with `conclave cluster remove`, or \
                     wait until one expires (after an hour at the earliest)"
                )
            }
            MetaRefusal::NoNumberLeft => {
                f.write_str("the cluster has run out of node ids or incarnation numbers; create a new cluster")
            }
            MetaRefusal::BadBeginning(what) => write!(f, "cannot initialize the cluster: {what}"),
            MetaRefusal::Level { is } => write!(f, "the feature level is {is} and cannot be lowered"),
            MetaRefusal::Behind { nodes, level } => {
                let (which, speak) = if nodes.len() == 1 { ("node", "does") } else { ("nodes", "do") };
                write!(f, "{which} {} {speak} not support feature level {level}: upgrade the program there first", listed(nodes))
            }
            MetaRefusal::Differs { node, key, theirs, ours } => {
                write!(
                    f,
                    "`{key}` is {theirs:?} on node {node}, but the cluster's value is {ours:?} and cannot be changed: use \
                     that value, or create a new cluster"
                )
            }
            MetaRefusal::NoSuchSetting(key) => {
                write!(f, "the service has no setting `{key}`; `conclave settings list` shows all settings")
            }
            MetaRefusal::Lasting(key) => {
                write!(f, "`{key}` cannot be changed after the cluster is created: it is part of every account or room address")
            }
            MetaRefusal::Account(refusal) => refusal.fmt(f),
            MetaRefusal::Away { node, away } if away.is_empty() => {
                write!(f, "node {node} cannot be drained now: some of its shards need it for a majority")
            }
            MetaRefusal::Away { node, away } => {
                let verb = if away.len() == 1 { "another node is" } else { "other nodes are" };
                write!(f, "node {node} cannot be drained now, because {verb} down or drained: {}", listed(away))
            }
            MetaRefusal::ApiTokenExists(name) => {
                write!(f, "a token named {name:?} already exists; choose another name, or delete that token first")
            }
            MetaRefusal::NoSuchApiToken(name) => {
                write!(f, "there is no token {name:?}; `conclave token list` shows all tokens")
            }
            MetaRefusal::TooManyApiTokens { max } => {
                write!(f, "the maximum of {max} tokens is reached; delete some first")
            }
            MetaRefusal::LevelTooLow { is, needs } => write!(
                f,
                "this needs feature level {needs}, but the cluster is at level {is}; once all nodes run this version, \
                 raise it with `conclave cluster upgrade`"
            ),
        }
    }
}

fn listed(nodes: &[u32]) -> String {
    nodes.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")
}

impl std::error::Error for MetaRefusal {}
