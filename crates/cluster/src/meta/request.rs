//! Requests to the meta group, and their outcomes.

use std::fmt;

use conclave_accounts::{AccountRefusal, AccountRequest, Secret};
use conclave_xmpp::BareJid;

use super::{ApiToken, Authority, Deletion, ServiceSettings};
use crate::incarnation::Incarnation;

/// The requests of nodes and administrators. If the outcome of one is unknown, it may be repeated; a second `Register` only uses
/// up a number.
#[derive(Clone, PartialEq, Debug)]
pub enum MetaRequest {
    /// The cluster begins.
    Begin {
        /// Its name, a DNS label.
        cluster: String,
        /// The number of shards, which never changes.
        shards: u16,
        /// Shards are placed when this many nodes are registered.
        wait_for: u32,
        /// The secret from which all lasting secrets of the service derive.
        secret: Secret,
        /// Signs the certificates of nodes.
        authority: Authority,
        /// Its first nodes, by number. All of them may come.
        nodes: Vec<NewNode>,
        /// The settings of the service.
        service: ServiceSettings,
    },
    /// A new node may come.
    Invite {
        /// Where other nodes will reach it.
        peer: String,
    },
    /// A node that was invited has not come in time.
    Withdraw {
        /// The node.
        node: u32,
    },
    /// A node is here, as a new incarnation. This ends its former incarnation.
    Register {
        /// The node.
        node: u32,
        /// Where other nodes reach it.
        peer: String,
        /// The version of its program.
        version: String,
        /// Where clients reach it.
        clients: Vec<String>,
        /// Where monitoring reaches it over HTTP.
        http: Option<String>,
        /// The highest feature level that its program speaks.
        feature_level: u32,
        /// The settings of the service, as the node's own settings say. The service takes those for which it has no value yet.
        /// The domains must be the service's.
        service: ServiceSettings,
    },
    /// An incarnation is over.
    End {
        /// The incarnation.
        incarnation: Incarnation,
        /// Why it is over.
        why: EndReason,
    },
    /// A node is to hand over what it has.
    Drain {
        /// The node.
        node: u32,
    },
    /// A node is to hand over what it has, if no other node is away. If all nodes that run ask for this, the whole cluster is to
    /// stop, and each may go.
    DrainWhenSafe {
        /// The node.
        node: u32,
        /// Whether the leaders of its groups can do without it.
        is_safe: bool,
        /// The nodes that asked for the same a moment ago. The leader of meta knows them, and fills them in.
        leaving: Vec<u32>,
    },
    /// A node is to be taken out for good.
    Remove {
        /// The node.
        node: u32,
    },
    /// A shard's group is made, or its voters have changed.
    Made {
        /// The shard.
        shard: u16,
        /// The nodes that vote now.
        voters: Vec<u32>,
    },
    /// A request about the accounts.
    Account(AccountRequest),
    /// No room of some shards knows a deleted account any more.
    Cleared {
        /// The account.
        account: BareJid,
        /// The deletion, and the shards that have cleared the account.
        cleared: Deletion,
    },
    /// A setting of the service gets another value.
    Set {
        /// The key of the setting.
        key: String,
        /// The new value, which the caller has checked.
        value: String,
    },
    /// A program may use the HTTP API from now on.
    AddApiToken {
        /// The name of the token.
        name: String,
        /// What it is.
        token: ApiToken,
    },
    /// The token of this name is not accepted any more.
    DeleteApiToken {
        /// The name of the token.
        name: String,
    },
    /// A backup of the cluster was made.
    BackedUp {
        /// When, in seconds since 1970.
        seconds: u64,
    },
    /// All programs are new enough for a higher feature level.
    RaiseFeatureLevel {
        /// The new level.
        to: u32,
    },
}

/// A node with which the cluster begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewNode {
    /// Its number.
    pub node: u32,
    /// Where other nodes reach it.
    pub peer: String,
}

/// Why an incarnation is over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndReason {
    /// The node itself said so.
    Stopped,
    /// Nothing was heard of the node for too long.
    Silent,
    /// The node was drained, and goes on as a replica.
    Drained,
}

/// The outcome of a request that is not refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetaDone {
    /// Everything is as requested.
    Done,
    /// The node is this incarnation from now on.
    Registered(Incarnation),
    /// The number of the invited node.
    Invited(u32),
    /// The account that was changed.
    Account(BareJid),
    /// The setting has the new value. This is the former one.
    Set(String),
}

/// Why a request is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetaRefusal {
    /// The cluster has begun already.
    HasBegun,
    /// The cluster has not begun.
    NotBegun,
    /// No node has this number.
    NoSuchNode(u32),
    /// The node is the last one that could take over.
    LastNode(u32),
    /// The node was told to make the group of a shard, and has not said yet that the group is made.
    Making(u32),
    /// Without the node, or even with it, the groups of some shards have no majority that runs.
    TooFewRun {
        /// The node that was to be removed.
        node: u32,
        /// The nodes of these groups that do not run, ascending.
        silent: Vec<u32>,
    },
    /// This many nodes are invited and have not come.
    TooManyInvited {
        /// The highest number of open invitations.
        max: u32,
    },
    /// All numbers of nodes, or of lives of a node, are used up.
    NoNumberLeft,
    /// A cluster cannot begin like this. The text says why.
    BadBeginning(String),
    /// The feature level never goes back.
    Level {
        /// The present level.
        is: u32,
    },
    /// The programs of some nodes are too old for a feature level.
    Behind {
        /// These nodes, ascending.
        nodes: Vec<u32>,
        /// The level.
        level: u32,
    },
    /// A node has another value than the service, for a setting that must be the same.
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
    /// This setting never changes after the cluster has begun.
    Lasting(String),
    /// A request about the accounts is refused.
    Account(AccountRefusal),
    /// A node has to wait before it is drained, because others are away, or could not do without it.
    Away {
        /// The node that has to wait.
        node: u32,
        /// The nodes that do not run, or are drained, ascending.
        away: Vec<u32>,
    },
    /// A token of this name exists.
    ApiTokenExists(String),
    /// There is no token of this name.
    NoSuchApiToken(String),
    /// There are as many tokens as there may be.
    TooManyApiTokens {
        /// The most tokens.
        max: u32,
    },
    /// The request needs records of a higher feature level than that of the cluster.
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
