//! Builds an [`Element`] from a complete stanza with quick-xml. The parser's earlier stages have already made the well-formedness
//! checks that quick-xml omits.

use quick_xml::XmlVersion;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::reader::Reader;

use super::fault::Fault;
use super::namespaces::Namespaces;
use crate::element::{Attribute, Element};
use crate::ns;

/// Parses a stanza with the stream's `namespaces` in scope. `namespace_bytes_max` limits the total length of the namespace URIs.
/// A URI counts once for each element or attribute that uses it.
pub(super) fn read(stanza: &str, namespaces: &mut Namespaces, namespace_bytes_max: usize) -> Result<Element, Fault> {
    let mut tree = Tree { open: Vec::new(), namespaces, namespace_bytes: 0, namespace_bytes_max };
    let mut reader = Reader::from_str(stanza);
    loop {
        let at = usize::try_from(reader.buffer_position()).unwrap_or(stanza.len());
        let event = reader.read_event().map_err(|_| unreadable(at))?;
        if let Some(element) = tree.event(event).map_err(|fault| fault.within(at))? {
            return Ok(element);
        }
    }
}

/// Parses a lone start tag, which is the stream header.
pub(super) fn read_start_tag(tag: &str, namespaces: &mut Namespaces) -> Result<Element, Fault> {
    match Reader::from_str(tag).read_event() {
        Ok(Event::Start(start)) => element(&start, namespaces),
        _ => Err(unreadable(0)),
    }
}

struct Tree<'a> {
    /// The unclosed elements, outermost first.
    open: Vec<Element>,
    namespaces: &'a mut Namespaces,
    namespace_bytes: usize,
    namespace_bytes_max: usize,
}

impl Tree<'_> {
    /// Handles one event. Returns the stanza if the event completes it.
    fn event(&mut self, event: Event<'_>) -> Result<Option<Element>, Fault> {
        match event {
            Event::Start(tag) => {
                let element = self.element(&tag)?;
                self.open.push(element);
                return Ok(None);
            }
            Event::Empty(tag) => {
                let element = self.element(&tag)?;
                return Ok(self.close(element));
            }
            Event::End(_) => {
                let element = self.open.pop().ok_or_else(|| unreadable(0))?;
                return Ok(self.close(element));
            }
            Event::Text(text) => self.text(&text.xml10_content())?,
            Event::CData(section) => self.text(&section.xml10_content())?,
            Event::GeneralRef(reference) => {
                self.text(resolve(&reference).ok_or_else(|| unreadable(0))?.encode_utf8(&mut [0; 4]))?
            }
            Event::Decl(_) | Event::PI(_) | Event::DocType(_) | Event::Comment(_) | Event::Eof => return Err(unreadable(0)),
        }
        Ok(None)
    }

    fn element(&mut self, tag: &BytesStart<'_>) -> Result<Element, Fault> {
        let element = element(tag, self.namespaces)?;
        let foreign = element.attributes().iter().filter_map(|attribute| attribute.namespace.as_deref());
        let attributes: usize = foreign.filter(|namespace| *namespace != ns::XML).map(str::len).sum();
        self.namespace_bytes += element.namespace().len() + attributes;
        if self.namespace_bytes > self.namespace_bytes_max {
            let max = self.namespace_bytes_max;
            return Err(Fault::limit(format!("the stanza's expanded namespaces exceed the maximum of {max} bytes")));
        }
        Ok(element)
    }

    fn close(&mut self, element: Element) -> Option<Element> {
        self.namespaces.leave();
        match self.open.last_mut() {
            Some(parent) => {
                parent.push(element);
                None
            }
            None => Some(element),
        }
    }

    fn text(&mut self, text: &str) -> Result<(), Fault> {
        self.open.last_mut().ok_or_else(|| unreadable(0))?.push_text(text);
        Ok(())
    }
}

/// The character that a reference stands for. Only the entities that XML predefines exist.
pub(super) fn resolve(reference: &BytesRef<'_>) -> Option<char> {
    reference.resolve_char_ref().ok()?.or_else(|| resolve_xml_entity(reference)?.chars().next())
}

/// Builds the element of a start tag, and opens its namespace scope.
pub(super) fn element(tag: &BytesStart<'_>, namespaces: &mut Namespaces) -> Result<Element, Fault> {
    namespaces.enter();
    // Read the declarations first, because they also apply to attributes that precede them.
    if tag.attributes_raw().contains("xmlns") {
        each_attribute(tag, |prefix, name, value| match (prefix, name) {
            (None, "xmlns") => namespaces.declare("", value),
            (Some("xmlns"), prefix) => namespaces.declare(prefix, value),
            _ => Ok(()),
        })?;
    }
    let name = tag.name();
    let namespace = match name.prefix() {
        Some(prefix) => namespaces.of_prefix(prefix.into_inner())?,
        None => namespaces.default_namespace(),
    };
    let mut element = Element::new(name.local_name().into_inner(), namespace);
    each_attribute(tag, |prefix, name, value| match (prefix, name) {
        (None, "xmlns") | (Some("xmlns"), _) => Ok(()),
        (prefix, name) => add_attribute(&mut element, namespaces, prefix, name, value),
    })?;
    Ok(element)
}

/// Calls `each` with the prefix, the local name and the normalised value (XML 1.0 §3.3.3) of every attribute.
fn each_attribute(
    tag: &BytesStart<'_>,
    mut each: impl FnMut(Option<&str>, &str, &str) -> Result<(), Fault>,
) -> Result<(), Fault> {
    for attribute in tag.attributes().with_checks(false) {
        let attribute = attribute.map_err(|_| unreadable(0))?;
        let value = attribute.normalized_value(XmlVersion::Implicit1_0).map_err(|_| unreadable(0))?;
        let prefix = attribute.key.prefix().map(|prefix| prefix.into_inner());
        each(prefix, attribute.key.local_name().into_inner(), &value)?;
    }
    Ok(())
}

fn add_attribute(
    element: &mut Element,
    namespaces: &Namespaces,
    prefix: Option<&str>,
    name: &str,
    value: &str,
) -> Result<(), Fault> {
    let namespace = prefix.map(|prefix| namespaces.of_prefix(prefix)).transpose()?;
    let mut others = element.attributes().iter();
    if others.any(|other| other.name == name && other.namespace.as_deref() == namespace) {
        return Err(Fault::malformed(0, "duplicate attribute"));
    }
    element.push_attribute(Attribute { name: name.into(), namespace: namespace.map(ns::intern), value: value.into() });
    Ok(())
}

/// The error for input that passed the parser's own checks, but that quick-xml rejects.
fn unreadable(at: usize) -> Fault {
    Fault::malformed(at, "invalid XML")
}
