//! `conclave import`. It checks all files before it writes anything; a dry run ends there.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::LoginSource;
use conclave_daemon::args::WhichNode;

use super::account_import::Choices;
use super::account_survey::{Survey, is_from_ejabberd, survey};
use super::fetch::{self, FetchArgs};
use super::folder::{ACCOUNTS, ROOMS, files_in, unlisted};
use super::report::{Remark, Report};
use super::room_import::RoomChoices;
use super::{account_import, group_import, message_import, missing_accounts, room_import, sources, terms};

const HELP: &str = "FOLDER/accounts has files of XEP-0227, from `prosodyctl mod_conclave_export` or `ejabberdctl export_piefxis`. FOLDER/rooms \
has the files of `conclave import fetch`. Run the command again to continue after an interruption, or to bring over what has \
changed. Exits with 1 if anything is refused, or would be lost.";

/// Prosody's migrator leaves out blocklists, offline messages, and all accounts without a stored password.
const PROSODY_MODULE: &str = include_str!("../../../../../deploy/prosody/mod_conclave_export.lua");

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
    /// How the accounts log in, unless their files say so. Needed if the node has LDAP or an issuer of tokens. With ldap or
    /// token, the passwords of the files are dropped
    #[arg(long, value_name = "SOURCE")]
    source: Option<LoginSource>,
    /// Give rooms that exist and accounts that are in use the messages that they lack, and change nothing else of them. A room's
    /// present readers can then read these messages. With =NAME,NAME also those accounts that were created or have a new login here
    #[arg(long, value_name = "NAMES", num_args = 0..=1, require_equals = true, value_delimiter = ',')]
    merge: Option<Vec<String>>,
    /// Also lift bans, open rooms, and give rights to the names of deleted accounts, where the files say so
    #[arg(long)]
    widen: bool,
    /// Suspend the accounts of earlier imports that these files lack, unless they have been used here
    #[arg(long)]
    suspend_missing: bool,
    /// Import the rest, although messages, contacts, blocks, bookmarks or keys would be lost
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    node: WhichNode,
}

#[derive(Subcommand, Debug)]
enum ImportCommand {
    /// Read the rooms and archives of another server over XMPP, into a folder that `import` reads
    Fetch(FetchArgs),
    /// Print mod_conclave_export.lua, with which Prosody exports its accounts. Needs no node
    ProsodyModule,
}

pub fn run(asked: &ImportArgs, out: &mut impl Write) -> Result<(), CliError> {
    match &asked.command {
        Some(ImportCommand::Fetch(asked)) => return fetch::run(asked, out),
        Some(ImportCommand::ProsodyModule) => return out.write_all(PROSODY_MODULE.as_bytes()).map_err(CliError::Output),
        None => {}
    }

    let report = Report::default();
    let ended = import(asked, &asked.folder.clone().unwrap_or_default(), &report);
    if asked.dry_run {
        writeln!(out, "dry run: nothing was changed").map_err(CliError::Output)?;
    }
    report.print(ended, out)
}

fn import(asked: &ImportArgs, folder: &Path, report: &Report) -> Result<(), CliError> {
    std::fs::read_dir(folder).map_err(|cause| unlisted(folder, &cause))?;
    let (account_files, room_files) = (files_in(&folder.join(ACCOUNTS))?, files_in(&folder.join(ROOMS))?);
    if account_files.is_empty() && room_files.is_empty() {
        return Err(CliError::Refused(format!(
            "{} has no files in {ACCOUNTS}/ or {ROOMS}/; name the folder that holds these two",
            folder.display()
        )));
    }

    // It may have the only copy of a room's messages.
    if folder.join("merging").exists() {
        let text = "holds an interrupted merge of an earlier release; finish it with that release, or import its folder `union`";
        return Err(CliError::Refused(format!("{} {text}", folder.join("merging").display())));
    }

    let node = &asked.node;
    let terms = terms(node)?;
    let merges = asked.merge.is_some();
    if merges && !terms.has_older_parts {
        let text = "--merge needs a higher feature level; upgrade all nodes to this version, then run `conclave cluster upgrade`";
        return Err(CliError::Refused(text.to_owned()));
    }

    let survey = survey(&account_files, report)?;
    if let Some(sources) = &terms.sources {
        sources::check_choice(asked.source, sources, survey.traits.lacks_source)?;
    }
    note_missing_data(&folder.join(ACCOUNTS), &survey, account_files.is_empty(), report);

    let choices = Choices { replaced: asked.replace_accounts.as_deref(), merged: asked.merge.as_deref(), source: asked.source };
    let missing = missing_accounts::check(node, &terms, &survey, asked.suspend_missing, report)?;
    let accounts = account_import::check(node, &terms, &survey, choices, report)?;
    let groups = group_import::check(node, &terms, &survey.groups, &accounts.accepted(), report)?;
    let messages = message_import::check(node, &terms, &survey, &accounts.receivers(), merges, report)?;

    let rooms = room_import::check(node, &terms, &room_files, RoomChoices { widens: asked.widen, merges }, report)?;
    rooms.note_gains();
    rooms.check_space(&terms, messages.bytes())?;

    if asked.dry_run {
        missing.count();
        accounts.count();
        groups.count();
        messages.count();
        rooms.count();
    }
    accounts.check_mechanisms()?;
    report.check_losses(asked.accept_loss, "nothing was imported, because data would be lost")?;
    if asked.dry_run {
        return Ok(());
    }

    let imported = missing.suspend().and_then(|()| accounts.import()).and_then(|()| groups.import(&accounts.accepted()));
    let imported = imported.and_then(|()| messages.import(&accounts.receivers())).and_then(|()| rooms.import());
    imported.map_err(|cause| CliError::Refused(format!("{cause}\nThe import has stopped. Run it again to continue")))
}

/// Names what an exporter has left out without a word.
fn note_missing_data(dir: &Path, survey: &Survey, is_empty: bool, report: &Report) {
    if is_empty && dir.is_dir() {
        let text = "the folder has no account. prosody-migrator writes none that logs in by LDAP; export with the module of \
                    `conclave import prosody-module`";
        report.note(Remark::Loss, dir.display(), text);
    } else if survey.traits.lacks_source && !survey.traits.has_archive {
        let text = "no file has a personal archive, so direct messages stay behind. ejabberd exports none, and no PEP nodes or \
                    shared rosters. prosody-migrator leaves out blocklists too; see `conclave import prosody-module`";

        // Other servers export the archives that they have.
        let is_ejabberd = survey.files.iter().any(|file| is_from_ejabberd(&file.path));
        report.note(if is_ejabberd { Remark::Loss } else { Remark::Warning }, dir.display(), text);
    }
}
