//! The ids by which retractions and corrections (XEP-0308) name a direct message.
//!
//! The copy that a room sends to a mentioned member (XEP-0452) counts as the message that it forwards. So a retraction in the room
//! wipes it too.

use conclave_xmpp::content::retracted_id;
use conclave_xmpp::{BareJid, Element, Jid, Message, ns};
use sha2::{Digest, Sha256};

use super::Undelivered;

/// Names a message by its conversation and one of its ids. Digests keep a mark small, whatever the sender has chosen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct WipeKey {
    /// The digest of the bare JIDs of the sender and the recipient, in this order. So nobody can name the message of another.
    pub conversation: u64,
    /// The digest of the id.
    pub id: u64,
}

/// A message, or one of its corrections.
pub(crate) struct Revision {
    pub keys: Vec<WipeKey>,
    pub corrects: Option<WipeKey>,
}

/// What a message says, and who says it.
struct Line<'a> {
    conversation: u64,
    /// Tells the occupants of a room apart. It is empty for other senders, and for the room itself.
    occupant: &'a str,
    id: Option<&'a str>,
    payloads: Vec<&'a Element>,
    is_forwarded: bool,
}

impl WipeKey {
    /// The key of the message that `message` retracts, if it is a retraction.
    pub(crate) fn of_retracted(account: &BareJid, from: &Jid, to: &Jid, message: &Message) -> Option<WipeKey> {
        // This runs for each message, and nearly none is a retraction.
        let may_retract = |payload: &Element| retracted_id(payload).is_some() || payload.is("mentions", ns::MENTIONS);
        if !message.payloads.iter().any(may_retract) {
            return None;
        }

        let line = Line::of(account, from, to, message);
        line.retracted_id().map(|id| line.key(id))
    }

    pub(super) fn of_imported(stanza_id: &str) -> WipeKey {
        WipeKey { conversation: 0, id: digest("", stanza_id) }
    }

    pub(super) fn of_purge(purged: &Undelivered) -> WipeKey {
        let period = format!("{} {}", purged.since.0, purged.until.0);
        WipeKey { conversation: digest("", purged.sender.as_str()), id: digest("", &period) }
    }
}

impl Revision {
    /// `None` for a retraction. Clients that were offline must still learn of it (XEP-0424 §5).
    pub fn of(account: &BareJid, from: &Jid, to: &Jid, message: &Message) -> Option<Revision> {
        let line = Line::of(account, from, to, message);
        if line.retracted_id().is_some() {
            return None;
        }

        let stanza_id = line.id_in("stanza-id", ns::STANZA_ID).filter(|_| line.is_forwarded);
        let ids = [line.id, line.id_in("origin-id", ns::STANZA_ID), stanza_id];
        let mut keys: Vec<WipeKey> = ids.into_iter().flatten().map(|id| line.key(id)).collect();

        // A moderation comes from the room itself.
        keys.extend(stanza_id.map(|id| WipeKey { conversation: line.conversation, id: digest("", id) }));

        Some(Revision { keys, corrects: line.id_in("replace", ns::CORRECT).map(|id| line.key(id)) })
    }

    /// Its own keys, and that of the message that it corrects.
    pub fn all_keys(&self) -> impl Iterator<Item = WipeKey> {
        self.keys.iter().copied().chain(self.corrects)
    }
}

impl<'a> Line<'a> {
    fn of(account: &BareJid, from: &'a Jid, to: &'a Jid, message: &'a Message) -> Line<'a> {
        let conversation = conversation(from, to);
        let payload = |name, namespace| message.payloads.iter().find(|payload| payload.is(name, namespace));

        let mentions = payload("mentions", ns::MENTIONS).filter(|_| from.resource().is_none());
        let forwarded = mentions.and_then(|mentions| mentions.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT));
        if let Some(line) = forwarded {
            let occupant = line.child("occupant-id", ns::OCCUPANT_ID).and_then(|occupant| occupant.attribute("id"));
            let payloads = line.children().collect();
            return Line {
                conversation,
                occupant: occupant.unwrap_or_default(),
                id: line.attribute("id"),
                payloads,
                is_forwarded: true,
            };
        }

        let is_from_occupant = payload("x", ns::MUC_USER).is_some() && from.to_bare() != *account;
        Line {
            conversation,
            occupant: from.resource().filter(|_| is_from_occupant).unwrap_or_default(),
            id: message.head.id.as_deref(),
            payloads: message.payloads.iter().collect(),
            is_forwarded: false,
        }
    }

    fn key(&self, id: &str) -> WipeKey {
        WipeKey { conversation: self.conversation, id: digest(self.occupant, id) }
    }

    fn id_in(&self, name: &str, namespace: &str) -> Option<&'a str> {
        self.payloads.iter().copied().find(|payload| payload.is(name, namespace))?.attribute("id")
    }

    fn retracted_id(&self) -> Option<&'a str> {
        self.payloads.iter().copied().find_map(retracted_id)
    }
}

/// See [`WipeKey::conversation`].
pub(crate) fn conversation(from: &Jid, to: &Jid) -> u64 {
    digest(from.to_bare_with_a_labels().as_str(), to.to_bare_with_a_labels().as_str())
}

/// XML has no NUL, so two different pairs have different inputs.
pub(crate) fn digest(first: &str, second: &str) -> u64 {
    let hash = Sha256::new().chain_update(first).chain_update([0]).chain_update(second).finalize();
    hash.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
