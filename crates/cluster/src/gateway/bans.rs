//! What the gateway still takes from a banned address.
//!
//! Whatever ends something passes, without its text. Otherwise ghosts, open IQs and unequal rosters would remain (I14, I24, I27).

use conclave_accounts::RemoteStanza;
use conclave_xmpp::{
    Condition, Element, ErrorKind, Iq, IqKind, Message, MessageKind, Presence, PresenceKind, Stanza, StanzaError, ns,
};

use crate::meta::Bans;

/// Refuses or empties the stanza if its sender is banned.
pub fn enforce(bans: &Bans, remote: &mut RemoteStanza) -> Result<(), StanzaError> {
    if bans.of(&remote.from).is_none() {
        return Ok(());
    }

    match &mut remote.stanza {
        Stanza::Presence(Presence { kind: PresenceKind::Unsubscribe | PresenceKind::Unsubscribed, payloads, .. }) => {
            payloads.clear()
        }
        Stanza::Presence(Presence { kind: PresenceKind::Unavailable, payloads, .. }) => {
            *payloads = Vec::from_iter(find(payloads, "x", ns::MUC_USER).map(status_codes));
        }
        Stanza::Presence(Presence { kind: PresenceKind::Error, payloads, .. })
        | Stanza::Message(Message { kind: MessageKind::Error, payloads, .. })
        | Stanza::Iq(Iq { kind: IqKind::Error, payloads, .. }) => *payloads = bare_error(payloads),
        Stanza::Iq(iq) if iq.kind == IqKind::Result => {
            iq.kind = IqKind::Error;
            iq.payloads = vec![StanzaError::new(Condition::ServiceUnavailable).to_element()];
        }
        _ => return Err(StanzaError::new(Condition::Forbidden).text("your address is banned from this server")),
    }
    Ok(())
}

/// A banned address can be a room. By these codes, its occupants here learn that they have left.
fn status_codes(x: &Element) -> Element {
    let codes = x.children().filter_map(|child| child.attribute("code")?.parse::<u16>().ok());
    // The presence under the new nick will be refused, so a change of the nick counts as a leave.
    let statuses =
        codes.filter(|code| *code != 303).map(|code| Element::new("status", ns::MUC_USER).with("code", &code.to_string()));

    let item = Element::new("item", ns::MUC_USER).with("affiliation", "none").with("role", "none");
    Element::new("x", ns::MUC_USER).with_child(item).with_children(statuses)
}

/// Keeps the condition, whether the error is temporary, and the mark of a refused join.
fn bare_error(payloads: &[Element]) -> Vec<Element> {
    let original = find(payloads, "error", ns::CLIENT);
    let mut error = StanzaError::new(original.map_or(Condition::UndefinedCondition, StanzaError::condition_of));
    if original.and_then(|original| original.attribute("type")) == Some("wait") {
        error.kind = ErrorKind::Wait;
    }

    let join = find(payloads, "x", ns::MUC).map(|_| Element::new("x", ns::MUC));
    join.into_iter().chain([error.to_element()]).collect()
}

fn find<'a>(payloads: &'a [Element], name: &str, namespace: &str) -> Option<&'a Element> {
    payloads.iter().find(|payload| payload.is(name, namespace))
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::BareJid;

    use super::*;
    use crate::meta::{Ban, Meta, MetaChange, UnixSeconds};

    /// The stanza as it passes, if `eve@spam` is banned.
    fn passed(from: &str, name: &str, kind: &str, content: &str) -> Option<String> {
        let mut meta = Meta::default();
        meta.apply(&MetaChange::Ban(
            BareJid::from_stored("eve@spam"),
            Some(Ban { reason: None, actor: String::new(), time: UnixSeconds(0) }),
        ));

        let text = format!("<{name} xmlns='jabber:client' from='{from}' to='ann@here/a' id='1' type='{kind}'>{content}</{name}>");
        let mut remote = RemoteStanza::from_text(text.as_bytes()).unwrap();
        enforce(meta.bans(), &mut remote).ok()?;
        String::from_utf8(remote.stanza.relayed_from(from).for_receiver("ann@here/a")).ok()
    }

    #[test]
    fn only_endings_pass_and_they_lose_their_text() {
        let payload = "<q xmlns='urn:example'>BUY</q>";
        let error = format!("<error type='cancel'><gone xmlns='{}'>BUY</gone></error>", ns::STANZA_ERRORS);
        let kick = format!("<x xmlns='{}'><item nick='BUY'><reason>BUY</reason></item><status code='307'/></x>", ns::MUC_USER);

        for (name, kind, content, kept) in [
            ("message", "chat", payload, None),
            ("message", "headline", payload, None),
            ("presence", "subscribe", payload, None),
            ("presence", "probe", payload, None),
            ("iq", "get", payload, None),
            ("presence", "unsubscribe", payload, Some("unsubscribe")),
            ("presence", "unsubscribed", payload, Some("unsubscribed")),
            ("presence", "unavailable", payload, Some("unavailable")),
            ("presence", "unavailable", &kick, Some("code='307'")),
            ("presence", "error", &error, Some("<gone")),
            ("message", "error", &error, Some("<gone")),
            ("iq", "error", &error, Some("<gone")),
            ("iq", "result", payload, Some("type='error'")),
        ] {
            assert!(passed("bob@spam/b", name, kind, content).unwrap().contains("BUY"));
            match (passed("eve@spam/b", name, kind, content), kept) {
                (Some(text), Some(kept)) => assert!(text.contains(kept) && !text.contains("BUY"), "{text}"),
                (text, kept) => assert_eq!(text.as_deref(), kept, "{name} {kind}"),
            }
        }
    }
}
