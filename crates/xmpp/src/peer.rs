//! What the streams of all peers have in common. A *peer* is the host, a component or another server.
//!
//! A [`Machine`] turns a peer's bytes into [`Event`]s. Its [`Role`], from [`crate::component`] or [`crate::s2s`], negotiates the
//! stream, and says for whom the peer may speak. The machine writes no stanzas.

mod spelling;
mod stanzas;
mod wire;

use std::fmt;

use crate::parser::{Parsed, Skipped};
use crate::s2s::Claim;
use crate::{BareJid, Element, Encoded, Jid, ParserLimits, Stanza, StreamCondition, StreamError, StreamHeader, XmlEvent, ns};

pub use stanzas::Verdict;
pub use wire::Wire;

/// The most characters of a peer's error text that are kept for the log.
const REASON_CHARS_MAX: usize = 300;

/// The limits on what a peer sends.
#[derive(Clone, Copy, Debug)]
pub struct PeerLimits {
    /// Before authentication. Exceeding one ends the stream.
    pub unproven: ParserLimits,
    /// After authentication. A stanza that exceeds one is skipped.
    pub proven: ParserLimits,
}

/// What the caller must do or know.
#[derive(Debug)]
pub enum Event {
    /// Write this to the peer.
    Send(String),
    /// Do the TLS handshake, and then call the machine's `secured`.
    StartTls,
    /// The stream is authenticated for this domain: the peer's on an incoming stream, ours on an outgoing one.
    Proven(BareJid),
    /// Have the claimed domain's server verify this key, and then call the machine's `verified`.
    Verify(Claim),
    /// A stanza whose `from` and `to` are present and checked.
    Stanza(Stanza),
    /// A stanza was not taken, and its sender gets an error.
    Refused {
        /// The sender; checked.
        from: Jid,
        /// The stanza's recipient. If that is invalid or not ours, one of our domains.
        to: Jid,
        /// The error, for `from`.
        reply: Encoded,
    },
    /// An element was dropped for this reason.
    Dropped(&'static str),
    /// The peer asks how many of its stanzas are handled (XEP-0198 §4).
    AckRequested,
    /// The peer has handled this many of our stanzas.
    Acknowledged(u32),
}

/// Why a stream is over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum End {
    /// The peer sent the closing tag.
    Closed,
    /// The peer sent a stream error. The string has its condition and text.
    Theirs(StreamCondition, String),
    /// The peer must be sent this error.
    Ours(StreamError),
    /// The peer did not accept our proof, or the key that we asked about.
    Rejected(String),
    /// The connection failed. Only the caller can know that.
    Broken(String),
}

impl End {
    /// An end with a stream error of ours.
    pub fn ours(condition: StreamCondition, text: impl Into<String>) -> End {
        End::Ours(StreamError::new(condition).text(text))
    }

    /// Whether the peer may have lost stanzas or sessions. It closes an idle stream without an error, or with a timeout.
    pub fn is_abrupt(&self) -> bool {
        !matches!(self, End::Closed | End::Theirs(StreamCondition::ConnectionTimeout, _))
    }

    /// The stream error to send, if any.
    pub fn error(&self) -> Option<&StreamError> {
        if let End::Ours(error) = self { Some(error) } else { None }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Closed => f.write_str("the peer closed the stream"),
            End::Theirs(_, reason) => write!(f, "the peer ended the stream with {reason}"),
            End::Ours(StreamError { condition, text, .. }) => {
                write!(f, "this node ended the stream with {} ({})", condition.as_str(), text.as_deref().unwrap_or_default())
            }
            End::Rejected(reason) | End::Broken(reason) => f.write_str(reason),
        }
    }
}

/// One side of one kind of stream.
pub trait Role {
    /// Handles the peer's stream header, whose namespace is checked.
    fn header(&mut self, header: &StreamHeader, wire: &mut Wire) -> Result<(), End>;

    /// Handles an element that is neither a stanza nor a stream error.
    fn element(&mut self, element: &Element, wire: &mut Wire) -> Result<(), End>;

    /// Whether the authenticated peer may send a stanza from the domain `from` to the domain `to`.
    fn judge(&self, from: &str, to: &str) -> Result<Verdict, End>;

    /// Our domains and those that the peer has proven. The addresses of a stanza take their spelling before they are judged.
    fn domains(&self) -> Vec<&str> {
        Vec::new()
    }

