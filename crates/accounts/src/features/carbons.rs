//! Message carbons (XEP-0280): every device sees both sides of a conversation.

use conclave_xmpp::carbons::is_copied;
use conclave_xmpp::{Element, Jid, Message, StanzaError, ns};

use super::{AccountFeature, bad_request};
use crate::{AccountIq, BoundSession, Decision};

pub(super) const FEATURE: AccountFeature =
    AccountFeature { of_domain: &[ns::CARBONS], set: Some(set), ..AccountFeature::new(ns::CARBONS) };

fn set(decision: &mut Decision, request: &AccountIq, payload: &Element) -> Result<Option<Element>, StanzaError> {
    let has_carbons = match payload.name() {
        "enable" => true,
        "disable" => false,
        _ => return Err(bad_request("a request for carbons must be <enable/> or <disable/>")),
    };
    if let Some(session) = decision.state.holder(&request.sender).map(|bound| bound.session.clone()) {
        decision.change_session(&session, |state| state.has_carbons = has_carbons);
    }
    Ok(None)
}

/// Whether a session gets a carbon of a message that it does not get itself (§6). The session need not be available.
pub(super) fn goes_to(bound: &BoundSession, from: &Jid, message: &Message) -> bool {
    bound.is(|state| state.has_carbons) && bound.session.jid != *from && is_copied(message)
}
