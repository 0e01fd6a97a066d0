//! A small owned XML tree, for the payloads of stanzas.

use std::borrow::Cow;
use std::fmt;

use compact_str::CompactString;

use crate::ns;

/// A temporary buffer of this size takes most stanzas without growing.
pub(crate) const USUAL_BYTES: usize = 512;

/// An element with its namespace resolved. Prefixes are not stored; the writer generates them where it needs them.
#[derive(Clone, PartialEq, Eq)]
pub struct Element {
    name: CompactString,
    namespace: Cow<'static, str>,
    attributes: Vec<Attribute>,
    children: Vec<Child>,
}

/// An attribute; most have no namespace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Attribute {
    /// The attribute's name, without a prefix.
    pub name: CompactString,
    /// The namespace of a prefixed attribute, such as `xml:lang`.
    pub namespace: Option<Cow<'static, str>>,
    /// The value, unescaped.
    pub value: CompactString,
}

/// A node inside an element.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Child {
    /// A child element.
    Element(Element),
    /// Character data, unescaped.
    Text(String),
}

impl Element {
    /// An empty element.
    pub fn new(name: &str, namespace: &str) -> Element {
        Element { name: name.into(), namespace: ns::intern(namespace), attributes: Vec::new(), children: Vec::new() }
    }

    /// The element's name, without a prefix.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The namespace; empty if there is none.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Whether the element has this name and namespace.
    pub fn is(&self, name: &str, namespace: &str) -> bool {
        self.name == name && self.namespace == namespace
    }

    /// All attributes, in document order.
    pub fn attributes(&self) -> &[Attribute] {
        &self.attributes
    }

    /// The value of an attribute without a namespace.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|a| a.namespace.is_none() && a.name == name).map(|a| a.value.as_str())
    }

    /// The value of the element's `xml:lang` attribute.
    pub fn lang(&self) -> Option<&str> {
        self.attributes.iter().find(|a| a.namespace.as_deref() == Some(ns::XML) && a.name == "lang").map(|a| a.value.as_str())
    }

    /// Sets an attribute without a namespace.
    pub fn set(&mut self, name: &str, value: &str) {
        self.remove(name);
        self.attributes.push(Attribute { name: name.into(), namespace: None, value: value.into() });
    }

    /// Removes an attribute without a namespace.
    pub fn remove(&mut self, name: &str) {
        self.attributes.retain(|a| a.namespace.is_some() || a.name != name);
    }

    /// Adds an attribute without checking for a duplicate; the parser has done that.
    pub fn push_attribute(&mut self, attribute: Attribute) {
        self.attributes.push(attribute);
    }

    /// Sets an attribute, and returns the element.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Element {
        self.set(name, value);
        self
    }

    /// Sets an attribute if `value` is `Some`, and returns the element.
    #[must_use]
    pub fn with_some(self, name: &str, value: Option<&str>) -> Element {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Sets `xml:lang`, unless the element already has one.
    #[must_use]
    pub fn in_language(mut self, lang: &str) -> Element {
        if self.lang().is_none() {
            self.push_attribute(Attribute { name: "lang".into(), namespace: Some(ns::intern(ns::XML)), value: lang.into() });
        }
        self
    }

    /// Appends a child, and returns the element.
    #[must_use]
    pub fn with_child(mut self, child: Element) -> Element {
        self.push(child);
        self
    }

    /// Appends children, and returns the element.
    #[must_use]
    pub fn with_children(mut self, children: impl IntoIterator<Item = Element>) -> Element {
        self.children.extend(children.into_iter().map(Child::Element));
        self
    }

    /// Appends character data, and returns the element.
    #[must_use]
    pub fn with_text(mut self, text: &str) -> Element {
        self.push_text(text);
        self
    }

    /// Adds a child.
    pub fn push(&mut self, child: Element) {
        self.children.push(Child::Element(child));
    }

    /// Appends character data, and merges it with a preceding text node.
    pub fn push_text(&mut self, text: &str) {
        match self.children.last_mut() {
            Some(Child::Text(last)) => last.push_str(text),
            _ if text.is_empty() => {}
            _ => self.children.push(Child::Text(text.to_owned())),
        }
    }

    /// The child elements and text nodes, in order.
    pub fn nodes(&self) -> &[Child] {
        &self.children
    }

    /// The child elements, in order.
    pub fn children(&self) -> impl Iterator<Item = &Element> {
        self.children.iter().filter_map(|node| match node {
            Child::Element(element) => Some(element),
            Child::Text(_) => None,
        })
    }

    /// Consumes the element, and returns its child elements.
    pub fn into_children(self) -> impl Iterator<Item = Element> {
        self.children.into_iter().filter_map(|node| match node {
            Child::Element(element) => Some(element),
            Child::Text(_) => None,
        })
    }

    /// The first child called `name` in `namespace`.
    pub fn child(&self, name: &str, namespace: &str) -> Option<&Element> {
        self.children().find(|child| child.is(name, namespace))
    }

    /// The element's own character data, without that of its descendants.
    pub fn text(&self) -> String {
        self.children
            .iter()
            .filter_map(|node| match node {
                Child::Text(text) => Some(text.as_str()),
                Child::Element(_) => None,
            })
            .collect()
    }

    /// Writes only the start tag. The element must have no children.
    pub fn write_start(&self, out: &mut String, context: &str) {
        self.write(out, context);
        out.truncate(out.len() - "/>".len());
        out.push('>');
    }

    /// Serializes the element. `context` is the enclosing default namespace, which needs no `xmlns`.
    pub fn write(&self, out: &mut String, context: &str) {
        out.push('<');
        out.push_str(&self.name);
        if self.namespace != context {
            write_plain_attribute(out, "xmlns", &self.namespace);
        }
        for (number, attribute) in self.attributes.iter().enumerate() {
            let same = |other: &Attribute| other.namespace == attribute.namespace;
            let first = self.attributes.iter().position(same).unwrap_or(number);
            write_attribute(out, attribute, first, first == number);
        }
        if self.children.is_empty() {
            out.push_str("/>");
            return;
        }
        out.push('>');
        for node in &self.children {
            match node {
                Child::Element(child) => child.write(out, &self.namespace),
                Child::Text(text) => escape_text(out, text),
            }
        }
        out.push_str("</");
        out.push_str(&self.name);
        out.push('>');
    }
}

