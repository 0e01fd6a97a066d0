//! Message carbons (XEP-0280): every device sees both sides of a conversation.

use conclave_xmpp::{Element, Encoded, Fragment, Jid, Message, MessageKind, StanzaError, StanzaName, StanzaWriter, ns};

use super::messages::{self, FiledMessage};
use super::{AccountFeature, archive, bad_request};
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

fn is_copied(message: &Message) -> bool {
    let is_private =
        message.payloads.iter().any(|payload| payload.is("private", ns::CARBONS) || payload.is("no-copy", ns::HINTS));
    let is_marker = || message.payloads.iter().any(|payload| matches!(payload.namespace(), ns::RECEIPTS | ns::CHAT_MARKERS));
    !is_private
        && match message.kind {
            MessageKind::Chat => !messages::is_transient(message),
            MessageKind::Normal => archive::is_storable(message) || message.is_talk() || is_marker(),
            MessageKind::Groupchat | MessageKind::Headline | MessageKind::Error => false,
        }
}

/// The carbon of `stanza`. It has the type of the original (§7).
pub(super) fn wrap(filed: &FiledMessage, stanza: &Encoded) -> Encoded {
    let name = if filed.from.to_bare() == filed.account { "sent" } else { "received" };
    let mut carbon = format!("<{name} xmlns='{}'><forwarded xmlns='{}'>", ns::CARBONS, ns::FORWARD);
    stanza.write_nested(&mut carbon, filed.to.as_str());
    carbon.push_str(&format!("</forwarded></{name}>"));
    let writer = StanzaWriter::new(StanzaName::Message).attribute("from", filed.account.as_str());
    writer.attribute_some("type", stanza.kind()).fragment(&Fragment::from_stored(&carbon)).finish()
}
