//! Verifies a password with an LDAP directory: finds the user's one entry, and binds as it. Each login has its own connection.

mod connection;
mod disabled;
mod entry;
mod names;
mod probe;
mod round;

use std::net::SocketAddr;
use std::sync::Arc;

use conclave_config::{Settings, read_secret};
use conclave_xmpp::BareJid;
use reqwest::Url;
use rustls::ClientConfig;
use tokio::sync::Mutex;

use crate::LoginError;
use crate::failover::Failover;
use crate::gate::Gate;
use crate::planted::{self, Bug};
use crate::setup::{self, LiveFile, required};
use connection::{Found, Search};
use disabled::is_disabled;
use entry::Query;
use names::Probed;

pub use entry::check_filter;
pub use names::NameHolder;
pub use round::{Presence, Round, Sought};

pub struct Directory {
    servers: Vec<Server>,
    /// Chooses among the indexes of `servers`.
    failover: Failover<usize>,
    tls: Arc<ClientConfig>,
    has_tls_on_loopback: bool,
    /// The DN and the password with which the node searches.
    service: Option<(String, LiveFile<String>)>,
    base: String,
    query: Query,
    gate: Gate,
    probed: Mutex<Option<Probed>>,
}

/// An item of `ldap_urls`.
struct Server {
    url: Url,
    addresses: Failover<SocketAddr>,
}

/// What the directory knows of a user.
pub struct Person {
    dn: String,
    /// The lasting id of the entry.
    pub subject: String,
    /// The value of `ldap_full_name_attribute`, not validated.
    pub full_name: Option<String>,
}

/// A login, as far as the directory judges it. It has no `Debug`, because it holds a password.
#[derive(Clone, Copy)]
pub struct Claim<'a> {
    pub account: &'a BareJid,
    /// The subject to which the account is bound.
    pub subject: Option<&'a str>,
    pub password: &'a str,
    /// In seconds since 1970.
    pub now: u64,
}

impl Directory {
    pub(crate) fn load(settings: &Settings) -> Result<Directory, String> {
        let server = |url: &String| setup::url("ldap_urls", url).map(|url| Server { url, addresses: Failover::new() });
        Ok(Directory {
            servers: settings.ldap_urls.iter().map(server).collect::<Result<_, _>>()?,
            failover: Failover::new(),
            service: service(settings)?,
            base: required(&settings.ldap_base, "ldap_base", "ldap_urls")?.clone(),
            query: Query::new(settings)?,
            tls: Arc::new(setup::tls("ldap_ca_file", settings.ldap_ca_file.as_deref())?),
            has_tls_on_loopback: settings.ldap_ca_file.is_some(),
            gate: Gate::new(),
            probed: Mutex::default(),
        })
    }

    /// Returns the account's entry, if the password is right.
    pub async fn verify(&self, claim: Claim<'_>) -> Result<Person, LoginError> {
        let password = claim.password;

        // RFC 4513 §5.1.2: a bind with an empty password is anonymous, and succeeds. A directory may apply SASLprep first, or end
        // the password at a null byte.
        let is_empty = password.contains('\0') || stringprep::saslprep(password).is_ok_and(|prepared| prepared.is_empty());
        if is_empty && !planted::is(Bug::EmptyPasswordBinds) {
            return Err(LoginError::refused("the password is empty"));
        }
        self.gate.pass(self.search_and_bind(claim)).await
    }

    /// Whether the connection to any of its servers has TLS.
    pub fn uses_tls(&self) -> bool {
        self.servers.iter().any(|server| self.needs_tls(&server.url) || server.url.scheme() == "ldaps")
    }

    fn needs_tls(&self, url: &Url) -> bool {
        self.has_tls_on_loopback || !setup::is_loopback(url)
    }

