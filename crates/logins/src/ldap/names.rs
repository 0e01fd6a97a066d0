//! Asks who has a name, before the cluster gives that name an account. An import asks thousands of times, so lookups share their
//! connections.

use std::time::Duration;

use conclave_xmpp::BareJid;
use futures_util::future::try_join_all;
use tokio::time::Instant;

use super::Directory;
use super::connection::{Connection, Search};
use crate::LoginError;

/// How long lookups rely on one probe of the servers.
const PROBE_VALID: Duration = Duration::from_secs(10);

/// Who has a name in the directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NameHolder {
    Nobody,
    /// The entry with this subject.
    Entry(String),
    /// Several entries, or one that is unreadable. The text says which.
    Unclear(String),
}

/// The outcome of the last probe for lookups.
pub(super) struct Probed {
    ended: Instant,
    connections: Result<Vec<Connection>, String>,
}

impl Directory {
    /// Also finds an entry outside `ldap_filter`, because a person who may not log in today may tomorrow.
    pub async fn holder_of(&self, account: &BareJid) -> Result<NameHolder, LoginError> {
        let asked = Instant::now();
        let ask = async |probed_since| {
            let connections = self.connections(probed_since, asked).await?;
            try_join_all(connections.iter().map(|connection| self.holder_at(connection, account))).await
        };

        // A server may have closed its idle connection.
        let answers = match ask(asked.checked_sub(PROBE_VALID).unwrap_or(asked)).await {
            Err(_) => ask(asked).await,
            answers => answers,
        };
        let mut holders = answers.map_err(LoginError::TryLater)?;

        // A replica may lag.
        holders.retain(|holder| *holder != NameHolder::Nobody);
        holders.dedup();
        Ok(match &holders[..] {
            [] => NameHolder::Nobody,
            [holder] => holder.clone(),
            _ => NameHolder::Unclear(format!("the servers of `ldap_urls` have different entries for {account}")),
        })
    }

    /// Reuses the connections of a probe that has ended after `probed_since`. A failed probe counts only for those who waited for it.
    async fn connections(&self, probed_since: Instant, asked: Instant) -> Result<Vec<Connection>, String> {
        let mut probed = self.probed.lock().await;
        let is_valid = |last: &&Probed| last.ended >= if last.connections.is_ok() { probed_since } else { asked };
        if let Some(last) = probed.as_ref().filter(is_valid) {
            return last.connections.clone();
        }

        let connections = self.working_servers().await.map(|servers| servers.connections);
        *probed = Some(Probed { ended: Instant::now(), connections: connections.clone() });
        connections
    }

    /// The entry that can log in outranks others of its name.
    async fn holder_at(&self, connection: &Connection, account: &BareJid) -> Result<NameHolder, String> {
        let name = account.local().unwrap_or_default();
        for filter in [self.query.filter(name), self.query.named(name)] {
            let search = Search::new(filter, 2);
            let found = self.search_again(connection, &search).await?;
            if !found.entries.is_empty() || found.has_more {
                let person = self.person(&found, &search, account);
                return Ok(person.map_or_else(NameHolder::Unclear, |person| NameHolder::Entry(person.subject)));
            }
        }
        Ok(NameHolder::Nobody)
    }
}
