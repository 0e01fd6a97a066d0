//! Console admins: accounts that log in to the HTTP API with all permissions. A token that could change such an account would gain
//! these permissions, so only the admin socket and the admin can.

use conclave_accounts::{Account, AccountChange, AccountRefusal, AccountRequest, Source};
use conclave_xmpp::{BareJid, Credentials};

use crate::decide::Decided;
use crate::{CheckedLogin, LoginDigest, Meta, MetaChange, MetaDone, MetaRefusal, MetaRequest};

/// A request about console admins. Only the admin socket may cause the first three.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConsoleRequest {
    /// Sets the flag, and creates a missing account.
    Grant {
        /// The new admin.
        account: BareJid,
        /// The keys of a new account.
        credentials: Credentials,
        /// Whether they also replace the stored password of an existing account.
        replaces: bool,
    },
    /// Removes the flag.
    Revoke(BareJid),
    /// Changes an account even if it has the flag.
    Change(AccountRequest),
    /// Adds a login.
    LogIn(CheckedLogin),
    /// Ends a login.
    LogOut(LoginDigest),
    /// Gives the owner of a login this password.
    SetPassword(CheckedLogin, Credentials),
}

impl From<ConsoleRequest> for MetaRequest {
    fn from(request: ConsoleRequest) -> MetaRequest {
        MetaRequest::Console(Box::new(request))
    }
}

impl Meta {
    pub(crate) fn decide_console(&self, request: &ConsoleRequest) -> Decided {
        let changes = match request {
            ConsoleRequest::Grant { account, credentials, replaces } => self.grant_admin(account, credentials, *replaces)?,
            ConsoleRequest::Revoke(account) => self.revoke_admin(account)?,
            ConsoleRequest::Change(request) => return self.decide_account(request),
            ConsoleRequest::LogIn(login) => self.log_in(login)?,
            ConsoleRequest::LogOut(digest) => self.log_out(digest),
            ConsoleRequest::SetPassword(login, new) => self.set_own_password(login, new)?,
        };
        Ok((changes, MetaDone::Done))
    }

    /// Refuses `changes` unless `request` may make them to admins' accounts. Returns the ends of logins that must follow.
    ///
    /// It judges the changes of every request, so a new kind of request cannot bypass it.
    pub(crate) fn protect_admins(&self, request: &MetaRequest, changes: &[MetaChange]) -> Result<Vec<MetaChange>, MetaRefusal> {
        let mut ended = Vec::new();
        for change in changes {
            let (jid, after) = match change {
                MetaChange::Account(AccountChange::Put(jid, account)) => (jid, Some(account)),
                MetaChange::Account(AccountChange::Delete(jid)) => (jid, None),
                _ => continue,
            };

            let before = self.accounts().holder(jid);
            let was_admin = before.is_some_and(|account| account.is_admin);
            if was_admin && !may_change_admins(request) {
                return Err(AccountRefusal::ConsoleAdmin(jid.clone()).into());
            }
            if after.is_some_and(|account| account.is_admin && matches!(account.source, Source::Token(_))) {
                return Err(AccountRefusal::AdminByToken(jid.clone()).into());
            }

            if was_admin && before != after {
                ended.extend(self.end_logins(jid, kept_login(request)));
            }
        }
        Ok(ended)
    }

    fn grant_admin(&self, jid: &BareJid, credentials: &Credentials, replaces: bool) -> Result<Vec<MetaChange>, AccountRefusal> {
        let Some(found) = self.accounts().get(jid) else {
            self.check_free(jid)?;
            let new = Account::new(credentials.clone(), self.next_generation(), Source::Password);
            return Ok(self.put_admin(jid, Account { is_admin: true, ..new }));
        };

        let mut admin = Account { is_admin: true, is_imported: false, ..found.clone() };
        if replaces && !found.source.is_outside() {
            admin.credentials = credentials.clone().into();
        }
        Ok(if admin == *found { Vec::new() } else { self.put_admin(jid, without_sessions(admin)) })
    }

    fn revoke_admin(&self, jid: &BareJid) -> Result<Vec<MetaChange>, AccountRefusal> {
        let found = self.accounts().get(jid).ok_or_else(|| self.accounts().absence(jid))?;
        Ok(if found.is_admin { self.put_admin(jid, Account { is_admin: false, ..found.clone() }) } else { Vec::new() })
    }

    fn set_own_password(&self, login: &CheckedLogin, new: &Credentials) -> Result<Vec<MetaChange>, AccountRefusal> {
        let jid = &login.account;
        // The salt is random, so this is the retry of a request whose answer was lost.
        if self.accounts().get(jid).is_some_and(|account| *account.credentials == *new) {
            return Ok(Vec::new());
        }

        let found = self.checked_admin(login)?;
        if self.console_login(&login.digest, login.now).is_none_or(|open| open.owner != *jid) {
            return Err(AccountRefusal::StaleLogin);
        }
        if found.source.is_outside() {
            return Err(AccountRefusal::OtherSource(jid.clone()));
        }
        Ok(self.put_admin(jid, without_sessions(Account { credentials: new.clone().into(), ..found.clone() })))
    }

    /// Also ends the invitations and resets for the account: a token may have made them.
    fn put_admin(&self, jid: &BareJid, account: Account) -> Vec<MetaChange> {
        let put = AccountChange::Put(jid.clone(), account);
        let mut changes = self.end_links_of_dismissed(jid, &put);
        changes.push(MetaChange::Account(put));
        changes.extend(self.end_invitations_for(jid));
        changes
    }
}

/// Ends the account's XMPP sessions as a reset does, because they could run the commands for admins.
fn without_sessions(account: Account) -> Account {
    Account { resets: account.resets + 1, ..account }
}

fn may_change_admins(request: &MetaRequest) -> bool {
    match request {
        MetaRequest::Console(_) => true,
        MetaRequest::AccountTrash(request) => request.may_change_admins,
        // Only nodes ask for these.
        MetaRequest::LogOutLeaver(_) | MetaRequest::BindAccounts(_) => true,
        // A first login by LDAP only sets the subject.
        MetaRequest::AdmitAll { .. } | MetaRequest::Account(AccountRequest::Admit(..)) => true,
        // Only the admin socket creates a reset for an admin.
        MetaRequest::UseInvitation(_) => true,
        MetaRequest::LockOut(lockout) => lockout.reset.issuer.is_none(),
        _ => false,
    }
}

/// The login that outlives the change of its account.
fn kept_login(request: &MetaRequest) -> Option<&LoginDigest> {
    let MetaRequest::Console(request) = request else { return None };
    match &**request {
        ConsoleRequest::SetPassword(login, _) => Some(&login.digest),
        _ => None,
    }
}
