//! Which stanzas wake a user's phone. A holder applies this rule to the queue of a session, and the account's home applies it to
//! what reaches no such queue.

use std::collections::BTreeMap;

use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::talk::ENCRYPTION_HINTS;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Element, Encoded, Jid, Message, MessageKind, Nick, Stanza, ns};

use crate::blocklist::Blocklist;

/// XEP-0461.
const REPLY: &str = "urn:xmpp:reply:0";

/// Which messages of a room a phone announces (XEP-0492).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Notify {
    /// All talk.
    #[default]
    Always,
    /// The messages that mention the user.
    OnMention,
    /// None.
    Never,
}

/// What only the account's home knows of a phone's rooms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PhoneRooms {
    /// The settings that are not [`Notify::Always`].
    pub settings: BTreeMap<BareJid, Notify>,
    /// The session's nicks in the rooms of other servers.
    pub remote_nicks: BTreeMap<BareJid, Nick>,
}

impl PhoneRooms {
    /// The size of the addresses and nicks.
    pub fn bytes(&self) -> usize {
        let rooms = self.settings.keys().chain(self.remote_nicks.keys()).map(|room| room.as_str());
        rooms.chain(self.remote_nicks.values().map(Nick::as_str)).map(str::len).sum()
    }
}

/// Judges the stanzas for one phone.
pub struct WakeRule<'a> {
    /// The phone's account.
    pub account: &'a BareJid,
    /// A room delivers the talk of a blocked occupant, but that talk wakes nobody.
    pub blocklist: &'a Blocklist,
    /// What the home knows of the phone's rooms.
    pub rooms: &'a PhoneRooms,
    /// The phone's nicks in the rooms of this service.
    pub nicks: &'a BTreeMap<BareJid, Nick>,
}

impl WakeRule<'_> {
    /// `None` if the stanza lets the phone sleep.
    pub fn urgency(&self, from: &Jid, stanza: &Stanza) -> Option<Urgency> {
        let urgency = Urgency::of(stanza)?;
        let Stanza::Message(message) = stanza else { return Some(urgency) };
        let sender = from.to_bare();

        let wakes = if sender == *self.account {
            // A user may call her own phone. A received carbon has the words of somebody else.
            urgency == Urgency::Call || carbon_sender(message).is_some_and(|author| author != *self.account)
        } else if message.kind == MessageKind::Groupchat {
            !self.blocklist.blocks(self.account, [from]) && self.wants_talk(&sender, from.resource(), message)
        } else {
            let is_mention = message.payloads.iter().any(|payload| payload.is("mentions", ns::MENTIONS));
            !is_mention || self.setting(&sender) != Notify::Never
        };
        wakes.then_some(urgency)
    }

    /// Whether a queued stanza wakes the phone with this urgency.
    pub fn has_urgency(&self, queued: &Outgoing, urgency: Urgency) -> bool {
        if matches!(queued, Outgoing::Stanza(encoded) if self.is_surely_muted(encoded)) {
            return false;
        }

        let Some(stanza) = urgency.parse_if_likely(queued) else { return false };
        let from = stanza.head().from.as_ref().unwrap_or(self.account);
        self.urgency(from, &stanza) == Some(urgency)
    }

    fn wants_talk(&self, room: &BareJid, speaker: Option<&str>, message: &Message) -> bool {
        let nick = self.nick(room);
        if speaker.is_some() && speaker == nick {
            return false;
        }

        match self.setting(room) {
            Notify::Always => true,
            Notify::Never => false,
            // Only the app can find a mention in an encrypted text, or of a nick that the server does not know.
            Notify::OnMention => {
                let is_mentioned = |nick| message.payloads.iter().any(|payload| self.mentions(payload, room, nick));
                message.is_encrypted() || nick.is_none_or(is_mentioned)
            }
        }
    }

    /// XEP-0492 §3: the nick in the text, a reference (XEP-0372), or a reply.
    fn mentions(&self, payload: &Element, room: &BareJid, nick: &str) -> bool {
        let address = match (payload.name(), payload.namespace()) {
            ("body", ns::CLIENT) => return has_word(&payload.text().to_lowercase(), &nick.to_lowercase()),
            ("reference", ns::REFERENCE) => payload.attribute("uri").and_then(|uri| uri.strip_prefix("xmpp:")),
            ("reply", REPLY) => payload.attribute("to"),
            _ => None,
        };
        address.is_some_and(|address| address == self.account.as_str() || address.split_once('/') == Some((room.as_str(), nick)))
    }

    /// Finds most muted talk without parsing it. A busy room would otherwise be parsed once for each phone.
    fn is_surely_muted(&self, stanza: &Encoded) -> bool {
        if self.rooms.settings.is_empty() || stanza.kind() != Some("groupchat") {
            return false;
        }
        let Some((room, _)) = stanza.sender().and_then(|from| from.split_once('/')) else { return false };
        let room = BareJid::from_stored(room);

        match self.setting(&room) {
            Notify::Always => false,
            Notify::Never => true,
            Notify::OnMention => {
                let text = String::from_utf8_lossy(&stanza.rest).to_lowercase();
                let nick = self.nick(&room).unwrap_or_default().to_lowercase();
                // The text is escaped, so only the other parts of the nick appear in it.
                let has_nick = nick.split(['&', '<', '>', '\'', '"']).all(|part| text.contains(part));
                !has_nick && !text.contains(self.account.as_str()) && !ENCRYPTION_HINTS.iter().any(|hint| text.contains(hint))
            }
        }
    }

    fn setting(&self, room: &BareJid) -> Notify {
        self.rooms.settings.get(room).copied().unwrap_or_default()
    }

    fn nick(&self, room: &BareJid) -> Option<&str> {
        self.nicks.get(room).or_else(|| self.rooms.remote_nicks.get(room)).map(Nick::as_str)
    }
}

fn carbon_sender(message: &Message) -> Option<BareJid> {
    let carbon = message.payloads.iter().find(|payload| payload.is("received", ns::CARBONS))?;
    let original = carbon.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT)?;
    Some(Jid::parse_lenient(original.attribute("from")?).ok()?.to_bare())
}

/// Only ASCII continues a word, because many scripts have no spaces.
fn has_word(text: &str, word: &str) -> bool {
    let continues = |letter: char| letter.is_ascii_alphanumeric();
    text.match_indices(word).any(|(at, _)| !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues))
}
