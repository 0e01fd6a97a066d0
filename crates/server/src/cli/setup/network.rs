//! Checks a site's addresses and names.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::time::Duration;

/// A firewall that drops packets gives no answer. This allows for two lost packets.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(5);

pub(super) const XMPP_PORT: u16 = 5222;

/// The variable that replaces the system's CAs.
pub(super) const CA_VARIABLE: &str = "SSL_CERT_FILE";

pub(super) fn machine_address(text: &str) -> Result<IpAddr, String> {
    let address = text.parse().ok().filter(is_of_a_machine);
    address.ok_or_else(|| "expected the IP address of a machine, such as 192.0.2.1".to_owned())
}

pub(super) fn is_of_a_machine(address: &IpAddr) -> bool {
    !address.is_unspecified() && !address.is_multicast()
}

pub(super) fn is_local(address: &IpAddr) -> bool {
    is_of_a_machine(address) && TcpListener::bind((*address, 0)).is_ok()
}

pub(super) fn connect(address: IpAddr, port: u16) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&SocketAddr::new(address, port), ANSWER_MAX)
}

/// The addresses of `name` that this machine does not have. Behind NAT, they may still lead here.
pub(super) fn foreign_addresses(name: &str) -> Result<BTreeSet<IpAddr>, String> {
    let found = (name, 0).to_socket_addrs();
    let found =
        found.map_err(|cause| format!("{name} has no address ({cause}); publish its DNS record, and repeat the command"))?;
    Ok(found.map(|address| address.ip()).filter(|address| !is_local(address)).collect())
}

/// Succeeds if a chat server answers. An accepted connection would prove nothing, because a load balancer accepts it too.
pub(super) fn open_stream(address: SocketAddr, domain: &str, namespace: &str) -> io::Result<()> {
    let namespaces = format!("xmlns='{namespace}' xmlns:stream='http://etherx.jabber.org/streams'");
    let mut stream = connect(address.ip(), address.port())?;
    stream.set_read_timeout(Some(ANSWER_MAX))?;
    stream.write_all(format!("<stream:stream to='{domain}' version='1.0' {namespaces}>").as_bytes())?;

    let mut first = [0];
    let has_answered = stream.read_exact(&mut first).is_ok() && first == *b"<";
    if has_answered { Ok(()) } else { Err(io::Error::other("no chat server answers")) }
}
