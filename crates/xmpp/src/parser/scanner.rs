//! Splits the input into tags and text, and reads each byte only once.
//!
//! The scanner knows just enough XML for that: a quoted `>` does not end a tag, and a `<` inside a tag is an error even if
//! quoted. `well_formed` checks each tag once it is complete.

use std::ops::Range;

use super::characters::blanks_len;
use super::fault::Fault;
use crate::stream_error::StreamCondition;

const CDATA: &[u8] = b"[CDATA[";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
const INSTRUCTION: &str = "processing instructions are not allowed, except for an XML declaration at the very start";

/// The scanner's progress through one item. An item is the stream header with its prolog, or a top-level element.
#[derive(Default)]
pub(super) struct Scanner {
    at: usize,
    token_start: usize,
    attributes: usize,
    state: State,
    /// Whether the prolog has had its XML declaration.
    has_declaration: bool,
}

/// A complete tag, declaration, CDATA section or run of text.
#[derive(Debug)]
pub(super) struct Token {
    pub kind: TokenKind,
    pub bytes: Range<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TokenKind {
    Text,
    Declaration,
    StartTag,
    EmptyTag,
    EndTag,
    CData,
}

/// Which elements are open at the scanner's position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ScanContext {
    /// No element is open, because the stream header has not arrived yet.
    Prolog,
    /// Only the stream element is open: the scanner is between stanzas.
    Stream,
    /// The stream element and one of its children are open.
    Stanza,
}

#[derive(Default)]
enum State {
    #[default]
    Text,
    /// The field counts the bytes of the mark that the scanner has read.
    ByteOrderMark(usize),
    /// The scanner has just read a `<`.
    Markup,
    /// The scanner is in a start tag. Inside an attribute value, the field holds the value's opening quote.
    StartTag(Option<u8>),
    EndTag,
    /// The scanner has read `<!`. The field counts the bytes of `[CDATA[` that have followed.
    Bang(usize),
    /// The scanner is in a CDATA section. The field counts the `]` just read, to detect the closing `]]>`.
    CData(usize),
    /// After `<?` and this many bytes of `"xml "`.
    Question(usize),
    /// The scanner is in the XML declaration. The field is true if the last byte was `?`, which may begin the closing `?>`.
    Declaration(bool),
}

impl Scanner {
    /// How many bytes of the current stanza or header have been scanned.
    pub fn at(&self) -> usize {
        self.at
    }

    /// The next token; `None` if more bytes are needed. `item` is the current stanza or header, always from its first byte.
    pub fn next(&mut self, item: &[u8], place: ScanContext, attributes_max: usize) -> Result<Option<Token>, Fault> {
        while self.at < item.len() {
            let token = match self.state {
                State::Text => self.text(item, place)?,
                State::StartTag(quote) => self.start_tag(item, quote, attributes_max)?,
                _ => self.markup(item[self.at], place)?,
            };
            if let Some(kind) = token {
                let bytes = self.token_start..self.at;
                self.token_start = self.at;
                return Ok(Some(Token { kind, bytes }));
            }
        }
        Ok(None)
    }

    fn text(&mut self, item: &[u8], place: ScanContext) -> Result<Option<TokenKind>, Fault> {
        let rest = &item[self.at..];
        if place != ScanContext::Stanza {
            self.at += blanks_len(rest);
            self.token_start = self.at;
            return match item.get(self.at) {
                Some(b'<') => Ok(self.open()),
                Some(byte) if *byte == BYTE_ORDER_MARK[0] && self.is_before_declaration(place) => {
                    self.state = State::ByteOrderMark(0);
                    Ok(None)
                }
                Some(byte) => Err(stray(self.at, *byte, place)),
                None => Ok(None),
            };
        }
        let found = rest.iter().position(|byte| *byte == b'<');
        self.at += found.unwrap_or(rest.len());
        match found {
            None => Ok(None),
            Some(_) if self.at > self.token_start => Ok(Some(TokenKind::Text)),
            Some(_) => Ok(self.open()),
        }
    }

    /// XML allows no white space before its declaration. But the newline with which a client ends `</auth>` can arrive at any time,
    /// so it cannot be told from the beginning of the next stream.
    fn is_before_declaration(&self, place: ScanContext) -> bool {
        place == ScanContext::Prolog && !self.has_declaration
    }

    fn open(&mut self) -> Option<TokenKind> {
        self.at += 1;
        self.state = State::Markup;
        None
    }

