//! A person of an outside source has one account, and an account has one person.

use conclave_accounts::{Account, AccountChange, AccountRefusal, Source};
use conclave_xmpp::{BareJid, Feature};

use crate::decide::Decided;
use crate::planted::{self, Bug};
use crate::{Meta, MetaChange, MetaDone};

/// The entry that a round of the directory has found for an unbound account. Since feature level 22.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Binding {
    /// The account.
    pub account: BareJid,
    /// Its generation at the search.
    pub generation: u64,
    /// The id of the entry.
    pub subject: String,
}

impl Meta {
    /// Fails if another account has the subject that `jid` is to get.
    pub fn check_subject(&self, jid: &BareJid, source: &Source) -> Result<(), AccountRefusal> {
        let holders = self.accounts().with_subject(source);
        let applies = self.has(Feature::Identities) && !holders.contains(jid) && !planted::is(Bug::SecondAccountOfSubject);
        match holders.first() {
            Some(holder) if applies => Err(AccountRefusal::SubjectTaken(holder.clone())),
            _ => Ok(()),
        }
    }

    /// Fails if a login with this name and subject needs an admin's decision first.
    pub(super) fn check_first_login(&self, jid: &BareJid, source: &Source) -> Result<(), AccountRefusal> {
        match self.accounts().get(jid) {
            // Nobody knows whose account this is. The directory has given its name away since.
            Some(found) if found.source.is_unbound_ldap() && found.has_left_source && self.has(Feature::Identities) => {
                Err(AccountRefusal::OtherSource(jid.clone()))
            }
            Some(_) => Ok(()),
            None if planted::is(Bug::DeletedAccountReturns) => Ok(()),
            None => self.predecessor(jid, source).map_or(Ok(()), |deleted| Err(AccountRefusal::Used(deleted.clone()))),
        }
    }

    /// Whether `source` gives the account to another person of the same source.
    pub(super) fn changes_hands(&self, jid: &BareJid, source: &Source) -> bool {
        let Some(former) = self.accounts().get(jid).map(|account| &account.source) else { return false };
        let is_same_kind = std::mem::discriminant(former) == std::mem::discriminant(source);
        self.has(Feature::Identities) && is_same_kind && former.subject().is_some() && former != source
    }

    /// Skips each account that has changed since the search. The others keep all their flags.
    pub(crate) fn bind_accounts(&self, bindings: &[Binding]) -> Decided {
        self.check_level(Feature::Identities)?;

        // Each binding sees those before it, because one entry may have two names.
        let mut after = self.clone();
        let mut changes = Vec::new();
        for Binding { account: jid, generation, subject } in bindings {
            let is_as_searched =
                |found: &&Account| found.generation == *generation && found.source.is_unbound_ldap() && !found.has_left_source;
            let Some(found) = after.accounts().get(jid).filter(is_as_searched) else { continue };

            let source = Source::Ldap(subject.clone());
            if after.check_subject(jid, &source).is_ok() {
                let change = MetaChange::Account(AccountChange::Put(jid.clone(), Account { source, ..found.clone() }));
                after.apply(&change);
                changes.push(change);
            }
        }
        Ok((changes, MetaDone::Done))
    }
}
