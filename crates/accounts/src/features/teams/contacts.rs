//! The roster items of the people with whom an account shares a team.

use std::sync::Arc;

use conclave_xmpp::BareJid;

use super::{Progress, TeamGrants, may_add, presences};
use crate::features::roster::{self, Contact, RosterSize};
use crate::features::subscription::Subscription;
use crate::planted::{self, Bug};
use crate::{AccountData, Decision};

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
        self.is_own().then(|| Contact { team: None, ..self.clone() })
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
    let before = decision.data(account);
    let mut plan = RosterPlan { account, before: &before, size: None, changes: Vec::new(), progress };

    // Removals go first, because they make room.
    for (jid, contact) in before.contacts.entries() {
        if contact.team.is_some() && !grants.contacts.contains_key(jid) {
            plan.unmark(jid, contact);
        }
    }

    let uses_outbox = presences::has_greeting(decision, account);
    for (jid, names) in grants.contacts.iter().filter(|(jid, _)| *jid != account) {
        if before.shares_team(jid) || (may_add(decision) && (!uses_outbox || decision.check_outbox(jid).is_ok())) {
            plan.mark(jid, names);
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

    fn mark(&mut self, jid: &BareJid, names: &[Arc<str>]) {
        let present = self.before.contacts.get(jid);
        let mark = present.and_then(|contact| contact.team.as_deref());
        if mark.is_some_and(|mark| mark.names == names) || self.change(jid, Some(marked(present, names.to_vec()))) {
            return;
        }
        self.progress.outcome.unfit_contacts += 1;

        // A new name that does not fit must not keep an outdated one alive.
        let Some(mark) = mark else { return };
        let valid: Vec<Arc<str>> = mark.names.iter().filter(|name| names.contains(name)).cloned().collect();
        if valid != mark.names {
            self.change(jid, Some(marked(present, valid)));
        }
    }

    /// Returns false if the roster has no room for the change.
    fn change(&mut self, jid: &BareJid, contact: Option<Contact>) -> bool {
        let size = *self.size.get_or_insert_with(|| RosterSize::of(self.before));
        let after = size.replacing(jid, self.before.contacts.get(jid), contact.as_ref());
        if after.bytes > size.bytes && after.check().is_err() {
            return false;
        }

        let bytes = contact.as_ref().map_or(jid.as_str().len(), |contact| contact.bytes(jid));
        if self.progress.admits(self.account.as_str().len() + bytes) {
            self.size = Some(after);
            self.changes.push((jid.clone(), contact));
        }
        true
    }
}

fn marked(present: Option<&Contact>, names: Vec<Arc<str>>) -> Contact {
    let mark = TeamMark { names, is_own: present.is_some_and(Contact::is_own) };
    Contact { team: Some(Arc::new(mark)), ..present.cloned().unwrap_or_default() }
}
