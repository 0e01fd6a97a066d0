//! External service discovery (XEP-0215): the STUN and TURN servers for calls.

use std::fmt;
use std::net::Ipv6Addr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::sasl::Hash;
use crate::{Condition, Element, StanzaError, Timestamp, ns};

/// How long credentials are valid. Some clients fetch them only at the login.
const VALID_SECONDS: u64 = 24 * 60 * 60;

/// Each scheme with its default port and transport (RFC 7064, RFC 7065).
const SCHEMES: [(&str, u16, &str); 4] =
    [("stun", 3478, "udp"), ("turn", 3478, "udp"), ("stuns", 5349, "tcp"), ("turns", 5349, "tcp")];

/// A STUN or TURN server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IceServer {
    kind: &'static str,
    /// As in the URL: an IPv6 address has brackets.
    host: String,
    port: u16,
    transport: &'static str,
}

impl IceServer {
    /// Parses a URL such as `turn:example.org:3478?transport=tcp`.
    pub fn parse(url: &str) -> Result<IceServer, String> {
        let wrong = |what: &str| format!("{url:?} {what}");
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        let known = SCHEMES.into_iter().find(|(kind, ..)| kind.eq_ignore_ascii_case(scheme));
        let (kind, port, transport) = known.ok_or_else(|| wrong("does not begin with stun:, stuns:, turn: or turns:"))?;
        let rest = rest.strip_prefix("//").unwrap_or(rest);
        let (address, transport) = match rest.split_once('?') {
            None => (rest, transport),
            Some((address, "transport=udp")) => (address, "udp"),
            Some((address, "transport=tcp")) => (address, "tcp"),
            Some(_) => return Err(wrong("may end only with ?transport=udp or ?transport=tcp")),
        };
        let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port > 0).ok_or_else(|| wrong("has an invalid port"))?),
            None => (address, port),
        };
        let is_valid = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
            Some(address) => address.parse::<Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte)),
        };
        is_valid
            .then(|| IceServer { kind, host: host.to_ascii_lowercase(), port, transport })
            .ok_or_else(|| wrong("has an invalid host"))
    }

    /// Whether the server relays, and so needs credentials.
    pub fn is_turn(&self) -> bool {
        self.kind.starts_with("turn")
    }

    /// A name, or an IP address without brackets.
    pub fn host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    /// The port of the URL, or else that of its scheme.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether clients reach the server by TCP, and not by UDP.
    pub fn is_tcp(&self) -> bool {
        self.transport == "tcp"
    }

    /// Whether the server needs TLS or DTLS.
    pub fn is_encrypted(&self) -> bool {
        self.kind.ends_with('s')
    }

    fn to_element(&self, credentials: &TurnCredentials) -> Element {
        let service = Element::new("service", ns::EXTERNAL_SERVICES)
            .with("type", self.kind)
            .with("host", self.host())
            .with("port", &self.port.to_string())
            .with("transport", self.transport);
        if !self.is_turn() {
            return service;
        }
        let TurnCredentials { username, password, expires } = credentials;
        service
            .with("restricted", "1")
            .with("username", username)
            .with("password", password)
            .with("expires", &expires.to_string())
    }
}

impl fmt::Display for IceServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}?transport={}", self.kind, self.host, self.port, self.transport)
    }
}

/// A temporary login at a TURN server, as coturn's `use-auth-secret` checks it.
pub struct TurnCredentials {
    username: String,
    password: String,
    expires: Timestamp,
}

impl TurnCredentials {
    /// `pseudonym` stands for the user, because TURN sends the user name in the clear.
    pub fn new(secret: &str, pseudonym: &[u8], now: Timestamp) -> TurnCredentials {
        let until = now.0 / 1000 + VALID_SECONDS;
        let username = format!("{until}:{}", hex::encode(pseudonym));
        let mac = Hash::Sha1.hmac(secret.as_bytes(), username.as_bytes());
        TurnCredentials { username, password: STANDARD.encode(mac), expires: Timestamp(until * 1000) }
    }
}

/// Answers `<services/>` (§3.1, §3.2) and `<credentials/>` (§3.3).
pub fn answer(query: &Element, servers: &[IceServer], credentials: &TurnCredentials) -> Result<Element, StanzaError> {
    let wanted = match query.name() {
        "services" => Some(query),
        "credentials" => {
            query.child("service", ns::EXTERNAL_SERVICES).filter(|one| one.attribute("host").and(one.attribute("type")).is_some())
        }
        _ => None,
    };
    let wanted = wanted.ok_or_else(|| {
        StanzaError::new(Condition::BadRequest)
            .text("ask for <services/>, or for the <credentials/> of a <service/> with a host and a type")
    })?;
    let fits = |service: &Element| {
        ["type", "host", "port"]
            .iter()
            .all(|name| wanted.attribute(name).is_none_or(|value| service.attribute(name) == Some(value)))
    };
    let mut found: Vec<Element> = servers.iter().map(|server| server.to_element(credentials)).filter(fits).collect();
    if found.is_empty() && query.name() == "credentials" {
        return Err(StanzaError::new(Condition::ItemNotFound).text("this server names no such service"));
    }
    if query.name() == "credentials" {
        // The request names no transport. Monal would take that of the first service for all.
        found.iter_mut().for_each(|service| service.remove("transport"));
        found.dedup();
    }
    Ok(Element::new(query.name(), ns::EXTERNAL_SERVICES).with_some("type", query.attribute("type")).with_children(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gets_its_defaults_or_its_fault_is_named() {
        for (url, expected) in [
            ("stun:Example.org", "stun:example.org:3478?transport=udp"),
            ("turns://example.org:443", "turns:example.org:443?transport=tcp"),
            ("turn:[::1]?transport=tcp", "turn:[::1]:3478?transport=tcp"),
            ("example.org:3478", "does not begin with"),
            ("turn:example.org:0", "invalid port"),
            ("turn:ann@example.org", "invalid host"),
            ("turn:example.org?transport=tls", "may end only with"),
        ] {
            let text = IceServer::parse(url).map_or_else(|fault| fault, |server| server.to_string());
            assert!(text.contains(expected), "{url}: {text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_url_is_shown_as_it_is_read(url in r"(stun|turns):(//)?(\[::1\]|[a1.:\[\]é]{0,4})(:[0-9]{0,5})?(\?transport=tcp)?") {
            match IceServer::parse(&url) {
                Ok(server) => assert_eq!(IceServer::parse(&server.to_string()), Ok(server)),
                Err(fault) => assert!(fault.contains(&url)),
            }
        }
    }
}
