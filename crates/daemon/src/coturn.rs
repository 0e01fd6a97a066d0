//! The configuration of coturn as a relay for calls on a node's machine.

use std::io;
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

const SECRET_KEY: &str = "static-auth-secret";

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
    if !is_public(address) {
        return Err(format!("{address} is not a public address; {advice}"));
    }
    Ok(address)
}

pub(crate) fn is_public(address: IpAddr) -> bool {
    let bound = |text: &str| text.parse::<IpAddr>().expect("the table has addresses");
    let is_denied = DENIED.iter().any(|[first, last]| (bound(first)..=bound(last)).contains(&address));
    !is_denied && !address.is_unspecified()
}

/// This machine's private address, if it reaches the public address `public` through NAT.
pub fn address_behind_nat(public: IpAddr) -> Option<IpAddr> {
    source_towards(public).ok().filter(|source| is_public(public) && !is_public(*source))
}

fn source_towards(target: IpAddr) -> io::Result<IpAddr> {
    let socket = UdpSocket::bind(any_address_like(target))?;
    // This only looks up the route, and sends nothing.
    socket.connect((target, PORT))?;
    Ok(socket.local_addr()?.ip())
}

/// Any address and port in the family of `other`.
pub(crate) fn any_address_like(other: IpAddr) -> SocketAddr {
    if other.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() }
}

/// Whether coturn asks for a password with this configuration. With Debian's, it does not.
pub fn requires_password(config: &str) -> bool {
    let has = |key| config.lines().any(|line| option(line).key == key);
    ["lt-cred-mech", "use-auth-secret", SECRET_KEY, "user"].into_iter().any(has) && !has("no-auth")
}

#[derive(PartialEq, Eq, Debug)]
pub struct Relay {
    addresses: Vec<RelayAddress>,
}

#[derive(PartialEq, Eq, Debug)]
struct RelayAddress {
    public: IpAddr,
    /// The machine's own address. It differs from `public` behind NAT.
    local: IpAddr,
}

impl RelayAddress {
    /// If this machine lacks the address `public`, NAT must forward it to the address from which the machine reaches the internet.
    fn at(public: IpAddr) -> Result<RelayAddress, String> {
        if UdpSocket::bind((public, 0)).is_ok() {
            return Ok(RelayAddress { public, local: public });
        }

        let unrouted = |cause| format!("this machine has neither the address {public} nor a route to it: {cause}");
        Ok(RelayAddress { public, local: source_towards(public).map_err(unrouted)? })
    }

    /// Parses `PUBLIC/LOCAL`, the value of `external-ip`.
    fn parse(mapping: &str) -> Option<RelayAddress> {
        let (public, local) = mapping.split_once('/')?;
        Some(RelayAddress { public: public.parse().ok()?, local: local.parse().ok()? })
    }
}

impl Relay {
    /// Takes one public address, or one of each family.
    pub fn at(public: &[IpAddr]) -> Result<Relay, String> {
        match public {
            [_] => {}
            [one, other] if one.is_ipv4() != other.is_ipv4() => {}
            _ => return Err("--calls takes this machine's addresses: at most one of IPv4, and one of IPv6".to_owned()),
        }
        Ok(Relay { addresses: public.iter().copied().map(RelayAddress::at).collect::<Result<_, _>>()? })
    }

    /// The relay that the text of a `turnserver.conf` describes.
    pub fn of_config(config: &str) -> Relay {
        let values = |key| config.lines().map(option).filter(move |option| option.key == key).map(|option| option.value);
        let address = |local| {
            let mapped = values("external-ip").filter_map(RelayAddress::parse).find(|address| address.local == local);
            mapped.unwrap_or(RelayAddress { public: local, local })
        };
        Relay { addresses: values("relay-ip").filter_map(|value| value.parse().ok()).map(address).collect() }
    }

    /// The same relay, at the machine's own addresses.
    pub fn without_nat(&self) -> Relay {
        let direct = |address: &RelayAddress| RelayAddress { public: address.local, local: address.local };
        Relay { addresses: self.addresses.iter().map(direct).collect() }
    }

    /// The value of the setting `turn_urls`.
    pub fn urls(&self) -> Vec<String> {
        let sockets = self.addresses.iter().map(|address| SocketAddr::new(address.public, PORT));
        sockets.flat_map(|at| [format!("stun:{at}"), format!("turn:{at}"), format!("turn:{at}?transport=tcp")]).collect()
    }

    /// What the operator must do in the firewall.
    pub fn advice(&self) -> Vec<String> {
        let ports = format!("port {PORT} for UDP and TCP, and UDP {}-{}", MEDIA_PORTS.start(), MEDIA_PORTS.end());
        let line = |RelayAddress { public, local }: &RelayAddress| {
            if public == local {
                format!("for calls, open {ports}")
            } else {
                format!("this machine does not have {public} itself; for calls, forward {ports} from there to {local}")
            }
        };

        let mut lines: Vec<String> = self.addresses.iter().map(line).collect();
        lines.dedup();
        lines
    }

