//! What counts and searches need to know of an archived message. They read thousands, so nothing here builds an element.

use std::borrow::Cow;

use crate::content::{ContentKind, Payload, body_without_quote, decisive, is_ciphertext};
use crate::ns;
use crate::start_tags::{RawElement, elements};

/// XEP-0382.
const SPOILER: &str = "urn:xmpp:spoiler:0";

/// An archived message, in the terms that rooms and accounts share.
#[derive(PartialEq, Eq, Debug)]
pub struct ScannedMessage<'a> {
    /// Tells the conversations of one archive apart.
    pub conversation: &'a str,
    /// Tells the senders of one conversation apart. No reply shows it.
    pub sender: &'a str,
    /// The sender's nick in a room.
    pub nick: Option<&'a str>,
    /// Whether it is a room's. Markers then name only its stanza id, because another occupant can repeat the sender's ids.
    pub is_groupchat: bool,
    /// The `id` attribute that the sender gave it.
    pub client_id: Option<Cow<'a, str>>,
    /// Its payloads, as the archive stores them.
    pub content: &'a str,
}

impl<'a> ScannedMessage<'a> {
    /// A room's message. An imported one may lack the occupant id.
    pub fn of_room(occupant_id: Option<&'a str>, nick: Option<&'a str>, client_id: Option<&'a str>, content: &'a str) -> Self {
        let sender = occupant_id.or(nick).unwrap_or_default();
        ScannedMessage { conversation: "", sender, nick, is_groupchat: true, client_id: client_id.map(Cow::from), content }
    }
}

/// A message, with its payloads found.
pub(super) struct SplitMessage<'a> {
    pub head: &'a ScannedMessage<'a>,
    payloads: Vec<RawElement<'a>>,
    pub kind: ContentKind,
    /// The message that this one corrects or retracts.
    pub edited_id: Option<Cow<'a, str>>,
}

/// What a reader sees of a message.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Preview {
    Text(String),
    Encrypted,
}

impl<'a> SplitMessage<'a> {
    pub fn of(head: &'a ScannedMessage<'a>) -> SplitMessage<'a> {
        let payloads = Vec::from_iter(elements(head.content));
        let found = decisive(&payloads);

        let kind = found.map(|(kind, _)| kind).unwrap_or_default();
        let edit = found.filter(|_| matches!(kind, ContentKind::Retraction | ContentKind::Correction));
        SplitMessage { head, kind, edited_id: edit.and_then(|(_, payload)| payload.attribute("id")), payloads }
    }

    fn payload(&self, name: &str, namespace: &str) -> Option<&RawElement<'a>> {
        self.payloads.iter().find(|payload| payload.is(name, namespace))
    }

    pub fn id_in(&self, name: &str, namespace: &str) -> Option<Cow<'a, str>> {
        self.payload(name, namespace)?.attribute("id")
    }

    /// The ids that the sender gave it.
    pub fn senders_ids(&self) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        self.head.client_id.as_deref().map(Cow::from).into_iter().chain(self.id_in("origin-id", ns::STANZA_ID))
    }

    /// Whether a client shows a line for it. It shows none for an empty body.
    pub fn is_line(&self) -> bool {
        let is_shown = |payload: &RawElement| {
            let is_text = payload.is("body", ns::CLIENT) && !payload.is_empty();
            is_text || is_ciphertext(payload) || payload.is("file-sharing", ns::FILE_SHARING)
        };
        self.kind == ContentKind::Text && self.payloads.iter().any(is_shown)
    }

    /// At most `chars_max` characters.
    pub fn preview(&self, chars_max: usize) -> Preview {
        if self.payloads.iter().any(is_ciphertext) {
            return Preview::Encrypted;
        }

        let body = || self.payload("body", ns::CLIENT).map(|body| body_without_quote(body, self.head.content));
        let text = self.payload("spoiler", SPOILER).map(RawElement::text).or_else(body).unwrap_or_default();
        Preview::Text(text.chars().take(chars_max).collect())
    }
}
