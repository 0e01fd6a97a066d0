//! The configuration of coturn as a relay for calls on a node's machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::ops::RangeInclusive;

/// The standard port of STUN and TURN.
const PORT: u16 = 3478;

/// The UDP ports for media. Each allocation takes one.
const MEDIA_PORTS: RangeInclusive<u16> = 49_152..=49_999;

/// A video call allocates for two media, two transports and each network of the phone. This leaves room for a few attempts.
const ALLOCATIONS_PER_ACCOUNT_MAX: u32 = 32;

/// The limit of one allocation in each direction: 8 Mbit/s, which is enough for HD video.
const BYTES_PER_SECOND_MAX: u32 = 1_000_000;

/// The first and last addresses of the networks that are not public.
const DENIED: [[&str; 2]; 14] = [
    ["0.0.0.0", "0.255.255.255"],
    ["10.0.0.0", "10.255.255.255"],
    ["100.64.0.0", "100.127.255.255"],
    ["127.0.0.0", "127.255.255.255"],
    ["169.254.0.0", "169.254.255.255"],
    ["172.16.0.0", "172.31.255.255"],
    ["192.0.0.0", "192.0.0.255"],
    ["192.168.0.0", "192.168.255.255"],
    ["198.18.0.0", "198.19.255.255"],
    ["224.0.0.0", "255.255.255.255"],
    // Loopback, mapped IPv4 and NAT64. In coturn, a range that begins with `::` would include all of IPv4.
    ["::1", "1fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"],
    // Teredo and 6to4 can contain private IPv4 addresses.
    ["2001::", "2001:0:ffff:ffff:ffff:ffff:ffff:ffff"],
    ["2002::", "2002:ffff:ffff:ffff:ffff:ffff:ffff:ffff"],
    // Unique local, link-local and multicast.
    ["fc00::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"],
];

/// Parses the address at which phones reach the relay.
pub fn public_address(text: &str) -> Result<IpAddr, String> {
    let advice = "give the IP address at which the internet reaches this machine";
    let address: IpAddr = text.parse().map_err(|_| format!("{text:?} is not an IP address; {advice}"))?;

    let bound = |text: &str| text.parse::<IpAddr>().expect("the table has addresses");
    let is_denied = DENIED.iter().any(|[first, last]| (bound(first)..=bound(last)).contains(&address));
    if is_denied || address.is_unspecified() {
        return Err(format!("{address} is not a public address; {advice}"));
    }
    Ok(address)
}

pub struct Relay {
    public: IpAddr,
    /// The machine's own address. It differs from `public` behind NAT.
    local: IpAddr,
}

impl Relay {
    /// If this machine lacks the address `public`, NAT must forward it to the address from which the machine reaches the internet.
    pub fn at(public: IpAddr) -> Result<Relay, String> {
        if UdpSocket::bind((public, 0)).is_ok() {
            return Ok(Relay { public, local: public });
        }

        let any: IpAddr = if public.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let source = UdpSocket::bind((any, 0)).and_then(|socket| {
            // This only looks up the route, and sends nothing.
            socket.connect((public, PORT))?;
            socket.local_addr()
        });
        let source =
            source.map_err(|cause| format!("this machine has neither the address {public} nor a route to it: {cause}"))?;
        Ok(Relay { public, local: source.ip() })
    }

    /// The value of the setting `turn_urls`.
    pub fn urls(&self) -> Vec<String> {
        let address = SocketAddr::new(self.public, PORT);
        vec![format!("stun:{address}"), format!("turn:{address}"), format!("turn:{address}?transport=tcp")]
    }

    /// What the operator must do in the firewall.
    pub fn advice(&self) -> String {
        let Relay { public, local } = self;
        let ports = format!("port {PORT} for UDP and TCP, and UDP {}-{}", MEDIA_PORTS.start(), MEDIA_PORTS.end());
        if public == local {
            format!("for calls, open {ports}")
        } else {
            format!("this machine does not have {public} itself; for calls, forward {ports} from there to {local}")
        }
    }

    /// The text of `turnserver.conf`.
    pub fn config(&self, realm: &str, secret: &str) -> String {
        let Relay { public, local } = self;
        let nat = if public == local { String::new() } else { format!("external-ip={public}/{local}\n") };
        let denied: Vec<String> = DENIED.iter().map(|[first, last]| format!("denied-peer-ip={first}-{last}")).collect();

        format!(
            include_str!("coturn/turnserver.conf.in"),
            local = local,
            nat = nat,
            family = if public.is_ipv4() { "ipv4" } else { "ipv6" },
            port = PORT,
            first_media_port = MEDIA_PORTS.start(),
            last_media_port = MEDIA_PORTS.end(),
            realm = realm,
            secret = secret,
            user_quota = ALLOCATIONS_PER_ACCOUNT_MAX,
            total_quota = MEDIA_PORTS.len(),
            bytes_per_second = BYTES_PER_SECOND_MAX,
            denied = denied.join("\n"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_needs_a_public_ip_address() {
        for text in ["203.0.113.1", "2001:db8::1"] {
            assert_eq!(public_address(text).unwrap().to_string(), text);
        }
        for text in ["10.0.0.1", "127.0.0.1", "0.0.0.0", "::", "fd00::1", "::ffff:10.0.0.1"] {
            assert!(public_address(text).unwrap_err().contains("is not a public address"), "{text}");
        }
        for text in ["", "chat.example.org", "203.0.113.1:3478"] {
            assert!(public_address(text).unwrap_err().contains("is not an IP address"), "{text}");
        }
    }
}
