//! `conclave import`. It checks all files before it writes anything; a dry run ends there.

use std::io::Write;
use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::fetch::{self, FetchArgs};
use super::folder::{ACCOUNTS, ROOMS, files_in, unlisted};
use super::report::Report;
use super::room_merge::RoomMerger;
use super::{account_import, room_import, terms};
use crate::admin::call::CliError;
use crate::args::WhichNode;

const HELP: &str = "FOLDER/accounts has files of XEP-0227, from prosody-migrator or `ejabberdctl export_piefxis`. FOLDER/rooms \
has the files of `conclave import fetch`. Run the command again to continue after an interruption, or to bring over what has \
changed. Exits with 1 if anything is refused.";

#[derive(Args, Debug)]
#[command(after_help = HELP, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct ImportArgs {
    #[command(subcommand)]
    command: Option<ImportCommand>,
    /// The folder with the files
    #[arg(required = true)]
    folder: Option<PathBuf>,
    /// Print the report, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Also overwrite the passwords and data of accounts that were created or used here, and close their sessions.
    /// With =NAME,NAME only of these
    #[arg(long, value_name = "NAMES", num_args = 0..=1, require_equals = true, value_delimiter = ',')]
    replace_accounts: Option<Vec<String>>,
    /// Also give rooms that are in use here the older messages of their files. Each is closed, destroyed, and imported
    /// with all messages. It keeps its options and affiliations, so its present readers can read the older messages
    #[arg(long)]
    merge: bool,
    #[command(flatten)]
    node: WhichNode,
}

#[derive(Subcommand, Debug)]
enum ImportCommand {
    /// Read the rooms and archives of another server over XMPP, into a folder that `import` reads
    Fetch(FetchArgs),
}

pub fn run(asked: &ImportArgs, out: &mut impl Write) -> Result<(), CliError> {
    if let Some(ImportCommand::Fetch(asked)) = &asked.command {
        return fetch::run(asked, out);
    }
    let report = Report::default();
    let ended = import(asked, &asked.folder.clone().unwrap_or_default(), &report);
    if asked.dry_run {
        writeln!(out, "dry run: nothing was changed").map_err(CliError::Output)?;
    }
    report.print(ended, out)
}

fn import(asked: &ImportArgs, folder: &std::path::Path, report: &Report) -> Result<(), CliError> {
    std::fs::read_dir(folder).map_err(|cause| unlisted(folder, &cause))?;
    let (account_files, mut room_files) = (files_in(&folder.join(ACCOUNTS))?, files_in(&folder.join(ROOMS))?);
    if account_files.is_empty() && room_files.is_empty() {
        return Err(CliError::Refused(format!(
            "{} has no files in {ACCOUNTS}/ or {ROOMS}/; name the folder that holds these two",
            folder.display()
        )));
    }
    let terms = terms(&asked.node)?;
    let accounts =
        account_import::check(&asked.node, &terms.domain, (&account_files, asked.replace_accounts.as_deref()), report)?;
    if asked.merge {
        room_files = RoomMerger::new(&asked.node, &terms, folder, report)?.merge_used_rooms(room_files, asked.dry_run)?;
    }

    let rooms = room_import::check(&asked.node, &terms, &room_files, report)?;
    if asked.dry_run {
        accounts.count();
        rooms.count();
        return accounts.check_mechanisms();
    }
    accounts.check_mechanisms()?;
    accounts
        .import()
        .and_then(|()| rooms.import())
        .map_err(|cause| CliError::Refused(format!("{cause}\nThe import has stopped. Run it again to continue")))
}
