//! An incremental parser for XML streams. It yields the stream header, and then each complete child of the stream element. The
//! comments call the header or one such child an *item*.
//!
//! ```text
//!  bytes ─► buffer ─► scanner ─► well_formed ─► open_elements ─► tree ─► Element
//!                     finds each  checks tags    matches start    quick-xml, with
//!                     tag's end   and text       and end tags     the stream's namespaces
//! ```
//!
//! All steps but the last run on each tag, so errors are found early, and a limit fails at the byte that exceeds it. Each byte is
//! scanned once, however the input is split. There is no schema validation, so the parser never returns `invalid-xml`.

mod buffer;
mod characters;
mod document;
mod fault;
mod header;
mod namespaces;
mod of_peer;
mod open_elements;
mod scanner;
mod skipper;
mod skipping;
#[cfg(test)]
mod tests;
mod tree;
mod well_formed;

use std::ops::ControlFlow;

use compact_str::CompactString;

use crate::element::Element;
use crate::stream_error::{StreamCondition, StreamError};
use buffer::Buffer;
use characters::blanks_len;
pub use characters::{is_blank, is_char};
pub use document::{Budget, CUT_SHORT, Document, DocumentError};
use fault::Fault;
use namespaces::Namespaces;
use open_elements::OpenElements;
use scanner::{ScanContext, Scanner, Token, TokenKind};
use skipping::Skipping;

pub(crate) use of_peer::PeerParser;
pub(crate) use skipping::{Parsed, Skip, Skipped};

/// Parses the successive XML streams of one connection.
pub struct Parser {
    limits: ParserLimits,
    buffer: Buffer,
    /// The total number of bytes that the parser has consumed.
    consumed: usize,
    phase: Phase,
    scanner: Scanner,
    open: OpenElements,
    namespaces: Namespaces,
    /// The stream element's name as written, including its prefix.
    stream_name: CompactString,
    /// The stanza that is being skipped.
    skipping: Option<Box<Skipping>>,
}

/// What the parser yields: the stream header, a complete top-level element, or the stream's closing tag.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum XmlEvent {
    /// The stream header, `<stream:stream …>`.
    StreamOpen(StreamHeader),
    /// A child of the stream element: a stanza, or a negotiation element such as `<auth/>`.
    Element(Element),
    /// The stream's closing tag, `</stream:stream>`.
    StreamClose,
}

/// The stream element's attributes (RFC 6120 §4.7), unescaped. The parser requires none of them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamHeader {
    /// The stream header's `to` attribute.
    pub to: Option<String>,
    /// The stream header's `from` attribute.
    pub from: Option<String>,
    /// The XMPP version, normally `1.0`. The parser does not check it.
    pub version: Option<String>,
    /// The stream header's `xml:lang` attribute.
    pub lang: Option<String>,
    /// The stream header's `id` attribute, which a server sets.
    pub id: Option<String>,
    /// The header's `xmlns`, normally `jabber:client`; empty if the header has none. The parser does not check it.
    pub default_namespace: String,
}

enum Phase {
    /// The parser expects the stream header.
    Prolog,
    /// The parser expects a child of the stream element, or the stream's closing tag.
    Stream,
    /// The stream is closed, and further input is dropped (RFC 6120 §4.4).
    Closed,
    Failed(Box<StreamError>),
}

/// What the token that was just read completes, such as the stream header or a stanza.
enum Found {
    /// Nothing ends here: the current stanza or header needs more tokens.
    Piece,
    Header(StreamHeader),
    /// The token completes a child of the stream element, such as a stanza.
    Stanza,
    Close,
}

#[derive(Clone, Copy)]
enum Limit {
    Stanza,
    Stream,
}

impl Limit {
    fn text(self, limits: &ParserLimits) -> String {
        match self {
            Limit::Stanza => format!("the stanza exceeds the maximum of {} bytes (`stanza_bytes_max`)", limits.stanza_bytes_max),
            Limit::Stream => {
                let max = limits.stream_bytes_max.unwrap_or_default();
                format!("more than {max} bytes were sent before authentication (`unauthenticated_bytes_max`)")
            }
        }
    }
}

type Step = Result<ControlFlow<Option<XmlEvent>>, Fault>;

impl Parser {
    /// A parser for a connection on which nothing was read yet.
    pub fn new(limits: ParserLimits) -> Parser {
        Parser {
            limits,
            buffer: Buffer::default(),
            consumed: 0,
            phase: Phase::Prolog,
            scanner: Scanner::default(),
            open: OpenElements::default(),
            namespaces: Namespaces::new(limits.namespaces_max),
            stream_name: CompactString::default(),
            skipping: None,
        }
    }