    /// The password goes to one server, and only once, because each wrong bind counts towards the directory's lockout.
    async fn search_and_bind(&self, claim: Claim<'_>) -> Result<Person, LoginError> {
        let search = self.search_for(claim.account);
        let mut found = self.search(&search).await?;
        let mut person = self.person(&found, &search, claim.account);

        if let Some(subject) = claim.subject.filter(|subject| !person.as_ref().is_ok_and(|named| named.subject == *subject)) {
            let by_id =
                Search { deadline: search.deadline, ..Search::new(self.query.restricted(&self.query.with_id(subject)), 2) };
            found = self.search_again(&found.connection, &by_id).await.map_err(LoginError::TryLater)?;
            person = self.renamed(&mut found, subject).ok_or_else(|| lack_of_subject(claim.account, person));
        }

        let person = person.map_err(LoginError::Refused)?;
        if found.entries.iter().any(|entry| is_disabled(entry, claim.now)) {
            return Err(LoginError::Refused(format!("the entry {:?} is disabled", person.dn)));
        }

        let mut connection = found.connection;
        let verdict = self.bind(&mut connection, &person.dn, claim.password, search.deadline).await;
        if let Err(LoginError::TryLater(_)) = verdict {
            self.failover.note_failure(connection.server);
            self.servers[connection.server].addresses.note_failure(connection.address);
        }
        verdict.map(|()| person)
    }

    /// After a rename in the directory, a person logs in under the old name, which has all its phones, rooms and sanctions.
    fn renamed(&self, found: &mut Found, subject: &str) -> Option<Person> {
        found.entries.retain(|entry| !entry.dn.is_empty() && self.query.id(entry).is_ok_and(|id| id == subject));
        let [entry] = &found.entries[..] else { return None };
        Some(Person { dn: entry.dn.clone(), subject: subject.to_owned(), full_name: self.query.full_name(entry) })
    }

    /// Asks for two entries, to notice an ambiguous name.
    fn search_for(&self, account: &BareJid) -> Search {
        Search::new(self.query.filter(account.local().unwrap_or_default()), 2)
    }

    fn person(&self, found: &Found, search: &Search, account: &BareJid) -> Result<Person, String> {
        match (&found.entries[..], found.has_more) {
            ([], false) => Err(format!("no entry matches {}", search.filter)),
            ([entry], false) => Ok(Person {
                dn: entry.dn.clone(),
                subject: self.query.subject(entry, account)?,
                full_name: self.query.full_name(entry),
            }),
            _ => Err(format!("several entries match {}; narrow `ldap_base` or `ldap_filter`", search.filter)),
        }
    }

    async fn search(&self, search: &Search) -> Result<Found, LoginError> {
        let servers = (0..self.servers.len()).collect();
        let attempt = async |server| {
            let found = self.search_at(server, search).await?;
            // A replica that is being rebuilt has no people yet.
            if found.entries.is_empty() && self.servers.len() > 1 {
                self.probe_again(&found.connection).await?;
            }
            Ok(found)
        };
        self.failover.ask(servers, &attempt).await.map_err(LoginError::TryLater)
    }

    async fn search_at(&self, server: usize, search: &Search) -> Result<Found, String> {
        let Server { url, addresses } = &self.servers[server];
        addresses.ask_host(url, search.deadline, |address| self.search_at_address(server, address, search)).await
    }
}

/// `named` is what the search by name has found.
fn lack_of_subject(account: &BareJid, named: Result<Person, String>) -> String {
    named.map_or_else(
        |cause| cause,
        |_| format!("{account} has another subject than the entry of that name; `conclave user source` shows and changes it"),
    )
}

fn service(settings: &Settings) -> Result<Option<(String, LiveFile<String>)>, String> {
    if settings.ldap_bind_dn.is_none() && settings.ldap_password_file.is_none() {
        return Ok(None);
    }
    let dn = required(&settings.ldap_bind_dn, "ldap_bind_dn", "ldap_password_file")?;
    let path = required(&settings.ldap_password_file, "ldap_password_file", "ldap_bind_dn")?;
    Ok(Some((dn.clone(), LiveFile::open("ldap_password_file", path, read_secret)?)))
}
