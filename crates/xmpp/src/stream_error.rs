//! Stream errors (RFC 6120 §4.9), which end a stream.

use std::fmt;

use crate::element::{Element, escape_text};
use crate::ns;

macro_rules! conditions {
    ($($(#[$doc:meta])* $name:ident = $element:literal;)*) => {
        /// The defined conditions (RFC 6120 §4.9.3).
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum StreamCondition {
            $($(#[$doc])* $name,)*
        }

        impl StreamCondition {
            /// All conditions, in the order of the standard.
            pub const ALL: &[StreamCondition] = &[$(StreamCondition::$name,)*];

            /// The name of the condition's XML element.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(StreamCondition::$name => $element,)*
                }
            }

            /// The condition with this element name.
            pub fn parse(name: &str) -> Option<StreamCondition> {
                match name {
                    $($element => Some(StreamCondition::$name),)*
                    _ => None,
                }
            }
        }
    };
}

conditions! {
    /// The XML cannot be processed, and no more specific condition applies.
    BadFormat = "bad-format";
    /// A namespace prefix is missing or unsupported, for example on the stream element.
    BadNamespacePrefix = "bad-namespace-prefix";
    /// Another stream has replaced this one.
    Conflict = "conflict";
    /// The peer was silent for too long.
    ConnectionTimeout = "connection-timeout";
    /// The host in `to` is no longer served here.
    HostGone = "host-gone";
    /// The host in `to` is not served here.
    HostUnknown = "host-unknown";
    /// A required `to` or `from` is missing, or is not a valid JID.
    ImproperAddressing = "improper-addressing";
    /// The server is at fault.
    InternalServerError = "internal-server-error";
    /// The `from` is not the one that was authenticated.
    InvalidFrom = "invalid-from";
    /// The stream's or the content's namespace is not supported.
    InvalidNamespace = "invalid-namespace";
    /// The XML fails schema validation.
    InvalidXml = "invalid-xml";
    /// The client sent data that requires authentication first.
    NotAuthorized = "not-authorized";
    /// The XML is not well-formed, or breaks the rules for namespaces.
    NotWellFormed = "not-well-formed";
    /// The peer violated a local policy, such as a limit.
    PolicyViolation = "policy-violation";
    /// A required remote server is unreachable.
    RemoteConnectionFailed = "remote-connection-failed";
    /// The server closes the stream so that the client negotiates new features.
    Reset = "reset";
    /// The server lacks the resources to serve the stream.
    ResourceConstraint = "resource-constraint";
    /// The stream contains forbidden XML: a DTD, a comment, a processing instruction, or an entity that is not predefined.
    RestrictedXml = "restricted-xml";
    /// Redirects the client to another host. This server never sends it, because `StreamError` cannot hold the host's address.
    SeeOtherHost = "see-other-host";
    /// The server is shutting down.
    SystemShutdown = "system-shutdown";
    /// No other condition applies.
    UndefinedCondition = "undefined-condition";
    /// The encoding is not UTF-8.
    UnsupportedEncoding = "unsupported-encoding";
    /// A mandatory stream feature is not supported.
    UnsupportedFeature = "unsupported-feature";
    /// A child of the stream is not supported.
    UnsupportedStanzaType = "unsupported-stanza-type";
    /// The stream's `version` is not supported.
    UnsupportedVersion = "unsupported-version";
}

/// Why a stream ends. `Display` writes it as XML with the prefix `stream`, without the stream's closing tag.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamError {
    /// What went wrong.
    pub condition: StreamCondition,
    /// A human-readable explanation.
    pub text: Option<String>,
    /// An application-specific condition (RFC 6120 §4.9.4).
    pub specific: Option<Box<Element>>,
}

impl StreamError {
    /// An error without an explanation.
    pub fn new(condition: StreamCondition) -> StreamError {
        StreamError { condition, text: None, specific: None }
    }

    /// Sets the human-readable explanation.
    #[must_use]
    pub fn text(mut self, text: impl Into<String>) -> StreamError {
        self.text = Some(text.into());
        self
    }

    /// Adds `<stanza-too-big/>`, which distinguishes an oversized stanza from other policy violations (RFC 6120 §4.9.3.14).
    #[must_use]
    pub(crate) fn stanza_too_big(mut self) -> StreamError {
        self.specific = Some(Box::new(Element::new("stanza-too-big", ns::ERRORS)));
        self
    }
}

impl fmt::Display for StreamError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let namespace = ns::STREAM_ERRORS;
        write!(f, "<stream:error>{}", Element::new(self.condition.as_str(), namespace))?;

        if let Some(text) = &self.text {
            let mut escaped = String::new();
            escape_text(&mut escaped, text);
            write!(f, "<text xmlns='{namespace}' xml:lang='en'>{escaped}</text>")?;
        }

        self.specific.iter().try_for_each(|specific| write!(f, "{specific}"))?;
        f.write_str("</stream:error>")
    }
}

impl std::error::Error for StreamError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_written_as_the_rfc_shows_it() {
        let error = StreamError::new(StreamCondition::NotWellFormed);
        let expected = "<stream:error><not-well-formed xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error>";
        assert_eq!(error.to_string(), expected);
        let error = StreamError::new(StreamCondition::PolicyViolation).text("a<b");
        assert_eq!(
            error.to_string(),
            "<stream:error><policy-violation xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>\
             <text xmlns='urn:ietf:params:xml:ns:xmpp-streams' xml:lang='en'>a&lt;b</text></stream:error>"
        );
    }

    #[test]
    fn every_name_is_read_back() {
        for condition in StreamCondition::ALL {
            assert_eq!(StreamCondition::parse(condition.as_str()), Some(*condition));
        }
        assert_eq!(StreamCondition::parse("bad-request"), None);
    }
}
