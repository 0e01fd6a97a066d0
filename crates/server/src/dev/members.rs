//! The directories and addresses of the nodes of `conclave dev`, and how the nodes become one cluster.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use conclave_node::loopback::{free_port, own_host};
use conclave_node::membership;

use super::DevError;
use crate::args::DevArgs;

/// Offsets from `--port`, one for each kind of port. From each offset on, the nodes get consecutive ports.
const TLS_OFFSET: u16 = 100;
const HTTP_OFFSET: u16 = 200;
const PEER_OFFSET: u16 = 300;
const WEBSOCKET_OFFSET: u16 = 400;
pub(super) const PAGE_OFFSET: u16 = 500;
pub(super) const WEB_OFFSET: u16 = 501;
const API_OFFSET: u16 = 502;
pub(super) const CONSOLE_OFFSET: u16 = 511;

/// The file that stores the peer addresses of the nodes.
pub(super) const PEERS: &str = "peers.json";

/// The directory and the ports of one node. If a port is 0, the system chooses it.
#[derive(Clone, Debug)]
pub(super) struct NodeLayout {
    pub number: usize,
    pub dir: PathBuf,
    pub c2s: u16,
    pub c2s_tls: u16,
    pub websocket: u16,
    pub http: u16,
    pub api: u16,
    /// The node's address for peers. It is always chosen before the node starts, because the other nodes must know it.
    pub peer: SocketAddr,
}

impl NodeLayout {
    /// The path of the node's configuration file.
    pub(super) fn settings(&self) -> PathBuf {
        self.dir.join("conclave.toml")
    }
}

/// Assigns directories and ports to all nodes. The nodes of an existing cluster keep their peer addresses.
pub(super) fn places(
    dir: &Path,
    dev: &DevArgs,
    check: impl Fn(&[NodeLayout], bool) -> Result<(), DevError>,
) -> Result<Vec<NodeLayout>, DevError> {
    let known = known_peers(dir, dev)?;
    let peers = match &known {
        Some(peers) => peers.clone(),
        None => new_peers(dev).map_err(DevError::Process)?,
    };
    let port = |number: u16, offset: u16| if dev.port == 0 { 0 } else { dev.port + offset + number - 1 };
    let place = |(number, peer): (u16, SocketAddr)| NodeLayout {
        number: number.into(),
        dir: dir.join(format!("node{number}")),
        c2s: port(number, 0),
        c2s_tls: port(number, TLS_OFFSET),
        websocket: port(number, WEBSOCKET_OFFSET),
        http: port(number, HTTP_OFFSET),
        api: usual_or_any(port(number, API_OFFSET)),
        peer,
    };
    let places: Vec<NodeLayout> = (1..=dev.nodes).zip(peers.iter().copied()).map(place).collect();
    check(&places, known.is_some())?;
    if known.is_none() {
        // Store the peer addresses only after `check` has accepted the ports. Later runs reuse the stored addresses. If those
        // were unusable, the user could not retry with other ports.
        store_peers(dir, &peers)?;
    }
    Ok(places)
}

/// Lets the system choose if `port` is taken. The banner shows the result.
fn usual_or_any(port: u16) -> u16 {
    if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() { port } else { 0 }
}

/// Creates an identity for each node that lacks one. All identities belong to the same cluster.
pub(super) fn prepare(places: &[NodeLayout]) -> Result<(), DevError> {
    let dirs: Vec<_> = places.iter().map(|place| (place.dir.clone(), place.peer.to_string())).collect();
    membership::prepare(&dirs, None).map_err(|error| DevError::Members(error.to_string()))
}

/// Reads the peer addresses that an earlier start stored.
fn known_peers(dir: &Path, dev: &DevArgs) -> Result<Option<Vec<SocketAddr>>, DevError> {
    let path = dir.join(PEERS);
    let text = match std::fs::read(&path) {
        Ok(text) => text,
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(cause) => return Err(DevError::File(path, cause)),
    };
    let peers: Vec<SocketAddr> = serde_json::from_slice(&text).map_err(|cause| DevError::File(path, cause.into()))?;
    let (has, asked) = (peers.len(), dev.nodes.into());
    if has == asked { Ok(Some(peers)) } else { Err(DevError::OtherSize { dir: dir.to_owned(), has, asked }) }
}

