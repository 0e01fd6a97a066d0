//! The calls on one connection to a directory server.

use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchEntry, SearchOptions, StdStream};
use reqwest::Url;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::Directory;
use crate::addresses::Failure;
use crate::gate::CALLS_MAX;
use crate::{LoginError, pinning};

/// The result codes with which directories refuse a wrong password or a locked user (RFC 4511 §4.1.9): constraintViolation,
/// noSuchObject, inappropriateAuthentication, invalidCredentials, insufficientAccessRights and unwillingToPerform.
const REFUSALS: [u32; 6] = [19, 32, 48, 49, 50, 53];

/// The result codes busy and unavailable.
const TRANSIENT: [u32; 2] = [51, 52];

const SIZE_LIMIT_EXCEEDED: u32 = 4;

/// The result codes timeLimitExceeded and adminLimitExceeded. A search without an index meets them in a large directory.
const SERVER_LIMITS: [u32; 2] = [3, 11];

/// `ldap3` panics on such a response.
const MALFORMED: &str = "its response is not valid LDAP";

/// The timeout for a search of a round. It names many entries, and nobody waits for it.
const BULK_MAX: Duration = Duration::from_secs(30);

pub(super) struct Search {
    pub filter: String,
    pub entries_max: i32,
    /// Whether some of the matching entries are enough. A login must know them all.
    pub is_sample: bool,
    /// Also holds for the bind that follows.
    pub deadline: Instant,
}

/// The result of a search, and its connection.
pub(super) struct Found {
    pub entries: Vec<SearchEntry>,
    /// Whether further entries match.
    pub has_more: bool,
    pub connection: Connection,
}

/// A connection on which the node has bound as itself. Clones share it.
#[derive(Clone)]
pub(super) struct Connection {
    /// An index into the directory's servers.
    pub server: usize,
    pub address: SocketAddr,
    ldap: Ldap,
}

impl Search {
    pub fn new(filter: String, entries_max: i32) -> Search {
        Search { filter, entries_max, is_sample: false, deadline: Instant::now() + CALLS_MAX }
    }

    pub fn sample(filter: String, entries_max: i32) -> Search {
        Search { is_sample: true, ..Search::new(filter, entries_max) }
    }

    pub fn bulk(filter: String, entries_max: i32) -> Search {
        Search { deadline: Instant::now() + BULK_MAX, ..Search::new(filter, entries_max) }
    }
}

impl Directory {
    pub(super) async fn search_at_address(&self, server: usize, address: SocketAddr, search: &Search) -> Result<Found, Failure> {
        let url = &self.servers[server].url;
        let calls = async {
            let mut ldap = self.connect(url, address).await.map_err(|error| failure(url, "cannot connect", error))?;
            self.bind_as_service(url, &mut ldap).await?;
            self.run(Connection { server, address, ldap }, search).await
        };
        without_panic(url, calls).await
    }

    /// Searches without a new bind. Hosted directories ration those.
    pub(super) async fn search_again(&self, connection: &Connection, search: &Search) -> Result<Found, String> {
        let url = &self.servers[connection.server].url;
        match timeout_at(search.deadline, without_panic(url, self.run(connection.clone(), search))).await {
            Ok(Ok(found)) => Ok(found),
            Ok(Err(Failure::Transient(cause) | Failure::Permanent(cause))) => Err(cause),
            Err(_) => Err(format!("{url}: a search has timed out")),
        }
    }

    async fn run(&self, mut connection: Connection, search: &Search) -> Result<Found, Failure> {
        let url = &self.servers[connection.server].url;
        let unsearched = |error| failure(url, "cannot search `ldap_base`", error);

        let ldap = connection.ldap.with_search_options(SearchOptions::new().sizelimit(search.entries_max));
        let found = ldap.search(&self.base, Scope::Subtree, &search.filter, self.query.attributes()).await;
        let ldap3::SearchResult(entries, result) = found.map_err(unsearched)?;

        let has_more = result.rc == SIZE_LIMIT_EXCEEDED;
        let has_enough = search.is_sample && !entries.is_empty() && SERVER_LIMITS.contains(&result.rc);
        if !has_more && !has_enough {
            result.success().map_err(unsearched)?;
        }
        Ok(Found { entries: entries.into_iter().map(SearchEntry::construct).collect(), has_more, connection })
    }

    pub(super) async fn bind(
        &self,
        connection: &mut Connection,
        dn: &str,
        password: &str,
        deadline: Instant,
    ) -> Result<(), LoginError> {
        let url = &self.servers[connection.server].url;
        let calls = async {
            let bound = connection.ldap.simple_bind(dn, password).await.and_then(LdapResult::success);
            // The verdict stands even if the server has closed the connection.
            let _ = connection.ldap.unbind().await;
            bound
        };

        let cause = match timeout_at(deadline, AssertUnwindSafe(calls).catch_unwind()).await {
            Ok(Ok(Ok(_))) => return Ok(()),
            Ok(Ok(Err(LdapError::LdapResult { result }))) if REFUSALS.contains(&result.rc) => {
                return Err(LoginError::Refused(format!("the directory refuses the bind as {dn:?}: {result}")));
            }
            Ok(Ok(Err(error))) => describe(&error),
            Ok(Err(_)) => MALFORMED.to_owned(),
            Err(_) => format!("timed out after {CALLS_MAX:?}"),
        };
        Err(LoginError::TryLater(format!("{url}: cannot bind as the user: {cause}")))
    }

    async fn connect(&self, url: &Url, address: SocketAddr) -> Result<Ldap, LdapError> {
        let stream = StdStream::Tcp(TcpStream::connect(address).await?.into_std()?);
        let settings = LdapConnSettings::new().set_config(self.tls.clone()).set_starttls(self.needs_tls(url));
        let (connection, ldap) = LdapConnAsync::from_url_with_settings(settings.set_std_stream(stream), url).await?;

        // The task ends when `ldap` is dropped.
        tokio::spawn(connection.drive());
        Ok(ldap)
    }

    async fn bind_as_service(&self, url: &Url, ldap: &mut Ldap) -> Result<(), Failure> {
        let Some((dn, password)) = &self.service else { return Ok(()) };
        let password = password.read().await.map_err(|cause| Failure::Permanent(format!("{url}: {cause}")))?;

        let bound = ldap.simple_bind(dn, &password).await.and_then(LdapResult::success);
        bound.map(drop).map_err(|error| failure(url, "cannot bind as `ldap_bind_dn`", error))
    }
}

async fn without_panic(url: &Url, calls: impl Future<Output = Result<Found, Failure>>) -> Result<Found, Failure> {
    AssertUnwindSafe(calls).catch_unwind().await.unwrap_or_else(|_| Err(Failure::Permanent(format!("{url}: {MALFORMED}"))))
}

fn failure(url: &Url, step: &str, error: LdapError) -> Failure {
    let cause = format!("{url}: {step}: {}", describe(&error));
    match error {
        LdapError::LdapResult { result } if !TRANSIENT.contains(&result.rc) => Failure::Permanent(cause),
        _ => Failure::Transient(cause),
    }
}

fn describe(error: &LdapError) -> String {
    match error {
        LdapError::LdapResult { result } => result.to_string(),
        LdapError::OpSend { .. } | LdapError::ResultRecv { .. } => "the connection was closed".to_owned(),
        error => pinning::with_advice(error.to_string(), "ldap_ca_file"),
    }
}
