//! Reads an XML document piece by piece, such as the export of another server. Unlike a stream, it may have comments.

use std::io::{self, BufRead, Read};

use quick_xml::errors::Error;
use quick_xml::events::Event;
use quick_xml::reader::Reader;

use super::characters::is_char;
use super::fault::Fault;
use super::namespaces::Namespaces;
use super::{NAMESPACES_MAX, tree, well_formed};
use crate::element::Element;

/// The maximum size of a tag, a text, or an element that is read whole. The fullest account of Conclave has about 5 MiB.
const ELEMENT_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The maximum nesting depth. It bounds the recursion over an element.
const DEPTH_MAX: usize = 256;

/// The end of the error for a document without its last bytes.
pub const CUT_SHORT: &str = "the file is cut short; copy or export it again";
const NOT_UTF_8: &str = "the file is not in UTF-8; convert it, for example with iconv, and correct its XML declaration";

/// A cursor in a document. After [`Document::enter`] it is inside the returned element: the caller enters its children, or calls
/// [`Document::complete`] or [`Document::skip`]. Leaving the root also checks that nothing follows it.
pub struct Document<R> {
    reader: Reader<Counted<R>>,
    buffer: Vec<u8>,
    namespaces: Namespaces,
    depth: usize,
    has_root: bool,
}

/// What is wrong with a document, and where.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line} (byte {byte}): {what}")]
pub struct DocumentError {
    line: u64,
    byte: u64,
    what: String,
}

/// How much may be built of a document. Its size says little about that: `<a/>` takes a hundred bytes in memory, and each element
/// has a copy of its namespace.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The elements and attributes that are left.
    nodes: usize,
    /// The bytes of their namespaces that are left.
    namespace_bytes: usize,
    is_exceeded: bool,
}

impl Budget {
    /// A budget of `nodes` elements and attributes, whose namespaces have `namespace_bytes` together.
    pub const fn new(nodes: usize, namespace_bytes: usize) -> Budget {
        Budget { nodes, namespace_bytes, is_exceeded: false }
    }

    /// Counts an element and its attributes, but not its children.
    pub fn charge(&mut self, element: &Element) {
        let of_attributes = element.attributes().iter().filter_map(|attribute| attribute.namespace.as_deref());
        let namespace_bytes = element.namespace().len() + of_attributes.map(str::len).sum::<usize>();
        let nodes = 1 + element.attributes().len();

        self.is_exceeded |= nodes > self.nodes || namespace_bytes > self.namespace_bytes;
        self.nodes = self.nodes.saturating_sub(nodes);
        self.namespace_bytes = self.namespace_bytes.saturating_sub(namespace_bytes);
    }

    /// Whether more was charged than the budget had.
    pub fn is_exceeded(self) -> bool {
        self.is_exceeded
    }
}

enum Piece {
    Start(Element),
    Text(String),
    End,
    Nothing,
}

impl<R: BufRead> Document<R> {
    /// A cursor before the root.
    pub fn new(from: R) -> Document<R> {
        let mut reader = Reader::from_reader(Counted { from, line: 1, byte: 0, end: 0 });
        reader.config_mut().expand_empty_elements = true;
        Document { reader, buffer: Vec::new(), namespaces: Namespaces::new(NAMESPACES_MAX), depth: 0, has_root: false }
    }

    /// Enters the next child of the current element, and returns it without its content. With `None`, the cursor has left the
    /// current element.
    pub fn enter(&mut self) -> Result<Option<Element>, DocumentError> {
        loop {
            let source = self.reader.get_mut();
            source.end = source.byte + ELEMENT_BYTES_MAX;
            match self.next()? {
                Piece::Start(element) => return Ok(Some(element)),
                Piece::End => return Ok(None),
                Piece::Text(_) | Piece::Nothing => {}
            }
        }
    }

    /// Adds the content to the element that was just entered, and leaves it.
    pub fn complete(&mut self, element: Element) -> Result<Element, DocumentError> {
        self.complete_within(element, &mut Budget::new(usize::MAX, usize::MAX))
    }

    /// Like [`Document::complete`], but skips the rest of the element once `budget` is exceeded. The caller must check that.
    pub fn complete_within(&mut self, mut element: Element, budget: &mut Budget) -> Result<Element, DocumentError> {
        budget.charge(&element);
        while !budget.is_exceeded() {
            match self.next()? {
                Piece::Start(child) => element.push(self.complete_within(child, budget)?),
                Piece::Text(text) => element.push_text(&text),
                Piece::End => return Ok(element),
                Piece::Nothing => {}
            }
        }

        self.skip()?;
        Ok(element)
    }

