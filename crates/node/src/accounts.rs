//! The domain's accounts. Reads use this node's replica of meta; changes are requests to the leader of meta. A change is
//! acknowledged when it is on the disks of a majority and applied on this node. A change that can allow a login also waits for
//! every other sound node.

pub mod console_admins;
mod directory_names;
mod first_logins;
pub mod invitations;
mod last_logins;
pub mod links;
mod lockouts;
pub mod outside_logins;
pub mod source_health;
mod teams;
#[cfg(test)]
mod tests;
mod trash;

use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::passwords::{self, WeakPassword};
use conclave_accounts::{Account, AccountRefusal, AccountRequest, Source};
use conclave_meta::{Actor, Meta, MetaRefusal, MetaRequest, Suspension};
use conclave_xmpp::sasl::{Decoy, SALT_BYTES};
use conclave_xmpp::{BareJid, Credentials, CredentialsError, Feature};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tracing::{info, warn};

use crate::membership::{Cluster, MetaError};
use crate::{seed, ticks};

/// The maximum length of an account's JID in bytes. The JID is part of a key in the state store, which limits the length of keys.
pub const ACCOUNT_BYTES_MAX: usize = 256;

/// Before a deleted account's name is reused, the shards must clean up that account. This is the timeout for the cleanup. It
/// allows for a home's failover.
const FORGET_MAX: Duration = Duration::from_secs(5);

