//! A reset is an invitation for an existing account. One entry spends it, sets the password, and raises `Account::resets`.

use std::sync::Arc;

use conclave_accounts::{AccountChange, AccountRefusal, AccountRequest};
use conclave_xmpp::{BareJid, Credentials};

use super::decide::Decided;
use super::{AccountInvitation, InvitationKind, Meta, MetaChange};

impl Meta {
    pub(super) fn check_resettable(&self, jid: &BareJid, reset: &AccountInvitation) -> Result<(), AccountRefusal> {
        let account = self.accounts.get(jid).ok_or_else(|| AccountRefusal::Absent(jid.clone()))?;
        if account.is_admin && reset.issuer.is_some() {
            Err(AccountRefusal::ConsoleAdmin(jid.clone()))
        } else if account.source.is_outside() {
            Err(AccountRefusal::OtherSource(jid.clone()))
        } else if account.is_suspended {
            Err(AccountRefusal::Suspended(jid.clone()))
        } else {
            Ok(())
        }
    }

    /// Like every change of the account, this removes its reset.
    pub(super) fn use_reset(&self, jid: &BareJid, credentials: &Credentials) -> Decided {
        let (mut changes, done) = self.decide_account(&AccountRequest::SetPassword(jid.clone(), credentials.clone()))?;
        for change in &mut changes {
            if let MetaChange::Account(AccountChange::Put(_, account)) = change {
                account.resets += 1;
            }
        }
        Ok((changes, done))
    }

    /// A reset in a backup may have been used since, and must not open the account a second time.
    pub(super) fn drop_resets(&mut self) {
        Arc::make_mut(&mut self.invitations).retain(|_, invitation| invitation.kind != InvitationKind::Reset);
    }
}
