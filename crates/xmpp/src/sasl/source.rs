//! Groups client IP addresses for per-address limits. All addresses in a group share one limit.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The NAT64 prefix 64:ff9b::/96, under which an IPv6 address embeds an IPv4 address (RFC 6052 §2.1).
const TRANSLATED: u128 = 0x0064_ff9b << 64;

/// An IPv4 address, or the /64 prefix of an IPv6 address, since one host can use a whole /64 (RFC 4291 §2.5.1, RFC 8981).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct LoginSource(IpAddr);

impl LoginSource {
    /// The source under which logins from `address` are counted: the IPv4 address, or the /64 prefix of an IPv6 address.
    pub fn of(address: IpAddr) -> LoginSource {
        // Unify two forms of an IPv4 address: a listener on `[::]` reports `::ffff:192.0.2.7`, a load balancer `192.0.2.7`.
        LoginSource(match address.to_canonical() {
            IpAddr::V6(v6) if v6.to_bits() >> 32 == TRANSLATED => Ipv4Addr::from_bits(v6.to_bits() as u32).into(),
            IpAddr::V6(v6) if !v6.is_loopback() => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
            address => address,
        })
    }

    /// Whether the address is localhost, private or link-local, as a proxy's address usually is.
    pub(super) fn is_private(self) -> bool {
        match self.0 {
            IpAddr::V4(v4) => v4 == Ipv4Addr::LOCALHOST || v4.is_private() || v4.is_link_local(),
            IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local() || v6.is_unicast_link_local(),
        }
    }
}

impl fmt::Display for LoginSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ipv6_host_is_its_whole_prefix() {
        for (one, other, is_same) in [
            ("2001:db8:0:1::1", "2001:db8:0:1:ffff:ffff:ffff:ffff", true),
            ("2001:db8:0:1::1", "2001:db8::1", false),
            ("::ffff:192.0.2.1", "192.0.2.1", true),
            ("::ffff:192.0.2.1", "::ffff:192.0.2.2", false),
            ("64:ff9b::192.0.2.1", "192.0.2.1", true),
            ("64:ff9b::192.0.2.1", "64:ff9b::192.0.2.2", false),
        ] {
            assert_eq!(
                LoginSource::of(one.parse().unwrap()) == LoginSource::of(other.parse().unwrap()),
                is_same,
                "{one} {other}"
            );
        }
    }
}
