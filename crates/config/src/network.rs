//! A range of IP addresses, as `proxy_protocol_from` lists them.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// An IP network in CIDR notation, or a single address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Network(IpNet);

impl Network {
    /// Whether `address` belongs to the network. An IPv4-mapped address such as `::ffff:10.0.0.5` counts as IPv4, because a
    /// socket that listens on `[::]` reports IPv4 clients in that form.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Does not use the parser of `IpNet`, which rejects single addresses and spaces, and gives no reason for an error.
impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Network, String> {
        let (address, bits) = text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
        let address: IpAddr = address.trim().parse().map_err(|_| "is not an IP address".to_owned())?;
        let (address, all) = (address.to_canonical(), if address.to_canonical().is_ipv4() { 32 } else { 128 });
        let bits: u32 =
            bits.map_or(Ok(all), |bits| bits.trim().parse().map_err(|_| "has an invalid prefix length".to_owned()))?;
        let network = u8::try_from(bits).ok().and_then(|bits| IpNet::new(address, bits).ok());
        network.map(Network).ok_or_else(|| format!("has a prefix of more than {all} bits"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_has_the_addresses_with_its_first_bits() {
        let has = |network: &str, address: &str| network.parse::<Network>().unwrap().contains(address.parse().unwrap());
        assert!(has("10.0.0.5", "10.0.0.5") && !has("10.0.0.5", "10.0.0.4"));
        assert!(has("10.0.0.0/24", "10.0.0.255") && !has("10.0.0.0/24", "10.0.1.0"));
        assert!(has("10.0.0.5", "::ffff:10.0.0.5") && has("::ffff:10.0.0.5", "10.0.0.5"));
        assert!(has("0.0.0.0/0", "192.0.2.1") && !has("0.0.0.0/0", "2001:db8::1") && has("::/0", "2001:db8::1"));
        assert!(has("2001:db8::/32", "2001:db8:1::1") && !has("2001:db8::/32", "2001:db9::1"));
        for (text, said) in
            [("x", "not an IP"), ("10.0.0.0/33", "more than 32"), ("10.0.0.0/", "invalid prefix length"), ("", "not an IP")]
        {
            assert!(text.parse::<Network>().unwrap_err().contains(said), "{text}");
        }
    }
}
