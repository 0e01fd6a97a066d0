//! The error that takes the place of a reply which the server cannot pass on. The reply's sender must get no error (RFC 6120
//! §8.2.3, §8.3.1), and its receiver would wait for ever.

use super::{Iq, IqKind, Message, Presence, Stanza};
use crate::element::Element;
use crate::stanza_error::StanzaError;

impl Stanza {
    /// The substitute for this result or error; `None` for any other stanza.
    ///
    /// Its type is `wait`, because receivers take other errors for the end of a session or of a push registration.
    pub fn substitute(&self, why: &str) -> Option<Stanza> {
        if self.may_be_answered() {
            return None;
        }

        let head = self.head().clone();
        let payloads = vec![StanzaError::wait(format!("the server could not pass on the reply: {why}")).to_element()];
        Some(match self {
            Stanza::Iq(_) => Stanza::Iq(Iq { head, kind: IqKind::Error, payloads }),
            Stanza::Message(message) => Stanza::Message(Message { head, kind: message.kind, payloads }),
            Stanza::Presence(presence) => Stanza::Presence(Presence { head, kind: presence.kind, payloads }),
        })
    }

    /// The substitute for an element that is no valid stanza. It needs a valid `to`, `from` and `id`.
    pub(super) fn substitute_for(element: &Element, why: &str) -> Option<Stanza> {
        let start = Element::new(element.name(), element.namespace())
            .with("to", element.attribute("to")?)
            .with("type", element.attribute("type")?)
            .with_some("from", element.attribute("from"))
            .with_some("id", element.attribute("id"));

        Stanza::from_element(start).ok()?.substitute(why)
    }
}
