//! `conclave user name` and `conclave user names`.

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::accounts::WhichAccount;
use conclave_daemon::admin::operations::names::{NameRow, UserName, UserNames, UserSetName};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::WithJson;
use crate::cli::listing;

#[derive(Args, Clone, Debug)]
pub struct NameArgs {
    /// romeo or romeo@example.org
    pub name: String,
    /// The new full name, such as "Romeo Montague"
    pub full_name: Option<String>,
    /// Remove the full name
    #[arg(long, conflicts_with = "full_name")]
    pub remove: bool,
}

pub(super) fn show_or_set(WithJson { request, form }: &WithJson<NameArgs>, node: &WhichNode) -> Result<String, CliError> {
    let NameArgs { name, full_name, remove } = request.clone();
    let line = if remove || full_name.is_some() {
        obtain(node, &UserSetName { name, full_name })?
    } else {
        obtain(node, &UserName(WhichAccount { name }))?
    };

    if form.json { listing::json(&line) } else { Ok(terminal::line(&describe(&line))) }
}

pub(super) fn list(WithJson { request, form }: &WithJson<UserNames>, node: &WhichNode) -> Result<String, CliError> {
    let lines = listing::all(node, |after| UserNames { after, ..request.clone() })?;
    listing::print(&lines, form, "there are no full names", describe)
}

fn describe(NameRow { account, full_name, nick }: &NameRow) -> String {
    match (full_name, nick) {
        (None, _) => format!("{account} has no full name"),
        (Some(name), None) => format!("{account}: {name}; this gives no valid nick, so the client chooses one"),
        (Some(name), Some(nick)) if name != nick => format!("{account}: {name}; nick: {nick}"),
        (Some(name), Some(_)) => format!("{account}: {name}"),
    }
}