    /// The text of `turnserver.conf`.
    pub fn config(&self, realm: &str, secret: &str) -> String {
        let denied: Vec<String> = DENIED.iter().map(|[first, last]| format!("denied-peer-ip={first}-{last}")).collect();

        format!(
            include_str!("coturn/turnserver.conf.in"),
            port = PORT,
            first_media_port = MEDIA_PORTS.start(),
            last_media_port = MEDIA_PORTS.end(),
            realm = realm,
            secret = secret,
            user_quota = ALLOCATIONS_PER_ACCOUNT_MAX,
            total_quota = MEDIA_PORTS.len(),
            bytes_per_second = BYTES_PER_SECOND_MAX,
            denied = denied.join("\n"),
            addresses = self.address_lines().join("\n"),
        )
    }

    /// An existing `turnserver.conf`, with this relay's addresses and this secret. All other lines stay.
    pub fn updated_config(&self, config: &str, secret: &str) -> String {
        let mut lines: Vec<String> = config.lines().map(str::to_owned).collect();

        let secret_line = format!("{SECRET_KEY}={secret}");
        if !lines.iter().any(|line| option(line) == option(&secret_line)) {
            lines.retain(|line| option(line).key != SECRET_KEY);
            lines.push(secret_line);
        }

        let former = Relay::of_config(config);
        if former != *self {
            let outdated = former.address_lines();
            lines.retain(|line| !outdated.iter().any(|old| option(old) == option(line)));
            lines.extend(self.address_lines());
        }
        lines.join("\n") + "\n"
    }

    fn address_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for RelayAddress { public, local } in &self.addresses {
            lines.extend(["listening-ip", "relay-ip", "allowed-peer-ip"].map(|key| format!("{key}={local}")));
            lines.extend((public != local).then(|| format!("external-ip={public}/{local}")));
        }

        // Both ends of a call need relayed addresses of the same family, whichever family brought them here.
        let has_ipv4 = self.addresses.iter().any(|address| address.public.is_ipv4());
        lines.push(format!("allocation-default-address-family={}", if has_ipv4 { "ipv4" } else { "ipv6" }));
        lines
    }
}

/// A line of coturn's configuration. The key of a comment begins with `#`.
#[derive(PartialEq, Eq)]
struct ConfigOption<'a> {
    key: &'a str,
    value: &'a str,
}

fn option(line: &str) -> ConfigOption<'_> {
    let line = line.trim();
    let (key, value) = line.split_once(['=', ' ', '\t']).unwrap_or((line, ""));
    ConfigOption { key, value: value.trim_start_matches(['=', ' ', '\t']).trim_matches('"') }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn relay(mappings: &str) -> Relay {
        Relay { addresses: mappings.split(' ').map(|mapping| RelayAddress::parse(mapping).unwrap()).collect() }
    }

    fn sorted(config: &str) -> Vec<&str> {
        let mut lines: Vec<&str> = config.lines().collect();
        lines.sort_unstable();
        lines
    }

    #[test]
    fn an_update_changes_only_the_addresses_and_the_secret() {
        let edits = "# relay-ip=10.9.9.9\nallowed-peer-ip=10.7.7.7\nlistening-ip=127.0.0.1\n";
        let relays = ["192.0.2.1/192.0.2.1", "192.0.2.2/10.0.0.1 2001:db8::1/2001:db8::1", "2001:db8::2/fd00::2"].map(relay);

        for former in &relays {
            let config = former.config("example.org", "old") + edits;
            assert_eq!(former.updated_config(&config, "old"), config);

            for new in &relays {
                let updated = new.updated_config(&config.replace('\n', "\r\n"), "new");
                assert_eq!(sorted(&updated), sorted(&(new.config("example.org", "new") + edits)));
            }
        }
    }

    proptest::proptest! {
        #[test]
        fn an_update_of_any_text_is_final(config in r"((relay-ip|external-ip|static-auth-secret|#|é)[ =]{0,2}(10\.0\.0\.[12]/?){0,2}\n){0,6}") {
            let relay = relay("192.0.2.2/10.0.0.3");
            let updated = relay.updated_config(&config, "new");
            assert_eq!(Relay::of_config(&updated), relay);
            assert_eq!(relay.updated_config(&updated, "new"), updated);
        }
    }

    #[test]
    fn only_some_configurations_require_a_password() {
        for (config, expected) in [
            ("#use-auth-secret\nsyslog\nuser-quota=3", false),
            ("lt-cred-mech\nno-auth", false),
            (" use-auth-secret\r\n", true),
            ("user = ann:rose", true),
        ] {
            assert_eq!(requires_password(config), expected, "{config}");
        }
    }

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
