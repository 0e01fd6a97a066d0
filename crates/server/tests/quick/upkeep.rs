//! `conclave log` and `conclave reload` on a running node, and the form of its log.

use std::net::TcpStream;
use std::path::Path;

use conclave_testkit::{Execute, Serving, WITHOUT_TLS};
use rcgen::{CertificateParams, KeyPair};

use crate::common::{CONCLAVE, Reach};

/// Runs a command on the node. Returns whether it succeeded, and all that it said.
fn conclave(node: &Serving, words: &[&str]) -> (bool, String) {
    CONCLAVE.at(&node.dir, words).execute().outcome()
}

#[test]
fn a_log_shows_more_for_a_while_and_names_its_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}log_format = \"json\"\n"));
    let knock = || drop(TcpStream::connect(node.status().addresses.c2s[0]).unwrap());

    let (done, said) = conclave(&node, &["log", "debug", "--for", "2s"]);
    assert!(done && said.contains("log level set to debug; it resets to info in 2 s"), "{said}");
    knock();
    node.await_said("\"level\":\"DEBUG\"");
    node.await_said("log level reset to info");

    let (done, said) = conclave(&node, &["log", "loud"]);
    assert!(!done && said.contains("neither a log level nor TARGET=LEVEL"), "{said}");

    let said = node.said();
    let lines: Vec<serde_json::Value> = said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let registered = lines.iter().position(|line| line["event"] == "node_registered").unwrap();
    assert!(lines[registered..].iter().all(|line| line["node"] == 1 && line["cluster"].is_string()), "{said}");
    let back = lines.iter().rposition(|line| line["event"] == "log_changed").unwrap();
    assert!(lines[back..].iter().all(|line| line["level"] != "DEBUG"), "{said}");
}

fn store_certificate(dir: &Path, name: &str) {
    let key = KeyPair::generate().unwrap();
    let certificate = CertificateParams::new(vec![name.to_owned()]).unwrap().self_signed(&key).unwrap();
    std::fs::write(dir.join("cert.pem"), certificate.pem()).unwrap();
    std::fs::write(dir.join("key.pem"), key.serialize_pem()).unwrap();
}

#[test]
fn a_reload_says_what_came_of_it() {
    let dir = tempfile::tempdir().unwrap();
    store_certificate(dir.path(), "localhost");
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}certificate = \"cert.pem\"\nkey = \"key.pem\"\n"));
    let (done, said) = conclave(&node, &["reload"]);
    assert!(done && said.contains("cert.pem and its key have not changed"), "{said}");

    store_certificate(dir.path(), "localhost");
    let (done, said) = conclave(&node, &["reload"]);
    assert!(done && said.contains("cert.pem"), "{said}");
    node.await_said("reloaded the certificate from");

    store_certificate(dir.path(), "example.org");
    let (done, said) = conclave(&node, &["reload"]);
    assert!(!done && said.contains("cert.pem is not valid for localhost"), "{said}");

    std::fs::write(dir.path().join("key.pem"), "nothing").unwrap();
    let (done, said) = conclave(&node, &["reload"]);
    assert!(!done && said.contains("key.pem holds no private key"), "{said}");
}

#[test]
fn without_a_certificate_there_is_none_to_reload() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), WITHOUT_TLS);
    let (done, said) = conclave(&node, &["reload"]);
    assert!(!done && said.contains("this node has no certificate"), "{said}");
}
