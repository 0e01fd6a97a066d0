//! Last activity (XEP-0012): when an account went offline. The account and the subscribers to its presence may ask.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, StanzaError, Timestamp, ns};

use super::AccountFeature;
use crate::QueryOutcome;
use crate::query::AccountQuery;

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
        _ if !query.sees_presence() => {
            Err(StanzaError::new(Condition::Forbidden).text("you are not subscribed to this account's presence"))
        }
        _ if query.is_online => query.result(&result(0)),
        Some(last) => query.result(&result(query.now.0.saturating_sub(last.time.0) / 1000).with_text(&last.status)),
        None => Err(StanzaError::new(Condition::ItemNotFound).text("the account has never been online")),
    }
}
