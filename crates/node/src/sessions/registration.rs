//! A user changes its password or deletes its account (XEP-0077).

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_accounts::features::registration::Registration;
use conclave_cluster::delivery::request::WhichSessions;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Condition, Element, Iq, Stanza, StanzaError};
use tokio::time::Instant;

use crate::locks::Locked;
use crate::membership::accounts::{AccountError, AccountStore};
use crate::sessions::hub::Hub;
use crate::sessions::session::handle::SessionHandle;

const MINUTE: Duration = Duration::from_secs(60);

pub struct Registrar {
    accounts: Arc<AccountStore>,
    hub: Arc<Hub>,
    /// The setting `password_changes_per_minute`.
    changes_per_minute: u32,
    /// When the leaky bucket of each account's password changes will be empty.
    changes: Mutex<HashMap<BareJid, Instant>>,
}

impl Registrar {
    pub fn new(accounts: Arc<AccountStore>, hub: Arc<Hub>, changes_per_minute: u32) -> Arc<Registrar> {
        Arc::new(Registrar { accounts, hub, changes_per_minute, changes: Mutex::default() })
    }

    /// Carries out a request, and answers its IQ. The change goes on if the caller stops waiting.
    pub async fn carry_out(self: &Arc<Self>, asker: &Arc<SessionHandle>, request: Registration, iq: Iq) {
        let (registrar, asker) = (self.clone(), asker.clone());
        let done = tokio::spawn(async move {
            let _unanswered = asker.unanswered.acquire().await;
            let reply = match registrar.run(&asker, request).await {
                Ok(payload) => Some(iq.result(payload.as_ref())),
                Err(error) => Stanza::Iq(iq).error_reply(&error),
            };
            reply.into_iter().for_each(|reply| asker.push(None, Outgoing::Stanza(reply)));
        });
        // The task fails only if the process is exiting.
        let _ = done.await;
    }

    async fn run(&self, asker: &SessionHandle, request: Registration) -> Result<Option<Element>, StanzaError> {
        let account = asker.session.jid.to_bare();
        if self.accounts.get(&account).is_none_or(|now| now.generation != asker.generation) {
            return Err(StanzaError::new(Condition::NotAuthorized).text("your account was deleted"));
        }
        match request {
            Registration::Show(payload) => return Ok(Some(payload)),
            Registration::Remove => _ = self.accounts.delete(account.as_str()).await.map_err(refusal)?,
            Registration::Password(password) => {
                self.count_change(&account)?;
                self.accounts.set_password(account.as_str(), &password).await.map_err(refusal)?;
                self.end_other_sessions(asker).await;
            }
        }
        Ok(None)
    }

    fn count_change(&self, account: &BareJid) -> Result<(), StanzaError> {
        let Some(interval) = MINUTE.checked_div(self.changes_per_minute) else { return Ok(()) };
        let (mut changes, now) = (self.changes.locked(), Instant::now());
        changes.retain(|_, empty_at| *empty_at > now);
        let empty_at = changes.entry(account.clone()).or_insert(now);
        if *empty_at + interval > now + MINUTE {
            return Err(StanzaError::wait("the password was changed too often; try again in a minute"));
        }
        *empty_at += interval;
        Ok(())
    }

    /// Whoever knew the old password may have a session.
    async fn end_other_sessions(&self, asker: &SessionHandle) {
        let which = WhichSessions { of: Some(asker.session.jid.to_bare().into()), after: None, max: u32::MAX };
        let bound = self.hub.bound_sessions(&which).await.unwrap_or_default();
        self.hub
            .end_sessions(bound.into_iter().map(|bound| bound.session).filter(|session| *session != asker.session).collect())
            .await;
    }
}

fn refusal(error: AccountError) -> StanzaError {
    match error {
        AccountError::Unreachable(_) => {
            StanzaError::wait("the other nodes cannot be reached; whether the account was changed is not known")
        }
        error => StanzaError::new(Condition::NotAcceptable).text(error.to_string()),
    }
}
