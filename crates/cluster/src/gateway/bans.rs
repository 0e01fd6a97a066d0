//! What the gateway still passes from and to a banned address or a denied domain.
//!
//! Whatever ends something passes, without its text. Otherwise ghosts, open IQs and unequal rosters would remain (I14, I24, I27).

use conclave_accounts::{RemoteStanza, sender_of};
use conclave_xmpp::access::{Grant, Sanctions};
use conclave_xmpp::{
    Condition, Element, ErrorKind, Iq, IqKind, Message, MessageKind, Presence, PresenceKind, Stanza, StanzaError, ns,
};

use crate::edge::Undelivered;
use crate::planted::{self, Bug};

/// Whose sanction has stopped a stanza from a remote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stopped {
    /// That of its `from`.
    Sender,
    /// That of the user for whom a room has passed it on.
    Author,
}

impl Stopped {
    /// The error for the sender. A room gets none: anybody can name an author, and an error can cost our user the seat there.
    pub fn error(self) -> Option<StanzaError> {
        match self {
            Stopped::Sender => Some(StanzaError::new(Condition::Forbidden).text("your address is banned from this server")),
            Stopped::Author => None,
        }
    }
}

/// Whether a remote user may stay in our rooms.
pub fn keeps_seats(sanctions: &Sanctions, user: &conclave_xmpp::Jid) -> bool {
    sanctions.allows(user, Grant::Session) || planted::is(Bug::BannedSeatKept)
}

/// Passes, empties or stops a stanza from a remote.
pub fn inwards(sanctions: &Sanctions, remote: &mut RemoteStanza) -> Result<(), Stopped> {
    if !sanctions.allows(&remote.from, Grant::StanzaFrom) && !planted::is(Bug::BannedSenderPasses) {
        return if reduce_to_ending(&mut remote.stanza) { Ok(()) } else { Err(Stopped::Sender) };
    }

    let authors = sender_of(&remote.from, &remote.stanza);
    let are_allowed = authors.iter().all(|author| sanctions.allows(author, Grant::RelayedStanza));
    if are_allowed || planted::is(Bug::BannedAuthorRelayed) { Ok(()) } else { Err(Stopped::Author) }
}

/// Judges a stanza to a remote. Returns the text to send in its place, if it must lose its content.
pub fn outwards(sanctions: &Sanctions, remote: &RemoteStanza) -> Result<Option<Vec<u8>>, Undelivered> {
    if sanctions.allows(&remote.to, Grant::StanzaTo) || planted::is(Bug::BannedReceiverServed) {
        return Ok(None);
    }

    let mut stanza = remote.stanza.clone();
    if !reduce_to_ending(&mut stanza) {
        return Err(Undelivered::Banned);
    }
    Ok(Some(stanza.relayed_from(remote.from.as_str()).for_receiver(remote.to.as_str())))
}

/// Removes the text of a stanza that ends something. Returns false for any other stanza.
fn reduce_to_ending(stanza: &mut Stanza) -> bool {
    match stanza {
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
        _ => return false,
    }
    true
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

    fn ban_of_eve() -> Sanctions {
        Sanctions { banned: [BareJid::from_stored("eve@spam")].into_iter().collect(), ..Sanctions::default() }
    }

    fn stanza(from: &str, to: &str, name: &str, kind: &str, content: &str) -> RemoteStanza {
        let text = format!("<{name} xmlns='jabber:client' from='{from}' to='{to}' id='1' type='{kind}'>{content}</{name}>");
        RemoteStanza::from_text(text.as_bytes()).unwrap()
    }

    fn text_of(remote: &RemoteStanza) -> Vec<u8> {
        remote.stanza.relayed_from(remote.from.as_str()).for_receiver(remote.to.as_str())
    }

    /// A stanza from `peer`, as it passes.
    fn received(peer: &str, name: &str, kind: &str, content: &str) -> Option<String> {
        let mut remote = stanza(peer, "ann@here/a", name, kind, content);
        inwards(&ban_of_eve(), &mut remote).ok()?;
        String::from_utf8(text_of(&remote)).ok()
    }

    /// A stanza to `peer`, as it passes.
    fn sent(peer: &str, name: &str, kind: &str, content: &str) -> Option<String> {
        let remote = stanza("ann@here/a", peer, name, kind, content);
        let replacement = outwards(&ban_of_eve(), &remote).ok()?;
        String::from_utf8(replacement.unwrap_or_else(|| text_of(&remote))).ok()
    }

    #[test]
    fn a_room_passes_nothing_on_for_a_banned_author_and_gets_no_error() {
        for (author, expected) in [("bob@spam/b", Ok(())), ("eve@spam/b", Err(None))] {
            let invitation = format!("<x xmlns='{}'><invite from='{author}'/></x>", ns::MUC_USER);
            let mut remote = stanza("den@rooms", "ann@here", "message", "normal", &invitation);

            let outcome = inwards(&ban_of_eve(), &mut remote);
            assert_eq!(outcome.map_err(|stopped| stopped.error().map(|error| error.condition)), expected);
        }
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
            for passed in [received, sent] {
                assert!(passed("bob@spam/b", name, kind, content).unwrap().contains("BUY"));
                match (passed("eve@spam/b", name, kind, content), kept) {
                    (Some(text), Some(kept)) => assert!(text.contains(kept) && !text.contains("BUY"), "{text}"),
                    (text, kept) => assert_eq!(text.as_deref(), kept, "{name} {kind}"),
                }
            }
        }
    }
}
