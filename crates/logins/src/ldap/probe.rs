//! Tries the steps of a login at each server. It binds as no user, because a wrong password counts towards the directory's lockout.

use futures_util::future::join_all;
use ldap3::SearchEntry;

use super::Directory;
use super::connection::Search;

/// How many entries a probe reads. The first ones often belong to machines and services.
const SAMPLE_ENTRIES: i32 = 20;

/// For how many of these entries a probe tries the search of a login. Each search can take as long as a login.
const LOGINS_MAX: usize = 3;

impl Directory {
    pub(crate) async fn probe(&self) -> Vec<Result<String, String>> {
        join_all((0..self.servers.len()).map(|server| self.try_logins(server))).await
    }

    /// Checks that at least one server shows entries with ids, which is enough for logins.
    pub async fn check(&self) -> Result<(), String> {
        let samples = join_all((0..self.servers.len()).map(|server| self.sample(server))).await;
        let failures: Vec<String> = samples.into_iter().filter_map(Result::err).collect();
        if failures.len() < self.servers.len() { Ok(()) } else { Err(failures.join("; ")) }
    }

    async fn try_logins(&self, server: usize) -> Result<String, String> {
        let url = &self.servers[server].url;
        let sample = self.sample(server).await?;
        let accounts: Vec<_> = sample.iter().flat_map(|entry| self.query.accounts(entry)).take(LOGINS_MAX).collect();

        let mut cause = "the first entries show no name that fits before the @ of a JID; check `ldap_name_attribute`".to_owned();
        for account in accounts {
            let search = self.search_for(&account);
            let found = self.search_at(server, &search).await?;
            match self.person(&found, &search, &account) {
                Ok(_) => return Ok(format!("{url} lets the node search `ldap_base`, and read a user's name and id")),
                Err(refusal) => cause = refusal,
            }
        }
        Err(format!("{url}: {cause}"))
    }

    /// Returns some entries that match `ldap_filter` and show an id.
    async fn sample(&self, server: usize) -> Result<Vec<SearchEntry>, String> {
        let search = Search::sample(self.query.everybody(), SAMPLE_ENTRIES);
        let found = self.search_at(server, &search).await?;

        let mut cause = format!("no entry matches {}; check `ldap_name_attribute` and `ldap_filter`", search.filter);
        let mut usable = Vec::new();
        for entry in found.entries {
            match self.query.id(&entry) {
                Ok(_) => usable.push(entry),
                Err(lack) => cause = lack,
            }
        }
        if usable.is_empty() { Err(format!("{}: {cause}", self.servers[server].url)) } else { Ok(usable) }
    }
}
