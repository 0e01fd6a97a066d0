//! The credentials of all accounts. Meta's leader decides each request once and logs the decision; every replica applies it.

mod subjects;
mod trash;

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use conclave_xmpp::access::{Grant, OUTDATED_LOGIN, Standing};
use conclave_xmpp::{BareJid, Credentials};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use sha2::{Digest, Sha256};

use crate::planted::{self, Bug};
pub use subjects::SubjectIndex;
use trash::AccountTrash;
pub use trash::Trashed;

/// The committed state of all accounts. Clones are cheap, because they share unchanged data.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Accounts {
    secret: Option<Secret>,
    accounts: RedBlackTreeMapSync<BareJid, Account>,
    trash: AccountTrash,
    /// An index into both tables: each standing that is not the default.
    standings: RedBlackTreeMapSync<BareJid, Standing>,
    /// Another index: the console admins that are not suspended.
    admins: AccountSet,
    /// A third: the accounts of each subject, also those in the trash.
    subjects: SubjectIndex,
}

/// A set of accounts whose clones share unchanged data.
type AccountSet = RedBlackTreeSetSync<BareJid>;

/// One account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Account {
    /// The salt and the SCRAM keys that a login is checked against. An outside account has random keys, which no password matches.
    pub credentials: Arc<Credentials>,
    /// Distinguishes the account from deleted accounts of the same name, which had lower generations. Each session carries this
    /// number. It is 0 for accounts created before feature level 6.
    pub generation: u64,
    /// Only this source verifies the account's logins.
    pub source: Source,
    /// Whether all logins are refused. Since feature level 13, like the next field.
    pub is_suspended: bool,
    /// Whether an import has set the credentials and the source, so that the next import may replace them.
    pub is_imported: bool,
    /// Whether it is a console admin, who may log in to the HTTP API with all permissions. Since feature level 19.
    pub is_admin: bool,
    /// How often a link or an admin has reset the password. Sessions that logged in at a lower count end. Since feature level 19.
    pub resets: u64,
    /// See [`Standing`]. Meta sets this and the next two fields for every request. Since feature level 21.
    pub login_version: u64,
    /// See [`Standing`].
    pub reset_version: u64,
    /// The keys of the password that a lockout has ended, until the account has a new one. The lost device knows that password.
    pub locked_out_keys: Option<Arc<Credentials>>,
    /// Whether the outside source no longer knew the person, who has not logged in since. Since feature level 21.
    pub has_left_source: bool,
    /// Its deletion, while it waits in the trash. Since feature level 22.
    pub trashed: Option<Trashed>,
}

impl Account {
    /// An account that is neither suspended nor imported.
    pub fn new(credentials: Credentials, generation: u64, source: Source) -> Account {
        Account {
            credentials: credentials.into(),
            generation,
            source,
            is_suspended: false,
            is_imported: false,
            is_admin: false,
            resets: 0,
            login_version: 0,
            reset_version: 0,
            locked_out_keys: None,
            has_left_source: false,
            trashed: None,
        }
    }

    /// Whether a login of this version may still bind a session, and change the account.
    pub fn accepts_login(&self, login_version: u64) -> bool {
        self.standing().allows(Grant::Login, login_version) || planted::is(Bug::OldLoginAccepted)
    }

    /// What decides its sanctions. In the trash, it has those of a suspension.
    pub fn standing(&self) -> Standing {
        let is_suspended = self.is_suspended || self.trashed.is_some();
        Standing { is_suspended, login_version: self.login_version, reset_version: self.reset_version }
    }
}

/// Who verifies the logins of an account. An outside source has a *subject*: its own lasting id for the person, so that a reused
/// name inherits nothing. If the subject is empty, the account is *unbound*: the next login or round of the directory sets it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Source {
    /// The stored credentials.
    #[default]
    Password,
    /// An LDAP directory. The subject is the entry's `entryUUID` or `objectGUID`.
    Ldap(String),
    /// An issuer of tokens. The subject is the issuer, a space, and the claim `sub`.
    Token(String),
}