    /// Consumes one byte of markup other than a start tag.
    fn markup(&mut self, byte: u8, place: ScanContext) -> Result<Option<TokenKind>, Fault> {
        self.state = match (&self.state, byte) {
            (State::ByteOrderMark(count), _) if BYTE_ORDER_MARK[*count] != byte => {
                return Err(stray(self.token_start, BYTE_ORDER_MARK[0], place));
            }
            (State::ByteOrderMark(count), _) if count + 1 == BYTE_ORDER_MARK.len() => State::Text,
            (State::ByteOrderMark(count), _) => State::ByteOrderMark(count + 1),
            (State::Markup, b'/') => State::EndTag,
            (State::Markup, b'!') => State::Bang(0),
            (State::Markup, b'?') if self.is_before_declaration(place) => {
                self.has_declaration = true;
                State::Question(0)
            }
            (State::Markup, b'?') => return Err(Fault::restricted(self.at, INSTRUCTION)),
            (State::Markup, _) => return self.begin_start_tag(byte, place),
            (State::EndTag, b'<') => return Err(Fault::malformed(self.at, "unexpected < inside an end tag")),
            (State::EndTag, b'>') => return Ok(self.end(TokenKind::EndTag)),
            (State::EndTag, _) => State::EndTag,
            (State::Bang(0), b'-') => return Err(Fault::restricted(self.at, "comments are not allowed")),
            (State::Bang(0), b'D') => return Err(Fault::restricted(self.at, "document type declarations are not allowed")),
            (State::Bang(count), _) if CDATA[*count] != byte => return Err(Fault::malformed(self.at, "invalid markup after <!")),
            (State::Bang(count), _) if count + 1 == CDATA.len() => State::CData(0),
            (State::Bang(count), _) => State::Bang(count + 1),
            (State::CData(2..), b'>') => return Ok(self.end(TokenKind::CData)),
            (State::CData(count), b']') => State::CData(count + 1),
            (State::CData(_), _) => State::CData(0),
            (State::Question(3), b' ' | b'\t' | b'\r' | b'\n') => State::Declaration(false),
            (State::Question(count @ 0..3), _) if b"xml"[*count] == byte => State::Question(count + 1),
            (State::Question(_), _) => return Err(Fault::restricted(self.at, INSTRUCTION)),
            (State::Declaration(true), b'>') => return Ok(self.end(TokenKind::Declaration)),
            (State::Declaration(_), _) => State::Declaration(byte == b'?'),
            (State::Text | State::StartTag(_), _) => return Ok(None),
        };
        self.at += 1;
        Ok(None)
    }

    fn begin_start_tag(&mut self, byte: u8, place: ScanContext) -> Result<Option<TokenKind>, Fault> {
        match byte {
            0 if place == ScanContext::Prolog => Err(encoding(self.at)),
            b'a'..=b'z' | b'A'..=b'Z' | b'_' | 0x80.. => {
                self.attributes = 0;
                self.state = State::StartTag(None);
                Ok(None)
            }
            _ => Err(Fault::malformed(self.at, "invalid first character of a name")),
        }
    }

    /// Scans to the end of a start tag, or to the end of the input.
    fn start_tag(&mut self, item: &[u8], mut quote: Option<u8>, attributes_max: usize) -> Result<Option<TokenKind>, Fault> {
        while let Some(byte) = item.get(self.at).copied() {
            match (quote, byte) {
                (_, b'<') => return Err(Fault::malformed(self.at, "unexpected < inside a tag")),
                (Some(open), _) if open == byte => quote = None,
                (None, b'"' | b'\'') => {
                    quote = Some(byte);
                    self.attributes += 1;
                    if self.attributes > attributes_max {
                        return Err(Fault::limit(format!(
                            "an element has more than {attributes_max} attributes (`attributes_max`)"
                        )));
                    }
                }
                (None, b'>') if item[self.at - 1] == b'/' => return Ok(self.end(TokenKind::EmptyTag)),
                (None, b'>') => return Ok(self.end(TokenKind::StartTag)),
                _ => {}
            }
            self.at += 1;
        }
        self.state = State::StartTag(quote);
        Ok(None)
    }

    fn end(&mut self, kind: TokenKind) -> Option<TokenKind> {
        self.at += 1;
        self.state = State::Text;
        Some(kind)
    }
}

/// The parse error for an unexpected byte outside a stanza, where only white space and `<` are allowed.
fn stray(at: usize, byte: u8, place: ScanContext) -> Fault {
    match byte {
        // No UTF-8 character starts with these bytes. 0xFE and 0xFF start a UTF-16 byte order mark.
        0x80..0xC2 | 0xF5.. => encoding(at),
        0 if place == ScanContext::Prolog => encoding(at),
        0..0x20 => Fault::malformed(at, "this character is not allowed in XML"),
        _ if place == ScanContext::Prolog => Fault::malformed(at, "the stream must start with a stream header"),
        _ => Fault::new(StreamCondition::BadFormat, at, "text is not allowed outside a stanza"),
    }
}

/// The fault for invalid UTF-8. RFC 6120 §11.6 allows only UTF-8, and §4.9.3.22 names the condition.
pub(super) fn encoding(at: usize) -> Fault {
    Fault::new(StreamCondition::UnsupportedEncoding, at, "invalid UTF-8")
}
