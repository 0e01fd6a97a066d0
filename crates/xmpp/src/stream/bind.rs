//! Resource binding (RFC 6120 §7).

use super::authentication::unknown;
use super::{Action, BIND_TRIES_MAX, Done, Question, Stream, error, send};
use crate::element::Element;
use crate::jid::{BareJid, FullJid, Jid};
use crate::limit::Limit;
use crate::ns;
use crate::stanza::{Head, Iq, IqKind, Stanza, StanzaFault};
use crate::stanza_error::{Condition, ErrorKind, StanzaError};
use crate::stream_error::StreamCondition;

/// The maximum length of a resource, enough for a client's name and a random suffix. A long resource is costly: it appears in
/// every stanza to the session, and in the session's presence in rooms.
const RESOURCE: Limit = Limit::xml_bytes("a resource", 256);

const BIND_FIRST: &str = "bind a resource first, with an IQ of type set that has an id";

/// An unanswered request of a client that has no session.
pub(super) struct PendingIq {
    id: String,
    /// The request's `to`, which becomes the reply's `from`.
    to: Option<Jid>,
}

impl PendingIq {
    pub fn of(iq: &Iq) -> PendingIq {
        PendingIq { id: iq.head.id.as_deref().unwrap_or_default().to_owned(), to: iq.head.to.clone() }
    }

    /// Builds the reply to the request. The reply has no `to`, because the client has no full JID yet.
    pub fn answer(&self, kind: &str, content: impl Into<Option<Element>>) -> Action {
        let iq = Element::new("iq", ns::CLIENT).with_some("from", self.to.as_ref().map(Jid::as_str));
        send(&iq.with("id", &self.id).with("type", kind).with_children(content.into()))
    }
}

impl Stream {
    /// Handles an element from an authenticated client that has no session yet.
    pub(super) fn of_account(&mut self, account: &BareJid, mut element: Element, out: &mut Vec<Action>) -> Done {
        if element.namespace() != ns::CLIENT {
            return Err(unknown(&element));
        }
        // RFC 6120 §8.1.2.1: ignore `from`. The client has no full JID yet.
        element.remove("from");
        match Stanza::from_element(element) {
            Ok(Stanza::Iq(iq)) if asks_to_bind(&iq, account) => self.bind(account, &iq, out),
            Ok(stanza) if is_for_server(stanza.head(), account) => {
                let refusal = StanzaError::new(Condition::NotAuthorized).text(BIND_FIRST);
                out.extend(stanza.error_reply(&refusal).map(|reply| Action::Send(reply.for_receiver(account.as_str()))));
                self.bind_refused(&refusal)
            }
            // RFC 6120 §7.1: an early stanza for any other entity ends the stream.
            Ok(_) | Err(StanzaFault::Faulty(_)) => Err(error(StreamCondition::NotAuthorized, BIND_FIRST)),
            Err(StanzaFault::Unsupported) => {
                Err(error(StreamCondition::UnsupportedStanzaType, "a stanza must be a message, a presence or an IQ"))
            }
        }
    }

    fn bind(&mut self, account: &BareJid, iq: &Iq, out: &mut Vec<Action>) -> Done {
        let Some(negotiation) = &mut self.negotiation else { return Ok(()) };
        negotiation.bind = Some(PendingIq::of(iq));
        let resource = match wish(iq) {
            None => Ok(negotiation.nonces.make("resource")),
            Some(wish) => prepared(account, &wish),
        };
        match resource {
            Ok(resource) => self.ask(Question::Bind, Action::Bind { resource }, out),
            Err(text) => {
                // RFC 6120 §7.7.2.1 prescribes `bad-request` for an invalid resource.
                let refusal = StanzaError::new(Condition::BadRequest).kind(ErrorKind::Modify).text(text);
                self.answer_bind(Err(refusal), out)
            }
        }
    }

    /// Sends the result of the bind request to the client.
    pub(super) fn answer_bind(&mut self, result: Result<FullJid, StanzaError>, out: &mut Vec<Action>) -> Done {
        let Some(pending) = self.negotiation.as_mut().and_then(|negotiation| negotiation.bind.take()) else {
            return Ok(());
        };
        match result {
            Ok(session) => {
                let jid = Element::new("jid", ns::BIND).with_text(session.as_str());
                out.push(pending.answer("result", Element::new("bind", ns::BIND).with_child(jid)));
                self.session = Some(session);
                self.negotiation = None;
                self.refusal = None;
                Ok(())
            }
            Err(refusal) => {
                out.push(pending.answer("error", refusal.to_element()));
                self.bind_refused(&refusal)
            }
        }
    }

    fn bind_refused(&mut self, refusal: &StanzaError) -> Done {
        self.note_refusal(refusal.condition.as_str(), refusal.text.as_deref());
        self.bind_failed()
    }

    /// Counts a failed bind, and returns a stream error after `BIND_TRIES_MAX` failures (RFC 6120 §7.7.3).
    pub(super) fn bind_failed(&mut self) -> Done {
        let Some(negotiation) = &mut self.negotiation else { return Ok(()) };
        negotiation.bind = None;
        negotiation.failed_binds += 1;
        if negotiation.failed_binds < BIND_TRIES_MAX {
            return Ok(());
        }
        Err(error(StreamCondition::PolicyViolation, format!("{BIND_TRIES_MAX} attempts to bind a resource have failed")))
    }
}

/// Whether this IQ is a bind request that is addressed to this server.
pub(super) fn asks_to_bind(iq: &Iq, account: &BareJid) -> bool {
    is_for_server(&iq.head, account) && iq.kind == IqKind::Set && iq.payload().is_some_and(|payload| payload.is("bind", ns::BIND))
}

/// Whether the server itself answers a stanza, for its domain or for the sender's account.
fn is_for_server(head: &Head, account: &BareJid) -> bool {
    head.to.as_ref().is_none_or(|to| *account == *to || to.as_str() == account.domain())
}

/// Normalises a requested resource and checks its length. The error is a message for the client.
pub(super) fn prepared(account: &BareJid, wish: &str) -> Result<String, String> {
    let check = |resource: &str| RESOURCE.check(resource).map_err(|long| long.to_string());
    check(wish)?;
    let jid = account.with_resource(wish).map_err(|cause| format!("resource: {cause}"))?;
    // Check again, because normalisation can lengthen the resource.
    let resource = jid.resource().unwrap_or_default();
    check(resource).map(|()| resource.to_owned())
}

/// The resource that the client requests; an empty one counts as absent.
fn wish(iq: &Iq) -> Option<String> {
    let resource = iq.payload()?.child("resource", ns::BIND)?.text();
    (!resource.is_empty()).then_some(resource)
}
