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
    /// Initialize the first node of a new cluster; run this before the node's first start
    Init(ClusterInit),
    /// Print a single-use token with which a new node can join
    Invite {
        /// The address at which other nodes will connect to the new one, such as 10.0.0.2:7400 or node2.example.org:7400
        #[arg(value_name = "HOST:PORT")]
        peer: String,
    },
    /// Join the local node to a cluster; run this before the node's first start
    Join(ClusterJoin),
    /// Show the nodes and their versions, the feature level, the shard leaders and any problems. Exits with 1 if some rooms or
    /// accounts are unavailable
    Status(AsJson),
    /// Move leadership and clients off a node before it is stopped, upgraded or removed
    Drain(ClusterDrain),
    /// End a drain: the node restarts itself, and takes clients and leadership again
    Undrain {
        /// The node number
        node: u32,
        /// Also if some shards have no quorum until the node is back
        #[arg(long)]
        force: bool,
        /// The timeout for the node to come back, in seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Check whether a node can be stopped safely now. Exits with 0 if it can, otherwise with 1 and the reasons
    CanStop {
        /// The node number [default: the local node]
        node: Option<u32>,
    },
    /// Wait until the cluster is healthy and the given node has caught up. Alarms do not count
    Wait {
        /// The node number
        node: Option<u32>,
        /// The timeout, in seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Do a rolling restart or upgrade: drain each node in turn, run a command, and wait until the node is back
    #[command(after_help = ROLL_HELP)]
    Roll(ClusterRoll),
    /// Show recent cluster events, such as failovers and their causes
    Events(AsJson),
    /// Permanently remove a node; its number is never reused
    Remove {
        /// The node number
        node: u32,
        /// Wait until its replicas have moved to other nodes and the node can be deleted
        #[arg(long)]
        wait: bool,
        /// The timeout for --wait, in seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait")]
        timeout: u64,
    },
    /// Raise the feature level to the highest that all nodes support; run this after upgrading all of them. Nodes of older
    /// versions can then no longer join or rejoin
    Upgrade,
    /// Take the time of the shards back to the present, after a wrong clock has put it ahead. Messages keep their dates
    RepairTime {
        /// Instead, make all nodes believe their system clocks, after a jump or a long downtime. Check the clocks first: a
        /// time that is ahead expires archives and bans
        #[arg(long)]
        accept_clocks: bool,
    },
    /// Discard data that disk corruption has made unreadable; only for a stopped node that has always run alone. The damaged
    /// files are kept
    AcceptLoss {
        /// Discard and delete only the unreadable messages in room archives. Works on any stopped node. Use it only if no other
        /// node has these messages
        #[arg(long)]
        archives: bool,
    },
}

const ROLL_HELP: &str = "\
COMMAND runs in a shell on this machine, once for each node. In it, {node} is replaced with the node number, {address} with the \
node's peer address, and {host} with the host of that address. COMMAND must install the new version, if there is one, and \
restart the node. Examples:

  conclave cluster roll --run 'ssh {host} systemctl restart conclave'
  conclave cluster roll --to 0.6.0 --run 'scp conclave_0.6.0-1_amd64.deb {host}: && \
ssh {host} \"apt-get install -y ./conclave_0.6.0-1_amd64.deb && systemctl restart conclave\"'

The roll stops at the first failure. If you run it again, it starts with the node that it left drained or stopped. With \
--to, it skips nodes that already run that version.";

/// The arguments of `conclave cluster drain`.
#[derive(Args, Debug)]
pub struct ClusterDrain {
    /// The node number
    #[arg(required_unless_present = "itself", conflicts_with = "itself")]
    pub node: Option<u32>,
    /// Drain the local node
    #[arg(long = "self")]
    pub itself: bool,
    /// First wait until it is safe: the other replicas have caught up, and no other node is unavailable
    #[arg(long)]
    pub when_safe: bool,
    /// Fail /readyz first, so that load balancers react, and disconnect clients this many seconds later. Local node only
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=600))]
    pub linger: u32,
    /// Wait until the node has no clients left. Exits with 1 if stopping it is not safe then; with --when-safe, waits until it
    /// is
    #[arg(long)]
    pub wait: bool,
}

/// The arguments of `conclave cluster roll`.
#[derive(Args, Debug)]
pub struct ClusterRoll {
    /// The command that restarts a node
    #[arg(long, value_name = "COMMAND")]
    pub run: String,
    /// The version that each node must run afterwards
    #[arg(long, value_name = "VERSION")]
    pub to: Option<String>,
    /// The timeout for each node to restart and catch up, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub timeout: u64,
}

/// The arguments of `conclave cluster init`.
#[derive(Args, Debug)]
pub struct ClusterInit {
    /// The number of shards; cannot be changed later [default: from the node's settings, else 16]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub shards: Option<u16>,
    /// The number of nodes that must join before rooms are served [default: from the node's settings, else 1]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub initial_nodes: Option<u32>,
    /// The address at which other nodes will connect to this one, such as 10.0.0.1:7400; not needed for a single node
    #[arg(long, value_name = "HOST:PORT")]
    pub peer: Option<String>,
}

/// The arguments of `conclave cluster join`.
#[derive(Args, Debug)]
pub struct ClusterJoin {
    /// The token that `cluster invite` printed
    #[arg(required_unless_present = "token_file", conflicts_with = "token_file")]
    pub token: Option<String>,
    /// Read the token from the first line of this file (- for standard input); on the command line, other local users can see it
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}
