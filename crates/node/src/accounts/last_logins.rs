//! Notes in meta when each account has last logged in. No login waits for that, and the next login repeats a failed attempt.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::MetaRequest;
use conclave_xmpp::BareJid;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::debug;

use super::AccountStore;
use crate::{tasks, ticks};

/// The maximum number of accounts in one request. The longest names fill a quarter of a log entry.
const BATCH_MAX: usize = 1_000;

/// How many logins can wait. That covers the clients of a node that has died.
const QUEUE_MAX: usize = 20_000;

/// The pause after each request, so that a morning's logins cost meta few entries.
const PAUSE: Duration = Duration::from_secs(5);

pub(super) struct LastLogins {
    accounts: Arc<AccountStore>,
    queue: mpsc::Sender<BareJid>,
}

impl LastLogins {
    /// The task ends when the result is dropped.
    pub fn start(accounts: Arc<AccountStore>) -> LastLogins {
        let (queue, waiting) = mpsc::channel(QUEUE_MAX);
        tasks::spawn(serve(accounts.clone(), waiting));
        LastLogins { accounts, queue }
    }

    pub fn note(&self, account: &BareJid) {
        if self.accounts.meta().wants_login_of(account, ticks::unix_seconds()) {
            _ = self.queue.try_send(account.clone());
        }
    }
}

async fn serve(store: Arc<AccountStore>, mut queue: mpsc::Receiver<BareJid>) {
    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let mut accounts = std::mem::take(&mut batch);
        accounts.sort_unstable();
        accounts.dedup();

        if let Err(cause) = store.ask(MetaRequest::NoteLogins { accounts, now: ticks::unix_seconds() }).await {
            debug!("cannot note the times of logins: {cause}");
        }
        sleep(PAUSE).await;
    }
}
