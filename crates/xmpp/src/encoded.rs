//! Serialized stanzas, which are encoded once and sent to many receivers.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::element::{Element, USUAL_BYTES, escape_attribute, write_plain_attribute};
use crate::ns;

/// Serialized content of a stanza: well-formed XML that assumes `jabber:client` as the default namespace.
///
/// A fragment is written from parsed elements, never copied from a client's bytes, so it is safe to insert into any stanza.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Fragment(Arc<str>);

impl Fragment {
    /// Serializes the elements in order.
    pub fn of<'a>(elements: impl IntoIterator<Item = &'a Element>) -> Fragment {
        let mut out = String::with_capacity(USUAL_BYTES);
        for element in elements {
            element.write(&mut out, ns::CLIENT);
        }
        Fragment(Arc::from(out))
    }

    /// Serializes an element with its namespace declared, so that it fits into any parent.
    pub fn standalone(element: &Element) -> Fragment {
        let mut out = String::new();
        // No element can be in this namespace.
        element.write(&mut out, ns::XMLNS);
        Fragment(Arc::from(out))
    }

    /// Restores a stored fragment that [`Fragment::of`] wrote. Does not validate it.
    pub fn from_stored(text: &str) -> Fragment {
        Fragment(Arc::from(text))
    }

    /// The fragment as XML text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the fragment has no content.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Debug for Fragment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The three kinds of stanza (RFC 6120 §4.1.3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StanzaName {
    /// `<message/>`
    Message,
    /// `<presence/>`
    Presence,
    /// `<iq/>`
    Iq,
}

impl StanzaName {
    /// Whether `whole` is a message, a presence or an IQ. `whole` is a stanza as [`Encoded::for_receiver`] writes it.
    pub fn of(whole: &[u8]) -> Option<StanzaName> {
        [StanzaName::Message, StanzaName::Presence, StanzaName::Iq].into_iter().find(|name| whole.starts_with(name.head()))
    }

    /// The element's name.
    pub fn as_str(self) -> &'static str {
        match self {
            StanzaName::Message => "message",
            StanzaName::Presence => "presence",
            StanzaName::Iq => "iq",
        }
    }

    /// The stanza's first bytes, up to and including the opening quote of `to`.
    pub fn head(self) -> &'static [u8] {
        match self {
            StanzaName::Message => b"<message to='",
            StanzaName::Presence => b"<presence to='",
            StanzaName::Iq => b"<iq to='",
        }
    }
}

/// A stanza serialized once for many receivers. A receiver's copy is `name.head()`, the receiver's escaped JID, and `rest`.
#[derive(Clone, PartialEq, Eq)]
pub struct Encoded {
    /// The kind of stanza.
    pub name: StanzaName,
    /// The bytes from the closing quote of `to` to the end of the stanza.
    pub rest: Bytes,
}

impl Encoded {
    /// The whole stanza for one receiver.
    pub fn for_receiver(&self, to: &str) -> Vec<u8> {
        let mut escaped = String::new();
        escape_attribute(&mut escaped, to);
        [self.name.head(), escaped.as_bytes(), &self.rest].concat()
    }

    /// Writes the whole stanza for a parent in another namespace, such as `<forwarded/>` (XEP-0297).
    pub fn write_nested(&self, out: &mut String, to: &str) {
        out.extend(["<", self.name.as_str(), " xmlns='", ns::CLIENT, "' to='"]);
        escape_attribute(out, to);
        out.push_str(&String::from_utf8_lossy(&self.rest));
    }

    /// The stanza with `child` as its last element.
    #[must_use]
    pub fn with_child(&self, child: &Element) -> Encoded {
        let rest = String::from_utf8_lossy(&self.rest);
        let (open, end) = match rest.strip_suffix("/>") {
            Some(tag) => (true, tag.len()),
            None => (false, rest.rfind('<').unwrap_or(rest.len())),
        };
        StanzaWriter { name: self.name, out: rest[..end].to_owned(), open }.element(child).finish()
    }

    /// The value of the stanza's `type` attribute.
    pub fn kind(&self) -> Option<&str> {
        self.value_after(" type=")
    }

    /// The value of the stanza's `from` attribute, still escaped.
    pub fn sender(&self) -> Option<&str> {
        self.value_after(" from=")
    }

    fn value_after(&self, prefix: &str) -> Option<&str> {
        let tag = str::from_utf8(self.rest.split(|byte| *byte == b'>').next()?).ok()?;
        // Values have no raw quotes, so names and values alternate between the quotes.
        let pieces = || tag.split('\'').skip(1);
        pieces().zip(pieces().skip(1)).step_by(2).find_map(|(name, value)| (name == prefix).then_some(value))
    }

