//! Collects the settings from their sources, and then runs the checks that involve several settings.

use conclave_xmpp::BareJid;

use crate::complaint::{Complaint, Complaints, ValueSource};
use crate::key::Key;
use crate::value::Given;
use crate::{AccountsAt, C2S_TLS_PORT, CertificateFiles, Entering, Limits, PlainWithoutTls, Settings, WebSocket, everywhere};

/// The default of `unauthenticated_bytes_max` with tokens. A token that lists a user's groups can have 16 KiB.
const LOGIN_BYTES_WITH_TOKENS: usize = 32 * 1024;

/// The port to which a CA connects for HTTP-01 (RFC 8555 §8.3).
const ACME_PORT: u16 = 80;

pub(super) struct Draft {
    settings: Settings,
    /// The keys that got a valid value from the settings file, the environment or a flag.
    valid: Vec<&'static str>,
    /// The keys that got an invalid value. They already have an error, so they are not also reported as missing.
    wrong: Vec<&'static str>,
}

impl Draft {
    pub(super) fn new() -> Draft {
        Draft { settings: Settings::defaults(), valid: Vec::new(), wrong: Vec::new() }
    }

    /// Stores a value for a key, replacing any earlier value. If the value is invalid, adds an error to `complaints`.
    pub(super) fn take(&mut self, given: Given, complaints: &mut Complaints) {
        let Given { key, value, place } = given;
        self.settings.given.insert(key.name);
        self.settings.sources.insert(key.name, (key.text_of(&value), place.clone()));
        match key.set(&value, &mut self.settings) {
            Ok(()) => self.valid.push(key.name),
            Err(text) => {
                self.wrong.push(key.name);
                complaints.push(Complaint::new(place, text));
            }
        }
    }

    /// Fills in the values that depend on other keys. Reports missing settings, and invalid combinations.
    pub(super) fn finish(mut self, complaints: &mut Complaints) -> Option<Settings> {
        let mut complain = |text: String| complaints.push(Complaint::new(ValueSource::Nowhere, text));
        self.finish_domains(&mut complain)?;
        self.settings.certificate = self.certificate_files(&mut complain);
        self.fill_in();
        let Settings { c2s, c2s_tls, websocket, api, certificate_file, key_file, .. } = &self.settings;
        let has_acme = self.settings.acme_directory.is_some() || self.wrong.contains(&"acme_directory");
        let lacks_certificate = certificate_file.is_none() && key_file.is_none() && !has_acme;
        let has_no_clients = c2s.is_empty() && c2s_tls.is_empty() && websocket.addresses.is_empty();
        let serves_rooms_only = has_no_clients && self.settings.accounts == AccountsAt::Host;
        if lacks_certificate && !serves_rooms_only {
            self.check_without_certificate(&mut complain);
        }
        self.settings.missing_for_bucket().for_each(|name| self.complain_of_absence(name, &mut complain));
        self.check_limits(&mut complain);
        self.check_gateway(lacks_certificate, &mut complain);
        if has_no_clients && !serves_rooms_only {
            complain("`c2s` and `c2s_tls` are both empty; clients need an address to connect to".to_owned());
        }
        if self.settings.web_chat_dir.is_some() && websocket.addresses.is_empty() && !self.wrong.contains(&"websocket") {
            complain("`web_chat_dir` needs `websocket`, the port that serves the web chat".to_owned());
        }
        let entering = self.entering(&mut complain);
        // The HTTP API carries API tokens and chat messages, which must not cross a network in cleartext.
        if let Some(open) = api.iter().find(|address| lacks_certificate && !address.ip().is_loopback()) {
            complain(format!("`api` listens on {open}, which is not a loopback address: that needs `certificate` and `key`"));
        }
        Some(Settings { enter_listen: entering.as_ref().map(Entering::address), entering, ..self.settings })
    }

    /// Checks `domain` and `service_domain`, and fills in the latter's default. Returns `None` if either is still missing.
    fn finish_domains(&mut self, complain: &mut impl FnMut(String)) -> Option<()> {
        if !self.valid.contains(&"domain") {
            self.complain_of_absence("domain", complain);
            return None;
        }
        let Settings { domain, service_domain, .. } = &mut self.settings;
        if !self.valid.contains(&"service_domain") {
            *service_domain = BareJid::parse(&format!("conference.{domain}"))
                .map_err(|cause| complain(format!("`service_domain` must be set: {cause}")))
                .ok()?;
        }
        if service_domain == domain {
            complain(format!("`service_domain` and `domain` are both \"{domain}\"; rooms need a domain of their own"));
        }
        Some(())
    }

    fn fill_in(&mut self) {
        let settings = &mut self.settings;
        let is_hosted = settings.accounts == AccountsAt::Host;
        if !self.valid.contains(&"c2s") && is_hosted {
            settings.c2s.clear();
        }
        let has_acme = settings.acme_directory.is_some();
        if !has_acme {
            settings.acme_listen.clear();
        } else if !self.valid.contains(&"acme_listen") {
            settings.acme_listen = vec![everywhere(ACME_PORT)];
        }
        if !self.valid.contains(&"c2s_tls") && (settings.certificate.is_some() || has_acme) && !is_hosted {
            settings.c2s_tls = vec![everywhere(C2S_TLS_PORT)];
        }
        if !self.valid.contains(&"initial_nodes") {
            settings.initial_nodes = settings.initial_nodes.max(settings.seeds.len() as u32);
        }
        if !self.valid.contains(&"unauthenticated_bytes_max") && settings.token_issuer.is_some() {
            settings.limits.unauthenticated_bytes_max = LOGIN_BYTES_WITH_TOKENS;
        }
        settings.websocket = WebSocket {
            addresses: settings.websocket_addresses.clone(),
            url: settings.websocket_url.clone(),
            origins: settings.websocket_origins.clone(),
            is_behind_proxy: settings.websocket_behind_proxy,
            forwarded_from: settings.websocket_forwarded_from.clone(),
        };
    }

