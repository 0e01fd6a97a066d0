//! Answers the stream's questions during a login: passwords, tokens and invitations.
//!
//! The connection reads nothing meanwhile, so it does not notice a disconnect. An attacker therefore cannot free a connection slot
//! by hanging up.

use std::sync::LazyLock;
use std::thread::available_parallelism;
use std::time::Duration;

use conclave_accounts::fast::Evidence;
use conclave_accounts::{Account, Source};
use conclave_node::accounts::outside_logins::{LoginError, Proof, Verified};
use conclave_xmpp::sasl::{Attempt, Claim, Denial, TokenProof};
use conclave_xmpp::stream::{Accepted, Action, Enrolment, Offer, TokenWish};
use conclave_xmpp::stream_error::StreamError;
use conclave_xmpp::{BareJid, Condition, StanzaError};
use tokio::sync::Semaphore;
use tokio::task::block_in_place;
use tokio::time::Instant;

use super::refusals::shutting_down;
use super::{Connection, ListenerSettings};

/// One permit per core. Checking a PLAIN password takes milliseconds, and hundreds of checks at once would starve the shards.
static DERIVATIONS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(available_parallelism().map_or(1, usize::from)));

/// What a login was checked against. A FAST token derives from this, so a password that has just been replaced earns none.
pub(super) struct Checked {
    account: Account,
    /// When the issuer's token expires.
    until: Option<Instant>,
}

/// The ways to log in that a new connection gets.
pub(super) fn offer(ListenerSettings { hub, outside, .. }: &ListenerSettings) -> Offer {
    let service = hub.service();
    if !service.domains.has_accounts {
        return Offer::default();
    }
    Offer {
        mechanisms: service.sasl_mechanisms.clone(),
        has_directory: outside.has_ldap(),
        has_issuer: outside.has_tokens(),
        discovery_url: outside.discovery_url().map(str::to_owned),
        has_guests: service.has_guests(),
        has_fast: true,
        has_invitations: true,
    }
}

impl Connection {
    pub(super) fn look_up(&mut self, account: &BareJid) {
        let found = (self.terms.look_up)(account);
        self.answer(|stream, out| stream.credentials(found.as_ref().map(|found| &*found.credentials), out));
        self.note_checked(found, None);
    }

    /// Answers a question that takes time, unless the node stops first.
    pub(super) async fn answer_login(&mut self, question: Action) -> Result<(), StreamError> {
        let (began, shutdown) = (Instant::now(), self.terms.shutdown.clone());
        let answered = async {
            match question {
                Action::LookUp { account } => {
                    // The semaphore is never closed.
                    let _core = DERIVATIONS.acquire().await;
                    block_in_place(|| self.look_up(&account));
                }
                Action::Admit(attempt) => self.admit(&attempt).await,
                Action::Verify(claim) => self.verify(&claim).await,
                Action::IssueToken(wish) => self.issue_token(&wish).await,
                Action::Enrol(enrolment) => self.enrol(&enrolment).await,
                _ => {}
            }
        };
        shutdown.run_until_cancelled(answered).await.ok_or_else(shutting_down)?;
        // The server's own delays do not count towards the login timeout. Otherwise a long delay against password guessing could
        // lock out the account's owner.
        self.deadline += began.elapsed();
        Ok(())
    }

    async fn admit(&mut self, attempt: &Attempt) {
        let is_admitted = self.terms.logins.admit(self.client, attempt).await;
        if attempt.account.as_ref().is_some_and(|account| self.is_suspended(account)) {
            self.stream.note_suspension();
        }
        self.answer(|stream, out| stream.admitted(is_admitted, out));
    }

    async fn verify(&mut self, claim: &Claim) {
        let result = match claim {
            Claim::Password(account, password) => {
                self.verify_outside(Some(account), Proof::Password { account, password: &password.0 }).await
            }
            Claim::Bearer(account, token) => {
                self.verify_outside(account.as_ref(), Proof::Token { account: account.as_ref(), token: &token.0 }).await
            }
            Claim::Fast(account, proof) => self.verify_token(account, proof).await,
        };
        let result = result.and_then(|login| if self.is_suspended(&login.account) { Err(Denial::Suspended) } else { Ok(login) });
        self.answer(|stream, out| stream.verified(result, out));
    }

