//! With `direct_messages = false`, users reach each other only in rooms. Any stanza can carry text, so the rules here name what still
//! passes.

use conclave_accounts::{RemoteStanza, remote};
use conclave_xmpp::{Condition, FullJid, Head, IqKind, Jid, PresenceKind, Stanza, StanzaError};

use super::{RemoteDestination, RoutingContext, uploads};

/// Checks a stanza of a local user, and strips the text from the cancellation of a subscription.
pub(super) fn check_sent(sender: &FullJid, stanza: &mut Stanza, context: &RoutingContext) -> Result<(), StanzaError> {
    let Some(to) = &stanza.head().to else { return Ok(()) };
    if to.domain() == context.service_domain.domain() || (context.service)().direct_messages {
        return Ok(());
    }

    // An app registers at its push service by an IQ.
    let asks_a_server = to.local().is_none() && matches!(&*stanza, Stanza::Iq(iq) if iq.is_request());
    if to.to_bare() == sender.to_bare() || is_of_the_site(to, context) || asks_a_server || ends_at_the_home(to, stanza, context) {
        return Ok(());
    }

    match stanza {
        Stanza::Presence(sent) if cancels(sent.kind) => {
            sent.head = Head { to: sent.head.to.take(), ..Head::default() };
            sent.payloads.clear();
            Ok(())
        }
        _ => Err(refusal()),
    }
}

/// The reply to a stanza of another server; `None` if the stanza is routed as usual.
pub(super) fn intercept_received(received: &RemoteStanza, context: &RoutingContext) -> Option<RemoteDestination> {
    let RemoteStanza { from, to, stanza } = received;
    if to.local().is_none() || (context.service)().direct_messages || ends_at_the_home(to, stanza, context) {
        return None;
    }

    let passes = match stanza {
        Stanza::Iq(iq) => from.local().is_none() && !iq.is_request(),
        // It arrives only if it ends a subscription, so at most once. Without it, the rosters would disagree.
        Stanza::Presence(sent) => cancels(sent.kind),
        Stanza::Message(_) => false,
    };
    (!passes).then(|| RemoteDestination::Reply(stanza.error_reply(&refusal()).filter(|_| remote::can_bounce(stanza))))
}

/// Whether the operator runs what is at this address.
fn is_of_the_site(to: &Jid, context: &RoutingContext) -> bool {
    context.domain == to
        || uploads::serves(to, context)
        || (context.components)().iter().any(|component| component.domain() == to.domain())
}

/// Whether a local account's home handles the stanza, so that no client gets it. Avatars and OMEMO keys are read this way.
fn ends_at_the_home(to: &Jid, stanza: &Stanza, context: &RoutingContext) -> bool {
    let Stanza::Iq(iq) = stanza else { return false };
    let is_to_account = to.domain() == context.domain.domain() && to.resource().is_none();
    // The events of a PEP node are messages with any payload.
    let subscribes =
        iq.kind == IqKind::Set && iq.payload().is_some_and(|pubsub| pubsub.children().any(|child| child.name() == "subscribe"));
    is_to_account && iq.is_request() && !subscribes
}

fn cancels(kind: PresenceKind) -> bool {
    matches!(kind, PresenceKind::Unsubscribe | PresenceKind::Unsubscribed)
}

fn refusal() -> StanzaError {
    StanzaError::new(Condition::NotAllowed).text("the users of this server talk only in its rooms: `direct_messages` is off")
}