impl Source {
    /// Whether another server verifies the logins.
    pub fn is_outside(&self) -> bool {
        *self != Source::Password
    }

    /// The person's id at an outside source, unless the account is unbound.
    pub fn subject(&self) -> Option<&str> {
        match self {
            Source::Ldap(subject) | Source::Token(subject) if !subject.is_empty() => Some(subject),
            _ => None,
        }
    }

    /// Whether this is an LDAP account without a subject.
    pub fn is_unbound_ldap(&self) -> bool {
        matches!(self, Source::Ldap(subject) if subject.is_empty())
    }

    /// Whether a login that `proven` has verified may use an account of this source.
    pub fn admits(&self, proven: &Source) -> bool {
        match (self, proven) {
            (Source::Ldap(own), Source::Ldap(subject)) | (Source::Token(own), Source::Token(subject)) => {
                own.is_empty() || own == subject
            }
            _ => false,
        }
    }
}

/// A request about an account. The caller has checked the JID: it has a localpart, and the domain is the service's.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccountRequest {
    /// Creates an account.
    Add(BareJid, Credentials),
    /// Changes the password of an existing account.
    SetPassword(BareJid, Credentials),
    /// Like `SetPassword`, and ends all that the old password has made. Since feature level 22.
    ResetPassword(BareJid, Credentials),
    /// Deletes an account.
    Delete(BareJid),
    /// A login that an outside source has verified. Creates the account, sets its empty subject, or notes its return.
    Admit(BareJid, Credentials, Source),
    /// Sets the source of an account. For an outside source, creates the account if needed.
    SetSource(BareJid, Credentials, Source),
    /// Suspends an account, or ends its suspension.
    SetSuspended(BareJid, bool),
    /// Creates an account from a file, or updates an imported one. With `true`, it replaces any account.
    Import(BareJid, Account, bool),
}

/// A decision about accounts, as stored in the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccountChange {
    /// Sets the service's secret. It is logged once, before the first account.
    Begin(Secret),
    /// Creates or replaces the account.
    Put(BareJid, Account),
    /// Removes the account.
    Delete(BareJid),
}

/// Why a request is refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AccountRefusal {
    /// The account exists already.
    #[error("the account {0} already exists; use `conclave user passwd` to change its password")]
    Exists(BareJid),
    /// The account does not exist.
    #[error("there is no account {0}")]
    Absent(BareJid),
    /// The request needs an account that is in the trash.
    #[error("there is no account {0}: it was deleted; `conclave trash undo {0}` brings it back")]
    Deleted(BareJid),
    /// The request needs a name that an account in the trash holds.
    #[error(
        "the deleted account {0} waits in the trash; `conclave trash undo {0}` brings it back, and `conclave trash erase {0}` \
         frees the name"
    )]
    InTrash(BareJid),
    /// An account of this name was deleted, and some rooms still hold its affiliations. The name cannot be reused yet.
    #[error(
        "the account {0} was deleted, but some unreachable rooms still hold its affiliations, which a new \
         account of that name would inherit; `conclave cluster status` shows what is unavailable"
    )]
    BeingDeleted(BareJid),
    /// The account has another source or subject than the request needs.
    #[error("another source verifies the logins of {0}; change the password there")]
    OtherSource(BareJid),
    /// The subject belongs to this other account.
    #[error("this person has the account {0} already, and logs in under that name")]
    SubjectTaken(BareJid),
    /// A login would take the name or the subject of this deleted account.
    #[error("the deleted account {0} had this name or this person, so only `conclave user source` creates the account")]
    Used(BareJid),
    /// The name is `.` or `..`, or that of an admin or a guest, or an invitation or the directory holds it.
    #[error("the name {0} is reserved; choose another one")]
    Reserved(BareJid),
    /// The account is a console admin, which only the admin socket may check or change.
    #[error(
        "{0} is a console admin, so this needs the command `conclave user` on a node; admins change their own \
         password in the console"
    )]
    ConsoleAdmin(BareJid),
    /// The account would be a console admin whose source is tokens.
    #[error(
        "{0} cannot be a console admin with the source token, because the issuer can sign for any name; use another \
         account, or an API token"
    )]
    AdminByToken(BareJid),
    /// The account of a console admin has changed since a node checked its password, or its login has ended.
    #[error("the account has just changed; log in again")]
    StaleLogin,
    /// The invitation is unknown, used or expired.
    #[error("the invitation is unknown, used or expired; ask for a new one")]
    BadInvitation,
    /// The invitation is only for this account.
    #[error("the invitation is only valid for the account {0}")]
    InvitedAs(BareJid),
    /// The account may not create this invitation.
    #[error("only the admins of this server may create such an invitation")]
    MayNotInvite,
    /// This maximum of open invitations is reached.
    #[error("the maximum of {0} open invitations is reached; wait until one is used or expires")]
    TooManyInvitations(u32),
    /// The account is suspended, so it gets no reset.
    #[error("the account {0} is suspended; end the suspension first")]
    Suspended(BareJid),
    /// The session that asks logged in before the last change or reset of the password.
    #[error("{OUTDATED_LOGIN}")]
    ResetSinceLogin,
}

