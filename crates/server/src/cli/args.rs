//! The list of commands, and the arguments that they share. Subcommands are defined in the module of their command.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use conclave_config::{DIRECTORY_DEFAULT, SettingFlags, Settings, SettingsError, check_directives, variable_of};

use super::backup::Backup;
use super::cluster::ClusterArgs;
use super::room::RoomArgs;
use super::session::SessionArgs;
use super::settings::SettingsArgs;
use super::token::TokenArgs;
use super::user::User;
use crate::admin::operations::upkeep::SetLogLevel;

/// A clustered group-chat (MUC) server for XMPP.
#[derive(Parser, Debug)]
#[command(name = "conclave", version, max_term_width = 120)]
pub struct ConclaveArgs {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of the program.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Run one node.
    #[command(after_help = SERVE_HELP)]
    Serve(Serve),
    /// Run a local cluster for development and testing, with its own CA and accounts, and without rate limits.
    #[command(after_help = DEV_HELP)]
    Dev {
        #[command(flatten)]
        dev: DevArgs,
        /// The log level of the nodes, such as info or debug, as in `conclave serve`; also set by CONCLAVE_LOG [default: errors
        /// and relevant warnings]
        #[arg(long, value_name = "LEVEL", value_parser = log_directives)]
        log: Option<String>,
    },
    /// Demonstrate a failover: three clients chat on three nodes while their room's home is killed. Takes half a minute.
    Demo,
    /// Create a cluster secret and a self-signed certificate for a trial. Never replaces a file.
    Prepare(super::prepare::PrepareArgs),
    /// Create a cluster, show its status, and add, drain, upgrade or remove nodes.
    #[command(after_help = CLUSTER_HELP)]
    Cluster(ClusterArgs),
    /// List and change the cluster-wide settings of a running cluster.
    #[command(after_help = SETTINGS_HELP)]
    Settings(SettingsArgs),
    /// List, create, configure, moderate and destroy rooms, and send messages and invitations.
    #[command(after_help = NODE_HELP)]
    Room(RoomArgs),
    /// Create, list and delete accounts, change and check passwords, and list an account's rooms.
    #[command(after_help = USER_HELP)]
    User(User),
    /// List and close client sessions.
    #[command(after_help = NODE_HELP)]
    Session(SessionArgs),
    /// Delete uploaded files.
    #[command(after_help = NODE_HELP)]
    File(super::file::FileArgs),
    /// Create, list and delete HTTP API tokens.
    #[command(after_help = NODE_HELP)]
    Token(TokenArgs),
    /// Create and verify backups, and restore a backup into a new cluster.
    Backup(Backup),
    /// Import the accounts, rooms and archives of another server, or of an export.
    Import(super::moving::import::ImportArgs),
    /// Write all accounts, rooms and archives to a folder that `import` reads.
    Export(super::moving::export::ExportArgs),
    /// Show what uses the disk of this node. The node need not run.
    Disk(crate::cli::disk::DiskArgs),
    /// Reload the certificate of a running node, as SIGHUP does. Exits with 1 if the node refuses the new one.
    Reload {
        #[command(flatten)]
        node: WhichNode,
    },
    /// Change the log level of a running node.
    Log {
        #[command(flatten)]
        request: SetLogLevel,
        #[command(flatten)]
        node: WhichNode,
    },
    /// Check that the local node is alive, for process supervisors. Exits with 0 if it is, otherwise with 1.
    Health {
        #[command(flatten)]
        node: WhichNode,
    },
    /// Write man pages and shell completions to a directory, for packaging.
    #[command(hide = true)]
    Generate {
        /// The output directory; created if it is missing
        dir: PathBuf,
    },
}

const SERVE_HELP: &str = "Settings come from the file, then from CONCLAVE_* variables, then from flags; a later source \
overrides an earlier one. The flag --room-creation is CONCLAVE_ROOM_CREATION in the environment and room_creation in the file. \
In the file, limits go in the table [limits]. A setting marked [service] takes effect only when the cluster is created. After \
that the cluster stores one value for all nodes; change it with `conclave settings set`.";

const DEV_HELP: &str =
    "The domain is localhost, and rooms are at conference.localhost. The accounts are user, user2, user3 and admin (a service \
admin), all with the password \"password\". When the cluster is ready, DIR/nodes.json lists its addresses.

The command prints the address of a trial page, where you can chat, kill nodes and restart them without an XMPP client. The page \
listens on 127.0.0.1 at PORT + 500, or on a free port if that is taken. Its address contains a secret that changes at every \
start. No node restarts automatically.

Add an account:          conclave user --dir DIR/node1 add NAME
Show the cluster status: conclave cluster --dir DIR/node1 status
Show the home of a room: conclave room --dir DIR/node1 show ROOM
Restart a stopped node:  conclave serve --config DIR/node2/conclave.toml
Clients that verify certificates must trust the CA in DIR/ca.pem.";

const USER_HELP: &str = "The password is read from --password-file, else from CONCLAVE_PASSWORD, else from a prompt. With \
`conclave dev`, use --dir conclave-dev/node1.";

const CLUSTER_HELP: &str = "To create a cluster, run `cluster init` and then `serve` on one machine. To add a node, run \
`cluster invite HOST:PORT` on a running node, with the peer address of the new node. Then run `cluster join TOKEN` and `serve` \
on the new machine.";

