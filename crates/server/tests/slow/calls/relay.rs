//! coturn with the configuration of `setup --calls`. Each test has a network namespace, in which all addresses are its own.

use std::net::{TcpStream, UdpSocket};
use std::process::{Command, Stdio};

use conclave_daemon::coturn::{Relay, public_address};
use conclave_testkit::{Execute, KillOnDrop, STEP_LIMIT, await_set_up, in_own_network};
use tempfile::TempDir;

use crate::common::DevServer;
use crate::common::peer::last;

const SECRET: &str = "5ec2e7";

/// A running coturn.
pub(super) struct TurnServer {
    _process: KillOnDrop,
    _dir: TempDir,
}

impl TurnServer {
    pub fn start(config: &str, local: &str) -> TurnServer {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("turnserver.conf");
        std::fs::write(&file, config.replace("\nsyslog\n", "\n")).unwrap();

        let mut command = Command::new("turnserver");
        command.args(["--pidfile=", "--db=db", "--log-file=stdout", "-c"]).arg(file);
        let process = KillOnDrop(command.current_dir(&dir).stdout(Stdio::null()).spawn().expect("install coturn"));
        await_set_up(STEP_LIMIT, "coturn", || TcpStream::connect((local, 3478)).ok());
        TurnServer { _process: process, _dir: dir }
    }
}

/// Takes the value of `--calls`.
pub(super) fn relay_at(public: &str) -> Relay {
    Relay::at(&Vec::from_iter(public.split(',').map(|address| public_address(address).unwrap()))).unwrap()
}

struct Coturn {
    _server: TurnServer,
    /// The flags with which an account's client reaches the relay.
    access: String,
}

impl Coturn {
    /// Clients connect to `local`, as their packets would after NAT.
    fn start(public: &str, local: &str) -> Coturn {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        std::fs::write(&secret, SECRET).unwrap();

        let relay = relay_at(public);
        let server = TurnServer::start(&relay.config("localhost", SECRET), local);

        let urls = relay.urls().join(",");
        let node =
            DevServer::start_with(&[("CONCLAVE_TURN_URLS", &urls), ("CONCLAVE_TURN_SECRET_FILE", secret.to_str().unwrap())]);
        let query = "<iq type='get' id='1' to='localhost'><services xmlns='urn:xmpp:extdisco:2'/></iq>";
        let services = node.bind("user", "phone").ask(query, "</iq>");
        assert!(public.split(',').all(|host| services.contains(&format!("type='turn' host='{host}'"))), "{services}");

        let [user, password, port] = ["username", "password", "port"].map(|name| last(&services, name));
        Coturn { _server: server, access: format!("-u {user} -w {password} -p {port} {local}") }
    }

    /// Lets coturn's client send one packet.
    #[track_caller]
    fn assert_call(&self, flags: &str, expected: &str) {
        let words = format!("30 turnutils_uclient -c -n 1 {flags} {}", self.access);
        let output = Command::new("timeout").args(words.split(' ')).output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains(expected), "{flags}: {report}");
    }

    #[track_caller]
    fn assert_reaches(&self, address: &str) {
        let peer = peer_at(address);
        std::thread::spawn(move || {
            let mut packet = [0; 1500];
            let (length, from) = peer.recv_from(&mut packet).unwrap();
            peer.send_to(&packet[..length], from).unwrap();
        });
        self.assert_call(&format!("-e {address}"), "tot_recv_msgs=1");
    }

    #[track_caller]
    fn assert_denies(&self, address: &str) {
        let peer = peer_at(address);
        self.assert_call(&format!("-e {address}"), "error 403");

        peer.set_nonblocking(true).unwrap();
        assert!(peer.recv(&mut [0; 1500]).is_err(), "{address} got a packet");
    }
}

pub(super) fn ip(words: &str) {
    Command::new("ip").args(words.split(' ')).execute().success();
}

pub(super) fn add_address(address: &str) {
    // Without the flag, a new IPv6 address is unusable for a moment.
    let flag = if address.contains(':') { " nodad" } else { "" };
    ip(&format!("address add {address} dev lo{flag}"));
}

/// A socket at the port to which coturn's client sends.
fn peer_at(address: &str) -> UdpSocket {
    add_address(address);

    // A link-local address needs the number of its interface.
    let zone = if address.starts_with("fe80:") { "%1" } else { "" };
    UdpSocket::bind((format!("{address}{zone}"), 3480)).unwrap()
}

#[test]
fn media_passes_the_relay_but_not_to_a_private_network() {
    in_own_network(|| {
        add_address("203.0.113.1");
        let coturn = Coturn::start("203.0.113.1", "203.0.113.1");

        coturn.assert_reaches("198.51.100.7");
        for private in ["10.0.0.2", "100.64.0.2", "127.0.0.2", "169.254.7.7", "172.31.0.2", "192.168.0.2"] {
            coturn.assert_denies(private);
        }

        // Two clients may reach the relay by TCP, but it opens no TCP connection for them.
        coturn.assert_call("-t -y", "tot_recv_msgs=2");
        coturn.assert_call("-T", "error 442");
    });
}

#[test]
fn a_relay_with_ipv6_passes_media_only_to_public_addresses() {
    in_own_network(|| {
        add_address("2001:db8::1");
        let coturn = Coturn::start("2001:db8::1", "2001:db8::1");

        coturn.assert_reaches("2001:db8:7::7");
        for private in ["fd00::2", "fe80::2", "64:ff9b::a00:2", "2002:a00:2::1"] {
            coturn.assert_denies(private);
        }
    });
}

#[test]
fn behind_nat_the_relay_connects_two_clients_but_reaches_no_neighbour() {
    in_own_network(|| {
        let unrouted = Relay::at(&[public_address("203.0.113.1").unwrap()]);
        assert!(unrouted.is_err_and(|error| error.contains("nor a route")));

        add_address("10.0.0.1");
        ip("route add 203.0.113.0/24 dev lo src 10.0.0.1");
        let coturn = Coturn::start("203.0.113.1", "10.0.0.1");

        coturn.assert_call("-y", "tot_recv_msgs=2");
        coturn.assert_denies("10.0.0.2");
    });
}

#[test]
fn a_relay_with_both_families_takes_clients_of_each() {
    in_own_network(|| {
        add_address("203.0.113.1");
        add_address("2001:db8::1");

        Coturn::start("203.0.113.1,2001:db8::1", "203.0.113.1").assert_reaches("198.51.100.7");
        let by_ipv6 = Coturn::start("203.0.113.1,2001:db8::1", "2001:db8::1");
        by_ipv6.assert_reaches("198.51.100.8");
        by_ipv6.assert_denies("fd00::2");
    });
}
