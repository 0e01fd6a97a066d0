//! Checks the addresses of a peer's stanza, before anything else sees it.

use super::{End, Event, Role};
use crate::{BareJid, Condition, Element, Jid, Stanza, StanzaError, StanzaFault};

/// What becomes of a stanza, by the domains of its addresses.
#[derive(Debug)]
pub enum Verdict {
    /// The peer speaks for the sender, and the recipient is ours.
    Take,
    /// The peer speaks for the sender, but the recipient is not ours. This domain of ours answers.
    NoRoute(BareJid),
    /// The stanza is dropped for this reason.
    Drop(&'static str),
}

/// If the parser has skipped the stanza, `skipped` says why, and `element` is its start tag.
pub(super) fn read(role: &impl Role, mut element: Element, skipped: Option<String>, bytes_max: usize) -> Result<Event, End> {
    for (name, address) in ["from", "to"].into_iter().zip(role.default_addresses().into_iter().flatten()) {
        if element.attribute(name).is_none() {
            element.set(name, address.as_str());
        }
    }
    super::spelling::align(role, &mut element);

    // The peer may prepare JIDs by newer rules, so an invalid one is not its fault.
    let from = element.attribute("from").and_then(|from| Jid::parse_lenient(from).ok());
    let (Some(from), Some(to)) = (from, element.attribute("to").and_then(recipient)) else {
        return Ok(Event::Dropped("its `from` or `to` is missing or invalid"));
    };
    let (to, read) = match (role.judge(from.domain(), to.domain())?, skipped) {
        (Verdict::Drop(why), _) => return Ok(Event::Dropped(why)),
        (Verdict::NoRoute(ours), _) => {
            let error = StanzaError::new(Condition::NotAllowed).text("this server does not relay to other domains");
            (ours.into(), Err(StanzaFault::of(&element, error)))
        }
        (Verdict::Take, Some(why)) => (to, Stanza::refuse(&element, StanzaError::new(Condition::PolicyViolation).text(why))),
        (Verdict::Take, None) => (to, Stanza::from_client(element, bytes_max)),
    };
    Ok(match read {
        Ok(stanza) => Event::Stanza(stanza),
        Err(StanzaFault::Faulty(Some(reply))) => Event::Refused { from, to, reply },
        Err(_) => Event::Dropped("it is a reply whose `to` or `id` fits no request"),
    })
}

/// Falls back to the domain of an invalid address, so that a user who tries an invalid nickname is told why.
fn recipient(to: &str) -> Option<Jid> {
    Jid::parse(to).ok().or_else(|| {
        let bare = to.split('/').next()?;
        super::domain(Some(bare.split_once('@').map_or(bare, |(_, domain)| domain))).map(Jid::from)
    })
}
