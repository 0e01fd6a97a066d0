//! The accounts of the domain, as this node has them. The node reads them from its own replica of meta, and the meta group
//! changes them. A change is acknowledged when it is on the disks of a majority and applied on this node.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::{Account, AccountRefusal, AccountRequest};
use conclave_cluster::meta::{Meta, MetaRefusal, MetaRequest};
use conclave_xmpp::sasl::{Decoy, SALT_BYTES};
use conclave_xmpp::{BareJid, Credentials, CredentialsError};
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::info;

use crate::membership::{Cluster, MetaError};
use crate::seed;

/// Bytes of an account's JID, at most. The JID is part of a key of the state store, which limits the length of its keys.
pub const ACCOUNT_BYTES_MAX: usize = 256;

/// How long a new account waits until the rooms have forgotten a deleted account of the same name. A home that died is replaced
/// within this time.
const FORGET_MAX: Duration = Duration::from_secs(5);

/// All accounts of the domain.
pub struct Accounts {
    domain: BareJid,
    iterations: u32,
    cluster: Cluster,
    meta: watch::Receiver<Arc<Meta>>,
}

/// Why an account was not changed.
#[derive(Debug, PartialEq, Eq)]
pub enum AccountError {
    /// The name cannot be that of an account of this server.
    Name(String),
    /// The password cannot be stored.
    Password(CredentialsError),
    /// The rules for accounts refuse the change.
    Refused(AccountRefusal),
    /// Meta did not confirm the change. It may or may not have been applied.
    Unreachable(String),
}

impl Accounts {
    /// The accounts of this cluster. A new password gets `iterations` rounds of PBKDF2.
    pub fn new(cluster: Cluster, domain: BareJid, iterations: u32) -> Accounts {
        let meta = cluster.meta();
        Accounts { domain, iterations, cluster, meta }
    }

    /// The stored credentials of an account, if it exists.
    pub fn credentials(&self, account: &BareJid) -> Option<Arc<Credentials>> {
        self.meta.borrow().accounts().credentials(account)
    }

    /// An account, if it exists.
    pub fn get(&self, account: &BareJid) -> Option<Account> {
        self.meta.borrow().accounts().get(account).cloned()
    }

    /// Lets a login with an unknown name look like one with a known name. The decoys stay the same when the node restarts.
    pub fn decoy(&self) -> Decoy {
        Decoy { secret: self.secret("decoy"), iterations: self.iterations }
    }

    /// The secret of this service for one purpose. It stays the same when the node restarts.
    pub fn secret(&self, purpose: &str) -> [u8; 32] {
        // The secret exists when the cluster has begun, and no client is served before that.
        self.meta.borrow().accounts().secret(purpose).unwrap_or_default()
    }

    /// Up to `max` accounts that come after this one in the order of addresses; `None` starts with the first account.
    pub fn behind(&self, account: Option<&BareJid>, max: usize) -> Vec<BareJid> {
        self.meta.borrow().accounts().behind(account).take(max).cloned().collect()
    }

    /// The account of this name, if it exists.
    pub fn find(&self, name: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        match self.credentials(&account) {
            Some(_) => Ok(account),
            None => Err(AccountError::Refused(AccountRefusal::Absent(account))),
        }
    }

    /// Whether the account exists and has this password. As at a login, the time that this takes does not say which of the two
    /// is wrong.
    pub async fn check(&self, name: &str, password: &str) -> Result<bool, AccountError> {
        let account = self.account(name)?;
        let (found, decoy, password) = (self.credentials(&account), self.decoy(), password.to_owned());
        let fits = move || {
            let decoy = decoy.credentials(&account);
            found.as_deref().unwrap_or(&decoy).verify_plain(&password) & found.is_some()
        };
        // It computes for milliseconds.
        match tokio::task::spawn_blocking(fits).await {
            Ok(fits) => Ok(fits),
            Err(cause) => std::panic::resume_unwind(cause.into_panic()),
        }
    }

    /// Creates an account. The caller must not drop the future of this or of any other change before it has ended.
    pub async fn add(&self, name: &str, password: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        let credentials = self.derive(password).await?;
        self.wait_until_forgotten(&account).await;
        self.change(AccountRequest::Add(account.clone(), credentials)).await?;
        info!(name: "account_added", %account, "account added");
        Ok(account)
    }

    /// An account of this name may just have been deleted. The rooms forget it within moments, unless their homes cannot be
    /// reached.
    async fn wait_until_forgotten(&self, account: &BareJid) {
        let mut meta = self.meta.clone();
        let forgotten = meta.wait_for(|meta| !meta.is_being_deleted(account));
        let _ = timeout(FORGET_MAX, forgotten).await;
    }

    /// Gives an account another password. Its sessions stay.
    pub async fn set_password(&self, name: &str, password: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        let credentials = self.derive(password).await?;
        self.change(AccountRequest::SetPassword(account.clone(), credentials)).await?;
        info!(name: "password_changed", %account, "password changed");
        Ok(account)
    }

    /// Deletes an account. Every node ends the account's sessions when it learns of the deletion.
    pub async fn delete(&self, name: &str) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;
        self.change(AccountRequest::Delete(account.clone())).await?;
        info!(name: "account_deleted", %account, "account deleted");
        Ok(account)
    }

    /// Reads `romeo`, or `romeo@` followed by the domain of this server.
    fn account(&self, name: &str) -> Result<BareJid, AccountError> {
        let domain = self.domain.as_str();
        let account = match name.contains('@') {
            true => BareJid::parse(name),
            false => BareJid::parse(&format!("{name}@{domain}")),
        };
        let account = account.map_err(|cause| AccountError::Name(cause.to_string()))?;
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

    /// Runs on a thread for blocking work, because it computes for milliseconds.
    async fn derive(&self, password: &str) -> Result<Credentials, AccountError> {
        let (password, iterations) = (password.to_owned(), self.iterations);
        let derive = move || Credentials::derive(&password, &seed::fresh()[..SALT_BYTES], iterations);
        match tokio::task::spawn_blocking(derive).await {
            Ok(derived) => derived.map_err(AccountError::Password),
            Err(cause) => std::panic::resume_unwind(cause.into_panic()),
        }
    }

    async fn change(&self, request: AccountRequest) -> Result<(), AccountError> {
        match self.cluster.ask(MetaRequest::Account(request)).await {
            Ok(_) => Ok(()),
            Err(MetaError::Refused(MetaRefusal::Account(refusal))) => Err(AccountError::Refused(refusal)),
            Err(error) => Err(AccountError::Unreachable(error.to_string())),
        }
    }
}

impl fmt::Display for AccountError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccountError::Name(text) | AccountError::Unreachable(text) => f.write_str(text),
            AccountError::Password(cause) => cause.fmt(f),
            AccountError::Refused(refusal) => refusal.fmt(f),
        }
    }
}

impl std::error::Error for AccountError {}
