//! Imports the files of accounts. Each is read three times: to see that it is complete, to check its accounts, and to send them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::{
    AccountImport, ImportAccount, ImportSettings, LoginSource, Merge, shortened,
};
use conclave_daemon::args::WhichNode;
use conclave_node::locks::Locked;
use conclave_xmpp::{BareJid, JidError, Mechanism};

use super::account_file::{AccountFile, Entry, User, entries};
use super::account_survey::Survey;
use super::message_import::{Receiver, Receivers};
use super::report::{Fate, Kind, Remark, Report};
use super::{Failure, ask, in_parallel, progress};

/// What the operator has chosen for the accounts.
#[derive(Clone, Copy)]
pub(super) struct Choices<'a> {
    /// The names of `--replace-accounts`; none for all.
    pub replaced: Option<&'a [String]>,
    /// The names of `--merge`.
    pub merged: Option<&'a [String]>,
    pub source: Option<LoginSource>,
}

/// The accounts that have passed the check.
pub(super) struct CheckedAccounts<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    terms: &'a ImportSettings,
    replaced: BTreeSet<BareJid>,
    /// The accounts that `--merge` names; `None` without that flag.
    merged: Option<BTreeSet<BareJid>>,
    source: Option<LoginSource>,
    /// Whether the operator has named the `replaced` accounts one by one.
    are_named: bool,
    files: &'a [AccountFile],
    /// The accounts that equal their files, or will.
    accepted: Mutex<BTreeSet<BareJid>>,
    /// The accounts whose messages may follow.
    receivers: Mutex<Receivers>,
    /// The new and the changed accounts.
    fates: Mutex<BTreeMap<String, Fate>>,
    /// The offered mechanisms, each with the number of accounts that lack its keys.
    mechanisms: Mutex<BTreeMap<String, u64>>,
}

pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &'a ImportSettings,
    survey: &'a Survey,
    Choices { replaced, merged, source }: Choices,
    report: &'a Report,
) -> Result<CheckedAccounts<'a>, CliError> {
    let domain = terms.domain.as_str();
    let mut copies = BTreeMap::<Option<BareJid>, u64>::new();
    survey.names.iter().for_each(|name| *copies.entry(account(name, domain).ok()).or_default() += 1);

    let named = |flag: &str, name: &String| {
        let jid = account(&if name.contains('@') { name.clone() } else { format!("{name}@{domain}") }, domain).ok();
        jid.filter(|jid| copies.contains_key(&Some(jid.clone())))
            .ok_or_else(|| CliError::Refused(format!("{flag} names {name:?}, but no complete file holds that account")))
    };
    let are_named = replaced.is_some_and(|names| !names.is_empty());
    let replaced = match replaced {
        Some([]) => copies.keys().flatten().cloned().collect(),
        names => names.into_iter().flatten().map(|name| named("--replace-accounts", name)).collect::<Result<_, _>>()?,
    };
    let merged = merged.map(|names| names.iter().map(|name| named("--merge", name)).collect()).transpose()?;

    let checked = CheckedAccounts {
        node,
        report,
        terms,
        replaced,
        merged,
        source,
        are_named,
        files: &survey.files,
        accepted: Mutex::default(),
        receivers: Mutex::default(),
        fates: Mutex::default(),
        mechanisms: Mutex::default(),
    };
    let bar = progress::bar("checking accounts", copies.values().sum());
    checked.for_each(|user| {
        bar.inc(1);
        let jid = account(&user.name, domain).map_err(|why| why.to_string())?;
        if jid.domain() != domain {
            return Err(format!("the accounts of this cluster are at {domain}, and domains cannot be renamed").into());
        }
        if copies.get(&Some(jid.clone())) != Some(&1) {
            return Err("the files hold the account more than once; keep only the newest export".to_owned().into());
        }
        checked.check(jid, user)
    })?;
    Ok(checked)
}

/// A file may have the other spelling of the cluster's `domain`.
pub(super) fn account(name: &str, domain: &str) -> Result<BareJid, JidError> {
    Ok(BareJid::parse(name)?.spelt_like([domain]).to_bare())
}

