//! The sessions that receive a stanza to an account or to one of its sessions (RFC 6121 §8.5), and the form in which they get it.

use conclave_xmpp::{
    Condition, Encoded, FullJid, Jid, Message, MessageKind, Presence, PresenceKind, Session, Stanza, StanzaError,
};

use super::{BoundSession, BoundSessions};

impl BoundSessions {
    /// The sessions that receive a stanza. A full JID means the session that holds it, available or not. If no session holds it,
    /// or `to` is a bare JID, these are the sessions of the account that take this kind of stanza. If there are none, see
    /// [`BoundSessions::unreachable`].
    pub fn receivers(&self, from: &Session, to: &Jid, stanza: &Stanza) -> Vec<BoundSession> {
        if let Some(holder) = to.to_full().and_then(|full| self.holder(&full)) {
            return vec![holder.clone()];
        }
        let account = to.to_bare();
        let is_for: fn(&BoundSession) -> bool = match stanza {
            Stanza::Message(message) if goes_to_account(message, &from.jid, to) => BoundSession::takes_messages,
            // §8.5.2.1.2: a presence to an account goes to all its available sessions, also to those with a negative priority.
            // §8.5.3.2.2: a presence to a session that is gone goes to nobody.
            Stanza::Presence(Presence { kind: PresenceKind::Available | PresenceKind::Unavailable, .. })
                if to.resource().is_none() =>
            {
                if from.jid.to_bare() == account {
                    return self.receivers_of_own_presence(from, stanza);
                }
                BoundSession::is_available
            }
            // §8.5.2.1.3: the service itself answers an IQ to an account.
            Stanza::Message(_) | Stanza::Presence(_) | Stanza::Iq(_) => return Vec::new(),
        };
        self.of(&account).filter(|bound| is_for(bound)).cloned().collect()
    }

    /// §4.5.2: a session that has just become unavailable still gets the presence that says so. The presence of a session that
    /// has lost its full JID goes to nobody, because it would follow the news of that session's end.
    fn receivers_of_own_presence(&self, from: &Session, stanza: &Stanza) -> Vec<BoundSession> {
        if self.get(from).is_none() {
            return Vec::new();
        }
        let leaves = matches!(stanza, Stanza::Presence(Presence { kind: PresenceKind::Unavailable, .. }));
        let is_for = |bound: &&BoundSession| bound.is_available() || (leaves && bound.session == *from);
        self.of(&from.jid.to_bare()).filter(is_for).cloned().collect()
    }

    /// The error that a sender gets if nobody receives its stanza (RFC 6121 §8.5.2.2, §8.5.3.2). There is none for presences,
    /// headlines, results and errors.
    pub fn unreachable(stanza: &Stanza) -> Option<Encoded> {
        match stanza {
            Stanza::Presence(_) | Stanza::Message(Message { kind: MessageKind::Headline, .. }) => None,
            Stanza::Message(_) | Stanza::Iq(_) => stanza.error_reply(&StanzaError::new(Condition::ServiceUnavailable)),
        }
    }
}

impl BoundSession {
    /// Whether the node of the session has ended, and its client may still resume it.
    pub fn is_detached(&self) -> bool {
        self.resumption.is_some_and(|resumption| resumption.is_detached)
    }

    /// Whether the session has sent an available presence.
    pub fn is_available(&self) -> bool {
        self.priority.is_some()
    }

    /// Whether the session takes messages to the account (RFC 6121 §8.5.2.1.1).
    pub fn takes_messages(&self) -> bool {
        self.priority.is_some_and(|priority| priority >= 0)
    }
}

/// Whether the account's sessions get a message that is for the account itself, or for a session that is gone (§8.5.3.2.1).
fn goes_to_account(message: &Message, from: &FullJid, to: &Jid) -> bool {
    match message.kind {
        MessageKind::Chat => true,
        // A sender at another domain is a room. It invites a person, whichever of its sessions the inviter has named.
        MessageKind::Normal => to.resource().is_none() || from.domain() != to.domain(),
        MessageKind::Headline => to.resource().is_none(),
        MessageKind::Groupchat | MessageKind::Error => false,
    }
}

/// The stanza as the service relays it: from the sender's full JID, and without elements that only servers may send. `to` stays
/// as the sender wrote it (§8.5.2.1).
///
/// All clients are at the domain of the accounts. A sender at another domain is a room, and speaks as its bare JID.
pub fn relayed(from: &FullJid, stanza: &Stanza) -> Encoded {
    let stanza = without_servers_words(stanza);
    let sender = from.to_bare();
    match &stanza.head().to {
        Some(to) if to.domain() != sender.domain() => stanza.relayed_from(sender.as_str()),
        _ => stanza.relayed(from),
    }
}

/// Only servers may send carbon copies (XEP-0280) and pages of an archive (XEP-0313). If the service relayed them from clients,
/// any client could forge messages from anybody.
fn without_servers_words(stanza: &Stanza) -> Stanza {
    let mut stanza = stanza.clone();
    if let Stanza::Message(message) = &mut stanza {
        message.payloads.retain(|payload| {
            let (name, namespace) = (payload.name(), payload.namespace());
            !(namespace.starts_with("urn:xmpp:mam:") || (namespace.starts_with("urn:xmpp:carbons:") && name != "private"))
        });
    }
    stanza
}
