//! A session changes its own account (XEP-0077). Meta's leader judges the session's login, because this node may lag.

use std::sync::Arc;

use conclave_meta::{MetaRequest, OwnChange};
use conclave_xmpp::{Credentials, Feature};
use tracing::info;

use crate::accounts::{AccountError, AccountStore};
use crate::sessions::session::handle::SessionHandle;
use crate::ticks;

impl AccountStore {
    /// The change outdates every login but that of `session`.
    pub async fn set_password_by_session(&self, session: &Arc<SessionHandle>, password: &str) -> Result<(), AccountError> {
        let account = session.session.jid.to_bare();
        let credentials = self.derive_chosen(&account, password).await?;
        self.ask(MetaRequest::ChangeOwnAccount(own_change(session, Some(credentials.clone())))).await?;

        // An admin may have set another password since.
        if let Some(changed) = self.get(&account).filter(|found| *found.credentials == credentials) {
            session.advance_login(changed.login_version);
        }

        self.cluster.wait_for_peers().await;
        info!(name: "password_changed", %account, "password changed");
        Ok(())
    }

    /// Waits for no peer, because the user must get the result before the session ends.
    pub async fn delete_by_session(&self, session: &SessionHandle) -> Result<(), AccountError> {
        let account = session.session.jid.to_bare();
        let trashes_at = self.meta().has(Feature::AccountTrash).then(ticks::wall_clock);
        self.ask(MetaRequest::ChangeOwnAccount(OwnChange { trashes_at, ..own_change(session, None) })).await?;
        info!(name: "account_deleted", %account, "account deleted");
        Ok(())
    }
}

fn own_change(session: &SessionHandle, credentials: Option<Credentials>) -> OwnChange {
    OwnChange {
        account: session.session.jid.to_bare(),
        resets: session.resets(),
        login_version: session.login_version(),
        credentials,
        trashes_at: None,
    }
}
