//! Stanza errors (RFC 6120 §8.3).

use std::borrow::Cow;

use crate::element::Element;
use crate::ns;

/// The maximum length of an error's text, in characters. The text often quotes the request, so the limit allows for the longest
/// valid `<reason/>`.
const TEXT_CHARS_MAX: usize = 2000;

macro_rules! conditions {
    ($($(#[$doc:meta])* $name:ident = $element:literal, $kind:ident;)*) => {
        /// The defined conditions (RFC 6120 §8.3.3).
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Condition {
            $($(#[$doc])* $name,)*
        }

        impl Condition {
            /// The name of the condition's XML element.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Condition::$name => $element,)*
                }
            }

            /// The condition with this element name.
            pub fn parse(name: &str) -> Option<Condition> {
                match name {
                    $($element => Some(Condition::$name),)*
                    _ => None,
                }
            }

            /// The error type that RFC 6120 recommends for the condition.
            pub fn usual_kind(self) -> ErrorKind {
                match self {
                    $(Condition::$name => ErrorKind::$kind,)*
                }
            }
        }
    };
}

conditions! {
    /// The stanza is malformed.
    BadRequest = "bad-request", Modify;
    /// The name or resource is already in use.
    Conflict = "conflict", Cancel;
    /// The recipient does not implement the feature.
    FeatureNotImplemented = "feature-not-implemented", Cancel;
    /// The sender lacks the permission.
    Forbidden = "forbidden", Auth;
    /// The recipient is permanently unavailable at this address.
    Gone = "gone", Cancel;
    /// The server is at fault.
    InternalServerError = "internal-server-error", Cancel;
    /// The addressed entity or item does not exist.
    ItemNotFound = "item-not-found", Cancel;
    /// A JID is invalid.
    JidMalformed = "jid-malformed", Modify;
    /// The request is well-formed, but does not meet the recipient's criteria.
    NotAcceptable = "not-acceptable", Modify;
    /// No entity may perform this action.
    NotAllowed = "not-allowed", Cancel;
    /// Credentials are wrong or missing.
    NotAuthorized = "not-authorized", Auth;
    /// The stanza violates a local policy.
    PolicyViolation = "policy-violation", Modify;
    /// The recipient is temporarily unavailable.
    RecipientUnavailable = "recipient-unavailable", Wait;
    /// The recipient is temporarily at another address.
    Redirect = "redirect", Modify;
    /// The sender must register, or be a member, first.
    RegistrationRequired = "registration-required", Auth;
    /// The remote server does not exist.
    RemoteServerNotFound = "remote-server-not-found", Cancel;
    /// The remote server did not answer in time.
    RemoteServerTimeout = "remote-server-timeout", Wait;
    /// The server is overloaded, or the sender has reached a limit.
    ResourceConstraint = "resource-constraint", Wait;
    /// The recipient does not offer the service.
    ServiceUnavailable = "service-unavailable", Cancel;
    /// The sender needs a presence subscription first.
    SubscriptionRequired = "subscription-required", Auth;
    /// No other condition applies.
    UndefinedCondition = "undefined-condition", Cancel;
    /// The recipient did not expect the request at this time.
    UnexpectedRequest = "unexpected-request", Wait;
}

/// An error's `type`, which tells the sender whether to retry (RFC 6120 §8.3.2).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ErrorKind {
    /// Retry with credentials.
    Auth,
    /// Do not retry.
    Cancel,
    /// Proceed: the error is only a warning.
    Continue,
    /// Retry with a changed request.
    Modify,
    /// Retry later.
    Wait,
}

impl ErrorKind {
    /// The value of the `type` attribute of `<error/>`.
    pub fn as_str(self) -> &'static str {
        match self {
            ErrorKind::Auth => "auth",
            ErrorKind::Cancel => "cancel",
            ErrorKind::Continue => "continue",
            ErrorKind::Modify => "modify",
            ErrorKind::Wait => "wait",
        }
    }
}

