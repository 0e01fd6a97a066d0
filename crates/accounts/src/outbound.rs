//! The home of the sender's account decides each stanza that a session sends to its own account or to another user.

use conclave_xmpp::{Condition, Encoded, Jid, Limit, PresenceKind, Session, Stanza, StanzaError, ns};

use crate::features::remote_rooms::whispers;
use crate::features::{avatar, blocking, caps, messages, presence, remote_rooms, spellings, subscription};
use crate::remote::is_of_room;
use crate::sessions::{relayed, relayed_abroad};
use crate::{AccountIq, AccountStep, Content, Decision, Delivery};

/// The entry at the receiver's shard must have room for the stanza, and for the list of the receiving sessions.
const STANZA: Limit = Limit::xml_bytes("a stanza to another user", 448 * 1024);

pub(crate) fn check_size(stanza: &Encoded) -> Result<(), StanzaError> {
    STANZA.check_len(stanza.rest.len()).map_err(|long| long.to_error(Condition::PolicyViolation))
}

/// What goes on in the place of a reply that fails [`check_size`].
pub(crate) fn substitute_if_long(stanza: &Stanza, encoded: &Encoded) -> Option<Stanza> {
    stanza.substitute(&check_size(encoded).err()?.text?)
}

impl Decision {
    /// Decides a stanza of `session` that is not a query. After an error, the caller must drop the decision.
    pub fn outbound(&mut self, session: &Session, stanza: &Stanza) -> Result<(), StanzaError> {
        let account = session.jid.to_bare();
        let to = stanza.head().to.clone().unwrap_or_else(|| account.clone().into());
        if self.data(&account).blocks(&account, &to) && !subscription::cancels(stanza) {
            return blocking::refuse(stanza);
        }
        match stanza {
            Stanza::Iq(iq) if account == to => match AccountIq::of(&session.jid, iq) {
                Some(request) => self.own_set(session, &request),
                None => {
                    caps::note_features(self, session, iq);
                    Ok(())
                }
            },
            Stanza::Presence(sent) if sent.head.to.is_none() => presence::broadcast(self, session, sent),
            Stanza::Presence(sent) if subscription::is_one(sent) => {
                let contact = spellings::recipient(self, &account, to.to_bare());
                subscription::outbound(self, &account, &contact, sent)
            }
            Stanza::Presence(sent) if sent.kind == PresenceKind::Probe => {
                // A probe of a full JID is ignored. Its answer must not show other resources (RFC 6121 §4.3.2).
                presence::probe(self, session, |contact| *contact == to);
                Ok(())
            }
            Stanza::Presence(sent) => {
                let is_owed = presence::note_directed(self, session, &to, sent)?;
                let shown = avatar::directed(&self.data(&account), &to, sent);
                self.forward(session, &to, &Stanza::Presence(shown), is_owed)
            }
            Stanza::Iq(_) | Stanza::Message(_) => self.forward(session, &to, stanza, false),
        }
    }

    fn own_set(&mut self, session: &Session, request: &AccountIq) -> Result<(), StanzaError> {
        // Carbons and push belong to the holder of the full JID, which may be a newer session.
        if request.iq.payload().is_some_and(|payload| matches!(payload.namespace(), ns::CARBONS | ns::PUSH))
            && self.state.get(session).is_none()
        {
            return Err(StanzaError::wait("your session has ended"));
        }
        let (first, before) = (self.steps.len(), self.data(&request.account));
        let result = request.iq.result(self.set(request)?.as_ref());
        // The result precedes the pushes and events.
        self.steps.insert(first, AccountStep::Send(vec![session.clone()], Delivery::Reply, result));
        avatar::announce_change(self, &request.account, &before);
        Ok(())
    }

    /// Sends a stanza on to its receiver. If it `is_owed`, a full outbox does not stop it.
    fn forward(&mut self, session: &Session, to: &Jid, stanza: &Stanza, is_owed: bool) -> Result<(), StanzaError> {
        if let Some(marked) = whispers::marked(self, &session.jid, to, stanza) {
            return self.forward(session, to, &marked, is_owed);
        }

        let is_remote = self.at.directory.is_remote(to);
        let encoded =
            if is_remote { relayed_abroad(&session.jid, stanza, &*self.at.directory) } else { relayed(&session.jid, stanza) };
        if let Some(substitute) = substitute_if_long(stanza, &encoded) {
            return self.forward(session, to, &substitute, is_owed);
        }
        check_size(&encoded)?;
        if let Stanza::Message(message) = stanza {
            self.note_direct_links(&session.jid, to, message, &encoded);
        }
        if to.to_bare() == session.jid.to_bare() {
            return self.inbound(&session.jid, to, stanza, &encoded);
        }
        if !is_owed {
            self.check_outbox(to)?;
        }
        if let Stanza::Message(message) = stanza
            && !(is_remote && is_of_room(message))
        {
            messages::file_sent(self, &session.jid, to, message, &encoded)?;
        }
        if let Stanza::Message(message) = stanza
            && is_remote
        {
            remote_rooms::note_said(self, session, to, message, &encoded);
            whispers::note_talk(self, session, to, message);
            whispers::copy_sent(self, session, to, message, &encoded);
        }
        self.post(&session.jid, [to.clone()], &Content::Stanza(encoded));
        Ok(())
    }
}