const SETTINGS_HELP: &str = "The cluster stores one value of each of these settings for all nodes. The value in a node's \
settings file takes effect only when the cluster is created; a node whose file differs logs that at startup. Run this command \
on any node of the cluster. With `conclave dev`, use --dir conclave-dev/node1.";

const NODE_HELP: &str = "Run this command on any node of the cluster. With `conclave dev`, use --dir conclave-dev/node1.";

/// The arguments of `conclave serve`. `SERVE_HELP` explains the sources of the settings.
#[derive(Args, Debug)]
pub struct Serve {
    /// The settings file, in TOML
    #[arg(long, value_name = "FILE", env = "CONCLAVE_CONFIG")]
    pub config: Option<PathBuf>,
    /// Do not start: print the settings with their sources, and check the certificate, ports, directory and limits. Changes
    /// nothing, and works while the node runs. Exits with 1 if the node would not start
    #[arg(long)]
    pub check: bool,
    #[command(flatten)]
    pub settings: SettingFlags,
    /// Shut down when the other end of the pipe on standard input is closed.
    #[arg(long, hide = true)]
    pub end_with_stdin: bool,
}

/// The arguments of `conclave dev`. `conclave demo` makes its own, to start the same nodes.
#[derive(Args, Debug)]
#[group(skip)]
pub struct DevArgs {
    /// The number of nodes, from 1 to 9
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// The directory for the data of all nodes; kept across restarts
    #[arg(
        long,
        value_name = "DIR",
        default_value = "conclave-dev",
        default_value_if("behind", "prosody", "conclave-dev-prosody")
    )]
    pub dir: PathBuf,
    /// The client port of the first node, on 127.0.0.1; node N listens on PORT + N - 1. Add 100 for direct TLS, 200 for metrics
    /// and health, and 400 for WebSocket. With 0, the system chooses all ports
    #[arg(long, value_name = "PORT", default_value_t = 5222, value_parser = clap::value_parser!(u16).range(0..=65_000))]
    pub port: u16,
    /// Create an additional account; can be repeated
    #[arg(long = "user", value_name = "NAME:PASSWORD", value_parser = named_account)]
    pub users: Vec<(String, String)>,
    /// Enable the rate limits, which are off by default. The limit for rooms takes effect only if DIR is new
    #[arg(long)]
    pub limits: bool,
    /// Also start this installed XMPP server, with the nodes as its room service. It has the accounts, and listens on PORT. DIR
    /// is then conclave-dev-SERVER by default
    #[arg(long, value_name = "SERVER")]
    pub behind: Option<DevHost>,
    /// Makes the nodes log only errors.
    #[arg(skip)]
    pub quiet: bool,
}

/// The servers that `conclave dev` can start as the host of its nodes.
#[derive(clap::ValueEnum, Clone, Copy, Debug)]
pub enum DevHost {
    Prosody,
}

/// A node of this machine.
#[derive(Args, Debug, Default)]
pub struct WhichNode {
    /// The data directory of the node [default: CONCLAVE_DIR, else /var/lib/conclave]
    #[arg(long, value_name = "DIR", global = true, conflicts_with = "config")]
    pub dir: Option<PathBuf>,
    /// The settings file of the node, from which the data directory is read
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
}

impl WhichNode {
    /// The data directory of the node.
    pub fn directory(&self) -> Result<PathBuf, SettingsError> {
        match (&self.dir, &self.config) {
            (Some(dir), _) => Ok(dir.clone()),
            (None, Some(config)) => {
                let settings = Settings::load(Some(config), std::env::vars_os(), &SettingFlags::default());
                settings.map(|settings| settings.dir)
            }
            (None, None) => Ok(std::env::var_os(variable_of("dir")).unwrap_or_else(|| DIRECTORY_DEFAULT.into()).into()),
        }
    }
}

#[derive(Args, Clone, Debug)]
pub struct AsJson {
    /// Print the output as JSON
    #[arg(long)]
    pub json: bool,
}

/// A request whose result can be printed as JSON.
#[derive(Args, Clone, Debug)]
pub struct WithJson<T: Args> {
    #[command(flatten)]
    pub request: T,
    #[command(flatten)]
    pub form: AsJson,
}

pub(crate) fn log_directives(text: &str) -> Result<String, String> {
    check_directives(text).map(|()| text.to_owned())
}

fn named_account(text: &str) -> Result<(String, String), String> {
    match text.split_once(':') {
        Some((name, password)) if !name.is_empty() && !password.is_empty() => Ok((name.to_owned(), password.to_owned())),
        _ => Err("expected NAME:PASSWORD".to_owned()),
    }
}

pub(crate) fn within_a_week(text: &str) -> Result<u64, String> {
    time_in_seconds(text)
        .filter(|seconds| (1..=604_800).contains(seconds))
        .ok_or_else(|| "expected a duration of at most a week, such as 90s, 10m or 2h".to_owned())
}

/// Parses a positive duration into seconds. The room enforces the upper limit.
pub(crate) fn positive_seconds(text: &str) -> Result<u32, String> {
    let seconds = time_in_seconds(text).and_then(|seconds| u32::try_from(seconds).ok());
    seconds.filter(|seconds| *seconds > 0).ok_or_else(|| "expected a duration such as 30m, 2h or 7d".to_owned())
}

/// Parses a duration such as `90s`, `10m`, `2h` or `7d`.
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
