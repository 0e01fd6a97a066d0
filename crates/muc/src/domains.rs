//! Which addresses belong to this cluster, and which to other servers.

use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{BareJid, Jid, JidError};

use crate::request::Service;

/// The domains of a cluster. The default has none, and takes no address for remote.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnDomains {
    /// The domain of the site's accounts.
    pub accounts: BareJid,
    /// The domain of the rooms. Short names mean it, and the gateway has its own session there.
    pub rooms: BareJid,
    /// Further domains of rooms. Only a cluster behind a host has any.
    pub more_rooms: Vec<BareJid>,
    /// False if a host keeps the accounts. Their addresses are then remote.
    pub has_accounts: bool,
    /// Whether this node has the settings for a gateway to other domains.
    pub has_gateway: bool,
}

impl Default for OwnDomains {
    fn default() -> OwnDomains {
        let none = || BareJid::from_stored("");
        OwnDomains { accounts: none(), rooms: none(), more_rooms: Vec::new(), has_accounts: true, has_gateway: false }
    }
}

impl OwnDomains {
    /// Whether another server or a component serves `jid`.
    pub fn is_remote(&self, jid: &Jid) -> bool {
        self.is_foreign(jid) || (!self.has_accounts && jid.domain() == self.accounts.as_str())
    }

    /// All domains of rooms, beginning with [`OwnDomains::rooms`].
    pub fn of_rooms(&self) -> impl Iterator<Item = &BareJid> {
        [&self.rooms].into_iter().chain(&self.more_rooms)
    }

    /// The domain of rooms that has exactly this name.
    pub fn room_domain(&self, domain: &str) -> Option<&BareJid> {
        self.of_rooms().find(|ours| ours.as_str() == domain)
    }

    /// Whether `jid` is at a domain of our rooms.
    pub fn is_rooms(&self, jid: &Jid) -> bool {
        self.room_domain(jid.domain()).is_some()
    }

    /// Whether `jid` is at none of the domains. The accounts of a host are remote, but not foreign.
    pub fn is_foreign(&self, jid: &Jid) -> bool {
        !self.rooms.as_str().is_empty() && !self.is_rooms(jid) && jid.domain() != self.accounts.as_str()
    }
}

/// The part of an address's domain that somebody has registered: two labels, or three below a suffix like `co.uk`. A wrong guess
/// only makes neighbours share their limits.
pub fn registered_domain(jid: &Jid) -> &str {
    let domain = jid.domain();
    let mut labels = domain.rsplit('.');
    let has_long_suffix = labels.next().is_some_and(|top| top.len() == 2)
        && labels.next().is_some_and(|second| ["ac", "co", "com", "edu", "gov", "net", "or", "org"].contains(&second));
    domain.rmatch_indices('.').nth(1 + usize::from(has_long_suffix)).map_or(domain, |(dot, _)| &domain[dot + 1..])
}

impl Service {
    /// Whether `jid` is foreign, and its domain is not in `site_domains`.
    pub fn is_stranger(&self, jid: &Jid) -> bool {
        self.domains.is_foreign(jid) && !self.site_domains.iter().any(|domain| is_same_domain(domain.as_str(), jid.domain()))
    }

    /// Parses an address that a request names. One at our domains gets our spelling.
    pub(crate) fn address(&self, text: &str) -> Result<Jid, JidError> {
        let jid = Jid::parse_lenient(text)?;
        let jid = jid.spelt_like(self.domains.of_rooms().chain([&self.domains.accounts]).map(|ours| ours.as_str()));

        if self.domains.has_accounts && jid.domain() == self.domains.accounts.as_str() {
            jid.check_strict()?;
        }
        Ok(jid)
    }

    /// Whether stanzas can go to remote addresses.
    pub fn has_gateway(&self) -> bool {
        self.domains.has_gateway
    }
}
