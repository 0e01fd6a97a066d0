//! What a live drill asks the local node.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use conclave_daemon::admin::SocketRequest;
use conclave_daemon::admin::call::obtain;
use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_daemon::admin::operations::accounts::UserList;
use conclave_daemon::admin::operations::cluster::GetClusterStatus;
use conclave_daemon::admin::operations::drill::DrillEnd;
use conclave_daemon::admin::operations::sessions::{SessionList, SessionRow};
use conclave_daemon::args::WhichNode;
use conclave_xmpp::{BareJid, DRILL_PREFIX};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::drill::talk::Cast;

/// How often a wait asks the node again.
pub(super) const AGAIN: Duration = Duration::from_millis(250);

pub(super) struct Site {
    dir: PathBuf,
}

impl Site {
    pub fn new(dir: PathBuf) -> Site {
        Site { dir }
    }

    pub async fn ask<R: SocketRequest>(&self, request: R) -> Result<R::Output, String> {
        let node = WhichNode { dir: Some(self.dir.clone()), config: None };
        let asked = spawn_blocking(move || obtain(&node, &request).map_err(|error| error.to_string()));
        asked.await.map_err(|panicked| panicked.to_string())?
    }

    pub async fn status(&self) -> Result<ClusterStatus, String> {
        self.ask(GetClusterStatus {}).await
    }

    /// The node of each client, in the order of the cast. `None` for a client without a connection.
    pub async fn nodes_of(&self, cast: &Cast) -> Result<Vec<Option<u32>>, String> {
        let mut nodes = Vec::new();
        for person in &cast.people {
            nodes.push(self.connected(&person.jid.to_bare()).await?.map(|session| session.node));
        }
        Ok(nodes)
    }

    /// The clients of a killed drill are parked or gone.
    pub async fn check_no_drill_runs(&self) -> Result<(), String> {
        for account in self.drill_accounts().await? {
            if let Some(session) = self.connected(&account).await? {
                return Err(format!("another drill is running: it has a client at node {}", session.node));
            }
        }
        Ok(())
    }

    /// Two drills that begin together both pass the check above. Here at least one fails, so they cannot take two nodes down.
    pub async fn check_alone(&self, cast: &Cast) -> Result<(), String> {
        let own = cast.people.iter().map(|person| person.jid.to_bare()).collect();
        if self.drill_accounts().await? == own { Ok(()) } else { Err("another drill has begun".to_owned()) }
    }

    async fn drill_accounts(&self) -> Result<BTreeSet<BareJid>, String> {
        let accounts = self.ask(UserList { after: None, prefix: Some(DRILL_PREFIX.to_owned()), or_name: None }).await?;
        Ok(accounts.rows.iter().map(|account| BareJid::from_stored(account)).filter(|jid| jid.has_drill_name()).collect())
    }

    /// Retries, because the local node may just have been started.
    pub async fn erase(&self, patience: Duration) -> Result<(), String> {
        let began = Instant::now();
        loop {
            match self.ask(DrillEnd {}).await {
                Err(_) if began.elapsed() < patience => sleep(AGAIN).await,
                ended => return ended.map(drop),
            }
        }
    }

    async fn connected(&self, account: &BareJid) -> Result<Option<SessionRow>, String> {
        let sessions = self.ask(SessionList { after: None, account: Some(account.to_string()), parked: true }).await?;
        Ok(sessions.rows.into_iter().find(|session| session.parked != Some(Some(true))))
    }
}
