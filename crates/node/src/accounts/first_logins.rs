//! Takes a node's first logins to meta's leader. Only one request is in flight, so that a crowd does not delay meta's decisions
//! about nodes. The logins that arrive meanwhile share the next request.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{FirstLogin, MetaRequest};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::{AccountError, AccountStore};
use crate::tasks;
use crate::ticks;

/// The maximum number of logins in one request. With the longest names and subjects, they fill a quarter of a log entry.
const BATCH_MAX: usize = 256;

/// How long a login waits for its account. This outlasts an election of meta's leader, and the batches of a crowd.
const WAIT_MAX: Duration = Duration::from_secs(15);

pub(super) struct FirstLogins {
    queue: mpsc::Sender<Waiting>,
}

struct Waiting {
    login: FirstLogin,
    answer: oneshot::Sender<Result<(), AccountError>>,
}

impl FirstLogins {
    /// The task ends when the result is dropped.
    pub fn start(accounts: Arc<AccountStore>) -> FirstLogins {
        let (queue, waiting) = mpsc::channel(BATCH_MAX);
        tasks::spawn(serve(accounts, waiting));
        FirstLogins { queue }
    }

    /// Returns when this node has applied the leader's decision. The leader may have skipped the login.
    pub async fn submit(&self, login: FirstLogin) -> Result<(), AccountError> {
        let decided = async {
            let (answer, answered) = oneshot::channel();
            self.queue.send(Waiting { login, answer }).await.ok()?;
            answered.await.ok()
        };

        let outcome = timeout(WAIT_MAX, decided).await.ok().flatten();
        outcome.unwrap_or_else(|| Err(AccountError::Unreachable("timed out behind other first logins".to_owned())))
    }
}

async fn serve(accounts: Arc<AccountStore>, mut queue: mpsc::Receiver<Waiting>) {
    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, BATCH_MAX).await > 0 {
        ask_together(&accounts, std::mem::take(&mut batch)).await;
    }
}

async fn ask_together(accounts: &AccountStore, batch: Vec<Waiting>) {
    let logins = batch.iter().map(|waiting| waiting.login.clone()).collect();
    let outcome =
        accounts.ask(MetaRequest::AdmitAll { logins, now: ticks::unix_seconds() }).await.map_err(|error| error.to_string());

    for waiting in batch {
        let _ = waiting.answer.send(outcome.clone().map_err(AccountError::Unreachable));
    }
}