    /// Collects the settings for joining a cluster through seed nodes. Some of these settings require others; each missing one is
    /// reported to `complain`.
    fn entering(&self, complain: &mut impl FnMut(String)) -> Option<Entering> {
        let Settings { seeds, cluster_secret_file, enter_listen, peer_advertise, cluster, never_enters, .. } = &self.settings;
        let wrong =
            ["seeds", "cluster_secret_file", "enter_listen", "peer_advertise"].iter().any(|name| self.wrong.contains(name));
        let Some(secret_file) = cluster_secret_file.clone() else {
            if !seeds.is_empty() && !wrong {
                self.complain_of_absence("cluster_secret_file", complain);
            } else if enter_listen.is_some() && !wrong {
                complain("`enter_listen` needs `cluster_secret_file`: without a secret, no node can join".to_owned());
            }
            return None;
        };
        if !seeds.is_empty() && peer_advertise.is_none() && !wrong {
            self.complain_of_absence("peer_advertise", complain);
        }
        let wants_one_node = self.valid.contains(&"initial_nodes") && self.settings.initial_nodes == 1;
        if seeds.len() == 1 && !wants_one_node && !wrong {
            complain(
                "`seeds` has only one node: if it loses its disk, it creates a second cluster. List a majority of the nodes; \
                 for a single-node cluster, set `initial_nodes` to 1"
                    .to_owned(),
            );
        }
        Some(Entering {
            seeds: seeds.clone(),
            secret_file,
            listen: *enter_listen,
            cluster: cluster.clone(),
            never: *never_enters,
        })
    }

    fn certificate_files(&self, complain: &mut impl FnMut(String)) -> Option<CertificateFiles> {
        match (self.settings.certificate_file.clone(), self.settings.key_file.clone()) {
            (Some(certificate), Some(key)) => return Some(CertificateFiles { certificate, key }),
            (Some(_), None) => self.complain_of_absence("key", complain),
            (None, Some(_)) => self.complain_of_absence("certificate", complain),
            (None, None) => {}
        }
        None
    }

    /// Without a certificate, a node may accept clients only on loopback, and only if its settings explicitly allow that.
    fn check_without_certificate(&self, complain: &mut impl FnMut(String)) {
        let Settings { c2s, c2s_tls, websocket, plain_without_tls, .. } = &self.settings;
        let trial = *plain_without_tls == PlainWithoutTls::Loopback && c2s.iter().all(|address| address.ip().is_loopback());
        if self.wrong.iter().any(|name| ["certificate", "key", "plain_without_tls", "c2s"].contains(name)) {
            return;
        }
        if !trial && !self.settings.host.is_empty() && self.settings.accounts == AccountsAt::Here {
            complain(
                "`host` is set, but `accounts` is \"here\". To serve rooms for the host's users, set `accounts` to \"host\"; to let \
                 clients log in here, set `certificate` and `key`"
                    .to_owned(),
            );
        } else if !trial {
            complain(
                "`certificate` and `key` must be set: clients on other machines need TLS. To test without TLS, set `c2s` to \
                 loopback addresses only and `plain_without_tls` to \"loopback\""
                    .to_owned(),
            );
        } else if !c2s_tls.is_empty() {
            complain("`c2s_tls` needs `certificate` and `key`".to_owned());
        } else if !websocket.is_behind_proxy && websocket.addresses.iter().any(|address| !address.ip().is_loopback()) {
            complain(
                "`websocket` listens on an address other than loopback: that needs `certificate` and `key`, or \
                 `websocket_behind_proxy`"
                    .to_owned(),
            );
        }
    }

    fn check_gateway(&self, lacks_certificate: bool, complain: &mut impl FnMut(String)) {
        for name in self.settings.missing_for_gateway() {
            self.complain_of_absence(name, complain);
        }
        if lacks_certificate && self.settings.has_s2s() {
            complain("`s2s` and `s2s_tls` need `certificate` and `key`: other servers need TLS".to_owned());
        }
    }

    /// Checks that the outbound queue can hold stanzas of the maximum size. Otherwise such a stanza would overflow the queue and
    /// disconnect its recipient.
    fn check_limits(&self, complain: &mut impl FnMut(String)) {
        let Limits { stanza_bytes_max, outbound_queue_bytes_max, .. } = self.settings.limits;
        if outbound_queue_bytes_max < 2 * stanza_bytes_max {
            complain(format!(
                "`outbound_queue_bytes_max` is {outbound_queue_bytes_max}; it must be at least twice `stanza_bytes_max`, which is \
                 {stanza_bytes_max}"
            ));
        }
    }

    fn complain_of_absence(&self, name: &'static str, complain: &mut impl FnMut(String)) {
        if let Some(key) = Key::named(name).filter(|_| !self.wrong.contains(&name)) {
            complain(format!("`{name}` must be set (or {}, or --{}): {}", key.variable(), key.flag(), key.parser.allowed));
        }
    }
}