    /// Buffers input, in chunks of any size, until [`Parser::next`] consumes it. The buffer has no limit, so a caller that pushes
    /// without calling `next` must watch [`Parser::unread`].
    pub fn push(&mut self, bytes: &[u8]) {
        if matches!(self.phase, Phase::Prolog | Phase::Stream) {
            self.buffer.push(bytes);
        }
    }

    /// The next event, or `None` if more bytes are needed. After an error, every call returns that error. After the end of the
    /// stream, every call returns `None` until [`Parser::restart`].
    ///
    /// Errors: `not-well-formed`, `restricted-xml`, `unsupported-encoding`, `invalid-namespace`, `bad-namespace-prefix`,
    /// `bad-format`, and `policy-violation` for a limit.
    #[allow(clippy::should_implement_trait, reason = "it fails, and it can go on after none")]
    pub fn next(&mut self) -> Result<Option<XmlEvent>, StreamError> {
        loop {
            let item = match &self.phase {
                Phase::Prolog => "header",
                Phase::Stream => "stanza",
                Phase::Closed => return Ok(None),
                Phase::Failed(error) => return Err((**error).clone()),
            };
            match self.step() {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(event)) => return Ok(event),
                Err(fault) => self.end(Phase::Failed(Box::new(fault.into_error(item)))),
            }
        }
    }

    /// Makes the parser expect a new stream header at the next unconsumed byte (RFC 6120 §4.3.3). Bytes already consumed still
    /// count towards `stream_bytes_max`, and a parser that has failed stays failed.
    pub fn restart(&mut self) {
        if !matches!(self.phase, Phase::Failed(_)) {
            self.phase = Phase::Prolog;
            self.scanner = Scanner::default();
            self.open.clear();
            self.namespaces = Namespaces::new(self.limits.namespaces_max);
        }
    }

    /// How many bytes were pushed but not yet consumed. [`Parser::next`] consumes white space between stanzas at once. White
    /// space before a stream header counts as unread until the header is complete.
    pub fn unread(&self) -> usize {
        self.buffer.unread().len()
    }

    /// Whether the unread bytes have anything but white space.
    pub(crate) fn has_unread_content(&self) -> bool {
        blanks_len(self.buffer.unread()) < self.unread()
    }

    /// The maximum size of the next top-level element. If `stream_bytes_max` is set, this is at most what remains of that limit.
    pub(crate) fn next_bytes_max(&self) -> usize {
        self.room().0
    }

    /// Replaces the parser's limits. Bytes already consumed still count towards `stream_bytes_max`.
    pub fn set_limits(&mut self, limits: ParserLimits) {
        self.limits = limits;
    }

    /// Reads up to the end of the next tag or text.
    fn step(&mut self) -> Step {
        let place = self.place();
        if place == ScanContext::Stream && self.scanner.at() == 0 {
            self.skip_blanks();
        }
        let (room, limit) = self.room();
        let item = self.buffer.unread();
        let readable = &item[..item.len().min(room)];
        match self.scanner.next(readable, place, self.limits.attributes_max)? {
            Some(token) => self.token(&token, place),
            None if item.len() > room => Err(Fault::too_big(limit.text(&self.limits))),
            None => Ok(ControlFlow::Break(None)),
        }
    }

    fn place(&self) -> ScanContext {
        match self.phase {
            Phase::Stream if self.open.is_empty() => ScanContext::Stream,
            Phase::Stream => ScanContext::Stanza,
            _ => ScanContext::Prolog,
        }
    }

    /// Discards white space keepalives between stanzas (RFC 6120 §4.6.1). They still count towards `stream_bytes_max`.
    fn skip_blanks(&mut self) {
        let item = self.buffer.unread();
        let blanks = blanks_len(&item[..item.len().min(self.stream_room())]);
        self.consume(blanks);
    }

    /// The maximum size of the current stanza or header, and which limit sets that size.
    fn room(&self) -> (usize, Limit) {
        match self.stream_room() {
            room if room < self.limits.stanza_bytes_max => (room, Limit::Stream),
            _ => (self.limits.stanza_bytes_max, Limit::Stanza),
        }
    }

    fn stream_room(&self) -> usize {
        self.limits.stream_bytes_max.map_or(usize::MAX, |max| max.saturating_sub(self.consumed))
    }

    fn token(&mut self, token: &Token, place: ScanContext) -> Step {
        match self.examine(token, place).map_err(|fault| fault.within(token.bytes.start))? {
            Found::Piece => Ok(ControlFlow::Continue(())),
            Found::Header(header) => {
                self.finish_item();
                self.phase = Phase::Stream;
                Ok(ControlFlow::Break(Some(XmlEvent::StreamOpen(header))))
            }
            Found::Stanza => {
                let element = self.stanza()?;
                self.finish_item();
                Ok(ControlFlow::Break(Some(XmlEvent::Element(element))))
            }
            Found::Close => {
                self.end(Phase::Closed);
                Ok(ControlFlow::Break(Some(XmlEvent::StreamClose)))
            }
        }
    }

    fn examine(&mut self, token: &Token, place: ScanContext) -> Result<Found, Fault> {
        let item = self.buffer.unread();
        let text = str::from_utf8(&item[token.bytes.clone()]).map_err(|e| scanner::encoding(e.valid_up_to()))?;
        match (token.kind, place) {
            (TokenKind::Text, _) => well_formed::text(text)?,
            (TokenKind::Declaration, _) => well_formed::declaration(text)?,
            (TokenKind::CData, ScanContext::Stanza) => well_formed::cdata(text)?,
            (TokenKind::StartTag, ScanContext::Prolog) => {
                let name = well_formed::start_tag(text)?;
                self.stream_name = text[1..=name].into();
                return header::read(text, &mut self.namespaces).map(Found::Header);
            }
            (TokenKind::StartTag | TokenKind::EmptyTag, ScanContext::Stream | ScanContext::Stanza) => {
                let name = &text[1..=well_formed::start_tag(text)?];
                if place == ScanContext::Stream && name == self.stream_name {
                    return Err(bad_format("duplicate stream header"));
                }
                let start = token.bytes.start + 1;
                self.open.open(start..start + name.len(), self.limits.depth_max)?;
                if token.kind == TokenKind::EmptyTag {
                    self.open.close(item, name)?;
                }
            }
            (TokenKind::EndTag, ScanContext::Stanza) => self.open.close(item, well_formed::end_tag(text)?)?,
            (TokenKind::EndTag, ScanContext::Stream) if well_formed::end_tag(text)? == self.stream_name => {
                return Ok(Found::Close);
            }
            (TokenKind::EndTag, _) => return Err(Fault::malformed(0, "end tag without a matching start tag")),
            (TokenKind::EmptyTag, ScanContext::Prolog) => return Err(bad_format("the stream header must not be self-closing")),
            (TokenKind::CData, ScanContext::Prolog) => {
                return Err(Fault::malformed(0, "the stream must start with a stream header"));
            }
            (TokenKind::CData, ScanContext::Stream) => return Err(bad_format("text is not allowed outside a stanza")),
        }
        let complete = matches!(token.kind, TokenKind::EmptyTag | TokenKind::EndTag) && self.open.is_empty();
        Ok(if complete { Found::Stanza } else { Found::Piece })
    }

    fn stanza(&mut self) -> Result<Element, Fault> {
        let item = &self.buffer.unread()[..self.scanner.at()];
        let text = str::from_utf8(item).map_err(|e| scanner::encoding(e.valid_up_to()))?;
        tree::read(text, &mut self.namespaces, NAMESPACE_BYTES_FACTOR.saturating_mul(self.limits.stanza_bytes_max))
    }

    fn finish_item(&mut self) {
        self.consume(self.scanner.at());
        self.scanner = Scanner::default();
        self.open.clear();
    }

    fn consume(&mut self, count: usize) {
        self.buffer.consume(count);
        self.consumed = self.consumed.saturating_add(count);
    }

    /// Enters `Closed` or `Failed`, and frees the buffers.
    fn end(&mut self, phase: Phase) {
        self.phase = phase;
        self.scanner = Scanner::default();
        self.buffer.clear();
        self.open.clear();
        self.namespaces = Namespaces::new(self.limits.namespaces_max);
    }
}

