//! Checks the passwords of console admins, under the same rate limiter as the logins of XMPP clients.

use std::sync::Arc;

use conclave_node::Node;
use conclave_node::accounts::outside_logins::{LoginError, Proof, Verified};
use conclave_streams::client::RemoteEnd;
use conclave_streams::logins::Logins;
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::Denial;
use tokio::sync::Semaphore;

/// How many stored passwords a listener checks at once. Anyone can cause a check, and each takes milliseconds of CPU time.
const DERIVATIONS_MAX: usize = 1;

pub struct Passwords {
    logins: Arc<Logins>,
    derivations: Semaphore,
}

impl Passwords {
    pub fn new(logins: Arc<Logins>) -> Passwords {
        Passwords { logins, derivations: Semaphore::new(DERIVATIONS_MAX) }
    }

    /// Succeeds only for a console admin.
    pub async fn check(&self, node: &Node, client: RemoteEnd, name: &str, password: &str) -> Result<Verified, Denial> {
        let account = node.accounts.account(name).ok();
        let check = async { self.verify(node, account.as_ref().ok_or(Denial::Refused)?, password).await };
        self.logins.check_in_turn(client, account.as_ref(), check).await
    }

    async fn verify(&self, node: &Node, account: &BareJid, password: &str) -> Result<Verified, Denial> {
        let admin = node.accounts.get(account).filter(|found| found.is_admin && !found.is_suspended);

        // A hung directory must not lock out the admins with a stored password.
        let asks_directory = admin.as_ref().is_some_and(|admin| admin.source.is_outside());
        let _permit = if asks_directory { None } else { self.derivations.acquire().await.ok() };

        // The flag comes first, because an outside source would create a missing account.
        if admin.is_none() {
            // This takes as long as for an admin, so the time reveals no names.
            _ = node.accounts.check(account.as_str(), password).await;
            return Err(Denial::Refused);
        }

        node.outside.verify(Proof::Password { account, password }).await.map_err(|error| match error {
            LoginError::Refused(_) | LoginError::Disabled(_) => Denial::Refused,
            LoginError::TryLater(_) => Denial::TryLater,
        })
    }
}