    async fn verify_outside(&mut self, named: Option<&BareJid>, proof: Proof<'_>) -> Result<Accepted, Denial> {
        let ListenerSettings { logins, outside, .. } = &*self.terms;
        let check = async {
            outside.verify(proof).await.map_err(|error| match error {
                LoginError::Refused(_) => Denial::Refused,
                LoginError::Disabled(_) => Denial::Suspended,
                LoginError::TryLater(_) => Denial::TryLater,
            })
        };
        let Verified { jid, account, valid_for } = logins.check_in_turn(self.client, named, check).await?;
        self.note_checked(Some(account), valid_for);
        Ok(Accepted { account: jid, additional: None, token: None })
    }

    /// Nobody can guess a token, so a valid one passes the rate limiter: guessed passwords lock no device out.
    async fn verify_token(&mut self, jid: &BareJid, proof: &TokenProof) -> Result<Accepted, Denial> {
        let applied = *self.terms.meta_applied.borrow();
        let found = (self.terms.look_up)(jid);
        let result = match self.stream.token_wish(jid) {
            Some(wish) => self.terms.hub.settle_tokens((jid, found.as_ref()), applied, &wish, Evidence::Token(proof)).await,
            None => Err(Denial::Refused),
        };
        self.note_checked(found, None);
        let attempt = Attempt { account: Some(jid.clone()), is_right: result.is_ok() };
        if attempt.is_right {
            self.terms.logins.count(self.client, &attempt);
        } else if result == Err(Denial::Refused) && !self.terms.logins.admit(self.client, &attempt).await {
            return Err(Denial::Throttled);
        }
        result
    }

    async fn issue_token(&mut self, wish: &TokenWish) {
        let mut token = None;
        if let (Some(jid), Some(Checked { account, until })) = (&self.account, self.checked.as_deref()) {
            let valid_for = until.and_then(|until| (until - Instant::now()).as_millis().try_into().ok());
            let applied = *self.terms.meta_applied.borrow();
            let settled = self.terms.hub.settle_tokens((jid, Some(account)), applied, wish, Evidence::Source(valid_for)).await;
            token = settled.ok().and_then(|accepted| accepted.token);
        }
        self.answer(|stream, out| stream.issued(token, out));
    }

    /// Meta's leader checks each token, so the rate limiter comes first.
    async fn enrol(&mut self, enrolment: &Enrolment) {
        let mut result = Err(StanzaError::wait(
            "too many logins have failed from this address (`login_failures_per_minute`); try again in five minutes",
        ));
        if let Some(_turn) = self.terms.logins.turn(self.client, None).await {
            result = self.terms.registrar.enrol(enrolment).await;
            // A valid token is no login: one link must not make any number of addresses familiar.
            // The refusal of a locked-out password tells that it was the right one, so each counts like a guess.
            if result.as_ref().is_err_and(|error| matches!(error.condition, Condition::ItemNotFound | Condition::PolicyViolation))
            {
                self.terms.logins.count(self.client, &Attempt { account: None, is_right: false });
            }
        }
        self.answer(|stream, out| stream.enrolled(result, out));
    }

    pub(super) fn note_checked(&mut self, account: Option<Account>, valid_for: Option<Duration>) {
        self.generation = account.as_ref().map_or(0, |account| account.generation);
        self.resets = account.as_ref().map_or(0, |account| account.resets);
        self.login_version = account.as_ref().map_or(0, |account| account.login_version);

        let is_by_token = account.as_ref().is_some_and(|account| matches!(account.source, Source::Token(_)));
        self.login_expires = self.terms.token_connection_max.filter(|_| is_by_token).map(|max| Instant::now() + max);

        let until = valid_for.and_then(|valid_for| Instant::now().checked_add(valid_for));
        self.checked = account.map(|account| Box::new(Checked { account, until }));
    }
}
