//! Stanzas of a session (RFC 6120 §8).

use super::authentication::unknown;
use super::bind::asks_to_bind;
use super::{Action, Done, Stream, error};
use crate::element::Element;
use crate::encoded::Encoded;
use crate::jid::{FullJid, Jid};
use crate::ns;
use crate::stanza::{Head, Iq, Message, Presence, Stanza, StanzaFault};
use crate::stanza_error::{Condition, StanzaError};
use crate::stream_error::StreamCondition;

impl Stream {
    /// Handles an element from a client that has bound a resource.
    pub(super) fn of_session(&mut self, session: &FullJid, mut element: Element, out: &mut Vec<Action>) -> Done {
        if element.namespace() != ns::CLIENT {
            return Err(unknown(&element));
        }
        // RFC 6120 §8.1.2.1: the server sets `from`. A wrong `from` is overwritten instead of refused, because some clients put
        // their occupant JID there.
        element.remove("from");
        match Stanza::from_client(element, self.settings.authenticated.stanza_bytes_max) {
            Ok(Stanza::Iq(iq)) if asks_to_bind(&iq, &session.to_bare()) => out.extend(self.refuse(second_bind(iq), session)),
            Ok(stanza) => out.push(self.routed(stanza, session)),
            Err(StanzaFault::Faulty(reply)) => out.extend(self.refuse(reply, session)),
            Err(StanzaFault::Unsupported) => {
                let text = "a stanza must be a message, a presence or an IQ";
                return Err(error(StreamCondition::UnsupportedStanzaType, text));
            }
        }
        Ok(())
    }

    pub(super) fn refuse(&self, reply: Option<Encoded>, session: &FullJid) -> Option<Action> {
        if self.is_managed {
            Some(Action::Refused(reply))
        } else {
            reply.map(|reply| Action::Send(reply.for_receiver(session.as_str())))
        }
    }

    /// Sets `from` to the session's JID, and defaults `xml:lang` to the stream's (RFC 6120 §8.1.2.1, §8.1.5).
    pub(super) fn routed(&self, mut stanza: Stanza, session: &FullJid) -> Action {
        let head = head_of(&mut stanza);
        head.from = Some(Jid::from(session.clone()));
        if head.lang.is_none() {
            head.lang = self.lang.clone();
        }
        Action::Stanza(stanza)
    }
}

/// Refuses a second bind request: RFC 6120 §7 binds one resource per stream.
fn second_bind(iq: Iq) -> Option<Encoded> {
    let refusal = StanzaError::new(Condition::NotAllowed).text("this stream already has a resource; open another stream");
    Stanza::Iq(iq).error_reply(&refusal)
}

fn head_of(stanza: &mut Stanza) -> &mut Head {
    match stanza {
        Stanza::Message(Message { head, .. }) | Stanza::Presence(Presence { head, .. }) | Stanza::Iq(Iq { head, .. }) => head,
    }
}
