//! `conclave serve --check`, and mistakes in the files that a node reads.

use std::net::TcpListener;
use std::path::Path;

use conclave_testkit::{Execute, WITHOUT_TLS};

use crate::common::{CONCLAVE, Reach, SelfSigned};

/// Checks the settings file that `Program::serve` uses. Returns the exit code, and the output with single spaces and DIR for the
/// directory.
fn check(dir: &Path, flags: &[&str]) -> (Option<i32>, String) {
    let mut command = CONCLAVE.command(&["serve", "--check", "--config"]);
    let output = command.arg(dir.join("conclave.toml")).args(flags).env("CONCLAVE_LOG", "warn").execute();
    let said = [output.stdout, output.stderr].concat().replace(dir.to_str().unwrap(), "DIR");
    (output.status.code(), said.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" "))
}

#[track_caller]
fn assert_says((code, said): (Option<i32>, String), expected: i32, parts: &[&str]) {
    assert_eq!(code, Some(expected), "{said}");
    for part in parts {
        assert!(said.contains(part), "{part} is missing in {said}");
    }
}

fn unstarted() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("conclave.toml"), format!("dir = \"data\"\n{WITHOUT_TLS}")).unwrap();
    dir
}

#[test]
fn a_check_names_each_source_prints_no_secret_and_creates_nothing() {
    let dir = unstarted();
    let (file, secret) = (dir.path().join("secret"), "0123456789abcdef".repeat(2));
    std::fs::write(&file, &secret).unwrap();
    let checked = check(dir.path(), &["--cluster-secret-file", file.to_str().unwrap(), "--enter-listen", "127.0.0.1:0"]);
    assert!(!checked.1.contains(&secret), "{}", checked.1);
    let lines = [
        "\ndomain localhost file DIR/conclave.toml:2\n",
        "\nlog warn variable CONCLAVE_LOG\n",
        "\nenter_listen 127.0.0.1:0 flag --enter-listen\n",
        "\nshards 16 default\n",
        "\nwarning directory: DIR/data has no data; the node would create a new cluster\n",
        "\nok secret: ",
        " open files: ",
        " MiB are free",
    ];
    assert_says(checked, 0, &lines);
    assert!(!dir.path().join("data").exists());
}

#[test]
fn a_check_fails_for_what_stops_a_start() {
    let dir = unstarted();
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let (taken, file) = (other.local_addr().unwrap().to_string(), dir.path().join("conclave.toml"));
    let (file, long) = (file.to_str().unwrap(), dir.path().join("d".repeat(120)));
    for (flags, error) in [
        (&["--http", &taken] as &[&str], "error http: cannot listen on 127.0.0.1:"),
        (&["--http", &taken, "--api", &taken], " of `http`; give each its own port"),
        (&["--dir", file], "error directory: DIR/conclave.toml is not a directory"),
        (&["--dir", long.to_str().unwrap()], "error directory: cannot create the admin socket"),
        (&["--enter", "never"], "error directory: DIR/data is empty"),
        (&["--certificate", file, "--key", file, "--c2s-tls", ""], "error certificate: DIR/conclave.toml holds no"),
        (&["--cluster-secret-file", file, "--enter-listen", "127.0.0.1:0"], "error secret: DIR/conclave.toml:1"),
    ] {
        assert_says(check(dir.path(), flags), 1, &[error, "conclave: the node would not start\n"]);
    }
}

#[test]
fn a_check_beside_the_running_node_knows_its_ports_and_its_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}shards = 2\n"));
    let own = node.status().addresses.c2s[0].to_string();
    let lines = [
        &format!("ok c2s: {own} is in use by this node"),
        "rooms_max 10000 cluster, overruling \"5\" (flag --rooms-max)",
        "warning cluster: `shards` is \"3\" here, but the cluster's \"2\" applies",
    ];
    assert_says(check(dir.path(), &["--c2s", &own, "--rooms-max", "5", "--shards", "3"]), 0, &lines);

    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let flags = ["--api", &other.local_addr().unwrap().to_string(), "--domain", "example.org"];
    assert_says(check(dir.path(), &flags), 1, &["error api: cannot listen", "error cluster: `domain` is \"example.org\""]);
}

#[test]
fn a_certificate_without_the_upload_host_is_named_wherever_the_operator_looks() {
    const WARNING: &str = "the certificate is not valid for upload.example.org, the host of `files_url`";
    let dir = tempfile::tempdir().unwrap();
    SelfSigned::of("localhost").store(dir.path());
    let settings = "certificate = 'cert.pem'\nkey = 'key.pem'\nc2s_tls = []\nwebsocket = ['127.0.0.1:0']\nshards = 1\n";
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}{settings}"));
    let set = |url| CONCLAVE.run(&node.dir, &["settings", "set", "files_url", url]).stderr;
    let is_in_status = || CONCLAVE.run(&node.dir, &["cluster", "status", "--json"]).stdout.contains(WARNING);

    for harmless in ["https://LOCALHOST:5281/files", "http://upload.example.org/files", ""] {
        assert_eq!(set(harmless), "", "{harmless}");
    }
    assert!(!is_in_status());

    assert!(set("https://upload.example.org:5281/files").contains(WARNING));
    node.await_said(WARNING);
    assert!(is_in_status());
    assert_says(check(dir.path(), &[]), 0, &[&format!("warning certificate: {WARNING}")]);

    let (code, said) = check(dir.path(), &["--websocket-behind-proxy=true"]);
    assert!(code == Some(0) && !said.contains(WARNING), "{said}");
}
