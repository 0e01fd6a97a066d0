//! The list of commands. Subcommands are defined in the module of their command.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use conclave_daemon::admin::operations::announcements::SendAnnouncement;
use conclave_daemon::admin::operations::upkeep::SetLogLevel;
use conclave_daemon::args::{Serve, WhichNode, log_directives};

use super::backup::Backup;
use super::ban::BanCommand;
use super::certificate::CertificateCommand;
use super::cluster::ClusterCommand;
use super::file::FileCommand;
use super::room::RoomCommand;
use super::session::SessionCommand;
use super::settings::SettingsCommand;
use super::token::TokenCommand;
use super::user::UserCommand;
use crate::args::{DevArgs, NodeArgs, WithNode};
use crate::cli::audit::AuditArgs;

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
    /// Prove the failover: play scripts on throwaway nodes while those are killed, or test the real cluster.
    #[command(after_help = super::drill::HELP)]
    Drill(super::drill::DrillArgs),
    /// Create a cluster secret and a self-signed certificate for a trial. Never replaces a file.
    Prepare(super::prepare::PrepareArgs),
    /// Set up this machine: start a site, join one, or write the files for a site with HAProxy. Never replaces an edited file.
    Setup(super::setup::SetupArgs),
    /// Create a cluster, show its status, and add, drain, upgrade or remove nodes.
    #[command(after_help = CLUSTER_HELP)]
    Cluster(NodeArgs<ClusterCommand>),
    /// List and change the cluster-wide settings of a running cluster.
    #[command(after_help = SETTINGS_HELP)]
    Settings(NodeArgs<SettingsCommand>),
    /// List, create, configure, moderate and destroy rooms, and send messages and invitations.
    #[command(after_help = NODE_HELP)]
    Room(NodeArgs<RoomCommand>),
    /// Create, list and delete accounts, change and check passwords, and list an account's rooms.
    #[command(after_help = USER_HELP)]
    User(NodeArgs<UserCommand>),
    /// Manage groups of accounts, whose members share contacts and rooms.
    #[command(after_help = NODE_HELP)]
    Group(super::group::GroupArgs),
    /// List and close client sessions.
    #[command(after_help = NODE_HELP)]
    Session(NodeArgs<SessionCommand>),
    /// Send a message from the server to the accounts that are online, or to all.
    #[command(after_help = NODE_HELP)]
    Announce(WithNode<SendAnnouncement>),
    /// Delete uploaded files.
    #[command(after_help = NODE_HELP)]
    File(NodeArgs<FileCommand>),
    /// Print the events of all rooms as they happen, or forward them as webhooks. The setting `events` chooses their types.
    #[command(after_help = NODE_HELP)]
    Events(super::events::EventsArgs),
    /// Ban users of other servers from all rooms and accounts.
    #[command(after_help = NODE_HELP)]
    Ban(NodeArgs<BanCommand>),
    /// Undo the end of a room, or the lowering of a limit.
    #[command(after_help = NODE_HELP)]
    Trash(NodeArgs<super::trash::TrashCommand>),
    /// Create, list and delete HTTP API tokens.
    #[command(after_help = NODE_HELP)]
    Token(NodeArgs<TokenCommand>),
    /// Print what admins, commands and API tokens have done, oldest first.
    #[command(after_help = NODE_HELP)]
    Audit(AuditArgs),
    /// List users' open reports of spam and abuse, oldest first. Needs the setting `reports_to`
    Reports(super::reports::ReportsArgs),
    /// Create and verify backups, and restore a backup into a new cluster.
    Backup(Backup),
    /// Import the accounts, rooms and archives of another server, or of an export.
    Import(super::import_export::import::ImportArgs),
    /// Write all accounts, rooms and archives to a folder that `import` reads.
    Export(super::import_export::export::ExportArgs),
    /// Show what uses the disk of this node. The node need not run.
    Disk(crate::cli::disk::DiskArgs),
    /// Show or renew the certificate that the cluster gets by ACME.
    #[command(after_help = NODE_HELP)]
    Certificate(NodeArgs<CertificateCommand>),
    /// Reload the certificate of a running node, as SIGHUP does. Exits with 1 if the node refuses the new one.
    Reload(WhichNode),
    /// Change the log level of a running node.
    Log(WithNode<SetLogLevel>),
    /// Check that the local node is alive, for process supervisors. Exits with 0 if it is, otherwise with 1.
    Health(WhichNode),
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

It also prints the address of the console, at PORT + 511; log in there as admin. Invitation links and uploads use PORT + 501. \
Both ports lead to a living node. With --behind, the console has no admin, so log in with an API token.

Add an account:          conclave user --dir DIR/node1 add NAME
Add an API token:        conclave token --dir DIR/node1 add NAME --may rooms,messages
Show the cluster status: conclave cluster --dir DIR/node1 status
Show the home of a room: conclave room --dir DIR/node1 show ROOM
Serve the web chat:      CONCLAVE_WEB_CHAT_DIR=FOLDER conclave dev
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
