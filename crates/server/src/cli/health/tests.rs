use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::time::Duration;

use conclave_config::Addresses;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_daemon::admin::{NodeStatus, SocketRequest, socket};
use conclave_daemon::args::WhichNode;
use tempfile::tempdir;

use super::{get, reachable, run};
use crate::scripted_node;

/// Answers one request for `/healthz`.
fn http(status: &'static str, text: &'static str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        let mut stream = BufReader::new(listener.accept().unwrap().0);
        let mut head = String::new();
        while stream.read_line(&mut head).unwrap() > 2 {}
        assert!(head.starts_with("GET /healthz HTTP/1.1\r\n"), "{head}");
        write!(stream.get_mut(), "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{text}", text.len()).unwrap();
    });
    address
}

/// A node that runs, and says that it listens there for monitoring.
fn serves(dir: &Path, http: Vec<SocketAddr>) -> WhichNode {
    scripted_node::serve(dir, move |_| {
        let addresses = Addresses { http: http.clone(), ..Addresses::default() };
        let (domain, service_domain) = ("localhost".to_owned(), "conference.localhost".to_owned());
        Box::pin(async { GetStatus::encode_output(NodeStatus { pid: 1, domain, service_domain, addresses }) })
    });
    WhichNode { dir: Some(dir.to_owned()), config: None }
}

/// The settings of a node, with its directory beside them.
fn configured(dir: &Path, http: &str) -> WhichNode {
    let config = dir.join("conclave.toml");
    let listens = "c2s = [\"127.0.0.1:0\"]\nplain_without_tls = \"loopback\"\n";
    std::fs::write(&config, format!("domain = \"localhost\"\ndir = {dir:?}\n{listens}http = [\"{http}\"]\n")).unwrap();
    WhichNode { dir: None, config: Some(config) }
}

fn complaint(node: &WhichNode) -> String {
    run(node).unwrap_err().to_string()
}

#[test]
fn a_node_is_asked_where_it_says_that_it_listens() {
    let dir = tempdir().unwrap();
    let node = serves(dir.path(), vec![http("200 OK", "alive\n")]);
    run(&node).unwrap();
}

#[test]
fn the_reason_of_a_sick_node_is_told() {
    let dir = tempdir().unwrap();
    let node = serves(dir.path(), vec![http("503 Service Unavailable", "the disk is full\n")]);
    assert_eq!(complaint(&node), "the node is not healthy: the disk is full");
}

#[test]
fn a_node_that_still_waits_for_others_is_found_by_its_settings() {
    let dir = tempdir().unwrap();
    run(&configured(dir.path(), &http("200 OK", "alive\n").to_string())).unwrap();
}

#[test]
fn a_node_whose_socket_hangs_is_found_by_its_settings() {
    let dir = tempdir().unwrap();
    let _silent = UnixListener::bind(socket(dir.path())).unwrap();
    run(&configured(dir.path(), &http("200 OK", "alive\n").to_string())).unwrap();
}

#[test]
fn each_reason_says_what_to_do() {
    let dir = tempdir().unwrap();
    let unknown_port = configured(dir.path(), "127.0.0.1:0");
    assert!(complaint(&unknown_port).starts_with("no node is running here: "));
    let silent = serves(dir.path(), Vec::new());
    assert!(complaint(&silent).contains("has no monitoring address; set `http`"));
    let gone = tempdir().unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let refused = complaint(&serves(gone.path(), vec![address]));
    assert!(refused.starts_with(&format!("no response from the node at http://{address}/healthz: ")), "{refused}");
}

#[test]
fn a_listener_that_says_nothing_or_nonsense_is_no_node() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let error = get(silent.local_addr().unwrap(), "/healthz", Duration::from_millis(50)).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::TimedOut);
    let error = get(http("OK", ""), "/healthz", Duration::from_secs(20)).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::InvalidData);
}

#[test]
fn a_node_that_listens_everywhere_is_asked_on_loopback() {
    for (listens, asked) in [
        ("0.0.0.0:9222", vec!["127.0.0.1:9222"]),
        ("[::]:9222", vec!["[::1]:9222", "127.0.0.1:9222"]),
        ("10.0.0.1:9222", vec!["10.0.0.1:9222"]),
    ] {
        let asked: Vec<SocketAddr> = asked.into_iter().map(|address| address.parse().unwrap()).collect();
        assert_eq!(reachable(listens.parse().unwrap()), asked);
    }
}
