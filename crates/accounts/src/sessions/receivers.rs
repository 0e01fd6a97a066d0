//! Chooses which of an account's sessions receive a stanza (RFC 6121 §8.5), and prepares the stanza for delivery.

use conclave_xmpp::{
    Condition, Encoded, FullJid, Jid, Message, MessageKind, Presence, PresenceKind, Session, Stanza, StanzaError, ns,
};

use super::{BoundSession, BoundSessions};
use crate::AccountDirectory;
use crate::planted::{self, Bug};

impl BoundSessions {
    /// The sessions that receive a stanza. A stanza to a bound full JID reaches that session, even if the session is unavailable.
    /// Otherwise the receivers are the account's sessions that accept this kind of stanza. If there are none,
    /// [`BoundSessions::unreachable`] builds the error for the sender.
    pub fn receivers(&self, from: &Session, to: &Jid, stanza: &Stanza) -> Vec<BoundSession> {
        let is_availability =
            matches!(stanza, Stanza::Presence(Presence { kind: PresenceKind::Available | PresenceKind::Unavailable, .. }));
        if is_availability && from.jid.to_bare() == *to {
            return self.receivers_of_own_presence(from, stanza);
        }
        if self.blocks(&to.to_bare(), &from.jid) { Vec::new() } else { self.receivers_of(&from.jid, to, stanza) }
    }

    pub(crate) fn receivers_of(&self, from: &Jid, to: &Jid, stanza: &Stanza) -> Vec<BoundSession> {
        if let Some(holder) = to.to_full().and_then(|full| self.holder(&full)) {
            return vec![holder.clone()];
        }
        let account = to.to_bare();
        let is_for: fn(&BoundSession) -> bool = match stanza {
            Stanza::Message(message) if goes_to_account(message, from, to) => BoundSession::takes_messages,
            // RFC 6121 §8.5.2.1.2: a presence to the bare JID goes to all available sessions, even those with a negative
            // priority. §8.5.3.2.2: a presence to an unbound full JID is dropped.
            Stanza::Presence(Presence { kind: PresenceKind::Available | PresenceKind::Unavailable, .. })
                if to.resource().is_none() =>
            {
                BoundSession::is_available
            }
            // The error for a subscription request, which was from the bare JID.
            Stanza::Presence(Presence { kind: PresenceKind::Error, .. })
                if to.resource().is_none() && from.resource().is_none() =>
            {
                BoundSession::is_available
            }
            // No session gets these. The server itself answers an IQ to a bare JID (RFC 6121 §8.5.2.1.3).
            Stanza::Message(_) | Stanza::Presence(_) | Stanza::Iq(_) => return Vec::new(),
        };
        self.of(&account).filter(|bound| is_for(bound)).cloned().collect()
    }

    /// The receivers of a presence that a session sends to its own account. A sender that has just become unavailable is among
    /// them (§4.5.2).
    ///
    /// If the sender no longer holds its full JID, the presence is dropped: the server has already announced that session's end.
    fn receivers_of_own_presence(&self, from: &Session, stanza: &Stanza) -> Vec<BoundSession> {
        if self.get(from).is_none() {
            return Vec::new();
        }
        let leaves = matches!(stanza, Stanza::Presence(Presence { kind: PresenceKind::Unavailable, .. }));
        let is_for = |bound: &&BoundSession| bound.is_available() || (leaves && bound.session == *from);
        self.of(&from.jid.to_bare()).filter(is_for).cloned().collect()
    }

    /// The error reply to an undeliverable stanza (RFC 6121 §8.5.2.2, §8.5.3.2). `None` for presences, headlines, results and
    /// errors, which get no reply.
    pub fn unreachable(stanza: &Stanza) -> Option<Encoded> {
        match stanza {
            Stanza::Presence(_) | Stanza::Message(Message { kind: MessageKind::Headline, .. }) => None,
            Stanza::Message(_) | Stanza::Iq(_) => stanza.error_reply(&StanzaError::new(Condition::ServiceUnavailable)),
        }
    }
}

