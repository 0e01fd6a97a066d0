//! Loopback addresses for trial clusters that run on one machine.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;

use crate::seed;

/// The range to search for a free port. Linux's ephemeral ports begin at 32768.
const PORTS: Range<u16> = 12_000..32_000;

const PORT_TRIES: usize = 100;

/// Picks a random loopback address for one cluster. Other programs do not use that address, so they cannot take a node's port
/// while the node is down. This works only on Linux; other systems have just 127.0.0.1.
pub fn own_host() -> Ipv4Addr {
    let [high, middle, low, ..] = seed::fresh();
    // Use only 127.0.0.0/9, and leave the upper half of the loopback range to other programs.
    if cfg!(target_os = "linux") { Ipv4Addr::new(127, high & 0x7f, middle, low | 1) } else { Ipv4Addr::LOCALHOST }
}

/// Binds a free port outside the ephemeral range, so that a killed node finds its port still free when it restarts.
pub fn free_port(host: Ipv4Addr) -> io::Result<TcpListener> {
    let mut last = io::Error::from(io::ErrorKind::AddrInUse);
    for _ in 0..PORT_TRIES {
        let [high, low, ..] = seed::fresh();
        let port = PORTS.start + u16::from_be_bytes([high, low]) % (PORTS.end - PORTS.start);
        match TcpListener::bind((host, port)) {
            Ok(listener) => return Ok(listener),
            Err(cause) => last = cause,
        }
    }
    Err(last)
}
