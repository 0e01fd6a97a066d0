//! The address guard. Anyone can make the gateway connect to a domain, and point that domain at the nodes or at a cloud's
//! metadata service. So only public addresses are permitted, unless `s2s_networks` says otherwise.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use conclave_config::Network;

/// What kind of address this is, if the gateway must not connect to it.
pub(super) fn refusal(address: IpAddr, allowed: &[Network]) -> Option<&'static str> {
    match address {
        IpAddr::V6(v6) => match embedded(v6) {
            // Allowing a NAT64 prefix must not allow the private IPv4 addresses that it embeds.
            Some(v4) => return refusal(v4.into(), allowed),
            None => special_v6(v6),
        },
        IpAddr::V4(v4) => special_v4(v4),
    }
    .filter(|_| !allowed.iter().any(|network| network.contains(address)))
}

/// The IPv4 address within a mapped (RFC 4291), NAT64 (RFC 6052) or 6to4 (RFC 3056) address.
fn embedded(address: Ipv6Addr) -> Option<Ipv4Addr> {
    match address.segments() {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => {
            Some(Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low)))
        }
        _ => None,
    }
}

/// The ranges of RFC 6890.
fn special_v4(address: Ipv4Addr) -> Option<&'static str> {
    Some(match address.octets() {
        [0, ..] => "unspecified",
        [127, ..] => "loopback",
        [169, 254, ..] => "link-local",
        [10, ..] | [172, 16..=31, ..] | [192, 168, ..] => "private",
        [100, 64..=127, ..] => "shared",
        [224..=239, ..] => "multicast",
        [192, 0, 0 | 2, _] | [192, 88, 99, _] | [198, 18 | 19, ..] | [198, 51, 100, _] | [203, 0, 113, _] | [240..=255, ..] => {
            "reserved"
        }
        _ => return None,
    })
}

fn special_v6(address: Ipv6Addr) -> Option<&'static str> {
    Some(match address.segments() {
        _ if address.is_unspecified() => "unspecified",
        _ if address.is_loopback() => "loopback",
        [0xfe80..=0xfebf, ..] => "link-local",
        [0xfc00..=0xfdff, ..] => "private",
        [0xff00..=0xffff, ..] => "multicast",
        // Teredo and other protocols, and the ranges for documentation.
        [0x2001, 0..=0x1ff | 0xdb8, ..] | [0x3fff, 0..=0xfff, ..] => "reserved",
        [0x2000..=0x3fff, ..] => return None,
        _ => "reserved",
    })
}