    /// The `from` and the `to` of stanzas that lack them. With `None`, such stanzas are dropped.
    fn default_addresses(&self) -> Option<[&BareJid; 2]> {
        None
    }
}

/// The state of one connection with a peer.
pub struct Machine<R> {
    pub(crate) role: R,
    pub(crate) wire: Wire,
}

impl<R: Role> Machine<R> {
    /// Buffers input until [`Machine::poll`] consumes it.
    pub fn push(&mut self, bytes: &[u8]) {
        self.wire.parser.push(bytes);
    }

    /// The next event; `None` if more bytes are needed. After an error, every call returns that error.
    pub fn poll(&mut self) -> Result<Option<Event>, End> {
        loop {
            if let Some(event) = self.wire.events.pop_front() {
                return Ok(Some(event));
            }
            if let Some(end) = &self.wire.end {
                return Err(end.clone());
            }
            let Some(xml) = self.wire.parser.next().transpose() else { return Ok(None) };
            self.wire.end = xml.map_err(End::Ours).and_then(|xml| self.handle(xml)).err();
        }
    }

    /// The last bytes for the peer. They begin with a stream header if none was sent (RFC 6120 §4.9.1.2).
    pub fn farewell(&self, error: Option<&StreamError>) -> String {
        self.wire.missing_header() + &closing(error)
    }

    /// The size of the longest stanza that the peer takes, if it has said so (XEP-0478).
    pub fn stanza_bytes_max(&self) -> Option<usize> {
        self.wire.peer_bytes_max
    }

    /// How many stanzas the peer has sent since XEP-0198 was enabled, up to the last event. `None` if it is not enabled.
    pub fn counted(&self) -> Option<u64> {
        self.wire.counted
    }

    /// Whether the peer has promised to repeat the stanzas that we do not acknowledge.
    pub fn peer_repeats(&self) -> bool {
        self.wire.peer_repeats
    }

    fn handle(&mut self, xml: Parsed) -> Result<(), End> {
        let Machine { role, wire } = self;
        let (element, skipped) = match xml {
            Parsed::Read(XmlEvent::StreamOpen(header)) => return wire.check(&header).and_then(|()| role.header(&header, wire)),
            Parsed::Read(XmlEvent::StreamClose) => return Err(End::Closed),
            Parsed::Read(XmlEvent::Element(error)) if error.is("error", ns::STREAM) => {
                let condition = error.children().find_map(|child| StreamCondition::parse(child.name()));
                return Err(End::Theirs(condition.unwrap_or(StreamCondition::UndefinedCondition), reason(&error)));
            }
            Parsed::Read(XmlEvent::Element(element)) if !Stanza::is_named(&element) => return role.element(&element, wire),
            Parsed::Read(XmlEvent::Element(element)) => (Some(element), None),
            Parsed::Skipped(Skipped { start: Some(start), .. }) if !Stanza::is_named(&start) => {
                return wire.unexpected("an element within the limits");
            }
            Parsed::Skipped(Skipped { start, why, .. }) => (start, Some(why)),
        };
        if !wire.is_proven {
            return Err(End::ours(StreamCondition::NotAuthorized, "authenticate before sending stanzas"));
        }
        wire.emit(match element {
            Some(element) => stanzas::read(role, element, skipped, wire.limits.proven.stanza_bytes_max)?,
            None => Event::Dropped("its start tag exceeds a limit"),
        });
        wire.counted = wire.counted.map(|count| count + 1);
        Ok(())
    }
}

/// The closing tag of a stream, after `error` if there is one.
pub fn closing(error: Option<&StreamError>) -> String {
    error.map(StreamError::to_string).unwrap_or_default() + "</stream:stream>"
}

/// The condition and the text of a stream error, a stanza error or a SASL failure, in one short line.
pub(crate) fn reason(error: &Element) -> String {
    let condition = error.children().map(Element::name).find(|name| *name != "text").unwrap_or("no condition");
    let text = error.children().find(|child| child.name() == "text").map(|text| format!(" ({})", text.text()));
    condition.chars().chain(text.unwrap_or_default().chars()).filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect()
}

/// Parses an attribute that must be a domain.
pub(crate) fn domain(text: Option<&str>) -> Option<BareJid> {
    BareJid::parse(text?).ok().filter(|jid| jid.local().is_none())
}
