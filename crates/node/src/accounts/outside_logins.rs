//! Sends a login to the source of its account. The first login through an outside source creates the account.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_accounts::{Account, AccountRefusal, Source};
use conclave_logins::{Claim, Directory, Issuer, Sources, is_jwt};
use conclave_meta::{FirstLogin, Meta, MetaRefusal, MetaRequest, UnixSeconds};
use conclave_xmpp::{BareJid, Feature};
use tracing::{debug, info, warn};

use super::directory_names::DirectoryNames;
use super::first_logins::FirstLogins;
use super::last_logins::LastLogins;
use super::source_health::{LoginProbe, SourceHealth};
use super::{AccountError, AccountStore};
use crate::locks::Locked;
use crate::planted::{self, Bug};
use crate::tasks;
use crate::telemetry::alarms::Alarm;
use crate::telemetry::dependencies::Dependency;
use crate::telemetry::logging::Seldom;
use crate::telemetry::metrics::Metrics;
use crate::ticks;

pub use conclave_logins::{LoginError, NameHolder};

pub struct OutsideLogins {
    sources: Sources,
    accounts: Arc<AccountStore>,
    metrics: Arc<Metrics>,
    first_logins: FirstLogins,
    names: DirectoryNames,
    refused: Seldom<String>,
    unavailable: Seldom<String>,
    last_logins: LastLogins,
    directory_health: SourceHealth,
    issuer_health: SourceHealth,
    /// What the last round of the directory has left undone.
    trouble: Mutex<Option<String>>,
}

/// What a client shows. It has no `Debug`, because it holds a secret.
#[derive(Clone, Copy)]
pub enum Proof<'a> {
    /// PLAIN: a stored password, a password of the directory, or a JWT.
    Password { account: &'a BareJid, password: &'a str },
    /// OAUTHBEARER. If the client names an account, it must be the token's.
    Token { account: Option<&'a BareJid>, token: &'a str },
}

#[derive(Debug)]
pub struct Verified {
    pub jid: BareJid,
    pub account: Account,
    /// The time until the token expires.
    pub valid_for: Option<Duration>,
}

impl OutsideLogins {
    /// Contacts the sources in the background, so that one that is down does not stop the node.
    pub fn start(sources: Sources, accounts: Arc<AccountStore>, metrics: Arc<Metrics>) -> Arc<OutsideLogins> {
        let logins = Arc::new(OutsideLogins {
            first_logins: FirstLogins::start(accounts.clone()),
            names: DirectoryNames::start(accounts.clone()),
            last_logins: LastLogins::start(accounts.clone()),
            sources,
            accounts,
            metrics,
            refused: Seldom::default(),
            unavailable: Seldom::default(),
            directory_health: SourceHealth::default(),
            issuer_health: SourceHealth::default(),
            trouble: Mutex::default(),
        });

        let probing = logins.clone();
        tasks::spawn(async move {
            for finding in probing.sources.probe().await {
                match finding {
                    Ok(text) => info!("{text}"),
                    Err(reason) => log_unavailable(&reason, 0),
                }
            }
        });
        logins
    }

    /// Probes the directory, if there is one. The error is the text of its alarm.
    pub async fn probe_directory(&self) -> Result<(), String> {
        let Some(directory) = self.directory() else { return Ok(()) };
        let checked = directory.check().await;
        self.directory_health.note(checked.is_err());
        checked.map_err(|cause| format!("logins by LDAP fail: {cause}; check the directory and the `ldap_` settings"))?;

        self.trouble.locked().clone().map_or(Ok(()), Err)
    }

    /// The text becomes that of the directory's alarm.
    pub(crate) fn set_trouble(&self, text: Option<String>) {
        *self.trouble.locked() = text;
    }

    /// Probes the issuer, if there is one. The error is the text of its alarm.
    pub async fn probe_issuer(&self) -> Result<(), String> {
        let Some(issuer) = self.issuer() else { return Ok(()) };
        let checked = issuer.check().await;
        self.issuer_health.note(checked.is_err());
        checked.map_err(|cause| format!("the issuer of tokens fails: {cause}; check the issuer and the `token_` settings"))
    }

    pub fn login_probe(&self) -> LoginProbe {
        let directory = self.directory().map(|_| self.directory_health.verdict());
        let issuer = self.issuer().map(|_| self.issuer_health.verdict());
        directory.max(issuer).unwrap_or(LoginProbe::Good)
    }

    /// Notes a login of any source, for the operators.
    pub fn note_login(&self, account: &BareJid) {
        self.last_logins.note(account);
    }

    pub fn has_ldap(&self) -> bool {
        self.directory().is_some()
    }

    pub fn has_tokens(&self) -> bool {
        self.issuer().is_some()
    }

    /// The URL of the issuer's OpenID configuration (RFC 7628 §3.2.2).
    pub fn discovery_url(&self) -> Option<&str> {
        self.issuer()?.discovery_url()
    }

