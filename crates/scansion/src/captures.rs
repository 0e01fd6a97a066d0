//! Values that the server chooses, such as stanza ids. A script takes one from an attribute by `{scansion:capture:NAME}`, and
//! writes the same words where it sends the value back.

use std::collections::BTreeMap;

use conclave_xmpp::element::Attribute;
use conclave_xmpp::{Child, Element};

use crate::expect::Matching;

/// The last value of each capture.
#[derive(Default)]
pub struct Captures(BTreeMap<String, String>);

pub fn is_capture(value: &str) -> bool {
    value.starts_with("{scansion:capture:") && value.ends_with('}')
}

impl Captures {
    /// Takes the values of a stanza that satisfies `expected`.
    pub fn note(&mut self, received: &Element, expected: &Element, matching: Matching) {
        for wanted in expected.attributes().iter().filter(|wanted| is_capture(&wanted.value)) {
            self.0.extend(received.attribute(&wanted.name).map(|value| (wanted.value.to_string(), value.to_owned())));
        }
        let mut left: Vec<&Element> = received.children().collect();
        for wanted in expected.children() {
            if let Some(at) = left.iter().position(|child| matching.satisfies(child, wanted)) {
                self.note(left.remove(at), wanted, matching);
            }
        }
    }

    /// The stanza with the values in the place of their names, in attributes and texts.
    pub fn filled(&self, element: &Element) -> Element {
        let value = |text: &str| self.0.get(text).map_or(text, String::as_str).to_owned();
        let mut filled = Element::new(element.name(), element.namespace());
        for attribute in element.attributes() {
            filled.push_attribute(Attribute { value: value(&attribute.value).into(), ..attribute.clone() });
        }
        for node in element.nodes() {
            match node {
                Child::Text(text) => filled.push_text(&value(text)),
                Child::Element(child) => filled.push(self.filled(child)),
            }
        }
        filled
    }
}
