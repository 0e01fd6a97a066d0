//! Last activity (XEP-0012): when an account went offline. The account and the subscribers to its presence may ask.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, Iq, Jid, StanzaError, Timestamp, ns};

use super::AccountFeature;
use crate::query::AccountQuery;
use crate::{Decision, QueryOutcome};

pub(super) const FEATURE: AccountFeature =
    AccountFeature { of_domain: &[ns::LAST], is_public: true, get: Some(get), ..AccountFeature::new(ns::LAST) };

/// The last unavailable presence of an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LastActivity {
    /// When the session became unavailable.
    pub time: Timestamp,
    /// The text of its `<status/>`.
    pub status: Arc<str>,
}

impl LastActivity {
    pub(super) fn of(payloads: &[Element], time: Timestamp) -> LastActivity {
        let status = payloads.iter().find(|payload| payload.is("status", ns::CLIENT));
        LastActivity { time, status: status.map(|status| status.text().into()).unwrap_or_default() }
    }
}

/// The payload of a result.
pub fn result(seconds: u64) -> Element {
    Element::new("query", ns::LAST).with("seconds", &seconds.to_string())
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    match &query.data.last_activity {
        _ if !query.sees_presence() => Err(not_subscribed()),
        _ if query.is_online => query.result(&result(0)),
        Some(last) => query.result(&result(query.now.0.saturating_sub(last.time.0) / 1000).with_text(&last.status)),
        None => Err(StanzaError::new(Condition::ItemNotFound).text("the account has never been online")),
    }
}

/// §4: only those who see the presence of the session `to` may ask how long it has been idle.
pub(crate) fn check_idle_query(decision: &Decision, from: &Jid, to: &Jid, iq: &Iq) -> Result<(), StanzaError> {
    if !iq.is_request() || !iq.payload().is_some_and(|query| query.is("query", ns::LAST)) {
        return Ok(());
    }
    let (account, asker) = (to.to_bare(), from.to_bare());
    let session = to.to_full().and_then(|to| decision.state.holder(&to));
    let is_directed = session.is_some_and(|bound| bound.has_directed_presence(&asker));
    if asker == account || is_directed || decision.data(&account).subscription(&asker).from {
        Ok(())
    } else {
        Err(not_subscribed())
    }
}

fn not_subscribed() -> StanzaError {
    StanzaError::new(Condition::Forbidden).text("you are not subscribed to this account's presence")
}
