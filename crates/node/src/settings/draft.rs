//! The settings while they are read from their sources, before the checks that involve several keys.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use conclave_muc::RoomDefaults;
use conclave_xmpp::sasl::ITERATIONS_DEFAULT;
use conclave_xmpp::{BareJid, Contacts};

use super::complaint::{Complaint, Place};
use super::key::Key;
use super::keys::{
    DETACH_GRACE_MS_DEFAULT, ELECT_ON_DEATH_DEFAULT, INITIAL_NODES_DEFAULT, NODE_SILENT_MS_DEFAULT, SHARDS_DEFAULT,
};
use super::value::Given;
use super::{AdminsInRooms, CertificateFiles, DIRECTORY_DEFAULT, Entering, Limits, Network, PlainWithoutTls, Settings, WhoMay};
use crate::logging::LogFormat;

/// The ports that clients try first (RFC 6120 §14.7, XEP-0368).
const C2S_PORT: u16 = 5222;
const C2S_TLS_PORT: u16 = 5223;

/// The values that were given so far.
#[derive(Debug)]
pub(super) struct Draft {
    pub domain: Option<BareJid>,
    pub service_domain: Option<BareJid>,
    pub dir: PathBuf,
    pub c2s: Option<Vec<SocketAddr>>,
    pub c2s_tls: Option<Vec<SocketAddr>>,
    pub websocket: super::WebSocket,
    pub http: Vec<SocketAddr>,
    pub api: Vec<SocketAddr>,
    pub proxy_protocol_from: Vec<Network>,
    pub peer_listen: Option<SocketAddr>,
    pub peer_advertise: Option<String>,
    pub seeds: Vec<String>,
    pub cluster_secret_file: Option<PathBuf>,
    pub enter_listen: Option<SocketAddr>,
    pub cluster: Option<String>,
    pub never_enters: bool,
    pub initial_nodes: Option<u32>,
    pub shards: u16,
    pub detach_grace_ms: u64,
    pub node_silent_ms: u64,
    pub elect_on_death: bool,
    pub certificate: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub plain_without_tls: PlainWithoutTls,
    pub admins: Vec<BareJid>,
    pub admins_in_rooms: AdminsInRooms,
    pub room_creation: WhoMay,
    pub contacts: Contacts,
    pub web_chat: String,
    pub persistent_rooms: WhoMay,
    pub public_rooms: WhoMay,
    pub room_defaults: RoomDefaults,
    pub password_iterations: u32,
    pub log: String,
    pub log_format: LogFormat,
    pub limits: Limits,
    sources: BTreeMap<&'static str, (String, Place)>,
    /// Keys with an invalid value. They are not reported as missing as well.
    wrong: Vec<&'static str>,
}

impl Default for Draft {
    fn default() -> Draft {
        Draft {
            domain: None,
            service_domain: None,
            dir: DIRECTORY_DEFAULT.into(),
            c2s: None,
            c2s_tls: None,
            websocket: Default::default(),
            http: Vec::new(),
            api: Vec::new(),
            proxy_protocol_from: Vec::new(),
            peer_listen: None,
            peer_advertise: None,
            seeds: Vec::new(),
            cluster_secret_file: None,
            enter_listen: None,
            cluster: None,
            never_enters: false,
            initial_nodes: None,
            shards: SHARDS_DEFAULT as u16,
            detach_grace_ms: DETACH_GRACE_MS_DEFAULT,
            node_silent_ms: NODE_SILENT_MS_DEFAULT,
            elect_on_death: ELECT_ON_DEATH_DEFAULT,
            certificate: None,
            key: None,
            plain_without_tls: PlainWithoutTls::default(),
            admins: Vec::new(),
            admins_in_rooms: AdminsInRooms::default(),
            room_creation: WhoMay::default(),
            contacts: Contacts::default(),
            web_chat: String::new(),
            persistent_rooms: WhoMay::default(),
            public_rooms: WhoMay::default(),
            room_defaults: RoomDefaults::default(),
            password_iterations: ITERATIONS_DEFAULT,
            log: "info".to_owned(),
            log_format: LogFormat::default(),
            limits: Limits::default(),
            sources: BTreeMap::new(),
            wrong: Vec::new(),
        }
    }
}

