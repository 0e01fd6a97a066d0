//! Finds child elements in the output of [`Element::write`] without parsing it. This works because that writer escapes angle
//! brackets, and writes `xmlns` as the first attribute.

use std::borrow::Cow;

use memchr::memchr;

use crate::content::Payload;
use crate::element::write_plain_attribute;
use crate::{Element, Fragment, ns, stanza_text};

/// An element as it was written, in the content of a stanza.
#[derive(Clone, Copy)]
pub struct RawElement<'a> {
    /// The whole element.
    pub xml: &'a str,
    /// The start tag, without its angle brackets and the slash of an empty element.
    tag: &'a str,
    name: &'a str,
    namespace: &'a str,
    /// What stands between the start tag and the end tag.
    pub content: &'a str,
}

impl<'a> RawElement<'a> {
    /// The same as [`Element::attribute`].
    pub fn attribute(&self, name: &str) -> Option<Cow<'a, str>> {
        attribute(self.tag, name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.content.is_empty()
    }

    /// The child elements, in order.
    pub fn children(&self) -> impl Iterator<Item = RawElement<'a>> + use<'a> {
        elements(self.content)
    }

    /// The first child with this name, in any namespace.
    pub fn child_named(&self, name: &str) -> Option<RawElement<'a>> {
        self.children().find(|child| child.name == name)
    }

    /// The same as [`Element::text`].
    pub fn text(&self) -> Cow<'a, str> {
        if self.content.contains('<') {
            return self.parse().map(|element| element.text()).unwrap_or_default().into();
        }
        quick_xml::escape::unescape(self.content).unwrap_or_default()
    }

    /// The children. Each declares its namespace, so that it fits into any parent.
    pub fn standalone_children(&self) -> Vec<String> {
        let inherited = self.attribute("xmlns").unwrap_or(ns::CLIENT.into());
        let standalone = |child: RawElement<'_>| {
            let (start, rest) = child.xml.split_at("<".len() + child.name.len());
            let mut out = start.to_owned();
            if !rest.starts_with(" xmlns='") {
                write_plain_attribute(&mut out, "xmlns", &inherited);
            }
            out + rest
        };
        self.children().map(standalone).collect()
    }

    pub(crate) fn parse(&self) -> Option<Element> {
        stanza_text::element(self.xml.as_bytes()).ok()
    }
}

impl Payload for RawElement<'_> {
    fn name(&self) -> &str {
        self.name
    }

    fn namespace(&self) -> &str {
        self.namespace
    }

    fn has_id(&self) -> bool {
        self.attribute("id").is_some()
    }

    fn has_child(&self, name: &str, namespace: &str) -> bool {
        // The writer omits the namespace of the parent.
        let declared = if namespace == self.namespace { ns::CLIENT } else { namespace };
        self.children().any(|child| child.is(name, declared))
    }
}

/// `tag` has the attributes of a start tag.
pub(crate) fn attribute<'a>(tag: &'a str, name: &str) -> Option<Cow<'a, str>> {
    let mut parts = tag.split('\'');
    loop {
        let (key, value) = parts.next().zip(parts.next())?;
        if key.strip_suffix('=').and_then(|key| key.strip_suffix(name)).is_some_and(|before| before.ends_with(' ')) {
            return quick_xml::escape::unescape(value).ok();
        }
    }
}

/// The top-level elements in `content`. The end tag of their parent may follow them.
pub(crate) fn elements(mut content: &str) -> impl Iterator<Item = RawElement<'_>> {
    std::iter::from_fn(move || {
        content = &content[memchr(b'<', content.as_bytes())?..];
        let element = first_element(content)?;
        content = &content[element.xml.len()..];
        Some(element)
    })
}