/// The service's master secret: 32 random bytes that never change.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub [u8; 32]);

impl Accounts {
    /// Decides a request. A new account gets the generation `next`.
    pub fn decide(&self, request: &AccountRequest, next: u64) -> Result<AccountChange, AccountRefusal> {
        use AccountRequest::{Add, Admit, Delete, Import, ResetPassword, SetPassword, SetSource, SetSuspended};
        let (Add(jid, _)
        | SetPassword(jid, _)
        | ResetPassword(jid, _)
        | Delete(jid)
        | Admit(jid, ..)
        | SetSource(jid, ..)
        | SetSuspended(jid, _)
        | Import(jid, ..)) = request;
        if self.trashed(jid).is_some() {
            let needs_name = matches!(request, Add(..) | Admit(..) | Import(..));
            return Err(if needs_name { AccountRefusal::InTrash(jid.clone()) } else { self.absence(jid) });
        }

        let found = self.accounts.get(jid);
        let generation = found.map_or(next, |account| account.generation);
        let is_suspended = found.is_some_and(|account| account.is_suspended);
        let is_admin = found.is_some_and(|account| account.is_admin);
        let resets = found.map_or(0, |account| account.resets);
        let put = |credentials: &Credentials, source: &Source| {
            let account =
                Account { is_suspended, is_admin, resets, ..Account::new(credentials.clone(), generation, source.clone()) };
            Ok(AccountChange::Put(jid.clone(), account))
        };
        match (request, found) {
            (Add(_, credentials), None) => put(credentials, &Source::Password),
            // The credentials equal the stored ones, including the random salt. So this is a retry of the request that added the
            // account.
            (Add(_, credentials), Some(account)) if *account.credentials == *credentials => put(credentials, &account.source),
            (Add(..), Some(_)) => Err(AccountRefusal::Exists(jid.clone())),
            (Import(_, _, false), Some(account)) if !account.is_imported => Err(AccountRefusal::Exists(jid.clone())),
            (Import(_, file, _), _) => {
                let is_suspended = is_suspended || file.is_suspended;
                Ok(AccountChange::Put(
                    jid.clone(),
                    Account { generation, is_suspended, is_admin, resets, is_imported: true, trashed: None, ..file.clone() },
                ))
            }
            (&SetSuspended(_, is_suspended), Some(account)) => {
                Ok(AccountChange::Put(jid.clone(), Account { is_suspended, ..account.clone() }))
            }
            (SetPassword(..) | ResetPassword(..) | Delete(_) | SetSuspended(..) | SetSource(_, _, Source::Password), None) => {
                Err(AccountRefusal::Absent(jid.clone()))
            }
            (SetPassword(_, credentials), Some(account)) if !account.source.is_outside() => put(credentials, &account.source),
            (ResetPassword(_, credentials), Some(account)) if !account.source.is_outside() => {
                // The salt is random, so equal credentials mean a retry.
                let resets = resets + u64::from(*account.credentials != *credentials);
                let reset = Account::new(credentials.clone(), generation, Source::Password);
                Ok(AccountChange::Put(jid.clone(), Account { is_suspended, is_admin, resets, ..reset }))
            }
            (Admit(_, _, source), Some(account)) if account.source.admits(source) => put(&account.credentials, source),
            (SetPassword(..) | ResetPassword(..) | Admit(..), Some(_)) => Err(AccountRefusal::OtherSource(jid.clone())),
            (SetSource(_, _, Source::Password), Some(account)) if !account.source.is_outside() => {
                put(&account.credentials, &account.source)
            }
            (Admit(_, credentials, source), None) | (SetSource(_, credentials, source), _) => put(credentials, source),
            (Delete(_), Some(_)) => Ok(AccountChange::Delete(jid.clone())),
        }
    }

