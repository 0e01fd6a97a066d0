//! Refusals: a rule rejects a request. Only this file turns them into stanza errors.

use std::borrow::Cow;

use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, FormError, StanzaError, TooLong};

/// The entity that reports an error (attribute `by`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum By {
    /// The addressee of the stanza; the attribute is left out.
    Addressee,
    /// The room.
    Room,
    /// The service, if the sender may not learn anything about the room itself.
    Service,
}

/// The rejection of a request by a rule. Its text may start with a section number of the standard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    condition: Condition,
    kind: ErrorKind,
    by: By,
    /// The numeric error code that clients from before RFC 3920 look at.
    code: Option<u16>,
    /// An application-specific condition and its namespace (RFC 6120 §8.3.4).
    specific: Option<(&'static str, &'static str)>,
    text: Cow<'static, str>,
    /// The new address of a room that is gone, a URI.
    address: Option<String>,
    /// The part of the request that the error echoes.
    repeated: Option<Box<Element>>,
}

impl Refusal {
    /// A refusal with the usual error type of the condition.
    pub fn new(condition: Condition, text: impl Into<Cow<'static, str>>) -> Refusal {
        let (kind, text) = (condition.usual_kind(), text.into());
        Refusal { condition, kind, by: By::Addressee, code: None, specific: None, text, address: None, repeated: None }
    }

    fn of(condition: Condition, kind: ErrorKind, text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal { kind, ..Refusal::new(condition, text) }
    }

    /// The sender lacks the privilege for this.
    pub fn forbidden(text: &'static str) -> Refusal {
        Refusal::new(Condition::Forbidden, text)
    }

    /// No user with the sender's rank may do this.
    pub fn not_allowed(text: &'static str) -> Refusal {
        Refusal::new(Condition::NotAllowed, text)
    }

    /// The stanza is malformed or contradictory.
    pub fn bad_request(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::new(Condition::BadRequest, text)
    }

    /// There is no such occupant, or no such item.
    pub fn item_not_found(text: &'static str) -> Refusal {
        Refusal::new(Condition::ItemNotFound, text)
    }

    /// The request conflicts with the room's state, for example with another account's nick.
    pub fn conflict(text: &'static str) -> Refusal {
        Refusal::new(Condition::Conflict, text)
    }

    /// There is no such room, or the sender may not know of it yet.
    pub fn no_room(text: &'static str) -> Refusal {
        Refusal::item_not_found(text).by(By::Service)
    }

    /// The sender is not in the room.
    pub fn not_an_occupant() -> Refusal {
        let text = "You are not currently connected to this chat";
        Refusal::of(Condition::NotAcceptable, ErrorKind::Cancel, text)
    }

    /// The sender must be a member.
    pub fn registration_required(text: &'static str) -> Refusal {
        Refusal::new(Condition::RegistrationRequired, text)
    }

    /// The request is valid, but against the rules of this room or service.
    pub fn not_acceptable(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::of(Condition::NotAcceptable, ErrorKind::Cancel, text)
    }

    /// The request exceeds a limit. The sender may try again with less.
    pub fn too_much(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::of(Condition::NotAcceptable, ErrorKind::Modify, text)
    }

    /// The room or the service does not offer this.
    pub fn service_unavailable(text: &'static str) -> Refusal {
        Refusal::new(Condition::ServiceUnavailable, text)
    }

    /// The room's policy forbids this private message.
    pub fn policy(text: &'static str) -> Refusal {
        Refusal::of(Condition::PolicyViolation, ErrorKind::Cancel, text)
    }

    /// The same refusal with another error type.
    #[must_use]
    pub fn kind(mut self, kind: ErrorKind) -> Refusal {
        self.kind = kind;
        self
    }

    /// Adds an application-specific condition, unless the refusal already has one.
    #[must_use]
    pub fn specifically(mut self, name: &'static str, namespace: &'static str) -> Refusal {
        self.specific.get_or_insert((name, namespace));
        self
    }

    /// The same refusal, reported by `by`.
    #[must_use]
    pub fn by(mut self, by: By) -> Refusal {
        self.by = by;
        self
    }

    /// Adds the URI of the room that replaces this one.
    #[must_use]
    pub fn moved_to(mut self, uri: String) -> Refusal {
        self.address = Some(uri);
        self
    }

    /// Makes the error echo the offending part of the request.
    #[must_use]
    pub fn repeating(mut self, part: Element) -> Refusal {
        self.repeated = Some(part.into());
        self
    }

    /// Turns this into the refusal of a join: `by` names the room, and the error has the legacy numeric code for old clients.
    #[must_use]
    pub fn at_the_door(self) -> Refusal {
        let code = match self.condition {
            Condition::NotAuthorized => Some(401),
            Condition::Forbidden => Some(403),
            Condition::RegistrationRequired => Some(407),
            Condition::Conflict => Some(409),
            _ => None,
        };
        Refusal { code, by: By::Room, ..self }
    }

    /// The condition, for tests and counters.
    pub fn condition(&self) -> Condition {
        self.condition
    }

    /// The stanza error that the sender gets.
    pub fn to_error(&self, room: &BareJid) -> StanzaError {
        // Strip the section number: it is for readers of the code and the log, not for users.
        let text = match self.text.split_once(": ") {
            Some((paragraph, text)) if paragraph.starts_with('§') => text,
            _ => self.text.as_ref(),
        };
        let (code, address, repeated) = (self.code, self.address.clone(), self.repeated.clone());
        let detail = self.specific.map(|(name, namespace)| Box::new(Element::new(name, namespace)));
        let error = StanzaError::new(self.condition).kind(self.kind).text(text);
        let error = StanzaError { code, address, repeated, detail, ..error };
        match self.by {
            By::Addressee => error,
            By::Room => error.by(room.as_str()),
            By::Service => error.by(room.domain()),
        }
    }
}

impl From<FormError> for Refusal {
    /// §10.1.3: a form with a forbidden value gets `not-acceptable`. A malformed form gets `bad-request`.
    fn from(error: FormError) -> Refusal {
        let condition = if error.is_malformed() { Condition::BadRequest } else { Condition::NotAcceptable };
        Refusal::of(condition, ErrorKind::Modify, error.to_string())
    }
}

impl From<TooLong> for Refusal {
    fn from(long: TooLong) -> Refusal {
        Refusal::too_much(long.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_who_says_it_and_hides_its_paragraph() {
        let room = BareJid::parse("r@c").unwrap();
        let error = |refusal: Refusal| refusal.to_error(&room).to_element().to_string();
        assert_eq!(
            error(Refusal::conflict("§7.2.8: taken").at_the_door()),
            "<error type='cancel' code='409' by='r@c'><conflict xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/>\
             <text xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'>taken</text></error>"
        );
        assert!(error(Refusal::no_room("§6.4: gone")).contains(" by='c'>"));
        assert!(!error(Refusal::not_an_occupant()).contains(" by="));
    }
}