/// `xml` begins with a tag. `str::find` would take longer to set up each search than to reach the next bracket.
fn first_element(xml: &str) -> Option<RawElement<'_>> {
    let bytes = xml.as_bytes();
    let content_start = memchr(b'>', bytes)? + 1;
    let mut depth = 0_usize;
    let mut end = 0;

    loop {
        let start = end + memchr(b'<', &bytes[end..])?;
        end = start + memchr(b'>', &bytes[start..])? + 1;
        if xml[start..].starts_with("</") {
            depth = depth.checked_sub(1)?;
        } else if !xml[..end].ends_with("/>") {
            depth += 1;
        }

        if depth == 0 {
            let tag = xml[1..content_start - 1].trim_end_matches('/');
            let (name, attributes) = tag.split_once(' ').unwrap_or((tag, ""));
            let declared = attributes.strip_prefix("xmlns='").and_then(|declared| declared.split('\'').next());

            let content = xml.get(content_start..start).unwrap_or_default();
            return Some(RawElement { xml: &xml[..end], tag, name, namespace: declared.unwrap_or(ns::CLIENT), content });
        }
    }
}

/// Finds the first top-level element in `content` that is called `name` and declares `namespace`. Returns its start tag without
/// the angle brackets.
pub(crate) fn find<'a>(content: &'a str, name: &str, namespace: &str) -> Option<&'a str> {
    if !content.contains(namespace) {
        return None;
    }
    elements(content).find(|element| element.is(name, namespace)).map(|element| element.tag)
}

impl Fragment {
    /// The fragment's first top-level element with this name and namespace. The result has the attributes, but no content.
    pub fn start_tag(&self, name: &str, namespace: &str) -> Option<Element> {
        stanza_text::element(format!("<{}/>", find(self.as_str(), name, namespace)?).as_bytes()).ok()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_element() -> impl Strategy<Value = Element> {
        let leaf = ("[ab]", "urn:[xy]|jabber:client", "[<>/'&a ]{0,6}", "[<>/'&\räa]{0,4}");
        let leaf = leaf.prop_map(|(name, namespace, id, text)| Element::new(&name, &namespace).with("id", &id).with_text(&text));
        leaf.clone().prop_recursive(3, 12, 3, move |inner| {
            (leaf.clone(), prop::collection::vec(inner, 0..3)).prop_map(|(element, children)| element.with_children(children))
        })
    }

    proptest! {
        #[test]
        fn a_raw_element_has_the_name_and_the_text_of_the_written_one(written in prop::collection::vec(any_element(), 0..5)) {
            let content = format!("{}</message>", Fragment::of(&written).as_str());
            let found = elements(&content).map(|raw| (raw.name, raw.namespace, raw.text(), raw.attribute("id")));
            let expected = written.iter().map(|element| {
                (element.name(), element.namespace(), element.text().into(), element.attribute("id").map(Cow::from))
            });
            prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
        }

        #[test]
        fn split_elements_and_their_children_have_the_bytes_that_a_writer_gives(
            parents in prop::collection::vec(prop::collection::vec(any_element(), 0..4), 1..4),
            namespace in "urn:[xy]|jabber:client",
        ) {
            let parent = |children| Element::new("p", &namespace).with("id", " xmlns='>").with_children(children);
            let parents: Vec<Element> = parents.into_iter().map(parent).collect();
            let written = Fragment::of(&parents);

            let found = stanza_text::split(written.as_str()).unwrap();
            prop_assert_eq!(found.len(), parents.len());
            for (raw, parent) in found.into_iter().zip(&parents) {
                prop_assert_eq!(raw.xml, parent.to_string());

                let expected = parent.children().map(|child| Fragment::standalone(child).as_str().to_owned());
                prop_assert_eq!(raw.standalone_children(), Vec::from_iter(expected));
            }

            let truncated = &written.as_str()[..written.as_str().len() - 1];
            prop_assert!(stanza_text::split(truncated).is_err());
        }

        #[test]
        fn the_scan_finds_what_a_parser_finds(elements in prop::collection::vec(any_element(), 0..5)) {
            let found = Fragment::of(&elements).start_tag("a", "urn:x");
            let expected = elements.iter().find(|element| element.is("a", "urn:x"));
            prop_assert_eq!(found.as_ref().map(|found| found.attribute("id")), expected.map(|expected| expected.attribute("id")));
        }
    }
}
