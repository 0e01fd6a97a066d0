//! The addresses by which nodes name each other. They also become arguments of programs such as `ssh`.

use std::net::{Ipv6Addr, SocketAddr};

/// RFC 1035 §2.3.4, for a name in text form.
const NAME_BYTES_MAX: usize = 253;

/// Whether the text is an IP address or a host name, followed by a port.
pub fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_ip = text.parse::<SocketAddr>().is_ok() || host.parse::<Ipv6Addr>().is_ok();
    (is_ip || is_host_name(host)) && port.parse::<u16>().is_ok_and(|port| port != 0)
}

/// RFC 1123 §2.1, and underscores, which the names of containers have. A name that ends in a number is a mistyped IP address.
fn is_host_name(host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_label = |label: &str| !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed);
    let ends_in_number = host.rsplit_once('.').is_some_and(|(_, last)| last.bytes().all(|byte| byte.is_ascii_digit()));
    host.len() <= NAME_BYTES_MAX && host.split('.').all(is_label) && !ends_in_number
}
