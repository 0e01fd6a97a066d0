//! Combinations of settings that are valid, but probably a mistake.

use conclave_meta::{FEATURE_LEVEL, ServiceSettings};

use super::{Limits, ParsedServiceSettings, RoomCreation, Settings, check_in_cluster};

impl Settings {
    /// Returns one sentence for each contradiction between settings. `cluster` has the cluster-wide values, which override the
    /// node's own.
    pub fn contradictions(&self, cluster: &ServiceSettings) -> Vec<String> {
        let mut service = self.of_the_service();
        let (terms, _) = ParsedServiceSettings::read(cluster, &service);
        service.extend(cluster.clone());
        let mut found = of_limits(&self.limits, &terms.limits);
        let defaults = terms.room_defaults.words().join(" ");
        found.extend(check_in_cluster("room_defaults", &defaults, &service, FEATURE_LEVEL).err());
        for key in ["site_domains", "more_service_domains"] {
            found.extend(service.get(key).and_then(|text| check_in_cluster(key, text, &service, FEATURE_LEVEL).err()));
        }
        let has_gateway = self.has_gateway(terms.accounts);
        for admin in terms
            .admins
            .iter()
            .filter(|admin| !has_gateway && !conclave_xmpp::jid::is_same_domain(admin.domain(), self.domain.domain()))
        {
            found.push(format!("`admins` has {admin}, who cannot log in: the accounts are at {}", self.domain));
        }
        if terms.room_creation == RoomCreation::Admins && terms.admins.is_empty() {
            found.push("`room_creation` is \"admins\", but `admins` is empty: no client can create a room".to_owned());
        }
        for (prefix, main, is_set) in [
            ("websocket_", "websocket", !self.websocket.addresses.is_empty()),
            ("proxy_protocol_", "proxy_protocol_from", !self.proxy_protocol_from.is_empty()),
            ("acme_", "acme_directory", self.acme_directory.is_some()),
            ("api_", "api", !self.api.is_empty()),
            ("ldap_", "ldap_urls", !self.ldap_urls.is_empty()),
            ("token_", "token_issuer", self.token_issuer.is_some()),
        ] {
            let idle = self.given.iter().filter(|name| !is_set && name.starts_with(prefix) && **name != main);
            found.extend(idle.map(|name| format!("`{name}` has no effect without `{main}`")));
        }
        if self.ldap_id_attribute.as_ref().is_some_and(|id| id.eq_ignore_ascii_case(&self.ldap_name_attribute)) {
            found.push("`ldap_id_attribute` equals `ldap_name_attribute`: the next holder of a name gets its account".to_owned());
        }
        found.extend(self.file_contradictions(&terms));
        if self.peer_advertise.as_ref().is_some_and(|peer| peer.starts_with("0.0.0.0:") || peer.starts_with("[::]:")) {
            found.push("`peer_advertise` is a wildcard address, which other machines cannot connect to".to_owned());
        }
        found.extend(self.gateway_contradictions(&terms));
        found
    }
}

fn of_limits(node: &Limits, service: &Limits) -> Vec<String> {
    let stanza = ("stanza_bytes_max", node.stanza_bytes_max as u64);
    let queue = ("outbound_queue_bytes_max", node.outbound_queue_bytes_max as u64);
    // In each pair, the first limit should be at least as high as the second. A value of 0 means unlimited.
    let pairs = [
        (stanza, ("groupchat_bytes_max", service.groupchat_bytes_max as u64)),
        (("account_bytes_per_minute", service.account_bytes_per_minute), stanza),
        (("account_memory_bytes_max", service.account_memory_bytes_max), queue),
    ];
    let defeated = pairs.into_iter().filter(|((_, outer), (_, inner))| (1..*inner).contains(outer));
    defeated
        .map(|((outer, low), (inner, high))| {
            format!("`{outer}` is {low}, less than `{inner}`, which is {high}; raise the first or lower the second")
        })
        .collect()
}
