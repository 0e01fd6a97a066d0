//! Which addresses belong to this cluster, and which to other servers.

use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{BareJid, Feature, Jid, JidError};

use crate::request::Service;

/// The domains of a cluster. The default has none, and takes no address for remote.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnDomains {
    /// The domain of the site's accounts.
    pub accounts: BareJid,
    /// The domain of the rooms.
    pub rooms: BareJid,
    /// False if a host keeps the accounts. Their addresses are then remote.
    pub has_accounts: bool,
    /// Whether this node has the settings for a gateway to other domains.
    pub has_gateway: bool,
}

impl Default for OwnDomains {
    fn default() -> OwnDomains {
        OwnDomains { accounts: BareJid::from_stored(""), rooms: BareJid::from_stored(""), has_accounts: true, has_gateway: false }
    }
}

impl OwnDomains {
    /// Whether another server or a component serves `jid`.
    pub fn is_remote(&self, jid: &Jid) -> bool {
        self.is_foreign(jid) || (!self.has_accounts && jid.domain() == self.accounts.as_str())
    }

    /// Whether `jid` is at neither domain. The accounts of a host are remote, but not foreign.
    pub fn is_foreign(&self, jid: &Jid) -> bool {
        !self.rooms.as_str().is_empty() && jid.domain() != self.rooms.as_str() && jid.domain() != self.accounts.as_str()
    }
}

impl Service {
    /// Whether `jid` is foreign, and its domain is not in `site_domains`.
    pub fn is_stranger(&self, jid: &Jid) -> bool {
        self.domains.is_foreign(jid) && !self.site_domains.iter().any(|domain| is_same_domain(domain.as_str(), jid.domain()))
    }

    /// Parses an address that a request names. One at our domains gets our spelling.
    pub(crate) fn address(&self, text: &str) -> Result<Jid, JidError> {
        let jid = Jid::parse_at(text, self.feature_level)?;
        let jid = jid.spelt_like([self.domains.accounts.as_str(), self.domains.rooms.as_str()]);

        if self.domains.has_accounts && jid.domain() == self.domains.accounts.as_str() {
            jid.check_strict()?;
        }
        Ok(jid)
    }

    /// Whether stanzas can go to remote addresses.
    pub fn has_gateway(&self) -> bool {
        self.domains.has_gateway && self.has(Feature::Gateway)
    }
}