    /// The subject of tokens with the claim `sub`; `None` if the node has no issuer.
    pub fn token_subject(&self, sub: &str) -> Option<String> {
        self.sources.issuer.as_ref().map(|issuer| issuer.subject(sub))
    }

    pub async fn verify(&self, proof: Proof<'_>) -> Result<Verified, LoginError> {
        // The futures are large, and every connection would reserve their memory.
        let verdict = match proof {
            Proof::Token { account, token } => Box::pin(self.by_token(account, token)).await,
            Proof::Password { account, password } => Box::pin(self.by_password(account, password)).await,
        };
        verdict.inspect_err(|error| self.note(error))
    }

    /// Who has this name in the directory; nobody without one. An issuer of tokens cannot be asked that.
    pub async fn holder_of(&self, account: &BareJid) -> Result<NameHolder, LoginError> {
        let Some(directory) = &self.sources.directory else { return Ok(NameHolder::Nobody) };
        if planted::is(Bug::LocalBesideDirectory) {
            return Ok(NameHolder::Nobody);
        }

        Box::pin(directory.holder_of(account)).await.inspect_err(|error| {
            self.count(Dependency::Ldap, error);
            self.note(error);
        })
    }

    pub async fn is_in_directory(&self, account: &BareJid) -> Result<bool, LoginError> {
        Ok(self.holder_of(account).await? != NameHolder::Nobody)
    }

    /// Binds an account of a file to the present holder of its name. Without one, nobody may get the account's data.
    pub async fn bind_imported(&self, jid: &BareJid, account: &mut Account) -> Result<(), LoginError> {
        // An earlier import has found nobody. Whoever has the name now came later.
        let is_open = account.source.is_unbound_ldap() && !account.has_left_source;
        if !is_open || !self.has_ldap() || planted::is(Bug::ImportUnbound) {
            return Ok(());
        }

        match self.holder_of(jid).await? {
            NameHolder::Entry(subject) => account.source = Source::Ldap(subject),
            NameHolder::Unclear(cause) => return Err(LoginError::Refused(cause)),
            NameHolder::Nobody => {
                account.is_suspended = true;
                account.has_left_source = self.accounts.meta().has(Feature::Identities);
            }
        }
        Ok(())
    }

    /// A stored password never leaves the node, no password goes to the issuer, and no JWT goes to the directory.
    async fn by_password(&self, jid: &BareJid, password: &str) -> Result<Verified, LoginError> {
        match (self.accounts.holder(jid).map(|account| account.source), is_jwt(password), self.directory()) {
            (None | Some(Source::Ldap(_)), false, Some(directory)) => self.by_directory(directory, jid, password).await,
            (None | Some(Source::Token(_)), true, _) if self.has_tokens() => self.by_token(Some(jid), password).await,
            _ => self.by_stored_password(jid, password).await,
        }
    }

    async fn by_stored_password(&self, jid: &BareJid, password: &str) -> Result<Verified, LoginError> {
        let account = self.accounts.with_password(jid.clone(), password).await;
        let reason = || match self.accounts.get(jid).map(|account| account.source) {
            None => "there is no such account, and no source of this node takes this kind of password".to_owned(),
            Some(Source::Password) => format!("the source of {jid} is its stored password, which does not match"),
            Some(Source::Ldap(_)) => format!("the source of {jid} is LDAP, which needs `ldap_urls` and takes no JWT"),
            Some(Source::Token(_)) => format!("the source of {jid} is tokens, which needs `token_issuer` and takes no password"),
        };
        Ok(Verified { jid: jid.clone(), account: account.ok_or_else(reason).map_err(LoginError::Refused)?, valid_for: None })
    }

    async fn by_directory(&self, directory: &Directory, jid: &BareJid, password: &str) -> Result<Verified, LoginError> {
        let jid = self.accounts.account(jid.as_str()).map_err(failure)?;
        let source = self.accounts.holder(&jid).map(|account| account.source).unwrap_or_default();
        let claim = Claim { account: &jid, subject: source.subject(), password, now: ticks::unix_seconds().0 };
        let person = directory.verify(claim).await.inspect_err(|error| self.count(Dependency::Ldap, error))?;
        let account = self.admit(&jid, Source::Ldap(person.subject), None).await?;

        if let Some(name) = &person.full_name {
            self.names.note(&jid, name);
        }
        Ok(Verified { account, jid, valid_for: None })
    }

