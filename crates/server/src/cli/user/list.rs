//! `conclave user list`.

use std::io::{IsTerminal, Write, stdout};

use clap::Args;
use conclave_daemon::admin::Page;
use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::cluster::utc;
use conclave_daemon::admin::operations::accounts::UserList;
use conclave_daemon::admin::operations::logins::source_name;
use conclave_daemon::admin::operations::suspensions::{AccountRow, UserRows};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal::escaped;

use crate::args::ListArgs;
use crate::cli::listing;

#[derive(Args, Debug)]
pub struct UserListArgs {
    #[command(flatten)]
    pub list: ListArgs,
    /// Also show each account's source, its last login, and the date and reason of its suspension. This is the default in a terminal
    #[arg(long)]
    pub long: bool,
}

pub(super) fn run(UserListArgs { list, long }: &UserListArgs, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    // Scripts read one JID from each line.
    if !list.form.json && !long && !stdout().is_terminal() {
        return names(&mut connect(node)?, list, out);
    }

    let lines = listing::all(node, |after| UserRows(UserList { after, prefix: list.prefix.clone(), or_name: None }))?;
    let text = listing::print(&lines, &list.form, "there are no such accounts", described)?;
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

/// Prints each page of the list as soon as it arrives.
pub(super) fn names(client: &mut AdminClient, asked: &ListArgs, out: &mut impl Write) -> Result<(), CliError> {
    let mut after = None;
    loop {
        let Page { rows: accounts, more } = client.obtain(&UserList { after, prefix: asked.prefix.clone(), or_name: None })?;
        accounts.iter().try_for_each(|account| writeln!(out, "{}", escaped(account))).map_err(CliError::Output)?;
        if !more {
            return Ok(());
        }
        after = accounts.last().cloned();
    }
}

/// As in `romeo@example.org: ldap, last login 2026-01-31 08:05:09 UTC`.
fn described(line: &AccountRow) -> String {
    let time = |seconds: u64| utc(seconds.saturating_mul(1000));
    let mut facts = vec![source_name(line.source).to_owned()];
    facts.extend(line.admin.then(|| "console admin".to_owned()));
    facts.extend(line.has_left.then(|| "gone or disabled in the directory".to_owned()));
    facts.push(line.last_login.map_or("no known login".to_owned(), |login| format!("last login {}", time(login))));

    if line.suspended {
        let since = line.suspended_since.map(|since| format!(" since {}", time(since))).unwrap_or_default();
        let reason = line.suspension_reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        facts.push(format!("suspended{since}{reason}"));
    }
    format!("{}: {}", line.account, facts.join(", "))
}
