//! A client that has logged in gets its session.

use conclave_accounts::BindOptions;
use conclave_node::sessions::session::binding::end_earlier;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::sessions::session::{NotBound, OpenSession};
use conclave_node::telemetry::metrics::Refused;
use conclave_xmpp::access::outdated_login;
use conclave_xmpp::sasl::LoginSource;
use conclave_xmpp::{BareJid, Condition, FullJid, StanzaError, management, ns};
use tracing::debug;

use super::refusals::{SUSPENDED, resource_refused};
use super::{Connection, ListenerSettings};

impl Connection {
    pub(super) fn note_login(&mut self, account: BareJid) {
        if self.stream.is_guest() {
            // An earlier attempt on this stream may have named an account.
            self.note_checked(None, None);
        }
        self.account = Some(account);
    }

    /// The account whose session `token` may resume. A guest takes the name in the token only with that session.
    pub(super) fn resuming_account(&self, token: &str) -> Option<BareJid> {
        let own = self.account.clone()?;
        let is_for_guest = |named: &BareJid| self.stream.is_guest() && (self.terms.look_up)(named).is_none();
        management::guest_of(token, own.domain()).filter(is_for_guest).or(Some(own))
    }

    /// Completes the login once the connection has a new or a resumed session.
    pub(super) fn note_session(&mut self) {
        if let Some(session) = &self.session {
            self.checked = None;
            session.handle().advance_login(self.login_version);
            self.account.iter().for_each(|account| self.terms.outside.note_login(account));
            self.terms.hub.sessions.charge_to_address(session.handle(), LoginSource::of(self.client.peer()));
        }
    }

    pub(super) async fn bind(&mut self, resource: &str) {
        let Some(account) = self.account.clone() else { return };
        if self.is_suspended(&account) {
            return self.answer(|stream, out| stream.bound(Err(StanzaError::new(Condition::NotAllowed).text(SUSPENDED)), out));
        }
        if self.is_outdated(&account) {
            return self.answer(|stream, out| stream.bound(Err(outdated_login()), out));
        }
        if self.stream.is_guest() && !self.terms.logins.admit_guest(self.client) {
            self.terms.hub.metrics.refused.count(Refused::Budget);
            let refusal = StanzaError::wait(
                "too many guests have logged in from this address (`guest_logins_per_minute`); try again in a minute",
            );
            return self.answer(|stream, out| stream.bound(Err(refusal), out));
        }
        let ListenerSettings { hub, parking, shutdown, .. } = &*self.terms;
        hub.wait_for_teams_of(&account).await;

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

        // Parked sessions give way, so that broken connections cannot lock the account out. One may not be enough, because an
        // adoption can take an account beyond its limit.
        while matches!(bound, Err(NotBound::TooMany)) && Box::pin(parking.evict(&account)).await {
            bound = OpenSession::bind(hub, &account, self.generation, (resource, options), shutdown).await;
        }
        let result = bound.map_err(|cause| resource_refused(cause, &hub.metrics)).map(|session| self.hold(&account, session));
        self.answer(|stream, out| stream.bound(result, out));
    }

    pub(super) fn is_suspended(&self, account: &BareJid) -> bool {
        (self.terms.look_up)(account).is_some_and(|found| found.is_suspended)
    }

    fn is_outdated(&self, account: &BareJid) -> bool {
        let Some(found) = (self.terms.look_up)(account) else { return false };
        self.resets < found.resets || !found.accepts_login(self.login_version)
    }

    /// Why the account may no longer have this session.
    pub(super) fn why_locked_out(&self, account: &BareJid, session: &SessionHandle) -> Option<EndCause> {
        if self.is_deleted(account, session) {
            return Some(EndCause::AccountDeleted);
        }

        let found = (self.terms.look_up)(account)?;
        if found.is_suspended {
            return Some(EndCause::AccountSuspended);
        }
        (self.resets < found.resets || session.predates(found.resets)).then_some(EndCause::ByAdministrator)
    }

    /// Whether the account has been deleted since this login, or since `session` began. Compares generations, because a new
    /// account may have the same name by now.
    fn is_deleted(&self, account: &BareJid, session: &SessionHandle) -> bool {
        if self.stream.is_guest() {
            return !self.terms.hub.service().has_guests();
        }
        (self.terms.look_up)(account).is_none_or(|now| now.generation != self.generation || now.generation != session.generation)
    }

    fn hold(&mut self, account: &BareJid, session: OpenSession) -> FullJid {
        let jid = session.handle().session.jid.clone();
        debug!(session = %jid, "bound");
        session.handle().set_resets(self.resets);
        if let Some(cause) = self.why_locked_out(account, session.handle()) {
            // The account was deleted, suspended or reset after the login. A separate task ends its sessions, but it may have run
            // too early to see this one.
            session.handle().end(cause);
        }
        self.session = Some(session);
        self.note_session();
        jid
    }
}