    /// Leaves the current element. Returns how many children that skipped.
    pub fn skip(&mut self) -> Result<u64, DocumentError> {
        let mut children = 0;
        while self.enter()?.is_some() {
            self.skip()?;
            children += 1;
        }
        Ok(children)
    }

    /// The line of the cursor, counted from 1.
    pub fn line(&self) -> u64 {
        self.reader.get_ref().line
    }

    /// An error at the cursor.
    pub fn error(&self, what: impl Into<String>) -> DocumentError {
        let Counted { line, byte, .. } = *self.reader.get_ref();
        DocumentError { line, byte, what: what.into() }
    }

    fn next(&mut self) -> Result<Piece, DocumentError> {
        let piece = self.read().map_err(|what| self.error(what))?;
        if self.depth == 0 && self.has_root {
            while !matches!(self.read().map_err(|what| self.error(what))?, Piece::End) {}
        }
        Ok(piece)
    }

    fn read(&mut self) -> Result<Piece, String> {
        self.buffer.clear();
        let event = self.reader.read_event_into(&mut self.buffer);
        let is_at_end = || self.reader.get_mut().fill_buf().is_ok_and(<[u8]>::is_empty);
        let text = match event.map_err(|error| describe(&error, is_at_end))? {
            Event::Start(_) if self.depth == 0 && self.has_root => return Err("a second root element follows".to_owned()),
            Event::Start(_) if self.depth == DEPTH_MAX => return Err(format!("more than {DEPTH_MAX} elements are nested")),
            Event::Start(tag) if tag.contains('\0') => return Err(NOT_UTF_8.to_owned()),
            Event::Start(tag) | Event::Empty(tag) => {
                well_formed::start_tag(&["<", &tag, ">"].concat()).map_err(Fault::into_text)?;
                (self.depth, self.has_root) = (self.depth + 1, true);
                return tree::element(&tag, &mut self.namespaces).map(Piece::Start).map_err(Fault::into_text);
            }
            Event::End(_) => {
                self.namespaces.leave();
                self.depth -= 1;
                return Ok(Piece::End);
            }
            Event::Eof if self.depth == 0 && self.has_root => return Ok(Piece::End),
            Event::Eof => return Err(CUT_SHORT.to_owned()),
            Event::DocType(_) => return Err("a DOCTYPE and its entities are not supported".to_owned()),
            Event::Decl(declaration) => {
                let is_utf_8 =
                    declaration.encoding().is_none_or(|name| name.is_ok_and(|name| name.eq_ignore_ascii_case("utf-8")));
                return if is_utf_8 { Ok(Piece::Nothing) } else { Err(NOT_UTF_8.to_owned()) };
            }
            Event::Comment(_) | Event::PI(_) => return Ok(Piece::Nothing),
            Event::Text(text) => text.xml10_content().into_owned(),
            Event::CData(section) => section.xml10_content().into_owned(),
            Event::GeneralRef(name) => {
                tree::resolve(&name).ok_or_else(|| format!("the entity &{:.40}; is not supported", &*name))?.to_string()
            }
        };
        match text.chars().find(|character| !is_char(*character)) {
            Some('\0') if !self.has_root => Err(NOT_UTF_8.to_owned()),
            _ if self.depth == 0 && !text.trim_ascii().is_empty() => Err("text stands outside the root element".to_owned()),
            Some(character) => Err(format!("XML does not allow the character U+{:04X}", u32::from(character))),
            None => Ok(Piece::Text(text)),
        }
    }
}

fn describe(error: &Error, is_at_end: impl FnOnce() -> bool) -> String {
    let with_cause = || std::error::Error::source(error).map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"));

    match error {
        Error::Io(cause) => cause.to_string(),
        Error::IllFormed(quick_xml::errors::IllFormedError::MismatchedEndTag { .. }) => with_cause(),
        _ if is_at_end() => CUT_SHORT.to_owned(),
        Error::Encoding(_) => NOT_UTF_8.to_owned(),
        _ => with_cause(),
    }
}

/// Counts lines and bytes, and fails after the byte `end`.
struct Counted<R> {
    from: R,
    line: u64,
    byte: u64,
    end: u64,
}

impl<R: BufRead> Read for Counted<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?.read(into).inspect(|count| self.consume(*count))
    }
}

impl<R: BufRead> BufRead for Counted<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.byte > self.end {
            return Err(io::Error::other(format!("an element has more than {ELEMENT_BYTES_MAX} bytes")));
        }
        self.from.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        let consumed = self.from.fill_buf().ok().and_then(|bytes| bytes.get(..count)).unwrap_or_default();
        self.line += consumed.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.byte += count as u64;
        self.from.consume(count);
    }
}