fn store_peers(dir: &Path, peers: &[SocketAddr]) -> Result<(), DevError> {
    let path = dir.join(PEERS);
    let text = serde_json::to_string(peers).map_err(|cause| DevError::File(path.clone(), cause.into()))?;
    super::write_file(&path, &(text + "\n"), 0o644)
}

/// Chooses peer addresses. Ports picked by the system stay bound until all are picked, so that no port is picked twice.
fn new_peers(dev: &DevArgs) -> io::Result<Vec<SocketAddr>> {
    if dev.port != 0 {
        let port = |number: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, dev.port + PEER_OFFSET + number - 1));
        return Ok((1..=dev.nodes).map(port).collect());
    }
    let host = own_host();
    let held: io::Result<Vec<TcpListener>> = (0..dev.nodes).map(|_| free_port(host)).collect();
    held?.iter().map(TcpListener::local_addr).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct DevCommand {
        #[command(flatten)]
        dev: DevArgs,
    }

    fn dev(words: &str) -> DevArgs {
        DevCommand::try_parse_from(["dev"].into_iter().chain(words.split(' '))).unwrap().dev
    }

    fn ports(places: &[NodeLayout]) -> Vec<[u16; 4]> {
        places.iter().map(|place| [place.c2s, place.c2s_tls, place.http, place.peer.port()]).collect()
    }

    #[test]
    fn ports_follow_each_other_from_the_first_node_on() {
        let dir = tempfile::tempdir().unwrap();
        let places = places(dir.path(), &dev("--nodes 9 --port 5222"), |_, _| Ok(())).unwrap();
        let ports = ports(&places);
        assert_eq!(
            [ports[0], ports[1], ports[8]],
            [[5222, 5322, 5422, 5522], [5223, 5323, 5423, 5523], [5230, 5330, 5430, 5530]]
        );
        assert_eq!(places[8].dir, dir.path().join("node9"));
        let high = super::places(tempfile::tempdir().unwrap().path(), &dev("--nodes 9 --port 65000"), |_, _| Ok(())).unwrap();
        assert_eq!(high[8].peer.port(), 65_308);
    }

    #[test]
    fn the_nodes_of_a_directory_keep_their_number_and_know_each_other() {
        let dir = tempfile::tempdir().unwrap();
        let three = places(dir.path(), &dev("--nodes 3 --port 0"), |_, _| Ok(())).unwrap();
        let mut peers: Vec<u16> = three.iter().map(|place| place.peer.port()).collect();
        assert_eq!(ports(&three), ports(&places(dir.path(), &dev("--nodes 3 --port 0"), |_, _| Ok(())).unwrap()));
        peers.sort_unstable();
        peers.dedup();
        assert_eq!((peers.len(), peers.contains(&0)), (3, false));
        let refused = places(dir.path(), &dev("--nodes 2 --port 0"), |_, _| Ok(())).unwrap_err().to_string();
        assert!(
            refused.ends_with("holds a 3-node cluster, but --nodes is 2; pass --nodes 3, or choose another directory with --dir")
        );
    }

    #[test]
    fn the_api_gives_way_if_its_port_is_taken() {
        let dir = tempfile::tempdir().unwrap();
        let taken = free_port(Ipv4Addr::LOCALHOST).unwrap();
        let first_port = taken.local_addr().unwrap().port() - API_OFFSET;

        let places = places(dir.path(), &dev(&format!("--nodes 1 --port {first_port}")), |_, _| Ok(())).unwrap();
        assert_eq!([places[0].c2s, places[0].api], [first_port, 0]);
    }

    #[test]
    fn there_are_one_to_nine_nodes() {
        for number in ["0", "10", "-1", "x"] {
            assert!(DevCommand::try_parse_from(["dev", "--nodes", number]).is_err(), "{number}");
        }
    }
}
