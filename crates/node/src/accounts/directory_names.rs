//! Copies full names from LDAP to meta. No login waits for that, and the next login repeats a failed attempt.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{FullName, TeamRequest};
use conclave_xmpp::BareJid;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::warn;

use super::AccountStore;
use crate::tasks;
use crate::telemetry::logging::Seldom;

/// The maximum number of names in one request. The longest ones fill under half of a log entry.
const BATCH_MAX: usize = 256;

/// How many names can wait. That covers a crowd that logs in during an election of meta's leader.
const QUEUE_MAX: usize = 4096;

/// The pause after each request. Users may edit their own entries, and each new name rewrites their colleagues' rosters.
const PAUSE: Duration = Duration::from_millis(250);

pub(super) struct DirectoryNames {
    accounts: Arc<AccountStore>,
    queue: mpsc::Sender<NewName>,
    failures: Seldom<String>,
}

struct NewName {
    account: BareJid,
    name: FullName,
}

impl DirectoryNames {
    /// The task ends when the result is dropped.
    pub fn start(accounts: Arc<AccountStore>) -> DirectoryNames {
        let (queue, waiting) = mpsc::channel(QUEUE_MAX);
        tasks::spawn(serve(accounts.clone(), waiting));
        DirectoryNames { accounts, queue, failures: Seldom::default() }
    }

    /// Stores the name that a login has found, if it has changed.
    pub fn note(&self, account: &BareJid, name: &str) {
        if let Err(cause) = self.enqueue(account, name) {
            self.failures.note(format!("{account}: {cause}"), |cause, number| log_failure(cause, number));
        }
    }

    fn enqueue(&self, account: &BareJid, name: &str) -> Result<(), String> {
        let name = FullName::parse(name)?;
        if self.accounts.meta().teams().full_name(account) == Some(&name) {
            return Ok(());
        }
        self.queue
            .try_send(NewName { account: account.clone(), name })
            .map_err(|_| format!("{QUEUE_MAX} other names are waiting"))
    }
}

async fn serve(accounts: Arc<AccountStore>, mut queue: mpsc::Receiver<NewName>) {
    let failures = Seldom::<String>::default();
    let mut batch = Vec::new();

    while queue.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let renames = batch.drain(..).map(|NewName { account, name }| (account, Some(name))).collect();
        if let Err(error) = accounts.ask(TeamRequest::Rename(renames).into()).await {
            failures.note(error.to_string(), |cause, number| log_failure(cause, number));
        }
        sleep(PAUSE).await;
    }
}

fn log_failure(cause: &str, number: u64) {
    warn!(name: "full_name_skipped", number, "cannot store a full name from LDAP: {cause}");
}
