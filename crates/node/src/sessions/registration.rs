//! A user changes its password or deletes its account (XEP-0077).

mod administration;
mod invitations;
mod own_accounts;
mod resets;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_accounts::AccountRefusal;
use conclave_accounts::features::push::{PushRequest, SparedSession};
use conclave_accounts::features::registration::Registration;
use conclave_xmpp::access::outdated_login;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Condition, Element, Iq, LeakyBucket, Session, Stanza, StanzaError};
use tokio::time::{Instant, sleep, timeout};

use crate::accounts::outside_logins::OutsideLogins;
use crate::accounts::{AccountError, AccountStore};
use crate::edge::hub::Hub;
use crate::locks::Locked;
use crate::sessions::session::handle::SessionHandle;
use crate::tasks;

const MINUTE: Duration = Duration::from_secs(60);
/// How long the node tries to end the other sessions after a password change. This outlasts a failover and the grace period.
const ENDING_MAX: Duration = Duration::from_secs(120);
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The client gets its result after this time even if other sessions remain, because it must store the new password.
const REPLY_DELAY_MAX: Duration = Duration::from_secs(2);

pub struct Registrar {
    accounts: Arc<AccountStore>,
    outside: Arc<OutsideLogins>,
    hub: Arc<Hub>,
    /// The setting `password_changes_per_minute`.
    changes_per_minute: u32,
    /// The recent password changes of each account.
    changes: Mutex<HashMap<BareJid, LeakyBucket<Instant>>>,
}

impl Registrar {
    pub fn new(
        accounts: Arc<AccountStore>,
        outside: Arc<OutsideLogins>,
        hub: Arc<Hub>,
        changes_per_minute: u32,
    ) -> Arc<Registrar> {
        Arc::new(Registrar { accounts, outside, hub, changes_per_minute, changes: Mutex::default() })
    }

    /// Carries out a request, and answers its IQ. The change goes on if the caller stops waiting.
    pub async fn carry_out(self: &Arc<Self>, asker: &Arc<SessionHandle>, request: Registration, iq: Iq) {
        let (registrar, asker) = (self.clone(), asker.clone());
        let done = tasks::spawn(async move {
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

    async fn run(&self, asker: &Arc<SessionHandle>, request: Registration) -> Result<Option<Element>, StanzaError> {
        let account = asker.session.jid.to_bare();
        let found = self.accounts.get(&account).filter(|now| now.generation == asker.generation);
        let found = found.ok_or_else(|| StanzaError::new(Condition::NotAuthorized).text("your account was deleted"))?;
        if !matches!(request, Registration::Show(_)) && !found.accepts_login(asker.login_version()) {
            return Err(outdated_login());
        }

        match request {
            Registration::Command(asked) => return self.answer_command(asker, &asked).await.map(Some),
            Registration::Show(payload) => return Ok(Some(payload)),
            // The next login would create the account again, without its bans.
            Registration::Remove if found.source.is_outside() => {
                return Err(StanzaError::new(Condition::NotAllowed).text("only an operator can delete this account"));
            }
            Registration::Remove => self.accounts.delete_by_session(asker).await.map_err(refusal)?,
            Registration::Password(password) => {
                self.count_change(&account)?;
                self.accounts.set_password_by_session(asker, &password).await.map_err(refusal)?;
                lock_out_devices(&self.hub, &account, Some(asker)).await;
            }
        }
        Ok(None)
    }

    fn count_change(&self, account: &BareJid) -> Result<(), StanzaError> {
        let Some(interval) = MINUTE.checked_div(self.changes_per_minute) else { return Ok(()) };
        let (mut changes, now) = (self.changes.locked(), Instant::now());
        changes.retain(|_, bucket| !bucket.is_empty(now));

        let bucket = changes.entry(account.clone()).or_insert(LeakyBucket::new(now));
        if !bucket.try_add(interval, MINUTE, now) {
            return Err(StanzaError::wait(
                "the password was changed too often (`password_changes_per_minute`); try again in a minute",
            ));
        }
        Ok(())
    }
}

/// Ends the account's sessions and pushes, except those of `asker`.
pub async fn lock_out_devices(hub: &Arc<Hub>, account: &BareJid, asker: Option<&SessionHandle>) {
    let ending = tasks::spawn(end_other_sessions(hub.clone(), account.clone(), asker.map(|asker| asker.session.clone())));
    _ = timeout(REPLY_DELAY_MAX, ending).await;

    // Until they have ended, the other sessions could enable push again.
    let spared = asker.map(|asker| SparedSession { id: asker.session.id, login_version: asker.login_version() });
    hub.tell_push(account, PushRequest::Revoke(account.clone(), spared)).await;
}

/// Whoever knew the old password may have a session. The request to end one is not logged, so this repeats it until all are gone.
async fn end_other_sessions(hub: Arc<Hub>, account: BareJid, asker: Option<Session>) {
    let (until, mut left) = (Instant::now() + ENDING_MAX, None::<Vec<Session>>);
    while Instant::now() < until {
        if let Ok(bound) = hub.sessions_of(account.clone().into()).await {
            let is_old = |session: &Session| left.as_ref().map_or(Some(session) != asker.as_ref(), |left| left.contains(session));
            let old: Vec<Session> = bound.into_iter().map(|bound| bound.session).filter(is_old).collect();
            if old.is_empty() {
                return;
            }
            hub.end_sessions(left.insert(old).clone()).await;
        }
        sleep(RETRY_AFTER).await;
    }
}

fn refusal(error: AccountError) -> StanzaError {
    match error {
        AccountError::Unreachable(_) => {
            StanzaError::wait("the other nodes cannot be reached; whether the account was changed is not known")
        }
        AccountError::Refused(
            AccountRefusal::OtherSource(_) | AccountRefusal::ConsoleAdmin(_) | AccountRefusal::ResetSinceLogin,
        ) => StanzaError::new(Condition::NotAllowed).text(error.to_string()),
        error => StanzaError::new(Condition::NotAcceptable).text(error.to_string()),
    }
}
