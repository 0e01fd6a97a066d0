//! A peer may use either spelling of an internationalised domain. Sessions, links and shards know one.

use super::Role;
use crate::{Element, Jid};

/// Rewrites `from` and `to` in the spelling of the stream's domains.
pub(super) fn align(role: &impl Role, stanza: &mut Element) {
    for name in ["from", "to"] {
        let written = stanza.attribute(name).filter(|text| !text.is_ascii() || text.contains("--"));
        let Some(jid) = written.and_then(|text| Jid::parse_lenient(text).ok()) else { continue };

        let domains = role.domains();
        if !domains.contains(&jid.domain()) {
            stanza.set(name, jid.spelt_like(domains).as_str());
        }
    }
}
