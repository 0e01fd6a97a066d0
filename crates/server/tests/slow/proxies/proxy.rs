//! Runs a file of `deploy/proxy`, with its addresses on loopback and its paths in the directory of a `conclave dev`.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command};

use conclave_testkit::loopback::localhost_address;
use conclave_testkit::{Dev, STEP_LIMIT, await_set_up};
use rustix::process::{Signal, geteuid};

use super::NODES;
use crate::common::between;

const HAPROXY: &str = include_str!("../../../../../deploy/proxy/haproxy.cfg");
const NGINX: &str = include_str!("../../../../../deploy/proxy/nginx.conf");

/// The directories in which the proxies would write.
const DIRECTORIES: [&str; 5] = ["/dev", "/run/haproxy", "/run", "/var/lib/haproxy", "/var/log/nginx"];

pub struct Proxy {
    process: Child,
    dir: PathBuf,
    pub c2s: SocketAddr,
    pub c2s_tls: SocketAddr,
    pub websocket: SocketAddr,
}

impl Proxy {
    pub fn haproxy(dev: &Dev) -> Proxy {
        Proxy::haproxy_with(dev, HAPROXY)
    }

    pub fn haproxy_with_only_node_2(dev: &Dev) -> Proxy {
        Proxy::haproxy_with(dev, &HAPROXY.replace("    server node1", "#").replace("    server node3", "#"))
    }

    fn haproxy_with(dev: &Dev, config: &str) -> Proxy {
        // The sections for remotes need an address for each node. `.ci/peers` tests them.
        let (for_clients, _) = config.split_once("\n# Remotes:").unwrap();
        let mut config = for_clients.to_owned();
        if !geteuid().is_root() {
            // Only root can drop privileges.
            for keyword in ["chroot", "user", "group"] {
                config = config.replace(&format!("    {keyword} "), "# ");
            }
        }
        Proxy::start(dev, &config, "/usr/sbin/haproxy", &["-db", "-f"])
    }

    pub fn nginx(dev: &Dev) -> Proxy {
        Proxy::start(dev, NGINX, "/usr/sbin/nginx", &["-g", "daemon off;", "-c"])
    }

    /// The last of `flags` takes the path of the configuration.
    fn start(dev: &Dev, config: &str, program: &str, flags: &[&str]) -> Proxy {
        let dir = dev.dir.path().to_owned();
        let mut config = with_nodes(dev, config);
        for directory in DIRECTORIES {
            config = config.replace(&format!(" {directory}"), " @DIR@");
        }

        let [c2s, c2s_tls, websocket] = [5222, 5223, 5281].map(|port| {
            let address = localhost_address();
            let free = address.port();
            config = config.replace(&format!("0.0.0.0:{port}"), &format!("127.0.0.1:{free}"));
            // A container may lack IPv6.
            config = config.replace(&format!("[::]:{port}"), &format!("127.0.0.2:{free}"));
            address
        });
        let file = dir.join("proxy.conf");
        std::fs::write(&file, config.replace("@DIR@", dir.to_str().unwrap())).unwrap();

        let started = Command::new(program).args(flags).arg(file).spawn();
        let process = started.expect("install haproxy, nginx and libnginx-mod-stream");
        let mut proxy = Proxy { process, dir, c2s, c2s_tls, websocket };
        await_set_up(STEP_LIMIT, "the ports of the proxy", || {
            assert_eq!(proxy.process.try_wait().unwrap(), None, "{program} has exited");
            [c2s, c2s_tls, websocket].into_iter().all(|address| TcpStream::connect(address).is_ok()).then_some(())
        });
        proxy
    }

    /// What HAProxy's health check has found of a node, such as UP or DOWN.
    pub fn state_of(&self, node: usize) -> String {
        let mut socket = UnixStream::connect(self.dir.join("admin.sock")).unwrap();
        socket.write_all(b"show stat\n").unwrap();
        let table = std::io::read_to_string(socket).unwrap();

        let column = table.split(',').position(|name| name == "status").unwrap();
        let row = table.lines().find(|row| row.starts_with(&format!("c2s,node{node},"))).unwrap();
        row.split(',').nth(column).unwrap().to_owned()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        if matches!(self.process.try_wait(), Ok(None)) {
            // SIGKILL would leave the workers of nginx behind.
            conclave_testkit::send_signal(self.process.id(), Signal::TERM);
            let _ = self.process.wait();
        }
    }
}

/// Replaces the example's nodes with those of `dev`.
fn with_nodes(dev: &Dev, config: &str) -> String {
    let mut config = config.to_owned();
    for index in 0..NODES {
        let http = dev.address(index, "http").port();
        let websocket: SocketAddr = between(dev.nodes()[index]["websocket"].as_str().unwrap(), "//", "/").parse().unwrap();
        for (port, address) in [(5222, dev.address(index, "c2s")), (5223, dev.address(index, "c2s_tls")), (5281, websocket)] {
            let example = format!("node{}.example.org:{port}", index + 1);
            config = config.replace(&format!("{example} port 9222"), &format!("{example} port {http}"));
            config = config.replace(&example, &address.to_string());
        }
    }
    assert!(!config.contains("example.org"), "an address is left: {config}");
    config
}