    /// Applies a logged change, without checking any rule.
    pub fn apply(&mut self, change: &AccountChange) {
        match change {
            AccountChange::Begin(secret) => self.secret = Some(secret.clone()),
            AccountChange::Put(jid, account) => {
                self.update_subject(jid, &account.source);
                self.trash.remove(jid);
                if let Some(Trashed { since, .. }) = account.trashed {
                    self.accounts.remove_mut(jid);
                    self.trash.insert(jid, account, since);
                } else {
                    self.accounts.insert_mut(jid.clone(), account.clone());
                }

                self.update_standing(jid, account.standing());
                update_index(&mut self.admins, jid, account.is_admin && !account.standing().is_suspended);
            }
            AccountChange::Delete(jid) => {
                self.update_subject(jid, &Source::Password);
                self.trash.remove(jid);
                self.accounts.remove_mut(jid);
                self.update_standing(jid, Standing::default());
                update_index(&mut self.admins, jid, false);
            }
        }
    }

    /// Like `update_index`, this touches the index only if it changes.
    fn update_standing(&mut self, jid: &BareJid, standing: Standing) {
        if self.standings.get(jid).copied().unwrap_or_default() == standing {
            return;
        }

        if standing == Standing::default() {
            self.standings.remove_mut(jid);
        } else {
            self.standings.insert_mut(jid.clone(), standing);
        }
    }

    /// The console admins that are not suspended, ascending.
    pub fn admins(&self) -> impl Iterator<Item = &BareJid> {
        self.admins.iter()
    }

    /// Each standing that is not the default.
    pub fn standings(&self) -> RedBlackTreeMapSync<BareJid, Standing> {
        self.standings.clone()
    }

    /// The credentials of an account, if it exists.
    pub fn credentials(&self, account: &BareJid) -> Option<Arc<Credentials>> {
        self.get(account).map(|account| account.credentials.clone())
    }

    /// An account, if it exists and is not in the trash.
    pub fn get(&self, account: &BareJid) -> Option<&Account> {
        self.accounts.get(account)
    }

    /// The accounts that sort after `account` by JID; all accounts if `account` is `None`.
    pub fn after(&self, account: Option<&BareJid>) -> impl Iterator<Item = &BareJid> {
        let start = account.cloned().map_or(Bound::Unbounded, Bound::Excluded);
        self.accounts.range::<BareJid, _>((start, Bound::Unbounded)).map(|(jid, _)| jid)
    }

    /// The changes that build these accounts from an empty state.
    pub fn changes(&self) -> impl Iterator<Item = AccountChange> {
        let put = |(jid, account): (&BareJid, &Account)| AccountChange::Put(jid.clone(), account.clone());
        self.beginning().into_iter().chain(self.accounts.iter().chain(&self.trash.by_name).map(put))
    }

    /// The change that sets the service's current master secret; `None` if there is no secret yet.
    pub fn beginning(&self) -> Option<AccountChange> {
        self.secret.clone().map(AccountChange::Begin)
    }

    /// Whether the service's master secret has been set.
    pub fn has_begun(&self) -> bool {
        self.secret.is_some()
    }