impl Draft {
    /// Takes one more value, which replaces an earlier one.
    pub(super) fn take(&mut self, given: Given, complaints: &mut Vec<Complaint>) {
        let Given { key, value, place } = given;
        self.sources.insert(key.name, (key.text_of(&value), place.clone()));
        if let Err(text) = key.set(&value, self) {
            self.wrong.push(key.name);
            complaints.push(Complaint::new(place, text));
        }
    }

    /// Fills in defaults that depend on other keys. Complains of missing settings, and of settings that do not go together.
    pub(super) fn finish(self, complaints: &mut Vec<Complaint>) -> Option<Settings> {
        let mut complain = |text: String| complaints.push(Complaint::new(Place::Nowhere, text));
        let domain = self.domain.clone().or_else(|| {
            self.complain_of_absence("domain", &mut complain);
            None
        })?;
        let service_domain = match &self.service_domain {
            Some(service_domain) => service_domain.clone(),
            None => BareJid::parse(&format!("conference.{domain}"))
                .map_err(|cause| complain(format!("`service_domain` must be set: {cause}")))
                .ok()?,
        };
        if service_domain == domain {
            complain(format!("`service_domain` and `domain` are both \"{domain}\"; rooms need a domain of their own"));
        }
        let certificate = self.certificate_files(&mut complain);
        let c2s = self.c2s.clone().unwrap_or_else(|| vec![everywhere(C2S_PORT)]);
        let c2s_tls = match (&self.c2s_tls, &certificate) {
            (Some(addresses), _) => addresses.clone(),
            (None, Some(_)) => vec![everywhere(C2S_TLS_PORT)],
            (None, None) => Vec::new(),
        };
        if certificate.is_none() && self.certificate.is_none() && self.key.is_none() {
            self.check_without_certificate(&c2s, &c2s_tls, &mut complain);
        }
        self.check_limits(&mut complain);
        if c2s.is_empty() && c2s_tls.is_empty() && self.websocket.addresses.is_empty() {
            complain("`c2s` and `c2s_tls` are both empty; clients need an address to connect to".to_owned());
        }
        let entering = self.entering(&mut complain);
        self.check_api(&certificate, &mut complain);
        let initial_nodes = self.initial_nodes.unwrap_or_else(|| self.seeds.len().max(INITIAL_NODES_DEFAULT as usize) as u32);
        Some(Settings {
            domain,
            service_domain,
            dir: self.dir,
            c2s,
            c2s_tls,
            websocket: self.websocket,
            http: self.http,
            api: self.api,
            proxy_protocol_from: self.proxy_protocol_from,
            peer_listen: self.peer_listen,
            peer_advertise: self.peer_advertise,
            entering,
            cluster: self.cluster,
            never_enters: self.never_enters,
            initial_nodes,
            shards: self.shards,
            detach_grace_ms: self.detach_grace_ms,
            node_silent_ms: self.node_silent_ms,
            elect_on_death: self.elect_on_death,
            certificate,
            plain_without_tls: self.plain_without_tls,
            admins: self.admins,
            admins_in_rooms: self.admins_in_rooms,
            room_creation: self.room_creation,
            contacts: self.contacts,
            web_chat: self.web_chat,
            persistent_rooms: self.persistent_rooms,
            public_rooms: self.public_rooms,
            room_defaults: self.room_defaults,
            password_iterations: self.password_iterations,
            log: self.log,
            log_format: self.log_format,
            limits: self.limits,
            given: self.sources.keys().copied().collect(),
            sources: self.sources,
        })
    }

