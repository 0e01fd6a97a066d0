//! The roster items of the people with whom an account shares a team.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_xmpp::BareJid;
use conclave_xmpp::element::escaped_len;

use super::{Progress, TeamGrants, may_add, presences};
use crate::features::roster::{self, Contact, RosterSize};
use crate::features::subscription::Subscription;
use crate::planted::{self, Bug};
use crate::{AccountData, Decision, FullName};

/// Marks a contact with whom the user shares a team. Since feature level 19.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TeamMark {
    /// The names of the shared teams, as far as the roster has room for them.
    pub names: Vec<Arc<str>>,
    /// Whether the user has made or edited the item. If so, it outlives the mark.
    pub is_own: bool,
}

impl Contact {
    /// The subscription that is in force: mutual while a team is shared, and otherwise the user's own.
    pub fn effective_subscription(&self) -> Subscription {
        if self.team.is_some() { Subscription::BOTH } else { self.subscription }
    }

    /// The names of the shared teams.
    pub fn team_names(&self) -> &[Arc<str>] {
        self.team.as_ref().map_or(&[], |mark| mark.names.as_slice())
    }

    /// The item without its teams; `None` if it exists only for them.
    pub fn own_part(&self) -> Option<Contact> {
        self.is_own().then(|| Contact { team: None, full_name: None, ..self.clone() })
    }

    /// The roster groups that the item has only through its teams.
    pub(crate) fn team_groups(&self) -> impl Iterator<Item = &str> {
        let names = self.team_names().iter().map(|name| &**name);
        names.filter(|name| !self.groups.iter().any(|own| **own == **name))
    }

    /// Notes that the user has edited the item.
    pub(crate) fn edited(self) -> Contact {
        let team = self.team.as_ref().map(|mark| Arc::new(TeamMark { names: mark.names.clone(), is_own: true }));
        Contact { team, ..self }
    }

    fn is_own(&self) -> bool {
        self.team.as_ref().is_none_or(|mark| mark.is_own)
    }
}

impl AccountData {
    pub(crate) fn shares_team(&self, contact: &BareJid) -> bool {
        self.contacts.get(contact).is_some_and(|contact| contact.team.is_some())
    }
}

pub(super) fn apply(decision: &mut Decision, account: &BareJid, grants: &TeamGrants, progress: &mut Progress) {
    // A new home visits all members, and should not leave their rosters decoded.
    let mut before = decision.data(account);
    before.contacts = before.contacts.decoded_copy();
    let mut plan = RosterPlan { account, before: &before, size: None, changes: Vec::new(), progress };

    // Removals go first, because they make room.
    for (jid, contact) in before.contacts.entries() {
        if contact.team.is_some() && !grants.contacts.contains_key(jid) {
            plan.unmark(jid, contact);
        }
    }

    // New contacts go last, because they may need the room of the others' full names.
    let mut contacts: Vec<_> = grants.contacts.iter().filter(|(jid, _)| *jid != account).collect();
    contacts.sort_by_cached_key(|(jid, _)| !before.shares_team(jid));

    let full_names = plan.fitting_names(grants);
    let uses_outbox = presences::has_greeting(decision, account);
    for (jid, names) in contacts {
        if before.shares_team(jid) || (may_add(decision) && (!uses_outbox || decision.check_outbox(jid).is_ok())) {
            let full_name = full_names.get(jid).copied();
            let is_whole = plan.mark(jid, names, full_name) && full_name == grants.full_names.get(jid);
            plan.progress.outcome.unfit_contacts += u32::from(!is_whole);
        } else {
            plan.progress.outcome.is_waiting = true;
        }
    }

    let changes = plan.changes;
    if !changes.is_empty() {
        roster::store_all(decision, account, &changes);
        presences::follow(decision, account, &before);
    }
}

/// The changes of one roster, before they are stored.
struct RosterPlan<'a> {
    account: &'a BareJid,
    before: &'a AccountData,
    /// The size after the changes. Most plans have none, and need not measure the roster.
    size: Option<RosterSize>,
    changes: Vec<(BareJid, Option<Contact>)>,
    progress: &'a mut Progress,
}

impl RosterPlan<'_> {
    fn unmark(&mut self, jid: &BareJid, contact: &Contact) {
        let left = contact.own_part().filter(|_| !planted::is(Bug::TeamTakesOwnContact));
        self.change(jid, left);
    }

    /// The full names that fit into the roster once it has all contacts. So no name displaces a contact.
    fn fitting_names<'a>(&mut self, grants: &'a TeamGrants) -> BTreeMap<&'a BareJid, &'a FullName> {
        let mut fitting = BTreeMap::new();
        if grants.full_names.is_empty() {
            return fitting;
        }

        let mut size = self.size();
        for (jid, names) in &grants.contacts {
            let present = self.before.contacts.get(jid);
            size = size.replacing(jid, present, Some(&marked(present, names.clone(), None)));
        }

        let mut free_bytes = size.free_bytes();
        for (jid, name) in &grants.full_names {
            let Some(left) = free_bytes.checked_sub(escaped_len(name.as_str())) else { continue };
            free_bytes = left;
            fitting.insert(jid, name);
        }
        fitting
    }

    /// Returns false if the roster has no room for the contact with these names.
    fn mark(&mut self, jid: &BareJid, names: &[Arc<str>], full_name: Option<&FullName>) -> bool {
        let present = self.before.contacts.get(jid);
        let mark = present.and_then(|contact| contact.team.as_deref());
        let has_full_name = present.is_some_and(|contact| contact.full_name.as_ref() == full_name);

        let is_current = has_full_name && mark.is_some_and(|mark| mark.names == names);
        if is_current || self.change(jid, Some(marked(present, names.to_vec(), full_name))) {
            return true;
        }

        // A new name that does not fit must not keep an outdated one alive.
        let Some(mark) = mark else { return false };
        let valid: Vec<Arc<str>> = mark.names.iter().filter(|name| names.contains(name)).cloned().collect();
        let reduced = marked(present, valid, full_name.filter(|_| has_full_name));
        if Some(&reduced) != present {
            self.change(jid, Some(reduced));
        }
        false
    }

    fn size(&mut self) -> RosterSize {
        *self.size.get_or_insert_with(|| RosterSize::of(self.before))
    }

    /// Returns false if the roster has no room for the change.
    fn change(&mut self, jid: &BareJid, contact: Option<Contact>) -> bool {
        let size = self.size();
        let after = size.replacing(jid, self.before.contacts.get(jid), contact.as_ref());
        if after.bytes > size.bytes && after.check().is_err() {
            return false;
        }

        let bytes = contact.as_ref().map_or(jid.as_str().len(), |contact| logged_bytes(jid, contact));
        if self.progress.admits(self.account.as_str().len() + bytes) {
            self.size = Some(after);
            self.changes.push((jid.clone(), contact));
        }
        true
    }
}

/// The log also has a full name that the user's own label hides.
fn logged_bytes(jid: &BareJid, contact: &Contact) -> usize {
    let hidden = contact.full_name.as_ref().filter(|_| contact.name.is_some());
    contact.bytes(jid) + hidden.map_or(0, |name| name.as_str().len())
}

fn marked(present: Option<&Contact>, names: Vec<Arc<str>>, full_name: Option<&FullName>) -> Contact {
    let mark = TeamMark { names, is_own: present.is_some_and(Contact::is_own) };
    Contact { team: Some(Arc::new(mark)), full_name: full_name.cloned(), ..present.cloned().unwrap_or_default() }
}
