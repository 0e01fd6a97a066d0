//! An internationalised domain has two spellings: U-labels (`münchen.example`) and A-labels (`xn--mnchen-3ya.example`).
//!
//! RFC 7622 §3.2.1 converts one to the other. A JID here keeps its spelling instead: its text chooses its shard, and other servers
//! may know themselves by one spelling only. So `==` compares texts, and the rules that match addresses use this module.

use std::borrow::Cow;

use super::{BareJid, Jid};

/// A JID's domain as DNS and certificates spell it (RFC 5890).
pub fn a_labels(domain: &str) -> Cow<'_, str> {
    if domain.is_ascii() { domain.into() } else { idna::domain_to_ascii(domain).map_or(domain.into(), Cow::Owned) }
}

/// Whether two prepared domains are equal but for their spelling.
pub fn is_same_domain(one: &str, other: &str) -> bool {
    one == other || a_labels(one) == a_labels(other)
}

impl Jid {
    /// Whether the domain may have another spelling.
    pub fn is_internationalised(&self) -> bool {
        let domain = self.domain();
        !domain.is_ascii() || domain.as_bytes().windows(4).any(|bytes| bytes == b"xn--")
    }

    /// Whether two addresses are equal but for the spelling of their domains.
    pub fn is_same(&self, other: &Jid) -> bool {
        self.local() == other.local() && self.resource() == other.resource() && is_same_domain(self.domain(), other.domain())
    }

    /// This address with A-labels and with U-labels, as far as these differ from it.
    pub fn other_spellings(&self) -> Vec<Jid> {
        if !self.is_internationalised() {
            return Vec::new();
        }

        let ascii = a_labels(self.domain()).into_owned();
        let (unicode, _) = idna::domain_to_unicode(&ascii);
        let mut domains = vec![ascii, unicode];
        domains.dedup();
        domains.iter().filter(|domain| *domain != self.domain()).map(|domain| self.at_domain(domain)).collect()
    }

    /// Replaces this JID's domain with the first entry of `domains` that has the same A-labels. Without a match, returns a clone.
    #[must_use]
    pub fn spelt_like<'a>(&self, domains: impl IntoIterator<Item = &'a str>) -> Jid {
        match domains.into_iter().find(|domain| is_same_domain(domain, self.domain())) {
            Some(domain) if domain != self.domain() => self.at_domain(domain),
            _ => self.clone(),
        }
    }

    /// The bare JID in the one spelling under which a table finds both.
    pub fn to_bare_with_a_labels(&self) -> BareJid {
        self.spelt_like([&*a_labels(self.domain())]).to_bare()
    }

    fn at_domain(&self, domain: &str) -> Jid {
        let end = self.bare_end();
        let start = end - self.domain().len();
        Jid::from_stored(&[&self.text[..start], domain, &self.text[end..]].concat())
    }
}

impl BareJid {
    /// This address, and then its other spellings. Those are computed only if the caller gets that far.
    pub fn spellings(&self) -> impl Iterator<Item = BareJid> {
        let others = std::iter::once(self).flat_map(|jid| jid.other_spellings());
        std::iter::once(self.clone()).chain(others.map(BareJid))
    }
}