    /// Derives a stable secret for `purpose` from the service's master secret. The result reveals nothing about the secrets for
    /// other purposes. `None` until the master secret has been set.
    pub fn secret(&self, purpose: &str) -> Option<[u8; 32]> {
        let secret = self.secret.as_ref()?;
        Some(Sha256::new().chain_update(secret.0).chain_update(purpose).finalize().into())
    }
}

/// Touches the index only if it changes, because an untouched clone compares in constant time.
fn update_index(index: &mut AccountSet, jid: &BareJid, belongs: bool) {
    match (index.contains(jid), belongs) {
        (false, true) => index.insert_mut(jid.clone()),
        (true, false) => _ = index.remove_mut(jid),
        _ => {}
    }
}

/// Omits the secret's bytes, so that they never reach a log.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::sasl::ITERATIONS_MIN;

    use super::*;

    fn jid(text: &str) -> BareJid {
        BareJid::parse(text).unwrap()
    }

    fn password(text: &str) -> Credentials {
        Credentials::derive(text, b"salt", ITERATIONS_MIN).unwrap()
    }

    fn account(text: &str, generation: u64) -> Account {
        Account::new(password(text), generation, Source::Password)
    }

    fn with(accounts: &[&str]) -> Accounts {
        let mut all = Accounts::default();
        for name in accounts {
            all.apply(&AccountChange::Put(jid(name), account("old", 3)));
        }
        all
    }

    #[test]
    fn only_what_is_absent_is_added_and_only_what_exists_is_changed() {
        let (here, new) = (jid("here@localhost"), jid("new@localhost"));
        let accounts = with(&["here@localhost"]);
        let put = |jid: &BareJid, generation| Ok(AccountChange::Put(jid.clone(), account("new", generation)));
        for (request, expected) in [
            (AccountRequest::Add(new.clone(), password("new")), put(&new, 7)),
            (AccountRequest::Add(here.clone(), password("new")), Err(AccountRefusal::Exists(here.clone()))),
            (AccountRequest::Add(here.clone(), password("old")), Ok(AccountChange::Put(here.clone(), account("old", 3)))),
            (AccountRequest::SetPassword(here.clone(), password("new")), put(&here, 3)),
            (AccountRequest::SetPassword(new.clone(), password("new")), Err(AccountRefusal::Absent(new.clone()))),
            (AccountRequest::Delete(here.clone()), Ok(AccountChange::Delete(here.clone()))),
            (AccountRequest::Delete(new.clone()), Err(AccountRefusal::Absent(new.clone()))),
        ] {
            assert_eq!(accounts.decide(&request, 7), expected, "{request:?}");
        }
    }

    #[test]
    fn a_change_is_applied() {
        let mut accounts = with(&["a@localhost", "b@localhost"]);
        accounts.apply(&AccountChange::Put(jid("a@localhost"), account("new", 3)));
        accounts.apply(&AccountChange::Delete(jid("b@localhost")));
        assert!(accounts.credentials(&jid("a@localhost")).unwrap().verify_plain("new"));
        assert_eq!(accounts.credentials(&jid("b@localhost")), None);
    }

    #[test]
    fn accounts_are_listed_by_address_from_anywhere() {
        let accounts = with(&["c@localhost", "a@localhost", "b@localhost"]);
        let after = |from: Option<&str>| {
            let from = from.map(jid);
            accounts.after(from.as_ref()).map(BareJid::to_string).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(after(None), "a@localhost b@localhost c@localhost");
        assert_eq!(after(Some("a@localhost")), "b@localhost c@localhost");
        assert_eq!(after(Some("aa@localhost")), "b@localhost c@localhost");
        assert_eq!(after(Some("c@localhost")), "");
    }

    #[test]
    fn each_purpose_has_its_own_lasting_secret() {
        let mut accounts = Accounts::default();
        assert_eq!(accounts.secret("one"), None);
        accounts.apply(&AccountChange::Begin(Secret([7; 32])));
        assert_eq!(accounts.secret("one"), accounts.secret("one"));
        assert_ne!(accounts.secret("one"), accounts.secret("other"));
        assert_ne!(accounts.secret("one"), Some([7; 32]));
    }
}