    /// The settings for joining through seeds. They are only valid together.
    fn entering(&self, complain: &mut impl FnMut(String)) -> Option<Entering> {
        let wrong =
            ["seeds", "cluster_secret_file", "enter_listen", "peer_advertise"].iter().any(|name| self.wrong.contains(name));
        let Some(secret_file) = self.cluster_secret_file.clone() else {
            if !self.seeds.is_empty() && !wrong {
                self.complain_of_absence("cluster_secret_file", complain);
            } else if self.enter_listen.is_some() && !wrong {
                complain("`enter_listen` needs `cluster_secret_file`: without a secret, no node can join".to_owned());
            }
            return None;
        };
        if !self.seeds.is_empty() && self.peer_advertise.is_none() && !wrong {
            self.complain_of_absence("peer_advertise", complain);
        }
        if self.seeds.len() == 1 && self.initial_nodes != Some(1) && !wrong {
            complain(
                "`seeds` has only one node: if it loses its disk, it creates a second cluster. List a majority of the nodes; \
                 for a single-node cluster, set `initial_nodes` to 1"
                    .to_owned(),
            );
        }
        Some(Entering {
            seeds: self.seeds.clone(),
            secret_file,
            listen: self.enter_listen,
            cluster: self.cluster.clone(),
            never: self.never_enters,
        })
    }

    /// Tokens and messages must not cross a network in the clear.
    fn check_api(&self, certificate: &Option<CertificateFiles>, complain: &mut impl FnMut(String)) {
        let open = self.api.iter().find(|address| !address.ip().is_loopback());
        if let Some(open) = open.filter(|_| certificate.is_none() && self.certificate.is_none() && self.key.is_none()) {
            complain(format!("`api` listens on {open}, which is not a loopback address: that needs `certificate` and `key`"));
        }
    }

    fn certificate_files(&self, complain: &mut impl FnMut(String)) -> Option<CertificateFiles> {
        match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => Some(CertificateFiles { certificate: certificate.clone(), key: key.clone() }),
            (Some(_), None) => {
                self.complain_of_absence("key", complain);
                None
            }
            (None, Some(_)) => {
                self.complain_of_absence("certificate", complain);
                None
            }
            (None, None) => None,
        }
    }

    /// Without a certificate a node may serve this machine only, and only if its settings ask for that.
    fn check_without_certificate(&self, c2s: &[SocketAddr], c2s_tls: &[SocketAddr], complain: &mut impl FnMut(String)) {
        let trial = self.plain_without_tls == PlainWithoutTls::Loopback && c2s.iter().all(|address| address.ip().is_loopback());
        if self.wrong.iter().any(|name| ["certificate", "key", "plain_without_tls", "c2s"].contains(name)) {
            return;
        }
        if !trial {
            complain(
                "`certificate` and `key` must be set: clients on other machines need TLS. To test without TLS, set `c2s` to \
                 loopback addresses only and `plain_without_tls` to \"loopback\""
                    .to_owned(),
            );
        } else if !c2s_tls.is_empty() {
            complain("`c2s_tls` needs `certificate` and `key`".to_owned());
        } else if !self.websocket.is_behind_proxy && self.websocket.addresses.iter().any(|address| !address.ip().is_loopback()) {
            complain(
                "`websocket` listens on an address other than loopback: that needs `certificate` and `key`, or \
                 `websocket_behind_proxy`"
                    .to_owned(),
            );
        }
    }

    /// A queue that cannot take the largest stanzas would cut off every reader.
    fn check_limits(&self, complain: &mut impl FnMut(String)) {
        let Limits { stanza_bytes_max, outbound_queue_bytes_max, .. } = self.limits;
        if outbound_queue_bytes_max < 2 * stanza_bytes_max {
            complain(format!(
                "`outbound_queue_bytes_max` is {outbound_queue_bytes_max}; it must be at least twice `stanza_bytes_max`, which is \
                 {stanza_bytes_max}"
            ));
        }
    }

    fn complain_of_absence(&self, name: &'static str, complain: &mut impl FnMut(String)) {
        if let Some(key) = Key::find(None, name).filter(|_| !self.wrong.contains(&name)) {
            complain(format!("`{name}` must be set (or {}, or --{}): {}", key.variable(), key.flag(), key.takes.what()));
        }
    }
}

/// The wildcard address. On Linux it accepts IPv4 connections too.
fn everywhere(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), port)
}