pub struct AccountStore {
    domain: BareJid,
    iterations: u32,
    pub(crate) cluster: Cluster,
    meta: watch::Receiver<Arc<Meta>>,
    /// Requests about invitations take turns, because clients cause them before a login, and meta decides one request at a time.
    invitation_turn: Semaphore,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccountError {
    /// The name is not a valid account name on this server.
    #[error("{0}")]
    Name(String),
    #[error("{0}")]
    Password(CredentialsError),
    #[error("{0}")]
    WeakPassword(#[from] WeakPassword),
    /// A link was given the password that a lockout has ended.
    #[error("the lost device knows this password; choose another one")]
    LockedOutPassword,
    #[error("{0}")]
    Refused(AccountRefusal),
    /// Meta did not confirm the change. It may or may not have been applied.
    #[error("{0}")]
    Unreachable(String),
}

impl AccountStore {
    /// Creates the account store of `domain`. `iterations` is the number of PBKDF2 rounds for new passwords.
    pub fn new(cluster: Cluster, domain: BareJid, iterations: u32) -> AccountStore {
        let meta = cluster.meta();
        AccountStore { domain, iterations, cluster, meta, invitation_turn: Semaphore::new(1) }
    }

    pub fn exists(&self, account: &BareJid) -> bool {
        self.meta.borrow().accounts().get(account).is_some()
    }

    pub fn credentials(&self, account: &BareJid) -> Option<Arc<Credentials>> {
        self.meta.borrow().accounts().credentials(account)
    }

    pub fn get(&self, account: &BareJid) -> Option<Account> {
        self.meta.borrow().accounts().get(account).cloned()
    }

    /// The account that holds a name, even if it is in the trash.
    pub fn holder(&self, account: &BareJid) -> Option<Account> {
        self.meta.borrow().accounts().holder(account).cloned()
    }

    /// The error for a name without an account.
    pub fn absence(&self, account: &BareJid) -> AccountError {
        AccountError::Refused(self.meta.borrow().accounts().absence(account))
    }

    /// Fake credentials for unknown accounts, so that a login does not reveal which names exist. A restart does not change them.
    pub fn decoy(&self) -> Decoy {
        Decoy { secret: self.secret("decoy"), iterations: self.iterations }
    }

    /// Derives a cluster-wide secret for `purpose`. It stays the same when the node restarts.
    pub fn secret(&self, purpose: &str) -> [u8; 32] {
        // The secret exists once the cluster is initialized, and no client is served before that.
        self.meta.borrow().accounts().secret(purpose).unwrap_or_default()
    }

    /// Up to `max` accounts that follow `account` in JID order; `None` starts with the first account.
    pub fn after(&self, account: Option<&BareJid>, max: usize) -> Vec<BareJid> {
        self.meta.borrow().accounts().after(account).take(max).cloned().collect()
    }

    pub fn find(&self, name: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        if self.exists(&account) { Ok(account) } else { Err(self.absence(&account)) }
    }

    /// Whether the account can log in with this password. As at a login, the timing does not reveal whether the account exists.
    pub async fn check(&self, name: &str, password: &str) -> Result<bool, AccountError> {
        Ok(self.with_password(self.account(name)?, password).await.is_some_and(|account| !account.is_suspended))
    }

    /// Returns the account if it has this password.
    async fn with_password(&self, account: BareJid, password: &str) -> Option<Account> {
        let (found, decoy, password) = (self.get(&account), self.decoy(), password.to_owned());
        let fits = move || {
            let decoy = decoy.credentials(&account);
            let fits = found.as_ref().map_or(&decoy, |found| &found.credentials).verify_plain(&password);
            found.filter(|_| fits)
        };
        on_blocking_thread(fits).await
    }

    /// Creates an account. Like every change of an account, this is not cancel-safe: the caller must await it to the end.
    pub async fn add(&self, name: &str, password: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        let credentials = self.derive(password).await?;
        self.add_with(&account, credentials).await.map(|()| account)
    }

    async fn add_with(&self, account: &BareJid, credentials: Credentials) -> Result<(), AccountError> {
        self.wait_until_forgotten(account).await;
        self.change(AccountRequest::Add(account.clone(), credentials)).await?;
        info!(name: "account_added", %account, "account added");
        Ok(())
    }

    /// Waits at most `FORGET_MAX` until the shards have cleaned up a deleted account of this name. The cleanup is quick unless a
    /// home is unreachable.
    async fn wait_until_forgotten(&self, account: &BareJid) {
        let mut meta = self.meta.clone();
        let forgotten = meta.wait_for(|meta| !meta.is_being_deleted(account));
        let _ = timeout(FORGET_MAX, forgotten).await;
    }

    /// Changes an account's password. Its sessions stay connected.
    pub async fn set_password(&self, name: &str, password: &str, actor: &Actor) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        let credentials = self.derive(password).await?;
        self.change_as(AccountRequest::SetPassword(account.clone(), credentials), actor).await?;
        info!(name: "password_changed", %account, "password changed");
        Ok(account)
    }

    /// Like `set_password`, and ends the sessions, slots and room tokens of the old password. That needs feature level 22.
    pub async fn reset_password(&self, name: &str, password: &str, actor: &Actor) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        let credentials = self.derive(password).await?;
        let request =
            if self.meta().has(Feature::ClosedDefaults) { AccountRequest::ResetPassword } else { AccountRequest::SetPassword };

        self.change_as(request(account.clone(), credentials), actor).await?;
        info!(name: "password_changed", %account, "password reset");
        Ok(account)
    }

    /// Sets who verifies an account's logins, and creates an outside account if needed. Its sessions end only with another subject.
    pub async fn set_source(&self, name: &str, source: Source, actor: &Actor) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        self.wait_until_forgotten(&account).await;
        let is_new = !self.exists(&account);
        let request = AccountRequest::SetSource(account.clone(), self.without_password(&account), source.clone());
        self.change_as(request, actor).await?;
        info!(name: "account_source_set", %account, ?source, "source of logins set");

