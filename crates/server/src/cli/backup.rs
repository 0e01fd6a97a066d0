//! `conclave backup`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::WhichNode;

const HELP: &str = "A backup contains the password keys of all accounts, so consider encrypting it:

  conclave backup create - | age -r KEY > FILE
  age -d -i IDENTITY FILE | conclave backup restore - --dir DIR

A backup contains accounts, settings, and rooms with their affiliations and history, but no sessions. A restored cluster gets a \
new name and a new CA, so nodes of the old cluster cannot join it.";

/// The arguments of `conclave backup`.
#[derive(Args, Debug)]
#[command(after_help = HELP)]
pub struct Backup {
    #[command(subcommand)]
    pub command: BackupCommand,
}

/// What can be done with backups.
#[derive(Subcommand, Debug)]
pub enum BackupCommand {
    /// Back up the whole cluster while it runs, from any node. The backup contains everything acknowledged before it started
    Create {
        /// The output file, created readable only by its owner; - for standard output
        file: PathBuf,
        #[command(flatten)]
        node: WhichNode,
    },
    /// Verify that a backup is intact, and show what it contains
    Check {
        /// The backup file; - for standard input
        file: PathBuf,
    },
    /// Restore a backup into an empty directory, which becomes the first node of a new cluster
    Restore {
        /// The backup file; - for standard input
        file: PathBuf,
        /// The address at which other nodes will connect to this one, such as 10.0.0.1:7400; not needed for a single node
        #[arg(long, value_name = "HOST:PORT")]
        peer: Option<String>,
        #[command(flatten)]
        node: WhichNode,
    },
    /// Create a backup from the data directories of stopped nodes, after a majority of the nodes is permanently lost
    Salvage {
        /// Confirm that the most recent messages may be lost
        #[arg(long, required = true)]
        accept_loss: bool,
        /// Continue although none of the directories contains these shards, such as 3,7
        #[arg(long, value_name = "SHARDS", value_delimiter = ',')]
        without_shards: Vec<u16>,
        /// The output file; - for standard output
        file: PathBuf,
        /// The data directories of the nodes
        #[arg(required = true, value_name = "DIR")]
        dirs: Vec<PathBuf>,
    },
}
