//! Bounces a stanza whose sender or receiver is remote.

use conclave_accounts::RemoteStanza;
use conclave_accounts::remote::can_bounce;
use conclave_xmpp::{Condition, Stanza, StanzaError};

use super::{BounceContext, WayBack, request_to_user};
use crate::edge::Undelivered;

pub(super) fn way_back(context: &BounceContext, stanza: &Stanza, is_outbound: bool, why: Undelivered) -> Option<WayBack> {
    let is_awaited = can_bounce(stanza) && (is_outbound || !matches!(stanza, Stanza::Presence(_)));
    let error = match why {
        Undelivered::Gone if is_outbound => StanzaError::new(Condition::RemoteServerTimeout)
            .text("the recipient's server does not answer; whether the stanza was delivered is not known"),
        Undelivered::Crowded if is_outbound => {
            StanzaError::wait("the recipient's server is busy or not connected; try again later")
        }
        why => super::error(why)?,
    };
    // The domain sends only pushes, which their homes retry.
    let sender = stanza
        .head()
        .from
        .as_ref()
        .filter(|from| is_awaited && *context.domain != **from && from.domain() != context.service_domain.as_str())?;
    let RemoteStanza { from, to, stanza } = RemoteStanza::from_text(&stanza.error_reply(&error)?.for_receiver(sender.as_str()))?;
    Some(WayBack { from: context.node.clone(), at: to.to_bare(), kind: request_to_user(context.service, &from, to, stanza) })
}
