//! Refusals of requests that break a rule. Only this file turns refusals into stanza errors.

use std::borrow::Cow;

use conclave_xmpp::archive::InvalidQuery;
use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, FormError, StanzaError, TooLong};

/// The entity that reports an error (attribute `by`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum By {
    /// The stanza's addressee reports the error, so `by` is omitted.
    Addressee,
    /// The room reports the error.
    Room,
    /// The MUC service reports the error. Used when the sender must not learn anything about the room.
    Service,
}

/// The refusal of a request that breaks a rule. `text` may start with the rule's section number in XEP-0045.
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
    /// For the condition `gone`, the URI of the room that replaces the destroyed one.
    address: Option<String>,
    /// The part of the request that the error echoes.
    repeated: Option<Box<Element>>,
}

impl Refusal {
    /// A refusal with the error type (such as `cancel`) that usually goes with `condition`.
    pub fn new(condition: Condition, text: impl Into<Cow<'static, str>>) -> Refusal {
        let (kind, text) = (condition.usual_kind(), text.into());
        Refusal { condition, kind, by: By::Addressee, code: None, specific: None, text, address: None, repeated: None }
    }

    fn of(condition: Condition, kind: ErrorKind, text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal { kind, ..Refusal::new(condition, text) }
    }

    /// Refuses a request for which the sender lacks the privilege.
    pub fn forbidden(text: &'static str) -> Refusal {
        Refusal::new(Condition::Forbidden, text)
    }

    /// Refuses a request that no user with the sender's role or affiliation may make.
    pub fn not_allowed(text: &'static str) -> Refusal {
        Refusal::new(Condition::NotAllowed, text)
    }

    /// Refuses a stanza that is malformed or contradicts itself.
    pub fn bad_request(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::new(Condition::BadRequest, text)
    }

    /// Refuses a request for an occupant or other item that does not exist.
    pub fn item_not_found(text: &'static str) -> Refusal {
        Refusal::new(Condition::ItemNotFound, text)
    }

    /// Refuses a request that conflicts with the room's state, for example with another account's nick.
    pub fn conflict(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::new(Condition::Conflict, text)
    }

    /// Refuses a request to a room that does not exist, or that is still hidden from the sender.
    pub fn no_room(text: &'static str) -> Refusal {
        Refusal::item_not_found(text).by(By::Service)
    }

    /// Refuses a request because its sender is not in the room.
    pub fn not_an_occupant() -> Refusal {
        let text = "You are not currently connected to this chat";
        Refusal::of(Condition::NotAcceptable, ErrorKind::Cancel, text)
    }

    /// Refuses a request because its sender is not a member of the room.
    pub fn registration_required(text: &'static str) -> Refusal {
        Refusal::new(Condition::RegistrationRequired, text)
    }

    /// Refuses a request that is well-formed, but against the rules of the room or service.
    pub fn not_acceptable(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::of(Condition::NotAcceptable, ErrorKind::Cancel, text)
    }

    /// Refuses a request that exceeds a limit. The error type `modify` tells the sender to try a smaller request.
    pub fn too_much(text: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal::of(Condition::NotAcceptable, ErrorKind::Modify, text)
    }

    /// Refuses a request for a feature that the room or the service does not offer.
    pub fn service_unavailable(text: &'static str) -> Refusal {
        Refusal::new(Condition::ServiceUnavailable, text)
    }

    /// Refuses a private message that the room's policy forbids.
    pub fn policy(text: &'static str) -> Refusal {
        Refusal::of(Condition::PolicyViolation, ErrorKind::Cancel, text)
    }

    /// Sets the error type, such as `cancel` or `wait`.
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

    /// Sets the entity that reports the error.
    #[must_use]
    pub fn by(mut self, by: By) -> Refusal {
        self.by = by;
        self
    }

    /// Adds the URI of the room that replaces a destroyed room.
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

    /// Adapts the refusal for a join: sets `by` to the room, and adds the numeric error code that old clients expect.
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

    /// The stanza error condition, for tests and metrics.
    pub fn condition(&self) -> Condition {
        self.condition
    }

    /// The stanza error that the sender gets.
    pub fn to_error(&self, room: &BareJid) -> StanzaError {
        let (code, address, repeated) = (self.code, self.address.clone(), self.repeated.clone());
        let detail = self.specific.map(|(name, namespace)| Box::new(Element::new(name, namespace)));
        let error = StanzaError::new(self.condition).kind(self.kind).text(self.to_string());
        let error = StanzaError { code, address, repeated, detail, ..error };
        match self.by {
            By::Addressee => error,
            By::Room => error.by(room.as_str()),
            By::Service => error.by(room.domain()),
        }
    }
}

/// The text without its section number, which is for readers of the code and the log.
impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.text.split_once(": ") {
            Some((paragraph, text)) if paragraph.starts_with('§') => f.write_str(text),
            _ => f.write_str(&self.text),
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

impl From<InvalidQuery> for Refusal {
    fn from(invalid: InvalidQuery) -> Refusal {
        match invalid {
            InvalidQuery::Form(error) => error.into(),
            InvalidQuery::TooLong(long) => long.into(),
            InvalidQuery::Other(condition, text) => Refusal::new(condition, text),
        }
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
