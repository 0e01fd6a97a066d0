//! The command line. Each command has a file of its own.

mod backup;
mod cluster;
mod room;
mod session;
mod settings;
mod token;
mod user;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use conclave_node::logging::check_directives;
use conclave_node::settings::SettingFlags;

pub use backup::{Backup, BackupCommand};
pub use cluster::{Cluster, ClusterCommand, ClusterDrain, ClusterInit, ClusterJoin, ClusterRoll};
pub use room::{Room, RoomCommand};
pub use session::{Session, SessionCommand};
pub use settings::{ServiceSettings, SettingsCommand};
pub use token::{Token, TokenCommand};
pub use user::{User, UserCommand, WithPassword};

/// A clustered group-chat (MUC) server for XMPP.
#[derive(Parser, Debug)]
#[command(name = "conclave", version, max_term_width = 120)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of the program.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Runs one node.
    #[command(after_help = SERVE_HELP)]
    Serve(Serve),
    /// Runs a server on this machine for trials and tests, with a certificate authority and accounts of its own, and without
    /// limits of rate.
    #[command(after_help = DEV_HELP)]
    Dev {
        #[command(flatten)]
        dev: Dev,
        /// What the nodes log: info, debug and so on, as in `conclave serve`; CONCLAVE_LOG does the same [default: errors, and
        /// warnings that matter here]
        #[arg(long, value_name = "LEVEL", value_parser = log_directives)]
        log: Option<String>,
    },
    /// Shows a cluster that loses a node: three nodes, three clients that chat, and a home that is killed. Takes half a minute.
    Demo,
    /// Makes a cluster, adds nodes to it, shows its state and removes nodes.
    #[command(after_help = CLUSTER_HELP)]
    Cluster(Cluster),
    /// Lists and changes the settings that all nodes of a running cluster have in common.
    #[command(after_help = SETTINGS_HELP)]
    Settings(ServiceSettings),
    /// Lists the rooms of a running cluster, shows which node is the home of a room, and destroys rooms.
    #[command(after_help = NODE_HELP)]
    Room(Room),
    /// Adds, changes, deletes and lists the accounts of a running node.
    #[command(after_help = USER_HELP)]
    User(User),
    /// Lists and ends the sessions of clients.
    #[command(after_help = NODE_HELP)]
    Session(Session),
    /// Makes, lists and deletes the tokens with which programs use the HTTP API.
    #[command(after_help = NODE_HELP)]
    Token(Token),
    /// Makes backups of a running cluster, checks them, and makes a new cluster of one.
    Backup(Backup),
    /// Makes a running node read its certificate again, as SIGHUP does.
    Reload {
        #[command(flatten)]
        node: WhichNode,
    },
    /// Changes what a running node logs.
    Log {
        /// off, error, warn, info, debug or trace; with commas also by target, as in the setting `log`
        #[arg(value_name = "LEVEL", value_parser = log_directives)]
        level: String,
        /// After this time the node logs again as its settings say: 90s, 10m, 2h
        #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
        seconds: Option<u64>,
        #[command(flatten)]
        node: WhichNode,
    },
    /// Tells whether the node of this machine is alive, for supervisors: exit status 0 or 1.
    Health {
        #[command(flatten)]
        node: WhichNode,
    },
    /// Writes the manual pages and the completions of shells into a directory, for packages.
    #[command(hide = true)]
    Generate {
        /// The directory, which is made if it is missing
        dir: PathBuf,
    },
}

const SERVE_HELP: &str = "Settings come from the file, then from CONCLAVE_* variables, then from flags; a later source overrides \
an earlier one. The flag --room-creation is CONCLAVE_ROOM_CREATION in the environment and room_creation in the file, where \
limits stand in the table [limits]. A setting marked [service] counts when the cluster is made; from then on the cluster keeps \
one value for all its nodes, and `conclave settings set` changes it.";

const DEV_HELP: &str =
    "The domain is localhost, the rooms are at conference.localhost. There are the accounts user, user2, user3 and admin, an \
admin of the service; the password of all is \"password\". When the server is ready, DIR/nodes.json says where it listens.

More accounts:             conclave user --dir DIR/node1 add NAME
The state of the cluster:  conclave cluster --dir DIR/node1 status
The home of a room:        conclave room --dir DIR/node1 show ROOM
Start an ended node again: conclave serve --config DIR/node2/conclave.toml
Clients that check certificates trust DIR/ca.pem.";

