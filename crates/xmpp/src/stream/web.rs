//! A stream over WebSocket (RFC 7395 §3). Converts WebSocket messages to the same events that the parser yields for a TCP stream.

use std::sync::Arc;

use super::{Action, Stream, StreamSettings, error};
use crate::element::Element;
use crate::ns;
use crate::parser::{Parsed, Skip, StreamHeader, XmlEvent};
use crate::sasl::ChannelBinding;
use crate::stream_error::{StreamCondition, StreamError};
use crate::web_socket::{self, Framing, MessageLimits, Received};

/// A synthetic stream header. The parser reads each WebSocket message as a child of this element.
const HEADER: &[u8] = b"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>";

impl Stream {
    /// Like [`Stream::new`], for an HTTP connection upgraded to WebSocket. `tls` is `Some` if the client connected over TLS.
    pub fn over_web(settings: Arc<StreamSettings>, seed: [u8; 32], tls: Option<ChannelBinding>) -> Stream {
        let mut stream = Stream::new(settings, seed, tls);
        stream.frames = Some(Box::default());
        stream.parser.push(HEADER);
        // Discard the result of parsing `HEADER`. If it is an error, the parser reports it again for the first WebSocket message.
        let _ = stream.parser.next();
        stream
    }

    /// Whether the caller must write [`Action::Send`] and stanzas as WebSocket messages or as a plain XML stream.
    pub fn framing(&self) -> Framing {
        if self.frames.is_some() { Framing::Web } else { Framing::Stream }
    }

    /// The next event from the TCP stream or the WebSocket; `None` if more bytes are needed.
    pub(super) fn next_event(&mut self, out: &mut Vec<Action>) -> Result<Option<Parsed>, StreamError> {
        let limits = if self.is_authenticated() { self.settings.authenticated } else { self.settings.before_authentication };
        let skipped_bytes_max = self.skipped_bytes_max();

        while let Some(frames) = &mut self.frames {
            let received = frames.next(MessageLimits { bytes_max: limits.stanza_bytes_max, skipped_bytes_max });
            // Count the WebSocket framing bytes separately from the XML bytes. The stream features announce the limit, so the
            // client may use all of it for XML.
            if let Some(max) = limits.stream_bytes_max.filter(|max| frames.overhead > *max) {
                let text = format!("WebSocket: more than {max} bytes of framing and blanks were sent before authentication");
                return Err(error(StreamCondition::PolicyViolation, text));
            }
            match received.map_err(with_size_condition)? {
                None => return Ok(None),
                Some(Received::Ping(payload)) => out.push(Action::Frame(web_socket::pong(&payload))),
                Some(Received::Close) => {
                    out.push(Action::Broken);
                    self.end(out);
                    return Ok(None);
                }
                Some(Received::Oversized { beginning, bytes }) => {
                    let skipped = self.parser.truncated(without_declaration(&beginning).trim_ascii_start(), bytes);
                    return Ok(Some(Parsed::Skipped(skipped)));
                }
                Some(Received::Text(message)) => {
                    let xml = without_declaration(&message).trim_ascii();
                    frames.overhead = frames.overhead.saturating_add(message.len() - xml.len());
                    // RFC 7395 §3.8 forbids white space keepalives, but they do no harm.
                    if !message.trim_ascii().is_empty() {
                        return self.only_element(xml).and_then(event).map(Parsed::Read).map(Some);
                    }
                }
            }
        }

        self.parser.next_or_skip(skipped_bytes_max.map_or(Skip::Nothing, |bytes_max| Skip::Oversized { bytes_max }))
    }

    /// Parses a WebSocket message, which must be exactly one complete element (RFC 7395 §3.3.3).
    fn only_element(&mut self, xml: &[u8]) -> Result<Element, StreamError> {
        self.parser.push(xml);
        match self.parser.next()? {
            Some(XmlEvent::Element(element)) if self.parser.unread() == 0 => Ok(element),
            _ => Err(error(StreamCondition::BadFormat, "WebSocket: a message must contain exactly one complete element")),
        }
    }
}

fn without_declaration(message: &[u8]) -> &[u8] {
    message.strip_prefix(b"<?xml ").and_then(|rest| rest.splitn(2, |byte| *byte == b'>').nth(1)).unwrap_or(message)
}

/// Adds `stanza-too-big` to a `policy-violation` from the WebSocket decoder. The decoder reports `policy-violation` only for an
/// oversized message, and each message is one stanza.
fn with_size_condition(error: StreamError) -> StreamError {
    if error.condition == StreamCondition::PolicyViolation { error.stanza_too_big() } else { error }
}

fn event(element: Element) -> Result<XmlEvent, StreamError> {
    match (element.name(), element.namespace()) {
        ("open", ns::FRAMING) => Ok(XmlEvent::StreamOpen(StreamHeader::of(&element, ns::CLIENT))),
        ("open", _) => Err(error(StreamCondition::InvalidNamespace, format!("<open/> must be in the namespace {}", ns::FRAMING))),
        ("close", ns::FRAMING) => Ok(XmlEvent::StreamClose),
        _ => Ok(XmlEvent::Element(element)),
    }
}
