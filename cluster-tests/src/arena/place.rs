//! Where a node is: its directory, the addresses at which it listens, and those at which others find it.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering};

use super::front::Front;

/// Settings that all nodes have. Clients in tests talk faster than people, and all come from one address.
const OF_ALL: &str = "\
domain = \"localhost\"
admins = [\"admin@localhost\"]
plain_without_tls = \"loopback\"
http = [\"127.0.0.1:0\"]

[limits]
session_stanzas_per_second = 0
room_messages_per_second = 0
connections_per_address_max = 0
";

/// A node's directory and addresses. They stay the same through all lives of the node.
#[derive(Clone)]
pub(super) struct NodeSite {
    pub dir: PathBuf,
    /// Where the other nodes find it.
    pub peers: Front,
    /// Where clients find it.
    pub clients: Front,
}

impl NodeSite {
    pub fn new(dir: PathBuf, peers_find_it_at: SocketAddr) -> NodeSite {
        let peers = Front { found_at: peers_find_it_at, behind: free_address() };
        NodeSite { dir, peers, clients: Front { found_at: free_address(), behind: free_address() } }
    }

    /// Writes the settings of the node: its own, `more` lines, and those that all nodes have.
    pub fn write_settings(&self, more: &str) -> Result<(), String> {
        let (dir, c2s, listen, found_at) = (&self.dir, self.clients.behind, self.peers.behind, self.peers.found_at);
        let own = format!("dir = {dir:?}\nc2s = [\"{c2s}\"]\npeer_listen = \"{listen}\"\npeer_advertise = \"{found_at}\"\n");
        let path = settings_file(dir);
        let written = std::fs::create_dir_all(dir).and_then(|()| std::fs::write(&path, own + more + OF_ALL));
        written.map_err(|error| format!("{}: {error}", path.display()))
    }
}

pub(super) fn settings_file(dir: &Path) -> PathBuf {
    dir.join("conclave.toml")
}

/// Linux gives no port of this range to an outgoing connection: those ports begin at 32768.
const PORTS: std::ops::Range<u16> = 12_000..32_000;

/// Returns an address at which nobody listens, and which was not returned before. All of 127.0.0.0/8 is loopback, so each process
/// of the tests has a host of its own. So no other process takes the port of a node while the node is dead.
pub(crate) fn free_address() -> SocketAddr {
    static TRIED: AtomicU16 = AtomicU16::new(0);
    // Process ids have 22 bits. The first half of the network, with 127.0.0.1, is left to other programs.
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let host = Ipv4Addr::new(127, 128 | high & 0x3f, middle, low);
    for _ in PORTS {
        let tried = TRIED.fetch_add(1, Ordering::Relaxed);
        let address = SocketAddr::from((host, PORTS.start + tried % (PORTS.end - PORTS.start)));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
    panic!("no port of {host} is free");
}