const USER_HELP: &str = "A password comes from --password-file, or from CONCLAVE_PASSWORD, or is asked for. The data directory \
of the first node of `conclave dev` is conclave-dev/node1.";

const CLUSTER_HELP: &str = "A cluster begins with `cluster init` on one machine and `serve` there. For each further node: \
`cluster invite HOST:PORT` at a node that runs, with the address at which the others will reach the new one; `cluster join \
TOKEN` on the new machine; then `serve` there.";

const SETTINGS_HELP: &str = "The cluster keeps one value of each of these settings for all its nodes. A node's own settings file \
counts only when the cluster is made; if the two differ, the node logs that when it starts. Any node of the cluster can be \
asked. The data directory of the first node of `conclave dev` is conclave-dev/node1.";

const NODE_HELP: &str =
    "Any node of the cluster can be asked. The data directory of the first node of `conclave dev` is conclave-dev/node1.";

/// The arguments of `conclave serve`. `SERVE_HELP` explains the sources of the settings.
#[derive(Args, Debug)]
pub struct Serve {
    /// The settings file, TOML
    #[arg(long, value_name = "FILE", env = "CONCLAVE_CONFIG")]
    pub config: Option<PathBuf>,
    #[command(flatten)]
    pub settings: SettingFlags,
    /// Ends the node when standard input, which is a pipe, is closed at its other end.
    #[arg(long, hide = true)]
    pub end_with_stdin: bool,
}

/// The arguments of `conclave dev`. `conclave demo` makes its own, to start the same nodes.
#[derive(Args, Debug)]
#[group(skip)]
pub struct Dev {
    /// How many nodes: 1 to 9
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// Where all nodes keep their data, also for the next start
    #[arg(long, value_name = "DIR", default_value = "conclave-dev")]
    pub dir: PathBuf,
    /// The port for clients of the first node, on 127.0.0.1; node n has this and n - 1. The port for TLS from the first byte is
    /// 100 higher, that for metrics and health 200, that for WebSocket 400. 0 lets the system choose all ports
    #[arg(long, value_name = "PORT", default_value_t = 5222, value_parser = clap::value_parser!(u16).range(0..=65_000))]
    pub port: u16,
    /// One more account; can be given several times
    #[arg(long = "user", value_name = "NAME:PASSWORD", value_parser = named_account)]
    pub users: Vec<(String, String)>,
    /// Keeps the limits of rate, which are off otherwise. The limit for rooms holds only if DIR is new
    #[arg(long)]
    pub limits: bool,
    /// Makes the nodes log only errors.
    #[arg(skip)]
    pub quiet: bool,
}

/// A node of this machine.
#[derive(Args, Debug, Default)]
pub struct WhichNode {
    /// The data directory of the node [default: CONCLAVE_DIR, else /var/lib/conclave]
    #[arg(long, value_name = "DIR", global = true, conflicts_with = "config")]
    pub dir: Option<PathBuf>,
    /// The settings file of the node, which says where its data directory is
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
}

/// The form of the output.
#[derive(Args, Clone, Debug)]
pub struct AsJson {
    /// Prints JSON, for machines
    #[arg(long)]
    pub json: bool,
}

fn log_directives(text: &str) -> Result<String, String> {
    check_directives(text).map(|()| text.to_owned())
}

fn named_account(text: &str) -> Result<(String, String), String> {
    match text.split_once(':') {
        Some((name, password)) if !name.is_empty() && !password.is_empty() => Ok((name.to_owned(), password.to_owned())),
        _ => Err("give a name, a colon and a password".to_owned()),
    }
}

/// Reads a time such as `90s`, `10m` or `2h`.
fn seconds(text: &str) -> Result<u64, String> {
    time_in_seconds(text)
        .filter(|seconds| (1..=604_800).contains(seconds))
        .ok_or_else(|| "give a time up to a week, such as 90s, 10m or 2h".to_owned())
}

fn time_in_seconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.len() - text.chars().last().map_or(0, char::len_utf8));
    let unit = match unit {
        "s" => 1,
        "m" => 60,
        "h" => 3600,
        "d" => 86_400,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit)
}
