//! `conclave cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode};

/// The arguments of `conclave cluster`.
#[derive(Args, Debug)]
pub struct Cluster {
    #[command(subcommand)]
    pub command: ClusterCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be done with a cluster.
#[derive(Subcommand, Debug)]
pub enum ClusterCommand {
    /// Makes the first node of a new cluster, before it is started for the first time
    Init(ClusterInit),
    /// Prints a token with which one new node can join, once
    Invite {
        /// The address at which the other nodes will reach the new one, such as 10.0.0.2:7400 or node2.example.org:7400
        #[arg(value_name = "HOST:PORT")]
        peer: String,
    },
    /// Makes this machine's node a member of a cluster, before it is started for the first time
    Join(ClusterJoin),
    /// Shows the nodes with their versions, the feature level, which node leads what, and what is wrong. Fails if some rooms or
    /// accounts are not served
    Status(AsJson),
    /// Makes a node hand over everything and take nothing new, before it is stopped, upgraded or removed
    Drain(ClusterDrain),
    /// Tells whether a node can be stopped now without harm: exit status 0, or 1 and the reasons
    CanStop {
        /// The node's number [default: the node that is asked]
        node: Option<u32>,
    },
    /// Waits until the cluster is healthy, and the named node has caught up
    Wait {
        /// The node's number
        node: Option<u32>,
        /// Gives up after so many seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Upgrades or restarts all nodes, one after the other: drains a node, runs a command, and waits until the node is back
    #[command(after_help = ROLL_HELP)]
    Roll(ClusterRoll),
    /// Shows what has happened in the cluster lately: homes that moved, and why
    Events(AsJson),
    /// Removes a node for ever; its number is never used again
    Remove {
        /// The node's number
        node: u32,
        /// Returns when its replicas are elsewhere, and the node can be deleted
        #[arg(long)]
        wait: bool,
        /// Gives up waiting after so many seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait")]
        timeout: u64,
    },
    /// Raises the feature level to the highest that all nodes speak, after a new version runs on all of them. From then on nodes
    /// of older versions cannot join or come back
    Upgrade,
    /// Gives up the data that damage on this machine's disk hides; only for a node that was always alone, and does not run. The
    /// damaged files are kept
    AcceptLoss {
        /// Gives up only the messages that the archives of rooms cannot read, and deletes them. This works for any node that does
        /// not run. Use it only if no other node has these messages
        #[arg(long)]
        archives: bool,
    },
}

const ROLL_HELP: &str = "\
COMMAND runs in a shell on this machine, once for each node. {node} in it is the node's number, {address} the address at which the \
other nodes reach it, and {host} the host of that address. It has to restart the node, and to install the new version before, if \
there is one. Examples:

  conclave cluster roll --run 'ssh {host} systemctl restart conclave'
  conclave cluster roll --to 0.4.0 --run 'scp conclave_0.4.0.deb {host}: && \
ssh {host} \"apt-get install -y ./conclave_0.4.0.deb && systemctl restart conclave\"'

The command stops at the first failure. Started again, it begins with the node that it left. With --to, it passes over the nodes that run that version already.";

/// The arguments of `conclave cluster drain`.
#[derive(Args, Debug)]
pub struct ClusterDrain {
    /// The node's number
    #[arg(required_unless_present = "itself", conflicts_with = "itself")]
    pub node: Option<u32>,
    /// Drains the node that is asked
    #[arg(long = "self")]
    pub itself: bool,
    /// Waits until the node can go without harm: the others have all that it has, and no other node is away
    #[arg(long)]
    pub when_safe: bool,
    /// Tells balancers first, by /readyz, and sends the clients away so many seconds later. Only for the node that is asked
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=600))]
    pub linger: u32,
    /// Returns when the node has no clients any more
    #[arg(long)]
    pub wait: bool,
}

/// The arguments of `conclave cluster roll`.
#[derive(Args, Debug)]
pub struct ClusterRoll {
    /// The command that restarts a node
    #[arg(long, value_name = "COMMAND")]
    pub run: String,
    /// The version that each node has to run afterwards
    #[arg(long, value_name = "VERSION")]
    pub to: Option<String>,
    /// How many seconds a node may take to come back and catch up
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub timeout: u64,
}

/// The arguments of `conclave cluster init`.
#[derive(Args, Debug)]
pub struct ClusterInit {
    /// How many shards the rooms are spread over, for ever [default: as the node's settings say, else 16]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub shards: Option<u16>,
    /// How many nodes must have joined before rooms are served [default: as the node's settings say, else 1]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub initial_nodes: Option<u32>,
    /// The address at which the other nodes will reach this one, such as 10.0.0.1:7400; a node that stays alone needs none
    #[arg(long, value_name = "HOST:PORT")]
    pub peer: Option<String>,
}

/// The arguments of `conclave cluster join`.
#[derive(Args, Debug)]
pub struct ClusterJoin {
    /// The token that `cluster invite` printed
    #[arg(required_unless_present = "token_file", conflicts_with = "token_file")]
    pub token: Option<String>,
    /// A file whose first line is the token; other users of this machine can read a token on a command line
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}