/// The content of an `<error/>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StanzaError {
    /// What went wrong.
    pub condition: Condition,
    /// Whether and how the sender may retry.
    pub kind: ErrorKind,
    /// A human-readable explanation.
    pub text: Option<String>,
    /// The entity that generated the error, if it is not the stanza's recipient.
    pub by: Option<String>,
    /// The legacy error code, for clients that predate RFC 3920 (XEP-0086).
    pub code: Option<u16>,
    /// For `gone` and `redirect`: the new address, a URI.
    pub address: Option<String>,
    /// The offending part of the stanza. The reply echoes it before the `<error/>` (RFC 6120 §8.3.1).
    pub repeated: Option<Box<Element>>,
    /// An application-specific condition (RFC 6120 §8.3.4).
    pub detail: Option<Box<Element>>,
}

impl StanzaError {
    /// Creates an error with the `type` that RFC 6120 recommends for `condition`.
    pub fn new(condition: Condition) -> StanzaError {
        let kind = condition.usual_kind();
        StanzaError { condition, kind, text: None, by: None, code: None, address: None, repeated: None, detail: None }
    }

    /// Sets the error's `type`, in place of the default for its condition.
    #[must_use]
    pub fn kind(mut self, kind: ErrorKind) -> StanzaError {
        self.kind = kind;
        self
    }

    /// Sets the human-readable explanation.
    #[must_use]
    pub fn text(mut self, text: impl Into<String>) -> StanzaError {
        self.text = Some(text.into());
        self
    }

    /// Sets the application-specific condition.
    #[must_use]
    pub fn detail(mut self, detail: Element) -> StanzaError {
        self.detail = Some(Box::new(detail));
        self
    }

    /// Sets the entity that generated the error.
    #[must_use]
    pub fn by(mut self, by: impl Into<String>) -> StanzaError {
        self.by = Some(by.into());
        self
    }

    /// The error for any temporary failure, such as a shard without a home or a full queue: `resource-constraint` of type `wait`.
    pub fn wait(text: impl Into<String>) -> StanzaError {
        StanzaError::new(Condition::ResourceConstraint).kind(ErrorKind::Wait).text(text)
    }

    /// The `<error/>` element.
    pub fn to_element(&self) -> Element {
        let code = self.code.map(|code| code.to_string());
        let address = self.address.as_deref().unwrap_or_default();
        let condition = Element::new(self.condition.as_str(), ns::STANZA_ERRORS).with_text(address);
        let error = Element::new("error", ns::CLIENT)
            .with("type", self.kind.as_str())
            .with_some("code", code.as_deref())
            .with_some("by", self.by.as_deref())
            .with_child(condition);
        let text = self.text.as_ref().map(|text| Element::new("text", ns::STANZA_ERRORS).with_text(&shortened(text)));
        error.with_children(text).with_children(self.detail.as_deref().cloned())
    }

    /// The condition that an `<error/>` element names; anything unknown is `undefined-condition`.
    pub fn condition_of(error: &Element) -> Condition {
        error
            .children()
            .filter(|child| child.namespace() == ns::STANZA_ERRORS)
            .find_map(|child| Condition::parse(child.name()))
            .unwrap_or(Condition::UndefinedCondition)
    }
}

/// Cuts out the middle of a long error text. A quoted value is in the middle, so the explanation around it survives.
fn shortened(text: &str) -> Cow<'_, str> {
    let starts = || text.char_indices().map(|(at, _)| at);
    match (starts().nth(TEXT_CHARS_MAX / 2), starts().nth_back(TEXT_CHARS_MAX / 2 - 1)) {
        (Some(head), Some(tail)) if head < tail => format!("{}…{}", &text[..head], &text[tail..]).into(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_written_as_the_rfc_shows_it() {
        let mut error = StanzaError::new(Condition::Gone).text("moved").by("r@c");
        error.address = Some("xmpp:s@c".into());
        error.code = Some(302);
        error.detail = Some(Box::new(Element::new("far-away", "urn:x")));
        assert_eq!(
            error.to_element().to_string(),
            "<error type='cancel' code='302' by='r@c'><gone xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'>xmpp:s@c</gone>\
             <text xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'>moved</text><far-away xmlns='urn:x'/></error>"
        );
        assert_eq!(StanzaError::condition_of(&error.to_element()), Condition::Gone);
    }
}
