//! Private messages between a session and an occupant of a remote room (XEP-0045 §7.5).

use conclave_xmpp::{Element, Encoded, Jid, Message, MessageKind, Session, Stanza, ns};

use super::ViewChange;
use crate::features::carbons;
use crate::features::messages::FiledMessage;
use crate::remote::is_of_room;
use crate::{AccountStep, BoundSession, Decision};

/// Adds the `<x/>` that a private message lacks. Nobody may rely on it, but the seat tells that `peer` is an occupant. `None` for
/// any other stanza between `peer` and the session `own`.
pub(crate) fn marked(decision: &Decision, own: &Jid, peer: &Jid, stanza: &Stanza) -> Option<Stanza> {
    let Stanza::Message(message) = stanza else { return None };
    let is_direct = matches!(message.kind, MessageKind::Chat | MessageKind::Normal) && peer.resource().is_some();
    if !is_direct || message.payloads.iter().any(|payload| payload.is("x", ns::MUC_USER)) {
        return None;
    }

    let state = decision.state.holder(&own.to_full()?)?.state.as_deref()?;
    state.occupant_in(peer)?;

    let mut marked = message.clone();
    marked.payloads.push(Element::new("x", ns::MUC_USER));
    Some(Stanza::Message(marked))
}

/// Follows a message to or from `peer`. No archive has private messages, so a gap brings a notice to those who exchange them.
pub(crate) fn note_talk(decision: &mut Decision, session: &Session, peer: &Jid, message: &Message) {
    let is_private = matches!(message.kind, MessageKind::Chat | MessageKind::Normal) && peer.resource().is_some();
    if is_private && message.is_talk() && decision.view(session, peer).is_some() {
        decision.change_view(session, peer, ViewChange::Whisper(decision.at.clock));
    }
}

/// Sends carbons of a private message to the sessions that share the sender's nick (XEP-0280 §6.1). They get the answers too.
pub(crate) fn copy_sent(decision: &mut Decision, session: &Session, to: &Jid, message: &Message, stanza: &Encoded) {
    let occupant_of = |bound: &BoundSession| bound.state.as_deref()?.occupant_in(to).cloned();
    let is_private = is_of_room(message) && to.resource().is_some();
    let Some(sender) = decision.state.get(session).filter(|_| is_private).and_then(occupant_of) else { return };

    let account = session.jid.to_bare();
    let shares_nick = |bound: &BoundSession| occupant_of(bound).is_some_and(|occupant| occupant.is_same(&sender));
    let carbons = decision.sessions(&account, |bound| shares_nick(bound) && carbons::goes_to(bound, &session.jid, message));
    if carbons.is_empty() {
        return;
    }

    let filed = FiledMessage {
        account,
        from: session.jid.clone().into(),
        to: to.clone(),
        stanza: stanza.clone(),
        salt: None,
        waits: false,
        receivers: Vec::new(),
        carbons,
        tracking: None,
    };
    decision.push(AccountStep::Message(Box::new(filed)));
}
