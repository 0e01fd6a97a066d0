//! Does a stanza satisfy what a script expects of it?
//!
//! An element of `jabber:client` is compared loosely: it must have everything that is expected, and may have more. An element
//! with another namespace, and everything below it, is compared strictly: exactly these attributes, and exactly these children in
//! this order. `scansion:strict` on an element overrides that for this element alone. Text is compared only if the script gives
//! some, and without the white space around it.

use std::fmt;

use conclave_xmpp::element::Attribute;
use conclave_xmpp::{Element, ns};

use crate::captures::is_capture;
use crate::pairing::pair;

/// The namespace of the prefix `scansion` in scripts.
pub const SCANSION: &str = "urn:conclave:scansion";

/// One difference between a stanza and what was expected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The path to the element: `presence/x/item`.
    pub path: String,
    /// The difference, as the end of a sentence about the element.
    pub what: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.path, self.what)
    }
}

/// What a strict comparison tolerates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Matching {
    #[default]
    AsWritten,
    /// Another order of children, and an added `xml:lang`. ejabberd changes both in the stanzas that it relays.
    Relayed,
}

/// Whether `received` has everything that `expected` asks for, as it is written.
pub fn satisfies(received: &Element, expected: &Element) -> bool {
    Matching::AsWritten.satisfies(received, expected)
}

impl Matching {
    /// Whether `received` has everything that `expected` asks for.
    pub fn satisfies(self, received: &Element, expected: &Element) -> bool {
        self.differences(received, expected).is_empty()
    }

    /// All differences that keep `received` from satisfying `expected`. There are none if it does.
    pub fn differences(self, received: &Element, expected: &Element) -> Vec<Difference> {
        let foreign = expected.namespace() != ns::CLIENT;
        Comparison { received, expected, path: expected.name().to_owned(), foreign, matching: self }.run()
    }

    fn tolerates(self, added: &Attribute) -> bool {
        self == Matching::Relayed && added.name == "lang" && added.namespace.as_deref() == Some(ns::XML)
    }
}

/// A received element, and the element of the script that it should satisfy.
struct Comparison<'a> {
    received: &'a Element,
    expected: &'a Element,
    path: String,
    /// Whether the expected element, or one of its ancestors, is not of `jabber:client`.
    foreign: bool,
    matching: Matching,
}

impl Comparison<'_> {
    fn run(&self) -> Vec<Difference> {
        let Comparison { received, expected, .. } = self;
        if !received.is(expected.name(), expected.namespace()) {
            return vec![self.differs(format!("is {}, expected {}", named(received), named(expected)))];
        }
        let strict = asked_strict(expected).unwrap_or(self.foreign);
        let mut found = self.attributes(strict);
        let (wanted, got) = (expected.text(), received.text());
        if !wanted.trim().is_empty() && wanted.trim() != got.trim() {
            found.push(self.differs(format!("has the text \"{}\", expected \"{}\"", got.trim(), wanted.trim())));
        }
        let may_reorder = self.matching == Matching::Relayed && received.children().count() == expected.children().count();
        found.extend(if strict && !may_reorder { self.children_in_order() } else { self.children_anywhere() });
        found
    }

    fn attributes(&self, strict: bool) -> Vec<Difference> {
        let (received, expected, mut found) = (self.received.attributes(), self.expected.attributes(), Vec::new());
        for wanted in expected.iter().filter(|a| !is_directive(a)) {
            match received.iter().find(|a| same_name(a, wanted)) {
                None => found.push(self.differs(format!("lacks {}='{}'", wanted.name, wanted.value))),
                Some(got) if is_any(&wanted.value) || got.value == wanted.value => {}
                Some(got) => found.push(self.differs(format!("has {}='{}', expected '{}'", got.name, got.value, wanted.value))),
            }
        }
        if strict {
            let extra = received.iter().filter(|got| !expected.iter().any(|wanted| same_name(got, wanted)));
            let extra = extra.filter(|got| !self.matching.tolerates(got));
            found.extend(extra.map(|got| self.differs(format!("has {}='{}', which is not expected", got.name, got.value))));
        }
        found
    }

    fn children_in_order(&self) -> Vec<Difference> {
        let Comparison { received, expected, .. } = self;
        if !received.children().map(named).eq(expected.children().map(named)) {
            return vec![self.differs(format!("contains {}, expected {}", contents(received), contents(expected)))];
        }
        received.children().zip(expected.children()).flat_map(|(got, wanted)| self.child(got, wanted)).collect()
    }

    /// Each expected child needs a received child of its own, at any position.
    fn children_anywhere(&self) -> Vec<Difference> {
        let got: Vec<&Element> = self.received.children().collect();
        let wanted: Vec<&Element> = self.expected.children().collect();
        let partners = pair(wanted.len(), got.len(), |w, g| self.child(got[g], wanted[w]).is_empty());
        let mut found = Vec::new();
        for (child, _) in wanted.iter().zip(&partners).filter(|(_, partner)| partner.is_none()) {
            let free = |g: &usize| !partners.contains(&Some(*g));
            match (0..got.len()).filter(free).find(|g| got[*g].is(child.name(), child.namespace())) {
                Some(nearest) => found.extend(self.child(got[nearest], child)),
                None => found.push(self.differs(format!("lacks {}", named(child)))),
            }
        }
        found
    }

    fn child(&self, received: &Element, expected: &Element) -> Vec<Difference> {
        let foreign = self.foreign || expected.namespace() != ns::CLIENT;
        Comparison { received, expected, path: format!("{}/{}", self.path, expected.name()), foreign, matching: self.matching }
            .run()
    }

    fn differs(&self, what: String) -> Difference {
        Difference { path: self.path.clone(), what }
    }
}

/// The value of `scansion:strict` on this element.
fn asked_strict(expected: &Element) -> Option<bool> {
    let asked = expected.attributes().iter().find(|a| is_directive(a) && a.name == "strict")?;
    Some(asked.value == "true")
}

fn is_directive(attribute: &Attribute) -> bool {
    attribute.namespace.as_deref() == Some(SCANSION)
}

fn same_name(one: &Attribute, other: &Attribute) -> bool {
    one.name == other.name && one.namespace == other.namespace
}

/// `{scansion:any}` and `{scansion:capture:x}` stand for any value, but the attribute must be there. A capture is not compared
/// with an earlier one.
fn is_any(value: &str) -> bool {
    value == "{scansion:any}" || is_capture(value)
}

fn named(element: &Element) -> String {
    match element.namespace() {
        ns::CLIENT => format!("<{}/>", element.name()),
        namespace => format!("<{} xmlns='{namespace}'/>", element.name()),
    }
}

fn contents(element: &Element) -> String {
    let names: Vec<String> = element
        .children()
        .map(|child| match child.namespace() == element.namespace() {
            true => format!("<{}/>", child.name()),
            false => named(child),
        })
        .collect();
    if names.is_empty() { "no element".to_owned() } else { names.join(" ") }
}

#[cfg(test)]
#[path = "expect_tests.rs"]
mod tests;
