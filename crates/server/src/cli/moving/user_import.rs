//! `conclave user import`: creates the accounts of a CSV file.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use conclave_accounts::features::import::login::check_password;
use conclave_config::{Need, decode_text};
use conclave_xmpp::BareJid;

use super::report::{Fate, Kind, Report};
use super::{Failure, account_table, ask, progress};
use crate::admin::call::{CliError, obtain};
use crate::admin::operations::accounts::UserPassword;
use crate::admin::{AdminRequest, AdminResponse};
use crate::args::WhichNode;

/// The file is read whole. This is enough for a million accounts.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

#[derive(Args, Debug)]
pub struct UserImport {
    /// A CSV file with the columns name and password (- for standard input)
    file: PathBuf,
}

pub fn run(UserImport { file }: &UserImport, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let rows = read(file).and_then(|text| account_table::rows(&text));
    let rows = rows.and_then(|rows| if rows.is_empty() { Err("no row follows the header".to_owned()) } else { Ok(rows) });
    let rows = rows.map_err(|why| CliError::Refused(format!("cannot import {}: {why}", file.display())))?;
    let AdminResponse::Status(status) = obtain(node, &AdminRequest::Status)? else { return Err(CliError::strange()) };
    // The report sorts the lines as text.
    let (report, width) = (Report::default(), rows.last().map_or(0, |(line, _)| line.to_string().len()));
    let ended = progress::bar("adding accounts", rows.len() as u64).wrap_iter(rows.into_iter()).try_for_each(|(line, row)| {
        let added = row.map_err(Failure::from).and_then(|(name, password)| add(node, &status.domain, &name, &password));
        report
            .settle(Kind::Accounts, format!("line {line:width$}"), added.map(|fate| report.count(Kind::Accounts, fate, 1)))
            .map(drop)
    });
    report.print(ended, out)
}

fn read(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let mut fill = |from: &mut dyn Read| from.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    let count =
        if path == Path::new("-") { fill(&mut io::stdin()) } else { File::open(path).and_then(|mut file| fill(&mut file)) };
    if count.map_err(|cause| Need::Read.explain(path, &cause))? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {FILE_BYTES_MAX} bytes; split it"));
    }
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return Err("it is a workbook or an archive; save the sheet as \"CSV UTF-8\"".to_owned());
    }
    // Excel's plain CSV is in a code page of Windows. That matters only to the rows whose name or password is not in ASCII.
    let lossy = |cause| decode_text(String::from_utf8_lossy(&bytes).as_bytes()).or(Err(cause));
    decode_text(&bytes).or_else(lossy).map_err(|cause| format!("it {cause}"))
}

/// Never changes an existing account.
fn add(node: &WhichNode, domain: &str, name: &str, password: &str) -> Result<Fate, Failure> {
    let name = if name.contains('@') { name.to_owned() } else { format!("{name}@{domain}") };
    // The error does not repeat the name, because a row with swapped cells has the password there.
    let jid = BareJid::parse(&name).ok().map(|jid| jid.spelt_like([domain]).to_bare()).filter(|jid| jid.domain() == domain);
    check_password(&jid.ok_or_else(|| format!("the name is no valid address at {domain}"))?, password)?;
    let account = || UserPassword { name: name.clone(), password: password.to_owned() };
    match ask(node, &AdminRequest::UserAdd(account())) {
        Err(Failure::Refused(_))
            if ask(node, &AdminRequest::UserCheck(account()))? == (AdminResponse::Checked { fits: true }) =>
        {
            Ok(Fate::Unchanged)
        }
        added => added.map(|_| Fate::New),
    }
}
