//! A reset is an invitation for an existing account. One entry spends it, sets the password, and raises `Account::resets`.

use conclave_accounts::{AccountChange, AccountRefusal, AccountRequest};
use conclave_xmpp::{BareJid, Credentials, Timestamp};

use crate::decide::Decided;
use crate::{AccountInvitation, Meta, MetaChange, MetaDone};

/// A session's change of its own account (XEP-0077).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnChange {
    /// The session's account.
    pub account: BareJid,
    /// The account's count of resets at the session's login.
    pub resets: u64,
    /// The version of the session's login.
    pub login_version: u64,
    /// The keys of the new password; `None` deletes the account.
    pub credentials: Option<Credentials>,
    /// The asking node's time, if a deletion goes to the trash. Since feature level 22.
    pub trashes_at: Option<Timestamp>,
}

impl Meta {
    pub(crate) fn check_resettable(&self, jid: &BareJid, reset: &AccountInvitation) -> Result<(), AccountRefusal> {
        let account = self.accounts().get(jid).ok_or_else(|| self.accounts().absence(jid))?;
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
    pub(crate) fn use_reset(&self, jid: &BareJid, credentials: &Credentials) -> Decided {
        let (mut changes, done) = self.decide_account(&AccountRequest::SetPassword(jid.clone(), credentials.clone()))?;
        for change in &mut changes {
            if let MetaChange::Account(AccountChange::Put(_, account)) = change {
                account.resets += 1;
            }
        }
        Ok((changes, done))
    }

    /// XEP-0077 asks for no old password, so a thief's session could otherwise undo a reset or an admin's new password.
    pub(crate) fn change_own_account(&self, change: &OwnChange) -> Decided {
        let OwnChange { account, resets, login_version, credentials, trashes_at } = change;
        let found = self.accounts().get(account).ok_or_else(|| AccountRefusal::Absent(account.clone()))?;

        // The salt is random, so this is the retry of a request whose answer was lost.
        if credentials.as_ref() == Some(&*found.credentials) {
            return Ok((Vec::new(), MetaDone::Account(account.clone())));
        }
        if *resets < found.resets || !found.accepts_login(*login_version) {
            return Err(AccountRefusal::ResetSinceLogin.into());
        }
        if found.source.is_outside() {
            return Err(AccountRefusal::OtherSource(account.clone()).into());
        }

        match (credentials, trashes_at) {
            (Some(credentials), _) => self.decide_account(&AccountRequest::SetPassword(account.clone(), credentials.clone())),
            (None, Some(now)) => self.trash_own_account(account, found, *now),
            (None, None) => self.decide_account(&AccountRequest::Delete(account.clone())),
        }
    }
}
