//! Imports the groups of Prosody's `mod_groups`. Each becomes a group whose members are contacts of each other.
//!
//! The files decide only about the accounts that the run accepts. A refused account may be another person's.

use std::collections::BTreeSet;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::import_export::{ImportSettings, shortened};
use conclave_daemon::admin::operations::teams::replies::{GroupShown, TeamRow};
use conclave_daemon::admin::operations::teams::{GroupAdd, GroupCreate, GroupList, GroupRemove, GroupShow, WhichGroup};
use conclave_daemon::args::WhichNode;
use conclave_meta::{Team, Teams};
use conclave_xmpp::BareJid;

use super::account_file::Group;
use super::account_import::account;
use super::report::{Fate, Kind, Remark, Report};
use super::{Failure, ask};
use crate::cli::listing;

/// That many of the longest names fit into one request.
const MEMBERS_PER_REQUEST: usize = 25;

const PUBLIC: &str = "contacts of the accounts outside a public group, because here only its members see each other";
const FOREIGN: &str = "contacts from a group, because its members here must be accounts of this cluster";
const UNLISTED: &str = "members of a group whose accounts this run does not import";
const IN_USE: &str = "the group exists, differs from its file, and has rooms, follows LDAP or gives no contacts; change its members \
with `conclave group add` and `conclave group remove`";

/// The groups that have passed the check.
pub(super) struct CheckedGroups<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    changes: Vec<GroupChange>,
}

/// What makes a group equal to its file.
struct GroupChange {
    name: String,
    /// `None` for a new group.
    id: Option<u64>,
    add: Vec<BareJid>,
    remove: Vec<BareJid>,
}

/// `accepted` has the accounts that equal their files, or will.
pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &ImportSettings,
    groups: &[Group],
    accepted: &BTreeSet<BareJid>,
    report: &'a Report,
) -> Result<CheckedGroups<'a>, CliError> {
    let mut checked = CheckedGroups { node, report, changes: Vec::new() };
    if groups.is_empty() {
        return Ok(checked);
    }

    let present = listing::all(node, |after| GroupList { account: None, after })?;
    let mut rehearsed = Teams::default();
    for group in groups {
        let members = members_of(group, &terms.domain, accepted, report);
        let team = Team { name: group.name.clone(), has_contacts: true, members, ..Team::default() };
        if let Err(refusal) = rehearsed.rehearse_creation(&team) {
            report.count(Kind::Groups, Fate::Skipped, 1);
            report.note(Remark::Loss, format!("{:.200}", group.name), format!("the contacts from a group, because {refusal}"));
            continue;
        }

        let namesake = present.iter().find(|line| line.name.to_lowercase() == team.name.to_lowercase());
        let shown = namesake.map(|line| obtain(node, &GroupShow { group: WhichGroup::Id(line.id) })).transpose()?;
        checked.add(GroupChange::between(shown.as_ref(), team, accepted), namesake);
    }
    Ok(checked)
}

/// Reports the members that the group cannot have.
fn members_of(group: &Group, domain: &str, accepted: &BTreeSet<BareJid>, report: &Report) -> BTreeSet<BareJid> {
    let mut members = BTreeSet::new();
    let mut unlisted = Vec::new();
    let mut foreign = Vec::new();
    for written in &group.members {
        match account(written, domain) {
            Ok(jid) if accepted.contains(&jid) => _ = members.insert(jid),
            Ok(jid) if jid.domain() == domain => unlisted.push(written.clone()),
            _ => foreign.push(written.clone()),
        }
    }

    for (remark, names, text) in [(Remark::Omission, unlisted, UNLISTED), (Remark::Loss, foreign, FOREIGN)] {
        shortened(names).iter().for_each(|name| report.note(remark, format!("{:.200}: {name}", group.name), text));
    }
    if group.is_public && members.len() < accepted.len() {
        report.note(Remark::Loss, format!("{:.200}", group.name), PUBLIC);
    }
    members
}

/// Such a group gives its members no more than Prosody's did, and nothing else manages them.
fn gives_only_contacts(group: &TeamRow) -> bool {
    group.contacts && group.rooms.is_empty() && !group.ldap && group.ldap_filter.is_none()
}

impl GroupChange {
    fn between(present: Option<&GroupShown>, file: Team, accepted: &BTreeSet<BareJid>) -> GroupChange {
        let members: BTreeSet<BareJid> =
            present.iter().flat_map(|shown| &shown.members).map(|member| BareJid::from_stored(member)).collect();

        GroupChange {
            id: present.map(|shown| shown.line.id),
            add: file.members.difference(&members).cloned().collect(),
            remove: members.difference(&file.members).filter(|member| accepted.contains(*member)).cloned().collect(),
            name: file.name,
        }
    }

    fn fate(&self) -> Fate {
        match self.id {
            None => Fate::New,
            Some(_) if self.add.is_empty() && self.remove.is_empty() => Fate::Unchanged,
            Some(_) => Fate::Changed,
        }
    }
}

impl CheckedGroups<'_> {
    fn add(&mut self, change: GroupChange, present: Option<&TeamRow>) {
        if change.fate() == Fate::Changed {
            if !present.is_some_and(gives_only_contacts) {
                return self.report.refuse(Kind::Groups, &change.name, IN_USE.to_owned());
            }

            for (accounts, text) in [(&change.add, "these join an existing group"), (&change.remove, "these leave a group")] {
                accounts.iter().for_each(|jid| self.report.note(Remark::Warning, format!("{}: {jid}", change.name), text));
            }
        }
        self.changes.push(change);
    }

    /// Counts what [`CheckedGroups::import`] would do.
    pub fn count(&self) {
        self.changes.iter().for_each(|change| self.report.count(Kind::Groups, change.fate(), 1));
    }

    /// `accepted` lacks the accounts that were refused since the check.
    pub fn import(&self, accepted: &BTreeSet<BareJid>) -> Result<(), CliError> {
        for change in &self.changes {
            if self.report.settle(Kind::Groups, &change.name, self.apply(change, accepted))?.is_some() {
                self.report.count(Kind::Groups, change.fate(), 1);
            }
        }
        Ok(())
    }

    fn apply(&self, change: &GroupChange, accepted: &BTreeSet<BareJid>) -> Result<(), Failure> {
        let group = WhichGroup::Id(change.id.map_or_else(|| self.create(&change.name), Ok)?);

        // The removals come first, because the group may be full.
        for account in &change.remove {
            ask(self.node, &GroupRemove { group: group.clone(), account: account.to_string() })?;
        }

        let added: Vec<String> = change.add.iter().filter(|jid| accepted.contains(*jid)).map(BareJid::to_string).collect();
        let mut unfit = 0;
        for accounts in added.chunks(MEMBERS_PER_REQUEST) {
            unfit = ask(self.node, &GroupAdd { group: group.clone(), accounts: accounts.to_vec() })?.unfit.contacts;
        }
        if unfit > 0 {
            let text = "full rosters lack contacts of the group until their users delete others";
            self.report.note(Remark::Warning, format!("{}: {unfit}", change.name), text);
        }
        Ok(())
    }

    fn create(&self, name: &str) -> Result<u64, Failure> {
        let request = GroupCreate {
            name: name.to_owned(),
            contacts: Some(true),
            ldap: None,
            ldap_filter: None,
            members: Vec::new(),
            rooms: Vec::new(),
        };
        Ok(ask(self.node, &request)?.line.id)
    }
}
