//! The settings `s2s_allow` and `s2s_deny`.

use std::sync::Arc;

use super::Sanction;
use crate::BareJid;
use crate::jid::a_labels;

/// Which domains the site deals with. It compares A-labels, so that the other spelling of a name evades no rule.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DomainLists {
    allowed: Arc<[String]>,
    denied: Arc<[String]>,
    own: Arc<[String]>,
}

impl DomainLists {
    /// An entry of `allowed` or `denied` also covers its subdomains. Neither list applies to the exact domains in `own`.
    pub fn new(allowed: &[BareJid], denied: &[BareJid], own: &[BareJid]) -> DomainLists {
        let names = |domains: &[BareJid]| domains.iter().map(|domain| a_labels(domain.as_str()).into_owned()).collect();
        DomainLists { allowed: names(allowed), denied: names(denied), own: names(own) }
    }

    /// The sanction against the domain of a parsed JID, if any.
    pub fn sanction_of(&self, domain: &str) -> Option<Sanction> {
        if self.allowed.is_empty() && self.denied.is_empty() {
            return None;
        }

        let name = a_labels(domain);
        if self.own.iter().any(|own| *own == name) {
            return None;
        }

        // Preparation turns some Unicode dots into a final one, with which DNS would still find the denied domain.
        let name = name.trim_end_matches('.');
        let covers =
            |listed: &String| name.strip_suffix(listed.as_str()).is_some_and(|labels| labels.is_empty() || labels.ends_with('.'));

        if self.denied.iter().any(covers) {
            return Some(Sanction::DeniedDomain);
        }
        let is_listed = self.allowed.is_empty() || self.allowed.iter().any(covers);
        (!is_listed).then_some(Sanction::UnlistedDomain)
    }
}