    async fn by_token(&self, claimed: Option<&BareJid>, token: &str) -> Result<Verified, LoginError> {
        let issuer = self.issuer().ok_or_else(|| LoginError::refused("this node accepts no tokens"))?;
        if self.metrics.alarms.is_raised(Alarm::ClockWrong) {
            return Err(LoginError::TryLater("the node cannot check the expiry of tokens while its clock is wrong".to_owned()));
        }
        let bearer =
            issuer.verify(token, ticks::unix_seconds().0).await.inspect_err(|error| self.count(Dependency::Issuer, error))?;
        let unusable = |cause| {
            LoginError::Refused(format!(
                "the token's name is unusable: {cause}; check `token_name_claim` and `token_name_domain`"
            ))
        };
        // After a rename at the issuer, the person keeps the account.
        let source = Source::Token(bearer.subject);
        let own = claimed.filter(|claimed| self.accounts.get(claimed).is_some_and(|account| account.source == source));
        let jid = own.cloned().map_or_else(|| self.accounts.account(&bearer.name), Ok).map_err(unusable)?;
        if claimed.is_some_and(|claimed| *claimed != jid) {
            return Err(LoginError::Refused(format!("the token is for {jid}, but the client names another account")));
        }
        let account = self.admit(&jid, source, bearer.issued.map(UnixSeconds)).await?;
        Ok(Verified { jid, account, valid_for: bearer.valid_for })
    }

    /// Finds or creates the account of a verified person. Only the first login, or the first after a return, needs meta's leader.
    async fn admit(&self, jid: &BareJid, source: Source, issued: Option<UnixSeconds>) -> Result<Account, LoginError> {
        let is_new = match self.accounts.holder(jid) {
            Some(account) if account.trashed.is_some() => return Err(failure(self.accounts.absence(jid))),
            Some(account) if account.source == source && !account.has_left_source => return Ok(account),
            Some(account) if account.source.admits(&source) => false,
            Some(_) => return Err(failure(AccountError::Refused(AccountRefusal::OtherSource(jid.clone())))),
            None => true,
        };

        self.accounts.wait_until_forgotten(jid).await;
        let login = FirstLogin { account: jid.clone(), credentials: self.accounts.without_password(jid), source, issued };
        self.first_logins.submit(login.clone()).await.map_err(failure)?;

        let meta = self.accounts.meta();
        let source = &login.source;
        let account = meta.accounts().get(jid).filter(|account| account.source == *source);
        let account = account.ok_or_else(|| why_skipped(&meta, &login))?;

        if is_new {
            info!(name: "account_added", account = %jid, ?source, "account added at its first login");
            self.accounts.warn_of_skipped_ldap_teams(jid, source);
        } else {
            info!(name: "account_source_set", account = %jid, ?source, "subject set by a login");
        }
        Ok(account.clone())
    }

    pub(crate) fn directory(&self) -> Option<&Directory> {
        self.sources.directory.as_ref()
    }

    fn issuer(&self) -> Option<&Issuer> {
        self.sources.issuer.as_ref()
    }

    /// A source that refuses a login works.
    fn count(&self, source: Dependency, error: &LoginError) {
        if let LoginError::TryLater(_) = error {
            self.metrics.dependency_failures.note(source);
        }
    }

    fn note(&self, error: &LoginError) {
        debug!("outside login failed: {error}");
        match error.clone() {
            LoginError::Refused(reason) | LoginError::Disabled(reason) => self.refused.note(reason, |reason, number| {
                info!(name: "outside_login_refused", number, "outside login refused: {reason}");
            }),
            LoginError::TryLater(reason) => self.unavailable.note(reason, |reason, number| log_unavailable(reason, number)),
        }
    }
}

/// `number` counts the logins that were told to try later.
fn log_unavailable(reason: &str, number: u64) {
    warn!(name: "login_source_unavailable", number, "cannot verify outside logins: {reason}");
}

/// Why meta's leader has not admitted a login. `meta` has all that the leader knew, so it gives the same refusal.
fn why_skipped(meta: &Meta, login: &FirstLogin) -> LoginError {
    let jid = &login.account;
    if meta.predates_deletion(login, ticks::unix_seconds()) {
        return LoginError::Refused(format!("{jid} was deleted, and the token's `iat` is earlier or missing; get a new token"));
    }

    match meta.decide(&MetaRequest::Account(login.request())) {
        Err(MetaRefusal::Account(refusal)) => failure(AccountError::Refused(refusal)),
        _ => LoginError::TryLater(format!("{jid} has changed during its first login")),
    }
}

fn failure(error: AccountError) -> LoginError {
    match error {
        AccountError::Unreachable(_) | AccountError::Refused(AccountRefusal::BeingDeleted(_)) => {
            LoginError::TryLater(error.to_string())
        }
        AccountError::Refused(AccountRefusal::Deleted(_) | AccountRefusal::InTrash(_) | AccountRefusal::Used(_)) => {
            LoginError::Disabled(error.to_string())
        }
        AccountError::Refused(AccountRefusal::OtherSource(jid)) => {
            LoginError::Refused(format!("{jid} has another source or subject; `conclave user source` shows and changes them"))
        }
        AccountError::Refused(AccountRefusal::Reserved(jid)) => {
            LoginError::Refused(format!("no login creates {jid}; create the account of an admin with `conclave user source`"))
        }
        error => LoginError::refused(error),
    }
}
