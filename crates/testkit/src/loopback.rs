//! Addresses for servers that cannot listen on port 0. No other test takes them, even while the server is down.
//!
//! A bound UDP socket is the lock. It excludes other threads and processes, leaves the TCP port free, and ends with its process.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// 127.192.0.0/11. `conclave dev` and the chaos runs use the addresses below it.
const FIRST_HOST: Ipv4Addr = Ipv4Addr::new(127, 192, 0, 0);
const HOSTS: u32 = 1 << 21;

/// Processes begin their search this far apart, so that stray connections of one test do not reach the next.
const HOSTS_PER_PROCESS: u32 = 64;

/// After this many refusals, the system has no such addresses.
const CLAIM_TRIES: usize = 1000;

/// Below the ports that `conclave dev` picks, and below the ephemeral ones.
const PORTS: Range<u16> = 10_100..12_000;

/// A loopback address that no other test uses until this is dropped.
#[derive(Debug)]
pub struct Loopback {
    pub ip: Ipv4Addr,
    unused_ports: Range<u16>,
    _lock: UdpSocket,
}

impl Loopback {
    pub fn claim() -> Loopback {
        static TRIED: AtomicU32 = AtomicU32::new(0);

        let claimed = (0..CLAIM_TRIES).find_map(|_| {
            let offset = std::process::id() * HOSTS_PER_PROCESS + TRIED.fetch_add(1, Ordering::Relaxed);
            Loopback::try_claim(Ipv4Addr::from_bits(FIRST_HOST.to_bits() + offset % HOSTS))
        });
        claimed.expect("the tests need all of 127.0.0.0/8 on the loopback interface")
    }

    fn try_claim(ip: Ipv4Addr) -> Option<Loopback> {
        let lock = UdpSocket::bind((ip, PORTS.start)).ok()?;
        Some(Loopback { ip, unused_ports: PORTS, _lock: lock })
    }

    /// Returns another port with each call.
    pub fn free_address(&mut self) -> SocketAddr {
        let mut addresses = self.unused_ports.by_ref().map(|port| SocketAddr::from((self.ip, port)));
        addresses.find(|address| is_free(*address)).expect("a free port")
    }
}

/// A port on a loopback address of its own, reserved until the process ends.
pub fn own_address() -> SocketAddr {
    Box::leak(Box::new(Loopback::claim())).free_address()
}

/// A port of 127.0.0.1, reserved until the process ends. For a server that clients must reach as `localhost`.
pub fn localhost_address() -> SocketAddr {
    for address in PORTS.map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port))) {
        let Ok(lock) = UdpSocket::bind(address) else { continue };
        if is_free(address) {
            std::mem::forget(lock);
            return address;
        }
    }
    panic!("127.0.0.1 has no free port in {PORTS:?}")
}

/// Other programs ignore the lock, and may listen on all addresses.
fn is_free(address: SocketAddr) -> bool {
    TcpListener::bind(address).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_is_given_twice() {
        let mut host = Loopback::claim();
        assert!(Loopback::try_claim(host.ip).is_none());
        assert_ne!(host.free_address(), host.free_address());
        assert_ne!(localhost_address(), localhost_address());
    }
}
