//! `conclave user import`: creates the accounts of a CSV file.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use conclave_accounts::features::import::login::check_password;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::accounts::{UserAdd, UserCheck, UserPassword, WhichAccount};
use conclave_daemon::admin::operations::deletions::UserAddNew;
use conclave_daemon::admin::operations::names::{UserName, UserSetName};
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_daemon::args::WhichNode;
use conclave_daemon::sheet::{self, Row};
use conclave_meta::FullName;
use conclave_xmpp::BareJid;

use super::account_table::NewAccount;
use super::report::{Fate, Kind, Remark, Report};
use super::{Failure, account_table, ask, progress};

#[derive(Args, Debug)]
pub struct UserImport {
    /// A CSV file with the columns name and password, and optionally full name (- for standard input)
    file: PathBuf,
    /// Create local accounts even if the LDAP directory has their names, or does not answer
    #[arg(long)]
    local: bool,
}

pub fn run(UserImport { file, local }: &UserImport, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let rows = sheet::read(file).and_then(|text| account_table::rows(&text));
    let rows = rows.and_then(|rows| if rows.is_empty() { Err("no row follows the header".to_owned()) } else { Ok(rows) });
    let rows = rows.map_err(|why| CliError::Refused(format!("cannot import {}: {why}", file.display())))?;
    let status = obtain(node, &GetStatus {})?;

    let report = Report::default();
    // The report sorts the lines as text.
    let width = rows.last().map_or(0, |row| row.line.to_string().len());
    let mut rows = progress::bar("adding accounts", rows.len() as u64).wrap_iter(rows.into_iter());
    let ended = rows.try_for_each(|Row { line, content }| {
        let line = format!("line {line:width$}");
        let added = content.map_err(Failure::from).and_then(|account| {
            let request = checked(&status.domain, &account, *local)?;
            let fate = add(node, request, |note| report.note(Remark::Warning, &line, note))?;
            report.count(Kind::Accounts, fate, 1);

            // The account works without it.
            if let Err(why) = add_full_name(node, account) {
                report.note(Remark::Omission, &line, why);
            }
            Ok(())
        });
        report.settle(Kind::Accounts, line, added).map(drop)
    });

    drop(rows);
    report.print(ended, out)
}

fn checked(domain: &str, NewAccount { name, password, .. }: &NewAccount, local: bool) -> Result<UserAdd, String> {
    let name = if name.contains('@') { name.to_owned() } else { format!("{name}@{domain}") };
    // The error does not repeat the name, because a row with swapped cells has the password there.
    let jid = BareJid::parse(&name).ok().map(|jid| jid.spelt_like([domain]).to_bare()).filter(|jid| jid.domain() == domain);
    check_password(&jid.ok_or_else(|| format!("the name is no valid address at {domain}"))?, password)?;
    Ok(UserAdd { name, password: password.clone(), local })
}

/// Never changes an existing account, or one in the trash.
fn add(node: &WhichNode, request: UserAdd, warn: impl Fn(String)) -> Result<Fate, Failure> {
    let check = UserCheck(UserPassword { name: request.name.clone(), password: request.password.clone() });
    let request = UserAddNew(request);

    let added = match ask(node, &request) {
        // A node that does not know the request has no accounts in its trash.
        Err(Failure::Refused(text)) if text.starts_with("invalid request") => ask(node, &request.0).map(drop),
        added => added.map(|done| done.effect.notes.into_iter().for_each(warn)),
    };
    match added {
        Err(Failure::Refused(_)) if ask(node, &check)?.fits => Ok(Fate::Unchanged),
        added => added.map(|()| Fate::New),
    }
}

/// Keeps a name that the account has. It does not ask whether the account is new, so a repeat completes an interrupted row.
fn add_full_name(node: &WhichNode, NewAccount { name, full_name, .. }: NewAccount) -> Result<(), String> {
    let Some(text) = &full_name else { return Ok(()) };
    sheet::check_intact("the full name", text)?;
    FullName::parse(text)?;

    let failed = |cause| format!("the full name: {cause}");
    if obtain(node, &UserName(WhichAccount { name: name.clone() })).map_err(failed)?.full_name.is_none() {
        obtain(node, &UserSetName { name, full_name }).map_err(failed)?;
    }
    Ok(())
}
