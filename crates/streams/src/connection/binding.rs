//! A client logs in and binds a resource.

use conclave_accounts::BindOptions;
use conclave_node::sessions::session::binding::end_earlier;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::sessions::session::{NotBound, OpenSession};
use conclave_xmpp::sasl::Attempt;
use conclave_xmpp::stream_error::StreamError;
use conclave_xmpp::{BareJid, FullJid, ns};
use tokio::task::block_in_place;
use tokio::time::Instant;
use tracing::debug;

use super::refusals::{resource_refused, shutting_down, why_not_bound};
use super::{Connection, Terms};

impl Connection {
    pub(super) async fn bind(&mut self, resource: &str) {
        let Some(account) = self.account.clone() else { return };
        let Terms { hub, parking, shutdown, .. } = &*self.terms;

        if let Some(installation) = self.stream.installation() {
            // Ends the earlier sessions of this client installation before binding, so that they no longer count against the
            // account's session limit.
            end_earlier(hub, (&account, self.generation), &installation, resource, shutdown).await;
        }
        let bind2 = self.stream.bind2_request();
        let options = BindOptions {
            syncs: bind2.is_some(),
            carbons: bind2.is_some_and(|bind| bind.child("enable", ns::CARBONS).is_some()),
        };
        let mut bound = OpenSession::bind(hub, &account, self.generation, (resource, options), shutdown).await;

        if let Err(NotBound::TooMany) = bound {
            // The account is at its session limit. End its oldest parked session and retry, so that broken connections cannot
            // lock the account out.
            let sessions: Vec<u64> = hub.sessions.of(&account).iter().map(|handle| handle.session.id).collect();
            if let Some(parked) = parking.take_oldest(&sessions).await {
                parked.end().give_way().await;
                bound = OpenSession::bind(hub, &account, self.generation, (resource, options), shutdown).await;
            }
        }
        let result = match bound {
            Ok(session) => Ok(self.hold(&account, session)),
            Err(cause) => {
                if let Some(why) = why_not_bound(&cause) {
                    self.terms.hub.metrics.refused.count(why);
                }
                Err(resource_refused(cause))
            }
        };
        self.answer(|stream, out| stream.bound(result, out));
    }

    /// Whether the account has been deleted since this login, or since `session` began. Compares generations, because a new
    /// account may have the same name by now.
    pub(super) fn is_deleted(&self, account: &BareJid, session: &SessionHandle) -> bool {
        (self.terms.look_up)(account).is_none_or(|now| now.generation != self.generation || now.generation != session.generation)
    }

    fn hold(&mut self, account: &BareJid, session: OpenSession) -> FullJid {
        let jid = session.handle().session.jid.clone();
        debug!(session = %jid, "bound");
        if self.is_deleted(account, session.handle()) {
            // The account was deleted after the login. A separate task ends a deleted account's sessions, but it may have run too
            // early to see this one.
            session.handle().end(EndCause::AccountDeleted);
        }
        self.session = Some(session);
        jid
    }

    pub(super) fn look_up(&mut self, account: &BareJid) {
        let found = (self.terms.look_up)(account);
        self.generation = found.as_ref().map_or(0, |found| found.generation);
        // `block_in_place`, because checking a PLAIN password derives keys, which takes milliseconds.
        self.answer(|stream, out| block_in_place(|| stream.credentials(found.as_ref().map(|found| &*found.credentials), out)));
    }

    /// Waits out any delay against password guessing. The connection reads nothing meanwhile, so it does not notice a disconnect.
    /// An attacker therefore cannot free a connection slot by hanging up.
    pub(super) async fn admit(&mut self, attempt: Attempt) -> Result<(), StreamError> {
        let (began, admitted) = (Instant::now(), self.terms.logins.admit(self.client, &attempt));
        let is_admitted = self.terms.shutdown.run_until_cancelled(admitted).await.ok_or_else(shutting_down)?;
        // The delay against password guessing does not count towards the login timeout. Otherwise a long delay could lock out the
        // account's owner.
        self.deadline += began.elapsed();
        self.answer(|stream, out| stream.admitted(is_admitted, out));
        Ok(())
    }
}
