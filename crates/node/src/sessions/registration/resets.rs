//! A person sets a new password with the token of a reset. The reset ends all sessions of the old password.

use conclave_accounts::features::push::PushRequest;
use conclave_xmpp::BareJid;

use super::{Registrar, lock_out_devices};
use crate::accounts::AccountError;

impl Registrar {
    /// Each node ends the account's sessions when it sees the new count of resets. FAST tokens derive from the old credentials.
    pub(super) async fn reset_password(&self, token: &str, account: &BareJid, password: &str) -> Result<(), AccountError> {
        let outcome = self.accounts.redeem(token, account.as_str(), password, None).await.map(drop);
        match outcome {
            Ok(()) => lock_out_devices(&self.hub, account, None).await,
            // The entry may yet commit, and nobody could repeat the request with its spent token.
            Err(AccountError::Unreachable(_)) => self.hub.tell_push(account, PushRequest::Revoke(account.clone(), None)).await,
            Err(_) => {}
        }
        outcome
    }
}
