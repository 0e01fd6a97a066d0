//! Binds and ends sessions. The rules are in `conclave_accounts::sessions`.

use conclave_accounts::sessions::SessionRefusal;
use conclave_accounts::{SessionChange, SessionRequest};
use conclave_xmpp::{Session, Timestamp};

use super::Sessions;
use crate::delivery::answer::HomeReply;
use crate::delivery::frame::Direct;
use crate::gateway;
use crate::home::accounts::Accounts;
use crate::home::answers::{Asking, origin};
use crate::home::context::HomeContext;

impl Sessions {
    pub fn ask_session(
        &mut self,
        home: &mut HomeContext,
        accounts: &mut Accounts,
        asked: &SessionRequest,
        asking: Asking<'_>,
        now: Timestamp,
    ) {
        let at = asking.at;
        home.advance_time(now);

        let mut asked = asked.clone();
        match &mut asked {
            // Several nodes may bind the gateway's session at once. A later one must not depose the first.
            SessionRequest::Bind { session, .. }
                if gateway::is_own(&session.jid) && accounts.gateway(home).is_some_and(|holder| holder != *session) =>
            {
                return home.tell(asking, HomeReply::Replaced);
            }
            SessionRequest::Bind { attachment, .. } | SessionRequest::Rebind { attachment, .. } => *attachment = at,
            SessionRequest::Unbind { .. } | SessionRequest::Presence { .. } | SessionRequest::Resumable { .. } => {}
        }

        let options = if let SessionRequest::Bind { options, .. } = asked { options } else { None };
        match home.speculative_accounts().decide(&asked, home.shared.settings.sessions_per_account_max) {
            Ok(Some(change)) if options.is_some() => {
                let mut decision = accounts.decision(home, false);
                decision.change_binding(change, options);
                accounts.log_decision(home, decision, Some(origin(asking)));
            }
            Ok(Some(change)) => _ = accounts.change_sessions(home, Some(origin(asking)), change),
            Ok(None) => home.done(asking),
            Err(SessionRefusal::TooMany) => home.tell(asking, HomeReply::TooManySessions),
            Err(SessionRefusal::Behind(id)) => home.tell(asking, HomeReply::Behind(id)),
            Err(SessionRefusal::Expired) => home.tell(asking, HomeReply::Missed),
            Err(SessionRefusal::Replaced) => home.tell(asking, HomeReply::Replaced),
        }
    }

    /// Tells the node of each of `sessions` to end that session. The session then leaves its rooms and unbinds by itself.
    pub fn end_sessions(&mut self, home: &mut HomeContext, accounts: &mut Accounts, sessions: &[Session], asking: Asking<'_>) {
        let bound = sessions.iter().filter_map(|session| home.shard.sessions.get(session));
        // A detached session has no node that could end it, so the home unbinds it directly.
        for waiting in bound.clone().filter(|bound| bound.is_detached()) {
            let change = SessionChange::Unbound { session: waiting.session.clone() };
            accounts.change_sessions(home, None, change);
        }

        let told = bound.map(|bound| (Direct::Ended(bound.session.clone()), bound.attachment)).collect();
        home.tell_directly(told, asking);
    }
}
