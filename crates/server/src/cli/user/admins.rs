//! `conclave user admin`.

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::admins::{Grant, GrantAdmin, RevokeAdmin};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use super::{Typed, WithPassword, change};
use crate::cli::effect;

#[derive(Args, Debug)]
pub struct UserAdmin {
    #[command(flatten)]
    pub account: WithPassword,
    /// Keep the password of an existing account. Any person or program that knows it can log in to the console
    #[arg(long, conflicts_with = "password_file")]
    pub keep_password: bool,
    /// Create a local account even if the LDAP directory has this name, or does not answer
    #[arg(long, conflicts_with_all = ["keep_password", "revoke"])]
    pub local: bool,
    /// Take the console from the account, and end its console logins and its invitations
    #[arg(long, conflicts_with_all = ["password_file", "keep_password"])]
    pub revoke: bool,
}

pub(super) fn run(asked: &UserAdmin, node: &WhichNode) -> Result<String, CliError> {
    let name = &asked.account.name;
    if asked.revoke {
        return change(&RevokeAdmin { name: name.clone() }, "is no console admin", node);
    }

    let read = || asked.account.read(Typed::Twice).map(|read| Some(read.password));
    let grant = |password| {
        let request = GrantAdmin { name: name.clone(), password, keeps_password: asked.keep_password, local: asked.local };
        obtain(node, &request)
    };

    let mut response = grant(if asked.account.password_file.is_some() { read()? } else { None })?;
    if let Grant::PasswordNeeded = response {
        response = grant(read()?)?;
    }

    let Grant::AdminGranted { account, url, effect, .. } = response else {
        return Err(CliError::Refused("the node has not taken the password, and nothing was changed".to_owned()));
    };
    let done = format!("{account} is a console admin");
    Ok(match url {
        Some(url) => {
            effect::print_notes(&effect.notes);
            terminal::line(&format!("{done}; choose the password within a day at")) + &terminal::line(&url)
        }
        None => effect::line(&done, &effect),
    })
}
