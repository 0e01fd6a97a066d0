//! What operators want to know about an account, and no rule reads. It has a table of its own, so that a login changes no account.

use conclave_accounts::AccountChange;
use conclave_xmpp::{BareJid, Feature};

use crate::decide::Decided;
use crate::{Meta, MetaChange, MetaDone, UnixSeconds};

/// A login is noted only if the last noted one is this old. So an account costs meta at most one change an hour.
const LOGIN_PAUSE_SECONDS: u64 = 3600;

/// The notes on one account. Since feature level 22.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountNotes {
    /// The time of its last login, or of one within the hour before that.
    pub last_login: Option<UnixSeconds>,
    /// Its present suspension.
    pub suspension: Option<Suspension>,
}

/// When and why an account was suspended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Suspension {
    /// The time of the request.
    pub since: UnixSeconds,
    /// For people.
    pub reason: Option<String>,
}

impl Meta {
    /// The notes on an account.
    pub fn notes_on(&self, account: &BareJid) -> AccountNotes {
        self.account_tables.notes.get(account).cloned().unwrap_or_default()
    }

    /// Whether meta would note a login of this account.
    pub fn wants_login_of(&self, account: &BareJid, now: UnixSeconds) -> bool {
        let last = self.account_tables.notes.get(account).and_then(|notes| notes.last_login);
        let is_due = last.is_none_or(|last| now.since(last) >= LOGIN_PAUSE_SECONDS);
        is_due && self.has(Feature::Identities) && self.accounts().get(account).is_some()
    }

    pub(crate) fn note_logins(&self, accounts: &[BareJid], now: UnixSeconds) -> Decided {
        self.check_level(Feature::Identities)?;
        let note = |account: &BareJid| {
            MetaChange::AccountNotes(account.clone(), AccountNotes { last_login: Some(now), ..self.notes_on(account) })
        };
        Ok((accounts.iter().filter(|account| self.wants_login_of(account, now)).map(note).collect(), MetaDone::Done))
    }

    /// A repeated suspension keeps its time, and its reason unless it has a new one.
    pub(crate) fn note_suspension(&self, account: &BareJid, asked: &Suspension) -> Decided {
        self.check_level(Feature::Identities)?;
        let former = self.notes_on(account);
        let suspension = match former.suspension.clone() {
            Some(first) => Suspension { since: first.since, reason: asked.reason.clone().or(first.reason) },
            None => asked.clone(),
        };

        let notes = AccountNotes { suspension: Some(suspension), ..former.clone() };
        let is_suspended = self.accounts().get(account).is_some_and(|found| found.is_suspended);
        let change = (is_suspended && notes != former).then(|| MetaChange::AccountNotes(account.clone(), notes));
        Ok((Vec::from_iter(change), MetaDone::Done))
    }

    /// Removes the notes that `changes` make untrue.
    pub(crate) fn outdated_notes(&self, changes: &[MetaChange]) -> Vec<MetaChange> {
        let outdated = |change: &MetaChange| {
            let (jid, notes) = match change {
                MetaChange::Account(AccountChange::Delete(jid)) => (jid, AccountNotes::default()),
                MetaChange::Account(AccountChange::Put(jid, account)) if !account.is_suspended => {
                    (jid, AccountNotes { suspension: None, ..self.notes_on(jid) })
                }
                _ => return None,
            };
            (notes != self.notes_on(jid)).then(|| MetaChange::AccountNotes(jid.clone(), notes))
        };
        changes.iter().filter_map(outdated).collect()
    }
}
