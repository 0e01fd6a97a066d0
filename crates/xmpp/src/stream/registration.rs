//! Before the login, a client presents an invitation (XEP-0445), and then creates its account (XEP-0077 §3.1).

use super::bind::PendingIq;
use super::{Action, Done, Negotiation, Question, Stage, Stream, error};
use crate::sasl::Hidden;
use crate::{Condition, Element, Iq, IqKind, Stanza, StanzaError, StreamCondition, ns};

/// A request of an invited client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Enrolment {
    /// The invitation's token.
    pub token: Hidden,
    /// The name and the password of the new account, as the client sent them. `None` only asks whether the token is valid.
    pub account: Option<(String, Hidden)>,
    /// The person's full name, as the client sent it (XEP-0077 §14.1).
    pub full_name: Option<String>,
    /// Whether the result is to describe the invitation. By the standards it is empty.
    pub wants_details: bool,
}

/// Conversations sends its token only if it sees `urn:xmpp:invite`, the name from before XEP-0445.
pub(super) fn features() -> [Element; 3] {
    ["urn:xmpp:ibr-token:0", "urn:xmpp:invite", "http://jabber.org/features/iq-register"]
        .map(|namespace| Element::new("register", namespace))
}

impl Stream {
    /// Answers [`Action::Enrol`] with the payload of the result, if it has one.
    pub fn enrolled(&mut self, result: Result<Option<Element>, StanzaError>, out: &mut Vec<Action>) {
        let Some(negotiation) = &mut self.negotiation else { return };
        let Some((pending, invitation)) = negotiation.enrolling.take() else { return };
        self.stage = Stage::Elements;
        let answered = match result {
            Ok(payload) => {
                negotiation.invitation = invitation;
                out.push(pending.answer("result", payload));
                Ok(())
            }
            Err(refusal) => self.refuse_enrolment(&pending, &refusal, out),
        };
        self.go_on(answered, out);
    }

    /// Handles a stanza before the login. RFC 6120 §4.9.3.12 forbids all but those of a registration.
    pub(super) fn stanza_of_stranger(&mut self, element: Element, out: &mut Vec<Action>) -> Done {
        let is_open = |negotiation: &Negotiation| negotiation.takes_invitations(&self.settings) && negotiation.exchange.is_none();
        let negotiation = self.negotiation.as_deref_mut().filter(|negotiation| is_open(negotiation));
        let Some((negotiation, (iq, payload))) = negotiation.zip(request(element, &self.settings.domain)) else {
            return Err(error(StreamCondition::NotAuthorized, "log in first"));
        };
        let pending = PendingIq::of(&iq);
        match enrolment(iq.kind, &payload, negotiation.invitation.as_ref()) {
            Ok(None) => out.push(pending.answer("result", fields())),
            Ok(Some(Enrolment { token, account: None, .. })) if negotiation.invitation.as_ref() == Some(&token) => {
                out.push(pending.answer("result", None))
            }
            Ok(Some(enrolment)) => {
                negotiation.enrolling = Some((pending, enrolment.account.is_none().then(|| enrolment.token.clone())));
                return self.ask(Question::Enrol, Action::Enrol(Box::new(enrolment)), out);
            }
            Err(refusal) => return self.refuse_enrolment(&pending, &refusal, out),
        }
        Ok(())
    }

    fn refuse_enrolment(&mut self, pending: &PendingIq, refusal: &StanzaError, out: &mut Vec<Action>) -> Done {
        out.push(pending.answer("error", refusal.to_element()));
        self.count_failed_login()
    }
}

/// The IQ and its payload, if `element` is a step of a registration at `domain`.
fn request(mut element: Element, domain: &str) -> Option<(Iq, Element)> {
    element.remove("from");
    let Ok(Stanza::Iq(mut iq)) = Stanza::from_element(element) else { return None };
    let payload = iq.payloads.pop().filter(|payload| payload.is("preauth", ns::PREAUTH) || payload.is("query", ns::REGISTER))?;
    (iq.is_request() && iq.head.to.as_ref().is_none_or(|to| to.as_str() == domain)).then_some((iq, payload))
}

/// `None` if the client asks which fields it must send.
fn enrolment(kind: IqKind, payload: &Element, invitation: Option<&Hidden>) -> Result<Option<Enrolment>, StanzaError> {
    let refusal = |condition, text: &str| StanzaError::new(condition).text(text);
    let wants_details = payload.child("details", ns::INVITATION).is_some();
    if payload.namespace() == ns::PREAUTH {
        let token = payload.attribute("token").filter(|_| kind == IqKind::Set);
        let token = token.ok_or_else(|| refusal(Condition::BadRequest, "<preauth/> needs a token, in an IQ of type set"))?;
        return Ok(Some(Enrolment { token: Hidden(token.to_owned()), account: None, full_name: None, wants_details }));
    }
    let token = invitation.cloned().ok_or_else(|| refusal(Condition::NotAllowed, "you need an invitation to register here"))?;
    let text = |name| payload.child(name, ns::REGISTER).map(Element::text).filter(|text| !text.is_empty());
    match (kind, text("username").zip(text("password").map(Hidden))) {
        (IqKind::Get, _) => Ok(None),
        (_, None) => Err(refusal(Condition::NotAcceptable, "a registration must have a username and a password")),
        (_, account) => Ok(Some(Enrolment { token, account, full_name: text("name"), wants_details })),
    }
}

fn fields() -> Element {
    let field = |name| Element::new(name, ns::REGISTER);
    let instructions = field("instructions").with_text("Choose a username and a password.");
    field("query").with_children([instructions, field("username"), field("password")])
}