impl CheckedAccounts<'_> {
    /// Counts what [`CheckedAccounts::import`] would do.
    pub fn count(&self) {
        self.fates.locked().values().for_each(|fate| self.report.count(Kind::Accounts, *fate, 1));
    }

    /// A client chooses its mechanism before the server knows its name, so every account needs the keys for all of them.
    pub fn check_mechanisms(&self) -> Result<(), CliError> {
        let offered = self.mechanisms.locked();
        let Some((unusable, accounts)) = offered.iter().find(|(_, accounts)| **accounts > 0) else { return Ok(()) };
        let mut usable: Vec<_> = Mechanism::selectable().filter(|one| offered.get(one.as_str()) == Some(&0)).collect();
        if !usable.iter().any(|one| *one == Mechanism::Plain || (one.is_scram() && !one.is_plus())) {
            usable.push(Mechanism::Plain);
        }
        Err(CliError::Refused(format!(
            "nothing was imported, because clients would choose {unusable}, and its keys are missing in {accounts} of the accounts. \
             First run: conclave settings set sasl_mechanisms \"{}\"",
            usable.into_iter().map(Mechanism::as_str).collect::<Vec<_>>().join(" ")
        )))
    }

    pub fn receivers(&self) -> Receivers {
        self.receivers.locked().clone()
    }

    pub fn accepted(&self) -> BTreeSet<BareJid> {
        self.accepted.locked().clone()
    }

    pub fn import(&self) -> Result<(), CliError> {
        let bar = progress::bar("importing accounts", self.fates.locked().len() as u64);
        self.for_each(|user| {
            let Some(fate) = self.fates.locked().remove(&user.name) else { return Ok(()) };
            bar.inc(1);

            // An account that is refused now may be another person's, and must get no message and no group.
            let jid = account(&user.name, &self.terms.domain).map_err(|why| why.to_string())?;
            self.accepted.locked().remove(&jid);
            let receiver = self.receivers.locked().remove(&user.name);
            let generation = self.send(user, false)?.generation;
            self.receivers.locked().extend(receiver.map(|receiver| (user.name.clone(), Receiver { generation, ..receiver })));
            self.accepted.locked().insert(jid);
            self.report.count(Kind::Accounts, fate, 1);
            Ok(())
        })
    }

    fn check(&self, jid: BareJid, user: &User) -> Result<(), Failure> {
        let AccountImport { is_new, differs, mechanisms, losses, omissions, warnings, generation, is_from_trash, is_kept } =
            self.send(user, true)?;
        self.accepted.locked().extend((!is_kept).then(|| jid.clone()));
        if !is_from_trash {
            self.note_messages(jid, user, generation);
        }

        losses.iter().for_each(|loss| self.report.note(Remark::Loss, &user.name, loss));
        for (remark, of_node, of_file) in
            [(Remark::Omission, omissions, &user.omissions), (Remark::Warning, warnings, &user.warnings)]
        {
            let of_file = shortened(of_file);
            of_node.iter().chain(&of_file).for_each(|text| self.report.note(remark, &user.name, text));
        }
        for (name, has_keys) in mechanisms {
            *self.mechanisms.locked().entry(name).or_default() += u64::from(!has_keys);
        }
        if differs {
            self.fates.locked().insert(user.name.clone(), if is_new { Fate::New } else { Fate::Changed });
        } else {
            self.report.count(Kind::Accounts, Fate::Unchanged, 1);
        }
        Ok(())
    }

    fn note_messages(&self, jid: BareJid, user: &User, generation: Option<u64>) {
        // Other servers omit an empty list. Conclave omits it also if nobody asked for messages.
        let ends_offline = generation.is_some() && (user.offline.is_some() || !user.has_source);
        self.receivers.locked().insert(user.name.clone(), Receiver { jid, generation, ends_offline });
    }

    fn send(&self, user: &User, dry_run: bool) -> Result<AccountImport, Failure> {
        let xml = user.xml(self.source)?;
        let jid = account(&user.name, &self.terms.domain).map_err(|why| why.to_string())?;
        let replaces = self.replaced.contains(&jid);
        let merge = self.merged.as_ref().map(|named| if named.contains(&jid) { Merge::Named } else { Merge::Unnamed });

        let is_named = replaces && self.are_named;
        let request = ImportAccount { name: user.name.clone(), user: xml, replaces, is_named, merge, dry_run };
        ask(self.node, &request)
    }

    /// Runs `work` for each account of the complete files, and reports its refusal.
    fn for_each(&self, work: impl Fn(&User) -> Result<(), Failure> + Sync) -> Result<(), CliError> {
        let all = self.files.iter().flat_map(|file| entries(file).map(move |entry| (file.path.display(), entry)));
        in_parallel(all, |(path, entry)| match entry {
            Ok(Entry::User(user)) => self.report.settle(Kind::Accounts, format!("{} ({path})", user.name), work(&user)).map(drop),
            Ok(_) => Ok(()),
            Err(why) => Err(CliError::NotNow(format!("{path} has changed during the import: {why}"))),
        })
    }
}
