//! Verifies a password with an LDAP directory: finds the user's one entry, and binds as it. Each login has its own connection.

mod entry;
mod names;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use conclave_config::{Settings, read_secret};
use conclave_xmpp::BareJid;
use futures_util::FutureExt;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchEntry, SearchOptions};
use reqwest::Url;
use rustls::ClientConfig;
use tokio::time::{Instant, timeout};

use crate::LoginError;
use crate::gate::{CALLS_MAX, Gate};
use crate::planted::{self, Bug};
use crate::setup::{self, LiveFile, required};
use entry::Query;

/// The result codes with which directories refuse a wrong password or a locked user (RFC 4511 §4.1.9): constraintViolation,
/// noSuchObject, inappropriateAuthentication, invalidCredentials, insufficientAccessRights and unwillingToPerform.
const REFUSALS: [u32; 6] = [19, 32, 48, 49, 50, 53];

const SIZE_LIMIT_EXCEEDED: u32 = 4;

pub struct Directory {
    urls: Vec<Url>,
    /// The index of the URL to try first, so that a dead server does not delay every login.
    preferred: AtomicUsize,
    tls: Arc<ClientConfig>,
    has_tls_on_loopback: bool,
    /// The DN and the password with which the node searches.
    service: Option<(String, LiveFile<String>)>,
    base: String,
    query: Query,
    gate: Gate,
}

impl Directory {
    pub(crate) fn load(settings: &Settings) -> Result<Directory, String> {
        Ok(Directory {
            urls: settings.ldap_urls.iter().map(|url| setup::url("ldap_urls", url)).collect::<Result<_, _>>()?,
            preferred: AtomicUsize::new(0),
            service: service(settings)?,
            base: required(&settings.ldap_base, "ldap_base", "ldap_urls")?.clone(),
            query: Query::new(&settings.ldap_name_attribute, settings.ldap_filter.as_deref())?,
            tls: Arc::new(setup::tls("ldap_ca_file", settings.ldap_ca_file.as_deref())?),
            has_tls_on_loopback: settings.ldap_ca_file.is_some(),
            gate: Gate::new(),
        })
    }

    /// Returns the subject of the account's entry, if the password is right.
    pub async fn verify(&self, account: &BareJid, password: &str) -> Result<String, LoginError> {
        // RFC 4513 §5.1.2: a bind with an empty password is anonymous, and succeeds. A directory may apply SASLprep first, or end
        // the password at a null byte.
        let is_empty = password.contains('\0') || stringprep::saslprep(password).is_ok_and(|prepared| prepared.is_empty());
        if is_empty && !planted::is(Bug::EmptyPasswordBinds) {
            return Err(LoginError::refused("the password is empty"));
        }
        self.gate.pass(self.ask_any(account, password)).await
    }

    pub(crate) async fn probe(&self) -> Vec<Result<String, String>> {
        let mut findings = Vec::new();
        for url in &self.urls {
            let search = async {
                let (mut ldap, filter, unsearched) =
                    (self.connect(url).await?, self.query.everybody(), failed("cannot search `ldap_base`"));
                ldap.with_search_options(SearchOptions::new().sizelimit(1));
                let found = ldap.search(&self.base, Scope::Subtree, &filter, ["1.1"]).await.map_err(&unsearched)?;
                if !found.0.is_empty() {
                    return Ok(());
                }
                found.success().map_err(unsearched)?;
                Err(LoginError::TryLater(format!("no entry matches {filter}; check `ldap_name_attribute` and `ldap_filter`")))
            };
            let found = guarded(url, CALLS_MAX, search).await;
            findings.push(found.map(|_| format!("{url} lets the node search `ldap_base`")).map_err(|error| error.to_string()));
        }
        findings
    }

    /// Checks that at least one server lets the node search, which is enough for logins.
    pub async fn check(&self) -> Result<(), String> {
        let failures: Vec<String> = self.probe().await.into_iter().filter_map(Result::err).collect();
        if failures.len() < self.urls.len() { Ok(()) } else { Err(failures.join("; ")) }
    }

    /// Each server gets a share of the time for its search. Only one gets the password, because each wrong bind counts towards the
    /// directory's lockout.
    async fn ask_any(&self, account: &BareJid, password: &str) -> Result<String, LoginError> {
        let (first, count, began) = (self.preferred.load(Ordering::Relaxed), self.urls.len(), Instant::now());
        let mut failures = Vec::new();
        for (index, url) in self.urls.iter().enumerate().cycle().skip(first).take(count) {
            let verdict = match guarded(url, CALLS_MAX / count as u32, self.find(url, account)).await {
                Err(LoginError::TryLater(cause)) => {
                    failures.push(cause);
                    continue;
                }
                Err(refusal) => Err(refusal),
                Ok(found) => guarded(url, CALLS_MAX.saturating_sub(began.elapsed()), found.bind(password)).await,
            };
            let has_failed = matches!(verdict, Err(LoginError::TryLater(_)));
            self.preferred.store((index + usize::from(has_failed)) % count, Ordering::Relaxed);
            return verdict;
        }
        Err(LoginError::TryLater(failures.join("; ")))
    }