    /// The reverse of [`Encoded::for_receiver`]. `None` if the stanza is not addressed to `to`.
    pub fn of_receiver(whole: &[u8], to: &str) -> Option<Encoded> {
        let (name, mut escaped) = (StanzaName::of(whole)?, String::new());
        escape_attribute(&mut escaped, to);
        let rest = whole.strip_prefix(name.head())?.strip_prefix(escaped.as_bytes())?;
        rest.starts_with(b"'").then(|| Encoded { name, rest: Bytes::copy_from_slice(rest) })
    }

    /// The stanza's size on the wire. `to` is the length of the receiver's escaped JID.
    #[inline]
    pub fn len_with(&self, to: usize) -> usize {
        self.name.head().len() + to + self.rest.len()
    }
}

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.for_receiver("TO")))
    }
}

/// Writes a stanza from its parts without building a tree first.
pub struct StanzaWriter {
    name: StanzaName,
    out: String,
    open: bool,
}

impl StanzaWriter {
    /// Begins a stanza. Its `to` is inserted later, for each receiver.
    pub fn new(name: StanzaName) -> StanzaWriter {
        StanzaWriter::with_capacity(name, 0)
    }

    /// Begins a stanza of about `bytes` bytes.
    pub fn with_capacity(name: StanzaName, bytes: usize) -> StanzaWriter {
        StanzaWriter { name, out: String::with_capacity(bytes) + "'", open: true }
    }

    /// Adds an attribute; all attributes come before all content.
    #[must_use]
    pub fn attribute(mut self, name: &str, value: &str) -> StanzaWriter {
        debug_assert!(self.open, "attributes come before content");
        write_plain_attribute(&mut self.out, name, value);
        self
    }

    /// Adds an attribute, if there is a value.
    #[must_use]
    pub fn attribute_some(self, name: &str, value: Option<&str>) -> StanzaWriter {
        match value {
            Some(value) => self.attribute(name, value),
            None => self,
        }
    }

    /// Adds content that is already serialized.
    #[must_use]
    pub fn fragment(mut self, fragment: &Fragment) -> StanzaWriter {
        if !fragment.is_empty() {
            self.close_tag();
            self.out.push_str(fragment.as_str());
        }
        self
    }

    /// Adds the content that `write` appends.
    #[must_use]
    pub(crate) fn content(mut self, write: impl FnOnce(&mut String)) -> StanzaWriter {
        self.close_tag();
        write(&mut self.out);
        self
    }

    /// Adds an element.
    #[must_use]
    pub fn element(mut self, element: &Element) -> StanzaWriter {
        self.close_tag();
        element.write(&mut self.out, ns::CLIENT);
        self
    }

    /// Adds an element without content. `namespace` is not `jabber:client`.
    #[must_use]
    pub fn empty_element(mut self, name: &str, namespace: &str, attributes: &[(&str, &str)]) -> StanzaWriter {
        self.close_tag();
        self.out.extend(["<", name]);
        write_plain_attribute(&mut self.out, "xmlns", namespace);
        attributes.iter().for_each(|(name, value)| write_plain_attribute(&mut self.out, name, value));
        self.out.push_str("/>");
        self
    }

    /// Ends the stanza.
    pub fn finish(mut self) -> Encoded {
        if self.open {
            self.out.push_str("/>");
        } else {
            self.out.push_str("</");
            self.out.push_str(self.name.as_str());
            self.out.push('>');
        }
        Encoded { name: self.name, rest: Bytes::from(self.out) }
    }

    fn close_tag(&mut self) {
        if self.open {
            self.out.push('>');
            self.open = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_encoding_serves_every_receiver() {
        let body = Element::new("body", ns::CLIENT).with_text("hi");
        let encoded = StanzaWriter::new(StanzaName::Message).attribute("from", "r@c/o'n").element(&body).finish();
        for (to, escaped) in [("a@b/c", "a@b/c"), ("a@b/<", "a@b/&lt;")] {
            let expected = format!("<message to='{escaped}' from='r@c/o&apos;n'><body>hi</body></message>");
            assert_eq!(String::from_utf8(encoded.for_receiver(to)).unwrap(), expected);
            assert_eq!(encoded.len_with(escaped.len()), expected.len());
            let read = |to| Encoded::of_receiver(expected.as_bytes(), to);
            assert_eq!((read(to), read("a@b")), (Some(encoded.clone()), None));
        }
    }

    #[test]
    fn a_stanza_without_content_closes_itself() {
        let encoded = StanzaWriter::new(StanzaName::Iq).attribute("type", "result").fragment(&Fragment::default()).finish();
        assert_eq!(encoded.for_receiver("a@b"), b"<iq to='a@b' type='result'/>");
    }
}
