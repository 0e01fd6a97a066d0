//! Takes a lockout to meta, which has the rules.

use conclave_accounts::{Account, AccountRefusal};
use conclave_meta::{Actor, ApiToken, Leaver, Lockout, MetaRequest};
use conclave_xmpp::BareJid;
use tracing::info;

use super::invitations::{NewInvitation, new_reset, new_token};
use super::{AccountError, AccountStore, on_blocking_thread};

const NO_LEADER: &str =
    "the cluster does not respond, and no device was locked out; make sure that a majority of the nodes is running";

const OVERTAKEN: &str = "the password was reset at the same time; repeat the lockout";

impl AccountStore {
    /// Returns the link for a new password; `None` if the account is suspended now.
    ///
    /// Takes no turn among the requests about invitations, so that clients cannot keep an operator waiting.
    pub async fn lock_out(&self, jid: &BareJid, reinstates: bool, actor: &Actor) -> Result<Option<NewInvitation>, AccountError> {
        // A lagging replica would give an old count of resets.
        let meta = self.cluster.confirmed_meta().await.ok_or_else(|| AccountError::Unreachable(NO_LEADER.to_owned()))?;
        let found = meta.accounts().get(jid).ok_or_else(|| self.absence(jid))?;

        let token = new_token();
        let digest = ApiToken::digest_of(&token);
        let reset = new_reset(jid.clone(), actor);
        let lockout = Lockout {
            account: jid.clone(),
            generation: found.generation,
            resets: found.resets,
            credentials: self.without_password(jid),
            digest,
            reset: reset.clone(),
            reinstates,
        };
        self.ask(MetaRequest::LockOut(Box::new(lockout))).await.map_err(|error| match error {
            AccountError::Refused(AccountRefusal::ResetSinceLogin) => AccountError::Unreachable(OVERTAKEN.to_owned()),
            error => error,
        })?;

        if !found.is_suspended {
            self.note_suspension(jid, Some("its devices were locked out".to_owned())).await;
        }

        let link = self.meta().open_invitation(&digest, reset.created).ok().map(|reset| self.links_of(reset, &token));
        let id = link.as_ref().map(|link| link.id.to_string());
        info!(name: "account_locked_out", account = %jid, %actor, id, "all devices locked out");

        self.cluster.wait_for_peers().await;
        Ok(link)
    }

    /// `searched` is the account as it was before its source was asked.
    pub(crate) async fn log_out_leaver(&self, jid: &BareJid, searched: &Account) -> Result<(), AccountError> {
        let leaver = Leaver {
            account: jid.clone(),
            source: searched.source.clone(),
            generation: searched.generation,
            login_version: searched.login_version,
            credentials: self.without_password(jid),
        };
        self.ask(MetaRequest::LogOutLeaver(Box::new(leaver))).await
    }

    /// People type the password that they know, which would let the lost device in again.
    pub(super) async fn check_not_locked_out(&self, account: &BareJid, password: &str) -> Result<(), AccountError> {
        let Some(keys) = self.get(account).and_then(|found| found.locked_out_keys) else { return Ok(()) };

        let password = password.to_owned();
        let is_same = on_blocking_thread(move || keys.verify_plain(&password)).await;
        if is_same { Err(AccountError::LockedOutPassword) } else { Ok(()) }
    }
}
