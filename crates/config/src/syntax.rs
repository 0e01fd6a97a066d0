//! The syntax of single values: domains, addresses, URLs.

use std::net::{Ipv6Addr, SocketAddr};

use conclave_meta::ACME_NAMES_MAX;
use conclave_muc::{RoomDefaults, Service};
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::Mechanism;
use tracing::level_filters::LevelFilter;

use crate::Network;
use crate::parser::Parsed;

/// The maximum length of a domain name in text form (RFC 1035 §2.3.4).
const NAME_BYTES_MAX: usize = 253;

/// The most `site_domains`. A room compares a remote sender with each of them.
const SITE_DOMAINS_MAX: usize = 64;

/// The most `more_service_domains`. Each needs a stream, and a ping before the first stream can carry anything.
const MORE_SERVICE_DOMAINS_MAX: usize = 16;

pub(super) fn domain(text: &str) -> Parsed<BareJid> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_some() { Err("this is an account, not a domain".to_owned()) } else { Ok(jid) }
}

/// Parses one item of a list of domains that stand only for themselves.
pub(super) fn exact_domain(text: &str) -> Parsed<BareJid> {
    if text.contains(['*', ',']) || text.starts_with('.') {
        return Err(format!("\"{text}\" is not one domain; list each domain in full"));
    }
    domain(text)
}

pub(super) fn site_domains(texts: &[String]) -> Parsed<Vec<BareJid>> {
    distinct_domains(texts, SITE_DOMAINS_MAX)
}

pub(super) fn more_service_domains(texts: &[String]) -> Parsed<Vec<BareJid>> {
    distinct_domains(texts, MORE_SERVICE_DOMAINS_MAX)
}

fn distinct_domains(texts: &[String], max: usize) -> Parsed<Vec<BareJid>> {
    if texts.len() > max {
        return Err(format!("the list has {} domains", texts.len()));
    }

    let mut domains: Vec<BareJid> = Vec::new();
    for text in texts {
        let domain = exact_domain(text)?;
        if domains.iter().any(|earlier| earlier.is_same(&domain)) {
            return Err(format!("\"{text}\" is listed twice"));
        }
        domains.push(domain);
    }
    Ok(domains)
}

/// Parses one item of a list of domains that stand for their subdomains too.
pub(super) fn parent_domain(text: &str) -> Parsed<BareJid> {
    if text.contains('*') || text.starts_with('.') {
        return Err(format!("\"{text}\" is a pattern; give the domain alone, and its subdomains are included"));
    }
    if text.contains(',') {
        return Err(format!("\"{text}\" has a comma; `conclave settings set` separates domains with spaces"));
    }
    domain(text)
}

pub(super) fn acme_names(names: &[String]) -> Parsed<Vec<String>> {
    if names.len() > ACME_NAMES_MAX {
        return Err(format!("the list has {} names", names.len()));
    }
    if let Some(name) = names.iter().find(|name| !is_host_name(name)) {
        return Err(format!("{name:?} is not a host name in ASCII; wildcards and IP addresses are not supported"));
    }
    Ok(names.iter().map(|name| name.trim_end_matches('.').to_ascii_lowercase()).collect())
}

pub(super) fn account(text: &str) -> Parsed<BareJid> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_none() {
        return Err(format!("\"{text}\" has no @"));
    }
    // A comma in the domain means that the operator tried to separate two accounts with a comma.
    if jid.domain().contains(',') {
        return Err(format!("\"{text}\" has a comma in its domain; `conclave settings set` separates accounts with spaces"));
    }
    Ok(jid)
}

/// Parses one item of a list of socket addresses. The error quotes the item.
pub(super) fn address(text: &str) -> Parsed<SocketAddr> {
    text.parse().map_err(|_| format!("\"{text}\" is not an IP address with a port"))
}

pub(super) fn one_address(text: &str) -> Parsed<SocketAddr> {
    text.parse().map_err(|_| String::new())
}

pub(super) fn network(text: &str) -> Parsed<Network> {
    text.parse().map_err(|cause| format!("\"{text}\" {cause}"))
}

/// Whether the text is an IP address or a host name, with a port. The check is strict, because hosts become arguments of `ssh`.
pub fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_ip = text.parse::<SocketAddr>().is_ok() || host.parse::<Ipv6Addr>().is_ok();
    (is_ip || is_host_name(host)) && port.parse::<u16>().is_ok_and(|port| port != 0)
}

/// Checks a host name by RFC 1123 §2.1, but allows underscores, because container names have them. A name whose last label is a
/// number is refused as a mistyped IP address.
fn is_host_name(host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_label = |label: &str| !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed);
    let ends_in_number = host.rsplit_once('.').is_some_and(|(_, last)| last.bytes().all(|byte| byte.is_ascii_digit()));
    host.len() <= NAME_BYTES_MAX && host.split('.').all(is_label) && !ends_in_number
}

