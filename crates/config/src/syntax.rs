//! The syntax of single values: domains, addresses, URLs.

use std::net::SocketAddr;

use conclave_muc::{RoomDefaults, Service};
use conclave_xmpp::BareJid;

use crate::parser::Parsed;
use crate::{Network, check_directives, is_host_and_port};

pub(super) fn domain(text: &str) -> Parsed<BareJid> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_some() { Err("this is an account, not a domain".to_owned()) } else { Ok(jid) }
}

pub(super) fn account(text: &str) -> Parsed<BareJid> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_none() {
        return Err(format!("\"{text}\" has no @"));
    }
    // Names may have commas, domains have none: these are two accounts.
    if jid.domain().contains(',') {
        return Err(format!("\"{text}\" has a comma in its domain; `conclave settings set` separates accounts with spaces"));
    }
    Ok(jid)
}

/// An item of a list, so the error names it.
pub(super) fn address(text: &str) -> Parsed<SocketAddr> {
    text.parse().map_err(|_| format!("\"{text}\" is not an IP address with a port"))
}

pub(super) fn one_address(text: &str) -> Parsed<SocketAddr> {
    text.parse().map_err(|_| String::new())
}

pub(super) fn network(text: &str) -> Parsed<Network> {
    text.parse().map_err(|cause| format!("\"{text}\" {cause}"))
}

pub(super) fn host_and_port(text: &str) -> Parsed<String> {
    is_host_and_port(text).then(|| text.to_owned()).ok_or_else(String::new)
}

pub(super) fn seed(text: &str) -> Parsed<String> {
    host_and_port(text).map_err(|_| format!("\"{text}\" is not HOST:PORT"))
}

pub(super) fn log_filter(text: &str) -> Parsed<String> {
    check_directives(text).map(|()| text.to_owned())
}

/// Ignores the limits of the service. They may change, so a room applies them when it is created.
pub(super) fn room_defaults(list: &[String]) -> Parsed<RoomDefaults> {
    RoomDefaults::parse(list, &Service::default()).map_err(|why| why.to_string())
}

/// The empty string means that there is no web client.
pub(super) fn web_chat(text: &str) -> Parsed<String> {
    let is_address = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
    let is_whole = text.chars().all(|char| char.is_ascii_graphic()) && text.contains("{room}");
    (text.is_empty() || is_address && is_whole).then(|| text.to_owned()).ok_or_else(String::new)
}

pub(super) fn websocket_url(text: &str) -> Parsed<String> {
    after_scheme(text, "ws").map(|_| text.to_owned())
}

/// People copy an origin from the address bar, with a trailing slash.
pub(super) fn origin(text: &str) -> Parsed<String> {
    let origin = text.trim_end_matches('/');
    if after_scheme(origin, "http")?.contains('/') { Err(format!("\"{text}\" has a path")) } else { Ok(origin.to_owned()) }
}

/// The URL after `scheme://` or its secure form. Except for `&`, it has no character that XML or JSON must escape.
fn after_scheme<'a>(url: &'a str, scheme: &str) -> Parsed<&'a str> {
    let (named, rest) = url.split_once("://").unwrap_or_default();
    let is_plain = !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>\\".contains(&byte));
    let is_named = [scheme, &format!("{scheme}s")].iter().any(|scheme| named.eq_ignore_ascii_case(scheme));
    if is_plain && is_named { Ok(rest) } else { Err(String::new()) }
}
