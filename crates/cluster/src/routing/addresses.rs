//! Checks and normalises the addresses of a stanza before another node sees them.

use std::sync::Arc;

use conclave_muc::Service;
use conclave_xmpp::{BareJid, Condition, Iq, Message, Presence, Stanza, StanzaError, upload};

use super::RoutingContext;

/// Gives `to` our own spelling, if it is at one of our domains or at a component.
pub(super) fn respell(stanza: &mut Stanza, context: &RoutingContext) {
    let (Stanza::Message(Message { head, .. }) | Stanza::Presence(Presence { head, .. }) | Stanza::Iq(Iq { head, .. })) = stanza;
    let ours = [context.domain.as_str(), context.service_domain.as_str()];
    let Some(to) = head.to.as_ref().filter(|to| !ours.contains(&to.domain()) && to.is_internationalised()) else { return };

    let mut services = (context.components)();
    services.push(BareJid::from_stored(&format!("{}{}", upload::PREFIX, context.domain)));
    let to = to.spelt_like(ours.into_iter().chain(services.iter().map(|domain| domain.as_str())));

    let written_resource = head.to_written.as_deref().and_then(|written| written.split_once('/'));
    head.to_written = written_resource.map(|(_, resource)| format!("{}/{resource}", to.to_bare()).into());
    head.to = Some(to);
}

/// Only a remote address may have characters newer than Unicode 3.2.
pub fn check_recipient(stanza: &Stanza, service: &dyn Fn() -> Arc<Service>) -> Result<(), StanzaError> {
    let Some(to) = &stanza.head().to else { return Ok(()) };
    let Err(cause) = to.check_strict() else { return Ok(()) };

    if service().domains.is_remote(to) {
        return Ok(());
    }

    let error = StanzaError::new(Condition::JidMalformed).text(format!("to: {cause}"));
    let bare = to.to_bare();
    Err(if bare.check_strict().is_ok() { error.by(bare.as_str()) } else { error })
}
