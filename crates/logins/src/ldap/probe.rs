//! Tries the steps of a login at each server. It binds as no user, because a wrong password counts towards the directory's lockout.

use futures_util::future::join_all;

use super::Directory;
use super::connection::{Connection, Found, Search};
use crate::planted::{self, Bug};

/// How many entries a probe reads. The first ones often belong to machines and services.
const SAMPLE_ENTRIES: i32 = 20;

/// For how many of these entries a probe tries the search of a login. Each search can take as long as a login.
const LOGINS_MAX: usize = 3;

#[derive(Default)]
pub(super) struct WorkingServers {
    pub connections: Vec<Connection>,
    /// Why the others have failed their probes.
    pub failures: Vec<String>,
}

impl Directory {
    pub(crate) async fn probe(&self) -> Vec<Result<String, String>> {
        join_all((0..self.servers.len()).map(|server| self.try_logins(server))).await
    }

    /// Checks that at least one server shows entries with ids, which is enough for logins.
    pub async fn check(&self) -> Result<(), String> {
        self.working_servers().await.map(drop)
    }

    /// Whether the servers answer, but none has an entry that the settings admit.
    pub async fn admits_nobody(&self) -> bool {
        let search = self.search_for_sample();
        let answers = join_all((0..self.servers.len()).map(|server| self.search_at(server, &search))).await;
        answers.iter().all(|answer| answer.as_ref().is_ok_and(|found| found.entries.is_empty()))
    }

    /// Binds once at each server. Fails unless one passes its probe.
    pub(super) async fn working_servers(&self) -> Result<WorkingServers, String> {
        let mut servers = WorkingServers::default();
        if planted::is(Bug::FirstServerDecides) {
            servers.connections.push(self.search_at(0, &self.search_for_sample()).await?.connection);
            return Ok(servers);
        }

        for sample in join_all((0..self.servers.len()).map(|server| self.sample(server))).await {
            match sample {
                Ok(sample) => servers.connections.push(sample.connection),
                Err(cause) => servers.failures.push(cause),
            }
        }
        if servers.connections.is_empty() { Err(servers.failures.join("; ")) } else { Ok(servers) }
    }

    /// Checks that a server has not lost its entries since its first probe.
    pub(super) async fn probe_again(&self, connection: &Connection) -> Result<(), String> {
        let found = self.search_again(connection, &self.search_for_sample()).await?;
        self.with_ids(found).map(drop)
    }

    async fn try_logins(&self, server: usize) -> Result<String, String> {
        let url = &self.servers[server].url;
        let sample = self.sample(server).await?;
        let accounts: Vec<_> = sample.entries.iter().flat_map(|entry| self.query.accounts(entry)).take(LOGINS_MAX).collect();

        let mut cause = "the first entries show no name that fits before the @ of a JID; check `ldap_name_attribute`".to_owned();
        for account in accounts {
            let search = self.search_for(&account);
            let found = self.search_again(&sample.connection, &search).await?;
            match self.person(&found, &search, &account) {
                Ok(_) => return Ok(format!("{url} lets the node search `ldap_base`, and read a user's name and id")),
                Err(refusal) => cause = refusal,
            }
        }
        Err(format!("{url}: {cause}"))
    }

    /// Returns some entries that match `ldap_filter` and show an id.
    async fn sample(&self, server: usize) -> Result<Found, String> {
        self.with_ids(self.search_at(server, &self.search_for_sample()).await?)
    }

    fn search_for_sample(&self) -> Search {
        Search::sample(self.query.everybody(), SAMPLE_ENTRIES)
    }

    fn with_ids(&self, mut found: Found) -> Result<Found, String> {
        let mut cause = format!("no entry matches {}; check `ldap_name_attribute` and `ldap_filter`", self.query.everybody());
        found.entries.retain(|entry| self.query.id(entry).map_err(|lack| cause = lack).is_ok());

        let url = &self.servers[found.connection.server].url;
        if found.entries.is_empty() { Err(format!("{url}: {cause}")) } else { Ok(found) }
    }
}
