//! `conclave backup`.

mod check;
mod create;
mod extract;
mod output;
pub mod prune;
mod restore;
mod salvage;

use std::fs::File;
use std::io::{self, BufReader, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use conclave_config::Need;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::args::WhichNode;
use conclave_meta::Meta;
use conclave_node::storage::backup::Omissions;
use conclave_node::storage::backup::{BackupReader, read_meta};

use crate::cli::bulk::NodeDisk;
use prune::Retention;

const HELP: &str = "A backup contains the password keys of all accounts, so consider encrypting it:

  conclave backup create - | age -r KEY > FILE
  age -d -i IDENTITY FILE | conclave backup restore - --dir DIR

A backup contains accounts, settings, rooms with their affiliations and history, and the uploaded files, but no \
sessions. A restored cluster gets a new name and a new CA, so nodes of the old cluster cannot join it.";

#[derive(Args, Debug)]
#[command(after_help = HELP)]
pub struct Backup {
    #[command(subcommand)]
    pub command: BackupCommand,
}

#[derive(Subcommand, Debug)]
pub enum BackupCommand {
    /// Back up the whole cluster while it runs, from any node. The backup contains everything acknowledged before it started
    Create(CreateArgs),
    /// Verify that a backup is intact and whole, and show what it contains
    Check {
        /// The backup file; - for standard input
        file: PathBuf,
        /// Exit with 0 also if the backup is incomplete
        #[arg(long)]
        accept_loss: bool,
    },
    /// Delete old backups, as `create --keep` does. For a job that gets its backups through a pipe
    Prune {
        /// The name of any backup of the series; the file need not exist
        file: PathBuf,
        #[command(flatten)]
        retention: Retention,
        /// Count incomplete backups as whole
        #[arg(long)]
        accept_loss: bool,
    },
    /// Restore a backup into an empty directory, which becomes the first node of a new cluster
    Restore {
        /// The backup file; - for standard input
        file: PathBuf,
        /// The address at which other nodes will connect to this one, such as 10.0.0.1:7400; not needed for a single node
        #[arg(long, value_name = "HOST:PORT")]
        peer: Option<String>,
        /// Take the certificate and the ACME account, which no backup has, from this data directory of a stopped node
        #[arg(long, value_name = "DIR")]
        certificate_from: Option<PathBuf>,
        #[command(flatten)]
        node: WhichNode,
    },
    /// Write some rooms or accounts of a backup, with their archives, to a folder that `conclave import` reads. Needs no node
    Extract {
        /// The backup file; - for standard input
        file: PathBuf,
        /// The output folder; created if it is missing
        folder: PathBuf,
        /// A room, as garden or garden@conference.example.org. An account, as romeo@example.org
        #[arg(required = true, value_name = "ADDRESS")]
        addresses: Vec<String>,
        /// Take each room from the backup's trash, also if another room has its address
        #[arg(long)]
        from_trash: bool,
    },
    /// Create a backup from the data directories of stopped nodes, after a majority of the nodes is permanently lost
    Salvage {
        /// Confirm that the most recent messages may be lost
        #[arg(long, required = true)]
        accept_loss: bool,
        /// Continue although none of the directories contains these shards, such as 3,7
        #[arg(long, value_name = "SHARDS", value_delimiter = ',')]
        without_shards: Vec<u16>,
        /// Leave the uploaded files out
        #[arg(long)]
        no_files: bool,
        /// The output file; - for standard output
        file: PathBuf,
        /// The data directories of the nodes
        #[arg(required = true, value_name = "DIR")]
        dirs: Vec<PathBuf>,
    },
}

#[derive(Args, Debug)]
pub struct CreateArgs {
    /// The output file, created readable only by its owner; - for standard output. An existing file must be a backup
    pub file: PathBuf,
    #[command(flatten)]
    pub files: FileOptions,
    /// Count the backup as made also if it lacks data that no node could read, or files that did not fit. By default, it
    /// becomes FILE.incomplete, and the command exits with 1
    #[arg(long)]
    pub accept_loss: bool,
    #[command(flatten)]
    pub retention: Retention,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Args, Debug)]
pub struct FileOptions {
    /// Add the uploaded files without checking the free space. By default, a backup is incomplete if they do not fit
    #[arg(long, conflicts_with_all = ["no_files", "free_bytes"])]
    pub files: bool,
    /// Leave the uploaded files out
    #[arg(long, conflicts_with = "free_bytes")]
    pub no_files: bool,
    /// The free space on the backup's disk. Give it with a pipe, behind which the command cannot measure it
    #[arg(long, value_name = "BYTES")]
    pub free_bytes: Option<u64>,
    /// Add the uploaded files only if this many further backups without files fit besides
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub room_for: u64,
}

pub fn run(asked: &Backup, out: &mut impl Write) -> Result<(), CliError> {
    match &asked.command {
        BackupCommand::Create(asked) => create::create(asked, out),
        BackupCommand::Extract { file, folder, addresses, from_trash } => extract::run(file, folder, addresses, *from_trash, out),
        BackupCommand::Check { file, accept_loss } => check::check(file, *accept_loss, out),
        BackupCommand::Prune { retention, .. } if !retention.is_set() => Err(refused("give --keep or --keep-days".to_owned())),
        BackupCommand::Prune { file, retention, accept_loss } => {
            retention.of_unverified_files(*accept_loss).prune(file, &NodeDisk::usual())
        }
        BackupCommand::Restore { file, peer, certificate_from, node } => {
            restore::restore(file, peer.clone(), certificate_from.as_deref(), &node.directory()?, out)
        }
        BackupCommand::Salvage { accept_loss: _, without_shards, no_files, file, dirs } => {
            salvage::salvage(file, dirs, Omissions { shards: without_shards, files: *no_files }, out)
        }
    }
}

/// Whether `file` is `-`, which stands for standard input or output.
fn is_standard(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// Reads the accounts, the settings and the audit trail of a backup.
pub(super) fn meta_of(file: &Path) -> Result<Meta, CliError> {
    let read = BackupReader::open(open(file)?).and_then(|(_, reader)| read_meta(reader));
    read.map_err(|error| refused(format!("{} {error}", name_of(file))))
}

fn open(file: &Path) -> Result<Box<dyn Read>, CliError> {
    let failed = |cause| refused(format!("cannot open {}: {}", name_of(file), Need::Read.explain(file, &cause)));
    if is_standard(file) {
        return Ok(Box::new(no_terminal(io::stdin().lock()).map_err(failed)?));
    }
    let opened = File::open(file).and_then(no_terminal).map_err(failed)?;
    Ok(Box::new(BufReader::new(opened)))
}

/// Refuses a terminal, which rewrites line endings and acts on control bytes.
fn no_terminal<T: IsTerminal>(stream: T) -> io::Result<T> {
    if stream.is_terminal() {
        return Err(io::Error::other(
            "it is a terminal, which would damage the backup. Use a file or a pipe. With docker, podman, kubectl or ssh, leave \
             out -t (use -i for -it); with docker compose, add -T",
        ));
    }
    Ok(stream)
}

/// The name of an input file in messages to the operator.
fn name_of(file: &Path) -> String {
    if is_standard(file) { "standard input".to_owned() } else { file.display().to_string() }
}

fn refused(text: String) -> CliError {
    CliError::Refused(text)
}