fn bad_format(what: &'static str) -> Fault {
    Fault::new(StreamCondition::BadFormat, 0, what)
}

/// The limits of a parser. Exceeding one ends the stream with `policy-violation` and a message that names the limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ParserLimits {
    /// The maximum size of one child of the stream, or of the header including its prolog. This bounds the parser's memory.
    pub stanza_bytes_max: usize,
    /// The maximum nesting depth; the stanza itself counts as 1. This bounds the recursion over the tree.
    pub depth_max: usize,
    /// The maximum number of attributes and namespace declarations on one element. It bounds the quadratic check for duplicates.
    pub attributes_max: usize,
    /// The maximum number of namespace declarations in scope at once, including the stream header's. It bounds the linear search
    /// for a prefix. [`NAMESPACES_MAX`] is enough for clients.
    pub namespaces_max: usize,
    /// The maximum number of bytes that the parser consumes in total, if any. It bounds what a client can send before login.
    pub stream_bytes_max: Option<usize>,
}

/// The maximum number of namespace declarations that a client may have in scope at once. Real stanzas need fewer than ten.
pub const NAMESPACES_MAX: usize = 128;

/// Limits the total length of the namespace URIs in a stanza, as a multiple of `stanza_bytes_max`. A URI counts once for each
/// element or attribute that uses it. Real stanzas stay below a factor of 1.
///
/// A one-byte prefix can stand for a URI of thousands of bytes. Without the limit, a small stanza could expand enormously.
const NAMESPACE_BYTES_FACTOR: usize = 4;