/// Writes one attribute. A namespaced attribute gets the prefix `a{first}`, where `first` is the index of the element's first
/// attribute in that namespace. If `declares` is true, also writes the prefix's `xmlns` declaration.
fn write_attribute(out: &mut String, attribute: &Attribute, first: usize, declares: bool) {
    use std::fmt::Write;
    out.push(' ');
    match attribute.namespace.as_deref() {
        None => {}
        Some(ns::XML) => out.push_str("xml:"),
        Some(namespace) => {
            // Writing to a String cannot fail.
            if declares {
                let _ = write!(out, "xmlns:a{first}='");
                escape_attribute(out, namespace);
                out.push_str("' ");
            }
            let _ = write!(out, "a{first}:");
        }
    }
    out.push_str(&attribute.name);
    out.push_str("='");
    escape_attribute(out, &attribute.value);
    out.push('\'');
}

/// Appends ` name='value'` to a start tag.
pub(crate) fn write_plain_attribute(out: &mut String, name: &str, value: &str) {
    out.extend([" ", name, "='"]);
    escape_attribute(out, value);
    out.push('\'');
}

/// Escapes character data (XML 1.0 §2.4). A carriage return is escaped too, because a parser would turn it into a line feed.
pub fn escape_text(out: &mut String, text: &str) {
    escape(out, text, |c| match c {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        '\r' => Some("&#xD;"),
        _ => None,
    });
}

/// Escapes an attribute value, for either kind of quote. Tabs and line breaks are escaped too, because a parser would turn them
/// into spaces (XML 1.0 §3.3.3).
pub fn escape_attribute(out: &mut String, text: &str) {
    escape(out, text, reference_in_attribute);
}

/// How many bytes [`escape_attribute`] writes for `text`. This is also an upper bound for character data.
pub fn escaped_len(text: &str) -> usize {
    text.chars().map(|c| reference_in_attribute(c).map_or(c.len_utf8(), str::len)).sum()
}

fn reference_in_attribute(c: char) -> Option<&'static str> {
    match c {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        '\'' => Some("&apos;"),
        '"' => Some("&quot;"),
        '\t' => Some("&#x9;"),
        '\n' => Some("&#xA;"),
        '\r' => Some("&#xD;"),
        _ => None,
    }
}

fn escape(out: &mut String, text: &str, reference: impl Fn(char) -> Option<&'static str>) {
    let mut written = 0;
    // All escaped characters are ASCII, so slicing around them never splits a UTF-8 sequence.
    for (at, byte) in text.bytes().enumerate() {
        if let Some(reference) = reference(char::from(byte)).filter(|_| byte.is_ascii()) {
            out.push_str(&text[written..at]);
            out.push_str(reference);
            written = at + 1;
        }
    }
    out.push_str(&text[written..]);
}

/// Serializes the element as on a client's stream, where `jabber:client` is the default namespace.
impl fmt::Display for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = String::with_capacity(USUAL_BYTES);
        self.write(&mut out, ns::CLIENT);
        f.write_str(&out)
    }
}

impl fmt::Debug for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespaces_are_written_only_where_they_change() {
        let x = Element::new("x", ns::MUC_USER).with_child(Element::new("status", ns::MUC_USER).with("code", "110"));
        let presence = Element::new("presence", ns::CLIENT).with("from", "r@c/n").with_child(x);
        assert_eq!(
            presence.to_string(),
            "<presence from='r@c/n'><x xmlns='http://jabber.org/protocol/muc#user'><status code='110'/></x></presence>"
        );
    }

    #[test]
    fn everything_that_a_reader_would_change_is_escaped() {
        let body = Element::new("body", ns::CLIENT).with("a", "'\"<&>\n\u{e9}").with_text("a<b>&]]>\r\u{1f600}");
        assert_eq!(body.to_string(), "<body a='&apos;&quot;&lt;&amp;&gt;&#xA;\u{e9}'>a&lt;b&gt;&amp;]]&gt;&#xD;\u{1f600}</body>");
    }

    #[test]
    fn a_foreign_attribute_gets_a_prefix_of_its_own() {
        let mut body = Element::new("body", ns::CLIENT);
        for (name, namespace) in [("lang", ns::XML), ("mood", "urn:example")] {
            body.push_attribute(Attribute { name: name.into(), namespace: Some(ns::intern(namespace)), value: "v".into() });
        }
        assert_eq!(body.to_string(), "<body xml:lang='v' xmlns:a1='urn:example' a1:mood='v'/>");
        assert_eq!(body.lang(), Some("v"));
    }
}