impl BoundSession {
    /// Whether the session is in its grace period, because its node went down.
    pub fn is_detached(&self) -> bool {
        self.resumption.is_some_and(|resumption| resumption.is_detached) || self.is_orphaned()
    }

    /// Whether the session has sent an available presence.
    pub fn is_available(&self) -> bool {
        self.priority.is_some()
    }

    /// Whether the session receives messages to the bare JID (RFC 6121 §8.5.2.1.1).
    pub fn takes_messages(&self) -> bool {
        self.priority.is_some_and(|priority| priority >= 0)
    }
}

/// Whether a message to the bare JID, or to an unbound full JID, is delivered to the account's sessions (§8.5.3.2.1).
pub(crate) fn goes_to_account(message: &Message, from: &Jid, to: &Jid) -> bool {
    let is_of_room = || from.domain() != to.domain() && message.payloads.iter().any(|payload| payload.is("x", ns::MUC_USER));
    match message.kind {
        MessageKind::Chat => true,
        // A room's invitation reaches the account even by an unbound resource.
        MessageKind::Normal => to.resource().is_none() || is_of_room(),
        MessageKind::Headline => to.resource().is_none(),
        MessageKind::Groupchat | MessageKind::Error => false,
    }
}

/// Encodes the stanza for relaying, without the elements that only servers may send. The `from` attribute becomes the sender's
/// full JID, and `to` is unchanged (§8.5.2.1).
///
/// A room, which is outside the accounts' domain, and the domain itself send from their bare JIDs.
pub fn relayed(from: &FullJid, stanza: &Stanza) -> Encoded {
    let domain = stanza.head().to.as_ref().unwrap_or(from).domain();
    let stanza = without_servers_words(stanza, |jid| jid.domain() == domain, false);
    let sender = from.to_bare();
    match &stanza.head().to {
        Some(to) if to.domain() != sender.domain() || sender.local().is_none() => stanza.relayed_from(sender.as_str()),
        _ => stanza.relayed(from),
    }
}

/// Encodes a stanza from or to a remote address. A remote sender may be an archive, so its results stay.
pub(crate) fn relayed_abroad(from: &Jid, stanza: &Stanza, directory: &dyn AccountDirectory) -> Encoded {
    without_servers_words(stanza, |jid| !directory.is_remote(jid), directory.is_remote(from)).relayed_from(from.as_str())
}

/// Strips carbon copies (XEP-0280) and archive results (XEP-0313), which only servers may send. Otherwise a client could forge
/// messages from any sender. Also strips the stanza ids in the name of local addresses (XEP-0359 §3): a client would take a message
/// with a known id for a duplicate. Nor may a client date a message in the name of the server (XEP-0203 §5).
fn without_servers_words(stanza: &Stanza, is_local: impl Fn(&Jid) -> bool, keeps_results: bool) -> Stanza {
    let mut stanza = stanza.clone();
    if let Stanza::Presence(presence) = &mut stanza {
        // That is the gateway's word to the home.
        presence.payloads.retain(|payload| !payload.is("repeats", ns::REPEATS));
    }
    if let Stanza::Message(message) = &mut stanza {
        message.payloads.retain(|payload| {
            let (name, namespace) = (payload.name(), payload.namespace());
            let local = |attribute| payload.attribute(attribute).and_then(|jid| Jid::parse_lenient(jid).ok()).filter(&is_local);
            let is_local_id = payload.is("stanza-id", ns::STANZA_ID) && local("by").is_some() && !planted::is(Bug::ForgedIdKept);
            !(is_local_id
                || (payload.is("delay", ns::DELAY) && local("from").is_some_and(|from| from.local().is_none()))
                || namespace == ns::INVITER
                || (namespace.starts_with("urn:xmpp:mam:") && !keeps_results)
                || (namespace.starts_with("urn:xmpp:carbons:") && name != "private"))
        });
    }
    stanza
}
