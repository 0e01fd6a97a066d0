//! Tracks the namespace prefixes that are in scope during parsing (Namespaces in XML 1.0).

use std::borrow::Cow;

use compact_str::CompactString;

use super::fault::Fault;
use crate::ns;

const OF_PEERS: [&str; 2] = [ns::SERVER, ns::COMPONENT];

/// The namespace declarations in scope, innermost last.
pub(super) struct Namespaces {
    bindings: Vec<Binding>,
    level: usize,
    /// The maximum number of namespace declarations in scope at once.
    max: usize,
    is_of_peer: bool,
}

struct Binding {
    /// The declared prefix; empty for the default namespace.
    prefix: CompactString,
    namespace: Cow<'static, str>,
    level: usize,
}

impl Namespaces {
    pub fn new(max: usize) -> Namespaces {
        Namespaces { bindings: Vec::new(), level: 0, max, is_of_peer: false }
    }

    /// Reads the content namespaces of servers and components as `jabber:client`, in the declarations so far and from now on.
    pub fn read_as_client(&mut self) {
        self.is_of_peer = true;
        for binding in self.bindings.iter_mut().filter(|binding| OF_PEERS.contains(&&*binding.namespace)) {
            binding.namespace = ns::CLIENT.into();
        }
    }

    /// Whether a scope within the stream header's is open.
    pub fn is_in_stanza(&self) -> bool {
        self.level > 1
    }

    /// Closes the scopes that a fault has left open.
    pub fn leave_stanza(&mut self) {
        while self.is_in_stanza() {
            self.leave();
        }
    }

    /// Opens the scope of an element. Call `declare` next for each of its namespace declarations.
    pub fn enter(&mut self) {
        self.level += 1;
    }

    /// Closes the scope of the current element, and forgets its namespace declarations.
    pub fn leave(&mut self) {
        while self.bindings.last().is_some_and(|binding| binding.level == self.level) {
            self.bindings.pop();
        }
        self.level -= 1;
    }

    /// Declares a prefix on the current element. An empty prefix declares the default namespace.
    pub fn declare(&mut self, prefix: &str, namespace: &str) -> Result<(), Fault> {
        check(prefix, namespace).map_err(|what| Fault::malformed(0, what))?;
        let own = self.bindings.iter().rev().take_while(|binding| binding.level == self.level);
        if own.into_iter().any(|binding| binding.prefix == prefix) {
            return Err(Fault::malformed(0, "duplicate namespace declaration"));
        }
        if self.bindings.len() >= self.max {
            return Err(Fault::limit(format!("more than {} namespaces are declared at once", self.max)));
        }
        let namespace = if self.is_of_peer && OF_PEERS.contains(&namespace) { ns::CLIENT } else { namespace };
        self.bindings.push(Binding { prefix: prefix.into(), namespace: ns::intern(namespace), level: self.level });
        Ok(())
    }

    /// The namespace of unprefixed elements; empty if none is declared.
    pub fn default_namespace(&self) -> &str {
        self.find("").unwrap_or_default()
    }

    pub fn of_prefix(&self, prefix: &str) -> Result<&str, Fault> {
        match prefix {
            "xml" => Ok(ns::XML),
            _ => self.find(prefix).ok_or_else(|| Fault::malformed(0, "undeclared namespace prefix")),
        }
    }

    #[cfg(test)]
    pub fn capacity(&self) -> usize {
        self.bindings.capacity() * size_of::<Binding>()
    }

    fn find(&self, prefix: &str) -> Option<&str> {
        self.bindings.iter().rev().find(|binding| binding.prefix == prefix).map(|binding| &*binding.namespace)
    }
}

/// Rejects the declarations that Namespaces in XML 1.0 forbids (§2.2, §3).
fn check(prefix: &str, namespace: &str) -> Result<(), &'static str> {
    match (prefix, namespace) {
        ("xml", ns::XML) => Ok(()),
        ("xml", _) | (_, ns::XML) => Err("the prefix xml and the XML namespace may only be bound to each other"),
        ("xmlns", _) | (_, ns::XMLNS) => Err("the prefix xmlns and its namespace must not be declared"),
        ("", _) => Ok(()),
        (_, "") => Err("a prefix must not be bound to an empty namespace"),
        _ => Ok(()),
    }
}
