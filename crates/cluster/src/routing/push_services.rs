//! Refuses an `<enable/>` of XEP-0357 whose pushes the gateway would drop. The account's home makes all other checks.

use conclave_accounts::features::push;
use conclave_xmpp::{Condition, Jid, Stanza, StanzaError};

use super::RoutingContext;

/// A push service that the setting `s2s_push_only` does not list.
#[derive(Debug)]
pub struct ExcludedPushService {
    /// The service's domain.
    pub domain: String,
}

impl ExcludedPushService {
    /// The service that `stanza` enables, if it is at another server whose domain `is_excluded`.
    pub fn of(stanza: &Stanza, context: &RoutingContext, is_excluded: impl FnOnce(&str) -> bool) -> Option<ExcludedPushService> {
        let address = push::service_to_enable(stanza)?;
        let settings = (context.service)();
        let service = Jid::parse_lenient(address).ok()?;

        let is_refused = settings.domains.is_remote(&service) && is_excluded(service.domain());
        is_refused.then(|| ExcludedPushService { domain: service.domain().to_owned() })
    }

    /// The answer to the app.
    pub fn refusal(&self) -> StanzaError {
        let domain = &self.domain;
        let text = format!("this site does not allow the push service {domain}; ask an admin to add it to `s2s_push_only`");
        StanzaError::new(Condition::NotAllowed).text(text)
    }
}
