//! The accounts of an earlier import that the files lack. One that the old server has deleted since would go on taking its old
//! password here.

use std::collections::BTreeSet;
use std::sync::Mutex;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::accounts::UserList;
use conclave_daemon::admin::operations::import_export::{FindUnusedImports, ImportSettings};
use conclave_daemon::admin::operations::suspensions::{UserRows, UserSuspend};
use conclave_daemon::args::WhichNode;
use conclave_node::locks::Locked;
use conclave_xmpp::BareJid;

use super::account_import::account;
use super::account_survey::Survey;
use super::report::{Fate, Kind, Remark, Report};
use super::{ask, in_parallel};
use crate::cli::listing;

/// The node asks a home about each name, and that many of the longest names fit into one request.
const NAMES_PER_REQUEST: usize = 20;

const MISSING: &str = "an earlier import has created the account, but these files lack it. If the old server has deleted it, run \
`conclave user del`, or add --suspend-missing";

const SUSPENDED: &str =
    "--suspend-missing suspends the account, because an earlier import has created it and these files lack it";

/// The accounts that the import will suspend.
pub(super) struct MissingAccounts<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    names: Vec<String>,
}

/// Names the missing accounts. A folder with only some accounts is normal, so nothing happens to them unless `suspends` is set.
pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &ImportSettings,
    survey: &Survey,
    suspends: bool,
    report: &'a Report,
) -> Result<MissingAccounts<'a>, CliError> {
    let listed: BTreeSet<BareJid> = survey.names.iter().filter_map(|name| account(name, &terms.domain).ok()).collect();
    if suspends {
        check_evidence(survey, listed.iter().any(|jid| jid.domain() == terms.domain))?;
    }

    // Conclave's own files are often those of a few accounts from a backup.
    let names = if suspends || survey.traits.lacks_source { find(node, &listed)? } else { Vec::new() };
    for name in &names {
        report.note(Remark::Warning, name, if suspends { SUSPENDED } else { MISSING });
    }
    Ok(MissingAccounts { node, report, names: if suspends { names } else { Vec::new() } })
}

/// A damaged or a wrong folder must not lock a whole site out.
fn check_evidence(survey: &Survey, has_accounts: bool) -> Result<(), CliError> {
    let fault = if survey.is_incomplete {
        "a file was refused"
    } else if !has_accounts {
        "the folder has no account of this cluster's domain"
    } else {
        return Ok(());
    };
    Err(CliError::Refused(format!("nothing was imported, because --suspend-missing needs all accounts, but {fault}")))
}

fn find(node: &WhichNode, listed: &BTreeSet<BareJid>) -> Result<Vec<String>, CliError> {
    let lines = listing::all(node, |after| UserRows(UserList { after, prefix: None, or_name: None }))?;
    let others = lines.into_iter().filter(|line| !line.suspended && !listed.contains(&BareJid::from_stored(&line.account)));
    let others: Vec<String> = others.map(|line| line.account).collect();

    let unused = Mutex::new(Vec::new());
    in_parallel(others.chunks(NAMES_PER_REQUEST), |names| {
        let found = obtain(node, &FindUnusedImports { names: names.to_vec() })?;
        unused.locked().extend(found.names);
        Ok(())
    })?;
    Ok(std::mem::take(&mut *unused.locked()))
}

impl MissingAccounts<'_> {
    /// Counts what [`MissingAccounts::suspend`] would do.
    pub fn count(&self) {
        self.report.count(Kind::Accounts, Fate::Suspended, self.names.len() as u64);
    }

    pub fn suspend(&self) -> Result<(), CliError> {
        in_parallel(self.names.iter(), |name| {
            // A reason would need a higher feature level than the import does.
            let suspended = ask(self.node, &UserSuspend { name: name.clone(), reason: None });
            if self.report.settle(Kind::Accounts, name, suspended)?.is_some() {
                self.report.count(Kind::Accounts, Fate::Suspended, 1);
            }
            Ok(())
        })
    }
}
