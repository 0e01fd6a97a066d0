//! `conclave user`: the accounts of a running node.

use std::env::{self, VarError};
use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use conclave_node::settings::SettingsError;

use crate::admin::asking::AskError;
use crate::admin::client::{Client, ClientError};
use crate::admin::rooms::UserRoomLine;
use crate::admin::{Answer, Ask};
use crate::args::{AsJson, User, UserCommand, WhichNode, WithPassword};
use crate::terminal::escaped;
use crate::{first_line, listing};

/// The variable that may hold a password.
pub const PASSWORD_VARIABLE: &str = "CONCLAVE_PASSWORD";

/// Why a command failed.
#[derive(Debug)]
pub enum UserError {
    /// The settings file does not say where the node is.
    Settings(SettingsError),
    /// The node cannot be asked.
    Client(ClientError),
    /// The node cannot be asked, or refuses.
    Ask(AskError),
    /// The node refuses the request.
    Refused(String),
    /// The file of the password cannot be read.
    PasswordFile(PathBuf, io::Error),
    /// The variable with the password is not UTF-8.
    PasswordVariable,
    /// There is no terminal to ask for the password.
    NoTerminal(io::Error),
    /// The two typed passwords are not the same.
    NotTheSame,
    /// The result cannot be written to the output.
    Output(io::Error),
}

/// Carries out a command, and prints the result.
pub fn run(user: &User, out: &mut impl Write) -> Result<(), UserError> {
    let directory = user.node.directory().map_err(UserError::Settings)?;
    let connect = || Client::connect(&directory).map_err(UserError::Client);
    // Connect before asking for a password, so that the command fails at once if no node runs. Connect again after that, because
    // typing may take longer than the node waits.
    let mut client = connect()?;
    match &user.command {
        UserCommand::Add(WithPassword { name, password_file }) => {
            let ask = Ask::UserAdd { name: name.clone(), password: password(password_file.as_deref(), Typed::Twice)? };
            done(&mut connect()?, &ask, "added", out)
        }
        UserCommand::Passwd(WithPassword { name, password_file }) => {
            let ask = Ask::UserPasswd { name: name.clone(), password: password(password_file.as_deref(), Typed::Twice)? };
            done(&mut connect()?, &ask, "has a new password", out)
        }
        UserCommand::Del { name } => done(&mut client, &Ask::UserDel { name: name.clone() }, "deleted", out),
        UserCommand::List => list(&mut client, out),
        UserCommand::Check(WithPassword { name, password_file }) => {
            let ask = Ask::UserCheck { name: name.clone(), password: password(password_file.as_deref(), Typed::Once)? };
            check(&mut connect()?, &escaped(name), &ask, out)
        }
        UserCommand::Rooms { name, form } => rooms(name, form, &user.node, out).map_err(UserError::Ask),
    }
}

fn done(client: &mut Client, ask: &Ask, what: &str, out: &mut impl Write) -> Result<(), UserError> {
    match client.ask(ask).map_err(UserError::Client)? {
        Answer::Done { account } => writeln!(out, "{} {what}", escaped(&account)).map_err(UserError::Output),
        other => Err(not_done(other)),
    }
}

/// A wrong password is an error, so that scripts can use the exit status.
fn check(client: &mut Client, name: &str, ask: &Ask, out: &mut impl Write) -> Result<(), UserError> {
    match client.ask(ask).map_err(UserError::Client)? {
        Answer::Checked { fits: true } => writeln!(out, "the password of {name} is correct").map_err(UserError::Output),
        Answer::Checked { fits: false } => Err(UserError::Refused(format!("wrong password, or there is no account {name}"))),
        other => Err(not_done(other)),
    }
}

/// `garden@conference.example.org: owner, joined as Romeo`
fn rooms(name: &str, form: &AsJson, node: &WhichNode, out: &mut impl Write) -> Result<(), AskError> {
    let ask = |behind| Ask::UserRooms { name: name.to_owned(), behind };
    let take = |answer| match answer {
        Answer::RoomsOfUser { rooms, more } => Some((rooms, more)),
        _ => None,
    };
    let rooms = listing::all(node, ask, take, |line: &UserRoomLine| &line.room)?;
    let text = listing::print(&rooms, form, "this account is in no room and has no affiliations", |line| {
        let there = if line.nicks.is_empty() { String::new() } else { format!(", joined as {}", line.nicks.join(" and ")) };
        format!("{}: {}{there}", line.room, line.affiliation)
    })?;
    out.write_all(text.as_bytes()).map_err(AskError::Output)
}

fn list(client: &mut Client, out: &mut impl Write) -> Result<(), UserError> {
    let mut behind = None;
    loop {
        match client.ask(&Ask::UserList { behind }).map_err(UserError::Client)? {
            Answer::Accounts { accounts, more } => {
                accounts.iter().try_for_each(|account| writeln!(out, "{}", escaped(account))).map_err(UserError::Output)?;
                if !more {
                    return Ok(());
                }
                behind = accounts.last().cloned();
            }
            other => return Err(not_done(other)),
        }
    }
}

fn not_done(answer: Answer) -> UserError {
    match answer {
        Answer::Refused { text, .. } => UserError::Refused(text),
        _ => UserError::Refused(
            "unexpected response from the node; check that it runs the same version as this command".to_owned(),
        ),
    }
}

/// How often a password is typed. A new one is typed twice, because it is not echoed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Typed {
    Once,
    Twice,
}

/// Reads the password from the file, from the environment, or from the terminal.
fn password(file: Option<&Path>, typed: Typed) -> Result<String, UserError> {
    if let Some(path) = file {
        return first_line::read(path).map_err(|cause| UserError::PasswordFile(path.to_owned(), cause));
    }
    match env::var(PASSWORD_VARIABLE) {
        Ok(password) => return Ok(password),
        Err(VarError::NotUnicode(_)) => return Err(UserError::PasswordVariable),
        Err(VarError::NotPresent) => {}
    }
    let ask = |prompt| rpassword::prompt_password(prompt).map_err(UserError::NoTerminal);
    let password = ask("Password: ")?;
    if typed == Typed::Once || ask("Repeat the password: ")? == password { Ok(password) } else { Err(UserError::NotTheSame) }
}

impl fmt::Display for UserError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UserError::Settings(cause) => cause.fmt(f),
            UserError::Client(cause) => cause.fmt(f),
            UserError::Ask(cause) => cause.fmt(f),
            UserError::Refused(text) => f.write_str(text),
            UserError::PasswordFile(path, cause) => write!(f, "cannot read the password from {}: {cause}", path.display()),
            UserError::PasswordVariable => write!(f, "{PASSWORD_VARIABLE} is not UTF-8; set it in a UTF-8 locale"),
            UserError::NoTerminal(cause) => write!(
                f,
                "cannot prompt for the password without a terminal ({cause}); use --password-file FILE (- for standard input) \
                 or set {PASSWORD_VARIABLE}"
            ),
            UserError::NotTheSame => f.write_str("the passwords do not match; nothing was changed"),
            UserError::Output(cause) => write!(f, "the request succeeded, but its result cannot be written: {cause}"),
        }
    }
}

impl std::error::Error for UserError {}

#[cfg(test)]
mod tests;