    /// Whether the connection to any of its servers has TLS.
    pub fn uses_tls(&self) -> bool {
        self.urls.iter().any(|url| self.needs_tls(url) || url.scheme() == "ldaps")
    }

    fn needs_tls(&self, url: &Url) -> bool {
        self.has_tls_on_loopback || !setup::is_loopback(url)
    }

    async fn connect(&self, url: &Url) -> Result<Ldap, LoginError> {
        let settings = LdapConnSettings::new().set_config(self.tls.clone()).set_starttls(self.needs_tls(url));
        let (connection, mut ldap) =
            LdapConnAsync::from_url_with_settings(settings, url).await.map_err(failed("cannot connect"))?;
        // The task ends when `ldap` is dropped.
        tokio::spawn(connection.drive());
        if let Some((dn, password)) = &self.service {
            let bound = ldap.simple_bind(dn, &password.read().await.map_err(LoginError::TryLater)?).await;
            bound.and_then(LdapResult::success).map_err(failed("cannot bind as `ldap_bind_dn`"))?;
        }
        Ok(ldap)
    }

    async fn find(&self, url: &Url, account: &BareJid) -> Result<Found, LoginError> {
        let mut ldap = self.connect(url).await?;
        let (filter, unsearched) = (self.query.filter(account.local().unwrap_or_default()), failed("cannot search `ldap_base`"));
        ldap.with_search_options(SearchOptions::new().sizelimit(2));
        let found = ldap.search(&self.base, Scope::Subtree, &filter, self.query.attributes()).await.map_err(&unsearched)?;
        if found.0.len() > 1 || found.1.rc == SIZE_LIMIT_EXCEEDED {
            return Err(LoginError::Refused(format!("several entries match {filter}; narrow `ldap_base` or `ldap_filter`")));
        }
        let entry = found.success().map_err(unsearched)?.0.pop();
        let entry = SearchEntry::construct(entry.ok_or_else(|| LoginError::Refused(format!("no entry matches {filter}")))?);
        Ok(Found { ldap, subject: self.query.subject(&entry, account).map_err(LoginError::Refused)?, dn: entry.dn })
    }
}

/// A user's entry, and the connection that has found it.
struct Found {
    ldap: Ldap,
    dn: String,
    subject: String,
}

impl Found {
    async fn bind(mut self, password: &str) -> Result<String, LoginError> {
        let bound = self.ldap.simple_bind(&self.dn, password).await.and_then(LdapResult::success);
        // The verdict stands even if the server has closed the connection.
        let _ = self.ldap.unbind().await;
        match bound {
            Err(LdapError::LdapResult { result }) if REFUSALS.contains(&result.rc) => {
                Err(LoginError::Refused(format!("the directory refuses the bind as {:?}: {result}", self.dn)))
            }
            bound => bound.map(|_| self.subject).map_err(failed("cannot bind as the user")),
        }
    }
}

/// Limits the time of the calls to one server, and names it in a failure. `ldap3` panics on a malformed response.
async fn guarded<T>(url: &Url, limit: Duration, calls: impl Future<Output = Result<T, LoginError>>) -> Result<T, LoginError> {
    let cause = match timeout(limit, AssertUnwindSafe(calls).catch_unwind()).await {
        Ok(Ok(Err(LoginError::TryLater(cause)))) => cause,
        Ok(Ok(verdict)) => return verdict,
        Ok(Err(_)) => "its response is not valid LDAP".to_owned(),
        Err(_) => format!("timed out after {limit:.1?}"),
    };
    Err(LoginError::TryLater(format!("{url}: {cause}")))
}

fn service(settings: &Settings) -> Result<Option<(String, LiveFile<String>)>, String> {
    if settings.ldap_bind_dn.is_none() && settings.ldap_password_file.is_none() {
        return Ok(None);
    }
    let dn = required(&settings.ldap_bind_dn, "ldap_bind_dn", "ldap_password_file")?;
    let path = required(&settings.ldap_password_file, "ldap_password_file", "ldap_bind_dn")?;
    Ok(Some((dn.clone(), LiveFile::open("ldap_password_file", path, read_secret)?)))
}

fn failed(step: &'static str) -> impl Fn(LdapError) -> LoginError {
    move |error| match error {
        LdapError::LdapResult { result } => LoginError::TryLater(format!("{step}: {result}")),
        LdapError::OpSend { .. } | LdapError::ResultRecv { .. } => {
            LoginError::TryLater(format!("{step}: the connection was closed"))
        }
        error => LoginError::TryLater(format!("{step}: {error}")),
    }
}
