//! Which stanzas are important enough to wake a sleeping phone (XEP-0357).

use crate::backlog::Outgoing;
use crate::{Element, MessageKind, PresenceKind, Stanza, StanzaName, ns, talk};

/// How soon a phone must hear of an important stanza.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Urgency {
    /// Talk, a mention, an invitation, a subscription request, or the loss of a seat.
    Message,
    /// An incoming call (XEP-0353).
    Call,
}

impl Urgency {
    /// `None` if the stanza wakes nobody.
    pub fn of(stanza: &Stanza) -> Option<Urgency> {
        match stanza {
            Stanza::Message(message) if !matches!(message.kind, MessageKind::Error | MessageKind::Headline) => {
                message.payloads.iter().filter_map(of_payload).max()
            }
            Stanza::Presence(presence) if presence.kind == PresenceKind::Subscribe => Some(Urgency::Message),
            Stanza::Presence(presence) => presence.payloads.iter().any(is_lost_seat).then_some(Urgency::Message),
            _ => None,
        }
    }

    /// The least time since the last push, in milliseconds. An app stays awake for longer after a push. A call must ring at
    /// once, but a stranger must not flood the push service with calls.
    pub fn pause_ms(self) -> u64 {
        match self {
            Urgency::Message => 10_000,
            Urgency::Call => 1000,
        }
    }

    /// Whether a queued stanza has this urgency.
    pub fn is_of(self, outgoing: &Outgoing) -> bool {
        self.parse_if_likely(outgoing).is_some_and(|stanza| Urgency::of(&stanza) == Some(self))
    }

    /// Parses a queued stanza, unless its text shows that it cannot have this urgency.
    pub fn parse_if_likely(self, outgoing: &Outgoing) -> Option<Stanza> {
        let (name, bytes) = match outgoing {
            Outgoing::Stanza(encoded) => (Some(encoded.name), &encoded.rest),
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => (StanzaName::of(bytes), bytes),
        };
        // Most stanzas of a room are presences and markers. Parsing each for every phone would be slow.
        let [encrypted, openpgp] = talk::ENCRYPTION_HINTS;
        let hints: &[&str] = match (self, name) {
            (Urgency::Message, Some(StanzaName::Message)) => {
                &["<body", "<invite", encrypted, openpgp, ns::CONFERENCE, ns::MENTIONS]
            }
            (Urgency::Message, Some(StanzaName::Presence)) => &["'subscribe'", "'332'", "'333'"],
            (Urgency::Call, Some(StanzaName::Message)) => &[ns::CALLS],
            _ => return None,
        };
        let text = str::from_utf8(bytes).ok()?;
        if !hints.iter().any(|hint| text.contains(hint)) {
            return None;
        }

        match outgoing {
            Outgoing::Stanza(encoded) => Stanza::from_text(&encoded.for_receiver("a@b")).ok(),
            _ => Stanza::from_text(bytes).ok(),
        }
    }
}

/// Whether a room has removed the receiver for a technical reason (XEP-0045 §15.6). The app must join again, or it misses all talk.
fn is_lost_seat(payload: &Element) -> bool {
    let has = |code| payload.children().any(|status| status.attribute("code") == Some(code));
    payload.is("x", ns::MUC_USER) && has("110") && (has("332") || has("333"))
}

fn of_payload(payload: &Element) -> Option<Urgency> {
    match (payload.name(), payload.namespace()) {
        ("propose", ns::CALLS) => Some(Urgency::Call),
        ("received", ns::CARBONS) => {
            payload.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT)?.children().filter_map(of_payload).max()
        }
        ("x", ns::MUC_USER) => payload.child("invite", ns::MUC_USER).map(|_| Urgency::Message),
        ("x", ns::CONFERENCE) => Some(Urgency::Message),
        // The retraction of a mention comes in the same form.
        ("mentions", ns::MENTIONS) => {
            let mut content = payload.children().flat_map(Element::children).flat_map(Element::children);
            content.all(|inner| !matches!(inner.name(), "retract" | "apply-to")).then_some(Urgency::Message)
        }
        // Each join ends with the subject, which is no news.
        ("subject", ns::CLIENT) => None,
        _ => talk::is_text(payload).then_some(Urgency::Message),
    }
}

#[cfg(test)]
mod tests {
    use super::Urgency::{Call, Message};
    use super::*;

    #[test]
    fn talk_invitations_requests_and_calls_wake_a_phone() {
        let message = |kind: &str, content: &str| format!("<message to='a@b' type='{kind}'>{content}</message>");
        let element = |name: &str, namespace: &str, content: &str| {
            message("normal", &format!("<{name} xmlns='{namespace}'>{content}</{name}>"))
        };
        let forwarded =
            "<forwarded xmlns='urn:xmpp:forward:0'><message xmlns='jabber:client'><body>hi</body></message></forwarded>";
        let removal = |own: &str| {
            format!("<presence to='a@b' type='unavailable'><x xmlns='{}'>{own}<status code='333'/></x></presence>", ns::MUC_USER)
        };
        for (stanza, expected) in [
            (removal("<status code='110'/>"), Some(Message)),
            (removal(""), None),
            (message("groupchat", "<body>hi</body>"), Some(Message)),
            (message("groupchat", "<subject>old</subject>"), None),
            (message("headline", "<body>news</body>"), None),
            (message("error", "<body>hi</body><error type='cancel'/>"), None),
            (element("encryption", ns::ENCRYPTION, ""), Some(Message)),
            (element("encrypted", "urn:xmpp:omemo:2", "<payload/>"), Some(Message)),
            (element("openpgp", "urn:xmpp:openpgp:0", "AA"), Some(Message)),
            (element("x", "jabber:x:encrypted", "AA"), Some(Message)),
            (element("x", ns::MUC_USER, "<invite/>"), Some(Message)),
            (element("x", ns::MUC_USER, "<decline/>"), None),
            (element("x", ns::CONFERENCE, ""), Some(Message)),
            (element("mentions", ns::MENTIONS, forwarded), Some(Message)),
            (
                element(
                    "mentions",
                    ns::MENTIONS,
                    &forwarded.replace("<body>", "<retract xmlns='urn:xmpp:message-retract:1'/><body>"),
                ),
                None,
            ),
            (element("received", ns::CARBONS, forwarded), Some(Message)),
            (element("sent", ns::CARBONS, forwarded), None),
            (element("result", ns::MAM, forwarded), None),
            (element("displayed", "urn:xmpp:chat-markers:0", ""), None),
            (element("propose", ns::CALLS, ""), Some(Call)),
            (element("ringing", ns::CALLS, ""), None),
            ("<presence to='a@b' type='subscribe'/>".to_owned(), Some(Message)),
            ("<presence to='a@b' id='subscribe'/>".to_owned(), None),
        ] {
            let queued = Outgoing::Whole(stanza.clone().into());
            assert_eq!([Message, Call].into_iter().find(|urgency| urgency.is_of(&queued)), expected, "{stanza}");
        }
    }
}
