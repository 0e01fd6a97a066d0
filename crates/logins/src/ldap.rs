//! Verifies a password with an LDAP directory: finds the user's one entry, and binds as it. Each login has its own connection.

mod connection;
mod entry;
mod probe;

use std::net::SocketAddr;
use std::sync::Arc;

use conclave_config::{Settings, read_secret};
use conclave_xmpp::BareJid;
use reqwest::Url;
use rustls::ClientConfig;

use crate::LoginError;
use crate::failover::Failover;
use crate::gate::Gate;
use crate::planted::{self, Bug};
use crate::setup::{self, LiveFile, required};
use connection::{Found, Search};
use entry::Query;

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
        })
    }

    /// Returns the account's entry, if the password is right.
    pub async fn verify(&self, account: &BareJid, password: &str) -> Result<Person, LoginError> {
        // RFC 4513 §5.1.2: a bind with an empty password is anonymous, and succeeds. A directory may apply SASLprep first, or end
        // the password at a null byte.
        let is_empty = password.contains('\0') || stringprep::saslprep(password).is_ok_and(|prepared| prepared.is_empty());
        if is_empty && !planted::is(Bug::EmptyPasswordBinds) {
            return Err(LoginError::refused("the password is empty"));
        }
        self.gate.pass(self.search_and_bind(account, password)).await
    }

    /// Whether an entry has the account's name, so that no invitee takes it. Ignores `ldap_filter`, because a person who may not
    /// log in today may tomorrow.
    pub async fn has_name(&self, account: &BareJid) -> Result<bool, LoginError> {
        let filter = self.query.named(account.local().unwrap_or_default());
        let found = self.gate.pass(async { self.search(&Search::sample(filter, 1)).await }).await?;
        Ok(found.has_more || !found.entries.is_empty())
    }

    /// The subject of the entry with which the account could log in now; `None` if no entry matches. An entry that is ambiguous or
    /// unreadable gives an error, because it does not show that the person has left.
    pub async fn subject_of(&self, account: &BareJid) -> Result<Option<String>, LoginError> {
        let searching = async {
            let search = self.search_for(account);
            let found = self.search(&search).await?;
            if found.entries.is_empty() && !found.has_more {
                return Ok(None);
            }
            self.person(&found, &search, account).map(|person| Some(person.subject)).map_err(LoginError::Refused)
        };
        self.gate.pass(searching).await
    }

    /// Whether the connection to any of its servers has TLS.
    pub fn uses_tls(&self) -> bool {
        self.servers.iter().any(|server| self.needs_tls(&server.url) || server.url.scheme() == "ldaps")
    }

    fn needs_tls(&self, url: &Url) -> bool {
        self.has_tls_on_loopback || !setup::is_loopback(url)
    }

    /// The password goes to one server, and only once, because each wrong bind counts towards the directory's lockout.
    async fn search_and_bind(&self, account: &BareJid, password: &str) -> Result<Person, LoginError> {
        let search = self.search_for(account);
        let mut found = self.search(&search).await?;
        let person = self.person(&found, &search, account).map_err(LoginError::Refused)?;

        let verdict = self.bind(&mut found, &person.dn, password, search.deadline).await;
        if let Err(LoginError::TryLater(_)) = verdict {
            self.failover.note_failure(found.server);
            self.servers[found.server].addresses.note_failure(found.address);
        }
        verdict.map(|()| person)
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
        self.failover.ask(servers, |server| self.search_at(server, search)).await.map_err(LoginError::TryLater)
    }

    async fn search_at(&self, server: usize, search: &Search) -> Result<Found, String> {
        let Server { url, addresses } = &self.servers[server];
        addresses.ask_host(url, search.deadline, |address| self.search_at_address(server, address, search)).await
    }
}

fn service(settings: &Settings) -> Result<Option<(String, LiveFile<String>)>, String> {
    if settings.ldap_bind_dn.is_none() && settings.ldap_password_file.is_none() {
        return Ok(None);
    }
    let dn = required(&settings.ldap_bind_dn, "ldap_bind_dn", "ldap_password_file")?;
    let path = required(&settings.ldap_password_file, "ldap_password_file", "ldap_bind_dn")?;
    Ok(Some((dn.clone(), LiveFile::open("ldap_password_file", path, read_secret)?)))
}