        if is_new {
            self.warn_of_skipped_ldap_teams(&account, &source);
        }
        Ok(account)
    }

    /// Credentials with a new salt that no password matches. SCRAM cannot tell them from real ones.
    fn without_password(&self, account: &BareJid) -> Credentials {
        self.fresh_decoy().credentials(account)
    }

    /// A source of random salts and keys.
    pub fn fresh_decoy(&self) -> Decoy {
        Decoy { secret: seed::fresh(), iterations: self.iterations }
    }

    /// Suspends an account, or ends its suspension. Every node ends the account's sessions when it learns of a suspension.
    pub async fn set_suspended(&self, name: &str, is_suspended: bool, actor: &Actor) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        self.change_as(AccountRequest::SetSuspended(account.clone(), is_suspended), actor).await.map(|()| account)
    }

    /// Notes when and why an account was suspended. The suspension holds even if this fails.
    pub async fn note_suspension(&self, account: &BareJid, reason: Option<String>) {
        if !self.meta().has(Feature::Identities) || !self.get(account).is_some_and(|found| found.is_suspended) {
            return;
        }

        let suspension = Suspension { since: ticks::unix_seconds(), reason };
        if let Err(cause) = self.ask(MetaRequest::NoteSuspension(account.clone(), suspension)).await {
            warn!("cannot note when and why {account} was suspended: {cause}");
        }
    }

    /// Creates or updates an account from its file, and returns its generation.
    pub async fn import(&self, jid: &BareJid, account: &Account, replaces: bool) -> Result<u64, AccountError> {
        self.wait_until_forgotten(jid).await;
        self.change(AccountRequest::Import(jid.clone(), account.clone(), replaces)).await?;
        self.get(jid).map(|stored| stored.generation).ok_or_else(|| AccountError::Refused(AccountRefusal::Absent(jid.clone())))
    }

    pub fn meta(&self) -> Arc<Meta> {
        self.meta.borrow().clone()
    }

    /// Parses an account name: `romeo`, or `romeo@` followed by the domain of this server.
    pub fn account(&self, name: &str) -> Result<BareJid, AccountError> {
        let domain = self.domain.as_str();
        let account = match name.contains('@') {
            true => BareJid::parse(name),
            false => BareJid::parse(&format!("{name}@{domain}")),
        };
        let account = account.map_err(|cause| AccountError::Name(cause.to_string()))?;
        let account = account.spelt_like([domain]).to_bare();
        if account.domain() != domain {
            let text = format!("{account} is not an account of this server, whose domain is {domain}");
            return Err(AccountError::Name(text));
        }
        if account.local().is_none() {
            return Err(AccountError::Name(format!("\"{name}\" has no name before the @")));
        }
        if account.as_str().len() > ACCOUNT_BYTES_MAX {
            return Err(AccountError::Name(format!(
                "the name is too long: the maximum is {ACCOUNT_BYTES_MAX} bytes, including the domain"
            )));
        }
        Ok(account)
    }

    /// Derives credentials from a password that the account's own user has chosen.
    pub(crate) async fn derive_chosen(&self, account: &BareJid, password: &str) -> Result<Credentials, AccountError> {
        passwords::check_chosen(account, password)?;
        self.derive(password).await
    }

    /// Derives credentials from any password.
    async fn derive(&self, password: &str) -> Result<Credentials, AccountError> {
        let (password, iterations) = (password.to_owned(), self.iterations);
        let derive = move || Credentials::derive(&password, &seed::fresh()[..SALT_BYTES], iterations);
        on_blocking_thread(derive).await.map_err(AccountError::Password)
    }

    async fn change(&self, request: AccountRequest) -> Result<(), AccountError> {
        // An older leader could not decode the request.
        self.meta().check_level_of_account(&request).map_err(|refusal| AccountError::Unreachable(refusal.to_string()))?;
        self.ask(MetaRequest::Account(request)).await?;
        self.cluster.wait_for_peers().await;
        Ok(())
    }

    pub(crate) async fn ask(&self, request: MetaRequest) -> Result<(), AccountError> {
        match self.cluster.ask(request).await {
            Ok(_) => Ok(()),
            Err(MetaError::Refused(MetaRefusal::Account(refusal))) => Err(AccountError::Refused(refusal)),
            Err(error) => Err(AccountError::Unreachable(error.to_string())),
        }
    }
}

/// For PBKDF2, which takes milliseconds of CPU time.
async fn on_blocking_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|cause| std::panic::resume_unwind(cause.into_panic()))
}