pub(super) fn host_and_port(text: &str) -> Parsed<String> {
    is_host_and_port(text).then(|| text.to_owned()).ok_or_else(String::new)
}

pub(super) fn seed(text: &str) -> Parsed<String> {
    host_and_port(text).map_err(|_| format!("\"{text}\" is not HOST:PORT"))
}

/// Checks a log filter. A directive without `=` must be a level, because `tracing` would take a misspelt level for the name of a
/// target.
pub fn check_directives(text: &str) -> Result<(), String> {
    text.split(',').try_for_each(|directive| {
        let (target, level) = directive.split_once('=').unwrap_or(("conclave", directive));
        match level.parse::<LevelFilter>() {
            Ok(_) if !target.is_empty() && !level.is_empty() => Ok(()),
            _ => Err(format!("\"{directive}\" is neither a log level nor TARGET=LEVEL")),
        }
    })
}

pub(super) fn log_filter(text: &str) -> Parsed<String> {
    check_directives(text).map(|()| text.to_owned())
}

/// Parses the default options of new rooms. This does not check the service's configured limits, because those can change later.
/// The limits apply when a room is created.
pub(super) fn room_defaults(list: &[String]) -> Parsed<RoomDefaults> {
    RoomDefaults::parse(list, &Service::default()).map_err(|why| why.to_string())
}

pub(super) fn mechanisms(names: &[String]) -> Parsed<Vec<Mechanism>> {
    let named = |name: &String| {
        Mechanism::selectable().find(|known| known.as_str() == name).ok_or_else(|| format!("{name:?} is unknown"))
    };
    if names.is_empty() { Err("nobody could log in".to_owned()) } else { names.iter().map(named).collect() }
}

/// Parses the URL of a web chat client, which must contain `{room}`. The empty string means that there is no such client.
pub(super) fn web_chat(text: &str) -> Parsed<String> {
    let is_address = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
    let is_whole = text.chars().all(|char| char.is_ascii_graphic()) && text.contains("{room}");
    (text.is_empty() || is_address && is_whole).then(|| text.to_owned()).ok_or_else(String::new)
}

pub(super) fn account_or_empty(text: &str) -> Parsed<String> {
    if text.is_empty() { Ok(String::new()) } else { account(text).map(|jid| jid.to_string()) }
}

/// Returns the origin as browsers send it: in lower case, and without a default port. An empty value turns the setting off.
pub(super) fn web_url(text: &str) -> Parsed<String> {
    if text.is_empty() {
        return Ok(String::new());
    }

    let url = origin(text)?.to_ascii_lowercase();
    let is_host = after_scheme(&url, "http")?.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
    let default_port = if url.starts_with("https:") { ":443" } else { ":80" };
    is_host.then(|| url.trim_end_matches(default_port).to_owned()).ok_or_else(String::new)
}

pub(super) fn websocket_url(text: &str) -> Parsed<String> {
    after_scheme(text, "ws").map(|_| text.to_owned())
}

pub(super) fn ldap_url(text: &str) -> Parsed<String> {
    after_scheme(text, "ldap").map(|_| text.to_owned()).map_err(|_| format!("\"{text}\" is not an ldap or ldaps URL"))
}

/// Accepts a string that is not empty and has no whitespace.
pub(super) fn word(text: &str) -> Parsed<String> {
    (!text.is_empty() && !text.contains(char::is_whitespace)).then(|| text.to_owned()).ok_or_else(String::new)
}

/// Parses a web origin. Drops a trailing slash, because an origin copied from a browser's address bar has one.
pub(super) fn origin(text: &str) -> Parsed<String> {
    let origin = text.trim_end_matches('/');
    if after_scheme(origin, "http")?.contains('/') { Err(format!("\"{text}\" has a path")) } else { Ok(origin.to_owned()) }
}

/// Strips `scheme://` from `url`. The TLS variant of the scheme is accepted too, such as `wss` for `ws`. Fails if the rest has a
/// character that needs escaping in XML or JSON; `&` is allowed.
pub(super) fn after_scheme<'a>(url: &'a str, scheme: &str) -> Parsed<&'a str> {
    let (named, rest) = url.split_once("://").unwrap_or_default();
    let is_plain = !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>\\".contains(&byte));
    let is_named = [scheme, &format!("{scheme}s")].iter().any(|scheme| named.eq_ignore_ascii_case(scheme));
    if is_plain && is_named { Ok(rest) } else { Err(String::new()) }
}
