//! The checks of the settings for peers: the host, components and other servers.

use conclave_xmpp::BareJid;
use conclave_xmpp::access::DomainLists;

use crate::{AccountsAt, ParsedServiceSettings, Settings};

impl Settings {
    /// Whether this node can be the gateway. `accounts` is the cluster's value, which overrides the node's own.
    pub fn has_gateway(&self, accounts: AccountsAt) -> bool {
        match accounts {
            AccountsAt::Host => !self.host.is_empty(),
            AccountsAt::Here => !self.component_listen.is_empty() || self.has_s2s(),
        }
    }

    /// Whether this node listens for other servers. If not, it connects to none either, because it could get no answers.
    pub fn has_s2s(&self) -> bool {
        !self.s2s.is_empty() || !self.s2s_tls.is_empty()
    }

    /// The keys that other gateway settings require, but that are not set.
    pub(super) fn missing_for_gateway(&self) -> impl Iterator<Item = &'static str> {
        let is_hosted = self.accounts == AccountsAt::Host;
        let keys = [
            ("host", is_hosted && self.host.is_empty()),
            ("host_secret_file", (is_hosted || !self.host.is_empty()) && self.host_secret_file.is_none()),
            ("components_file", !self.component_listen.is_empty() && self.components_file.is_none()),
        ];
        keys.into_iter().filter_map(|(key, is_missing)| is_missing.then_some(key))
    }

    pub(super) fn gateway_contradictions(&self, terms: &ParsedServiceSettings) -> Vec<String> {
        let is_hosted = terms.accounts == AccountsAt::Host;
        let reason = |key: &str| match key {
            "host" | "host_secret_file" | "host_stanza_bytes_max" if !is_hosted => Some("while `accounts` is \"here\""),
            "s2s_allow" | "s2s_deny" if is_hosted => None,
            _ if is_hosted && (key.starts_with("s2s") || key.starts_with("component")) => Some("while `accounts` is \"host\""),
            "components_file" if self.component_listen.is_empty() => Some("without `component_listen`"),
            _ if key.starts_with("s2s") && !self.has_s2s() => Some("without `s2s` or `s2s_tls`"),
            _ => None,
        };
        let set = self.sources.iter().filter(|(_, (value, _))| !value.is_empty());
        let mut found: Vec<String> = set.filter_map(|(key, _)| Some(format!("`{key}` has no effect {}", reason(key)?))).collect();
        if is_hosted && self.host.is_empty() {
            found.push("`accounts` is \"host\", but `host` is empty: this node cannot connect to the host".to_owned());
        }

        let lists = terms.domain_lists(self, &[]);
        let is_excluded = |domain: &&BareJid| lists.sanction_of(domain.as_str()).is_some();
        for domain in terms.s2s_allow.iter().filter(is_excluded) {
            found.push(format!("`s2s_allow` has {domain}, but `s2s_deny` denies it"));
        }
        for domain in self.s2s_push_only.iter().filter(is_excluded) {
            found.push(format!("`s2s_push_only` has {domain}, but `s2s_allow` or `s2s_deny` excludes it"));
        }
        found
    }
}

impl ParsedServiceSettings {
    /// The `more_service_domains` that apply. A settings file can have given a new cluster others.
    pub fn more_room_domains(&self, node: &Settings) -> Vec<BareJid> {
        let is_new = |domain: &&BareJid| !domain.is_same(&node.domain) && !domain.is_same(&node.service_domain);
        self.more_service_domains.iter().filter(|_| self.accounts == AccountsAt::Host).filter(is_new).cloned().collect()
    }

    /// `s2s_allow` and `s2s_deny`. They spare the site's domains, and those of the node's `components`.
    pub fn domain_lists(&self, node: &Settings, components: &[BareJid]) -> DomainLists {
        let mut own = vec![node.domain.clone(), node.service_domain.clone()];
        own.extend_from_slice(&self.site_domains);
        own.extend(self.more_room_domains(node));
        if self.accounts == AccountsAt::Here {
            own.extend_from_slice(components);
        }
        DomainLists::new(&self.s2s_allow, &self.s2s_deny, &own)
    }
}
