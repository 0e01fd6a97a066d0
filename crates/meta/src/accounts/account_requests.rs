//! Requests about accounts, and the rules for the names of new accounts.

use conclave_accounts::{AccountChange, AccountRefusal, AccountRequest, Source};
use conclave_xmpp::{BareJid, Feature, is_dot_segment};

use super::deleted_accounts::ADMINS;
use crate::decide::Decided;
use crate::{Meta, MetaChange, MetaDone, MetaRefusal};

impl Meta {
    /// Fails unless the cluster's feature level has this kind of request.
    pub fn check_level_of_account(&self, request: &AccountRequest) -> Result<(), MetaRefusal> {
        match request {
            AccountRequest::ResetPassword(..) => self.check_level(Feature::ClosedDefaults),
            _ => Ok(()),
        }
    }

    pub(crate) fn decide_account(&self, request: &AccountRequest) -> Decided {
        self.check_level_of_account(request)?;
        let mut change = self.accounts().decide(request, self.next_generation())?;
        let (AccountChange::Put(jid, _) | AccountChange::Delete(jid)) = &change else {
            return Ok((vec![MetaChange::Account(change)], MetaDone::Done));
        };
        let jid = jid.clone();
        if self.accounts().get(&jid).is_none() {
            self.check_free(&jid)?;
            // Otherwise a person who can choose a name at the source could become an admin, or be erased by a drill.
            if matches!(request, AccountRequest::Admit(..)) && (self.gives_rights_to(&jid) || jid.has_drill_name()) {
                return Err(AccountRefusal::Reserved(jid).into());
            }
        }
        if let AccountChange::Put(_, new) = &mut change {
            self.check_subject(&jid, &new.source)?;
            if let AccountRequest::Admit(..) = request {
                self.check_first_login(&jid, &new.source)?;
            }
            // The sessions of the former person end, as after a reset.
            new.resets += u64::from(self.changes_hands(&jid, &new.source));
        }

        let follows = match &change {
            AccountChange::Delete(_) => self.deletion(&jid, false),
            AccountChange::Put(_, new) if matches!(new.source, Source::Ldap(_)) && self.accounts().get(&jid).is_none() => {
                self.teams.add_new_account(&jid, &self.teams.for_ldap())
            }
            _ => Vec::new(),
        };
        let ended_links = self.end_links_of_dismissed(&jid, &change);

        let mut changes = vec![MetaChange::Account(change)];
        changes.extend(follows);
        changes.extend(ended_links);
        // A deletion does this too, because older versions kept the invitation when they created the account another way.
        changes.extend(self.end_invitations_for(&jid));
        Ok((changes, MetaDone::Account(jid)))
    }

    /// Fails unless a new account can have this name.
    pub fn check_free(&self, jid: &BareJid) -> Result<(), AccountRefusal> {
        if self.accounts().get(jid).is_some() {
            Err(AccountRefusal::Exists(jid.clone()))
        } else if self.accounts().trashed(jid).is_some() {
            Err(AccountRefusal::InTrash(jid.clone()))
        } else if self.is_being_deleted(jid) {
            Err(AccountRefusal::BeingDeleted(jid.clone()))
        } else if jid.has_guest_name() || jid.local().is_some_and(is_dot_segment) {
            Err(AccountRefusal::Reserved(jid.clone()))
        } else {
            Ok(())
        }
    }

    /// Whether a setting gives rights to whoever has this name.
    pub fn gives_rights_to(&self, jid: &BareJid) -> bool {
        self.is_admin(jid) || self.gets_reports(jid)
    }

    /// Whether the setting `admins` lists this JID.
    pub fn is_admin(&self, jid: &BareJid) -> bool {
        let names_it = |admin: &str| BareJid::from_stored(admin).is_same(jid);
        self.service.get(ADMINS).is_some_and(|admins| admins.split_whitespace().any(names_it))
    }
}

impl From<AccountRefusal> for MetaRefusal {
    fn from(refusal: AccountRefusal) -> MetaRefusal {
        MetaRefusal::Account(refusal)
    }
}
