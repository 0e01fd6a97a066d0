//! `conclave user`: the accounts of a running node.

mod admins;
mod conversations;
mod invitations;
mod link_file;
mod links;
mod list;
mod names;
mod spreadsheet;
#[cfg(test)]
mod tests;

use std::env::{self, VarError};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use conclave_config::Need;
use conclave_daemon::admin::call::{CliError, connect, obtain};
use conclave_daemon::admin::operations::accounts::{
    UserAdd, UserCheck, UserExport, UserPasswd, UserPassword, UserRooms, WhichAccount,
};
use conclave_daemon::admin::operations::conversations::UserConversations;
use conclave_daemon::admin::operations::deletions::{AccountChanged, UserDel};
use conclave_daemon::admin::operations::lockouts::UserLockout;
use conclave_daemon::admin::operations::logins::{SourceKind, UserSetSource, UserSource};
use conclave_daemon::admin::operations::names::UserNames;
use conclave_daemon::admin::operations::suspensions::{UserSuspend, UserUnsuspend};
use conclave_daemon::admin::{Done, Exported, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal::escaped;

use crate::args::{AsJson, NodeArgs, WithJson};
use crate::cli::import_export::user_import::{self, UserImport};
use crate::cli::{effect, first_line, listing, trash};
use crate::complaint::complain;

const PASSWORD_VARIABLE: &str = "CONCLAVE_PASSWORD";

#[derive(Subcommand, Debug)]
pub enum UserCommand {
    /// Create an account. This erases a deleted account of that name; a terminal first offers to bring that back
    Add(NewAccount),
    /// Create the accounts of a CSV file. Existing accounts stay as they are. Exits with 1 if a row is refused
    Import(UserImport),
    /// Change the password of an account, and end its sessions
    Passwd(NewPassword),
    /// Make an account a console admin, and create it if needed. Prints a link for its new password; without `web_url`, asks for one
    Admin(admins::UserAdmin),
    /// Delete an account and close its sessions. It waits in the trash
    Del(UserDel),
    /// List all accounts, one per line
    List(list::UserListArgs),
    /// Show or set the full name of an account, which its groups' members see
    Name(WithJson<names::NameArgs>),
    /// List the accounts that have a full name
    Names(WithJson<UserNames>),
    /// Close the sessions of an account and refuse its logins. Its data and affiliations stay
    Suspend(UserSuspend),
    /// Let a suspended account log in again
    Unsuspend(WhichAccount),
    /// Check the password of an account. Exits with 0 if it matches, otherwise with 1
    Check(WithPassword),
    /// List the rooms that an account has joined or is affiliated with
    Rooms(WithJson<UserRooms>),
    /// List the unread counts and last messages of an account's bookmarked rooms, or of its direct chats
    Conversations(WithJson<UserConversations>),
    /// Write the contacts, stored data and messages of an account to standard output, as XML (XEP-0227)
    ///
    /// The document lacks the account's messages in rooms. `conclave room purge --sender JID --since 1970-01-01T00:00:00Z --json`
    /// lists those, and changes nothing.
    Export(UserExport),
    /// Show or set who verifies the logins of an account: its password, LDAP, or the issuer of tokens
    Source(WithJson<WithSource>),
    /// Print a link with which one person can create an account within 7 days, or save such links for a spreadsheet of people
    Invite(Box<WithJson<links::InviteArgs>>),
    /// Print a link with which a person chooses a new password within a day. Its use closes the sessions of the account
    Reset(WithJson<WhichAccount>),
    /// After the loss of a phone: end the account's password, sessions and pushes at once, and print a link for a new password
    Lockout(WithJson<UserLockout>),
    /// List the unused invitations, without their links
    Invitations(AsJson),
    /// Withdraw an invitation, so that its link creates no account
    Uninvite(invitations::Uninvite),
}

#[derive(Args, Clone, Debug)]
pub struct WithSource {
    /// romeo or romeo@example.org
    pub name: String,
    /// The new source. A change removes the stored password; ldap and token create the account if needed
    pub source: Option<SourceKind>,
    /// The id of the person's LDAP entry, or the claim `sub` [default: that of the entry with this name, or of the next token]
    #[arg(long, value_name = "ID", requires = "source")]
    pub subject: Option<String>,
    /// After a change of `ldap_id_attribute`: replace the subject by that of the entry with this name
    #[arg(long, requires = "source", conflicts_with = "subject")]
    pub rebind: bool,
}

#[derive(Args, Debug)]
pub struct WithPassword {
    /// romeo or romeo@example.org
    pub name: String,
    /// Read the password from the first line of this file (- for standard input)
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub struct NewAccount {
    #[command(flatten)]
    pub account: WithPassword,
    /// Create a local account even if the LDAP directory has this name, or does not answer
    #[arg(long)]
    pub local: bool,
}

#[derive(Args, Debug)]
pub struct NewPassword {
    #[command(flatten)]
    pub account: WithPassword,
    /// Leave the sessions of the old password open
    #[arg(long)]
    pub keep_sessions: bool,
}

pub fn run(NodeArgs { command, node }: &NodeArgs<UserCommand>, out: &mut impl Write) -> Result<(), CliError> {
    // Resolve the data directory now, so that later connections need not read the settings file again.
    let node = &WhichNode { dir: Some(node.directory()?), config: None };
    // Test the connection before prompting for a password, so that the command fails at once if no node runs. Do not keep the
    // connection, because it could time out while the user types.
    drop(connect(node)?);
    let text = match command {
        UserCommand::Add(NewAccount { account, local }) => match trash::offer_undo_of_account(node, &account.name)? {
            Some(undone) => undone,
            None => {
                let UserPassword { name, password } = account.read(Typed::Twice)?;
                with_notes(obtain(node, &UserAdd { name, password, local: *local })?, "added")
            }
        },
        UserCommand::Passwd(NewPassword { account, keep_sessions }) => {
            let UserPassword { name, password } = account.read(Typed::Twice)?;
            change(&UserPasswd { name, password, keep_sessions: *keep_sessions }, "has a new password", node)?
        }
        UserCommand::Admin(asked) => admins::run(asked, node)?,
        UserCommand::Del(request) => with_notes(obtain(node, request)?, "deleted"),
        UserCommand::Suspend(request) => change(request, "suspended", node)?,
        UserCommand::Unsuspend(request) => change(&UserUnsuspend(request.clone()), "can log in again", node)?,
        UserCommand::List(asked) => return list::run(asked, node, out),
        UserCommand::Import(asked) => return user_import::run(asked, node, out),
        UserCommand::Export(request) => return export(request.clone(), node, out),
        UserCommand::Check(account) => check(account.read(Typed::Once)?, node)?,
        UserCommand::Rooms(asked) => rooms(asked, node)?,
        UserCommand::Conversations(asked) => conversations::list(asked, node)?,
        UserCommand::Name(asked) => names::show_or_set(asked, node)?,
        UserCommand::Names(asked) => names::list(asked, node)?,
        UserCommand::Source(asked) => source(asked, node)?,
        UserCommand::Invite(asked) => match &asked.request.sheet.from {
            Some(from) => return asked.request.sheet.run(from, &asked.request.invitation.groups, &asked.form, node, out),
            None => links::invite(asked, node)?,
        },
        UserCommand::Lockout(asked) => links::lock_out(asked, node)?,
        UserCommand::Reset(asked) => links::reset(asked, node)?,
        UserCommand::Invitations(form) => invitations::list(form, node)?,
        UserCommand::Uninvite(asked) => invitations::withdraw(asked, node)?,
    };
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

pub(super) fn change(request: &impl SocketRequest<Output = Done>, done: &str, node: &WhichNode) -> Result<String, CliError> {
    let Done { account, effect } = obtain(node, request)?;
    Ok(effect::line(&format!("{account} {done}"), &effect))
}

fn with_notes(AccountChanged { account, notes }: AccountChanged, done: &str) -> String {
    effect::print_notes(&notes);
    format!("{} {done}\n", escaped(&account))
}

/// Checks an account's password. A wrong password is an error, so that scripts can use the exit status.
fn check(request: UserPassword, node: &WhichNode) -> Result<String, CliError> {
    let name = escaped(&request.name);
    if !obtain(node, &UserCheck(request))?.fits {
        return Err(CliError::Refused(format!("wrong password, or there is no account {name}, or it is suspended")));
    }
    Ok(format!("the password of {name} is correct\n"))
}

/// Lists an account's rooms, as in `garden@conference.example.org: owner, joined as Romeo`.
fn rooms(WithJson { request, form }: &WithJson<UserRooms>, node: &WhichNode) -> Result<String, CliError> {
    let rooms = listing::all(node, |after| UserRooms { after, ..request.clone() })?;
    listing::print(&rooms, form, "this account is in no room and has no affiliations", |line| {
        let there = if line.nicks.is_empty() { String::new() } else { format!(", joined as {}", line.nicks.join(" and ")) };
        format!("{}: {}{there}", line.room, line.affiliation)
    })
}

fn source(WithJson { request, form }: &WithJson<WithSource>, node: &WhichNode) -> Result<String, CliError> {
    let WithSource { name, source, subject, rebind } = request.clone();
    let shown = match source {
        Some(source) => obtain(node, &UserSetSource { name, source, subject, rebind })?,
        None => obtain(node, &UserSource(WhichAccount { name }))?,
    };
    if form.json {
        return listing::json(&shown);
    }
    let subject = match (shown.subject, shown.has_left) {
        (Some(subject), false) => format!(", subject {subject}"),
        (Some(subject), true) => format!(", subject {subject}; gone or disabled in the directory"),
        (None, false) => "; the next login sets the subject".to_owned(),
        (None, true) => "; the directory lacked the name, so nobody can log in until you set the source again".to_owned(),
    };
    let source = match shown.source {
        SourceKind::Password => "password; `conclave user passwd` sets it".to_owned(),
        SourceKind::Ldap => format!("ldap{subject}"),
        SourceKind::Token => format!("token{subject}{}", shown.issuer.map(|issuer| format!(" of {issuer}")).unwrap_or_default()),
    };
    Ok(effect::line(&format!("{}: {source}", shown.account), &shown.effect))
}

/// Writes each page as soon as it arrives. After a failure the document lacks its end, so no parser takes it for complete.
fn export(mut request: UserExport, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    loop {
        let Exported { xml, next } = obtain(node, &request)?;
        out.write_all(xml.as_bytes()).map_err(CliError::Output)?;
        if next.is_none() {
            break;
        }
        request.page = next;
    }
    out.flush().map_err(CliError::Output)?;

    complain(&format!(
        "the export lacks the messages in rooms; `conclave room purge --sender {} --since 1970-01-01T00:00:00Z --json` lists them, \
         and changes nothing",
        escaped(&request.name)
    ));
    Ok(())
}

/// How many times the user must type a password. A new password is typed twice to catch typos, since it is not echoed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Typed {
    Once,
    Twice,
}

impl WithPassword {
    fn read(&self, typed: Typed) -> Result<UserPassword, CliError> {
        Ok(UserPassword {
            name: self.name.clone(),
            password: password(self.password_file.as_deref(), typed).map_err(CliError::Refused)?,
        })
    }
}

/// Reads the password from the file, from the environment, or from the terminal.
pub(super) fn password(file: Option<&Path>, typed: Typed) -> Result<String, String> {
    // A terminal would show the password.
    if file == Some(Path::new("-")) && std::io::stdin().is_terminal() {
        return rpassword::prompt_password("Password: ").map_err(|cause| format!("cannot prompt for the password: {cause}"));
    }
    if let Some(path) = file {
        return first_line::read(path)
            .map_err(|cause| format!("cannot read the password from {}: {}", path.display(), Need::Read.explain(path, &cause)));
    }
    match env::var(PASSWORD_VARIABLE) {
        Ok(password) => return Ok(password),
        Err(VarError::NotUnicode(_)) => return Err(format!("{PASSWORD_VARIABLE} is not UTF-8; set it in a UTF-8 locale")),
        Err(VarError::NotPresent) => {}
    }
    let no_terminal = |cause| {
        format!(
            "cannot prompt for the password without a terminal ({cause}); use --password-file FILE (- for standard input) \
             or set {PASSWORD_VARIABLE}"
        )
    };
    let ask = |prompt| rpassword::prompt_password(prompt).map_err(no_terminal);
    let password = ask("Password: ")?;
    if typed == Typed::Twice && ask("Repeat the password: ")? != password {
        return Err("the passwords do not match; nothing was changed".to_owned());
    }
    Ok(password)
}
