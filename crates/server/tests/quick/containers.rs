//! What the program meets in a container: terminals, commands right after the start, and no root certificates.

use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::socket;
use conclave_testkit::{Execute, WITHOUT_TLS, poll};
use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat, open};

use crate::common::CONCLAVE;

#[test]
fn a_backup_never_goes_through_a_terminal() {
    let dir = tempfile::tempdir().unwrap();
    let terminal =
        || open("/dev/ptmx", OFlags::RDWR | OFlags::NOCTTY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).unwrap();
    for line in [
        "create - --dir data",
        "create /dev/stdout --dir data",
        "salvage --accept-loss - data",
        "check -",
        "restore - --dir data",
        "extract - rooms garden",
    ] {
        let mut command = CONCLAVE.command(&["backup"]);
        let said = command.args(line.split(' ')).current_dir(&dir).stdin(terminal()).stdout(terminal()).execute().failure();
        assert!(["is a terminal", "leave out -t", "add -T"].iter().all(|part| said.contains(part)), "{line}: {said}");
        assert_eq!(dir.path().read_dir().unwrap().count(), 0, "{line}");
    }
}

#[test]
fn a_node_has_its_socket_before_it_reads_its_files_and_says_that_it_waits() {
    let (dir, seed) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (dir, seed) = (dir.path(), seed.local_addr().unwrap());
    std::fs::write(dir.join("secret"), "s".repeat(32)).unwrap();
    mknodat(CWD, dir.join("slow"), FileType::Fifo, Mode::RWXU, 0).unwrap();
    let settings = format!(
        "{WITHOUT_TLS}initial_nodes = 1\nseeds = ['{seed}']\ncluster_secret_file = 'secret'\n\
         enter_listen = '127.0.0.1:0'\n\
         peer_listen = '127.0.0.1:0'\npeer_advertise = '{seed}'\ncomponent_listen = ['127.0.0.1:0']\ncomponents_file = 'slow'"
    );
    let node = CONCLAVE.spawn_serve(dir, &settings, &[]);
    // The pipe opens once the node reads it, and holds the node there.
    let slow = poll(Duration::from_secs(30), Duration::from_millis(5), || {
        open(dir.join("slow"), OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).map_err(|_| node.said())
    });
    AdminClient::connect(&node.dir).unwrap();
    drop(slow);
    let said = CONCLAVE.run(&node.dir, &["user", "add", "romeo"]).failure();
    assert!(said.contains("it waits for") && said.contains("conclave cluster wait"), "{said}");
}

#[test]
fn a_command_waits_for_the_socket_of_an_expected_node() {
    let (dir, mut listener) = (tempfile::tempdir().unwrap(), None);
    AdminClient::connect_patiently(dir.path(), || false).unwrap_err();
    let start = || listener.replace(UnixListener::bind(socket(dir.path())).unwrap()).is_none();
    AdminClient::connect_patiently(dir.path(), start).unwrap();
}

#[test]
fn a_part_that_needs_root_certificates_says_if_there_are_none() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, closed) = (dir.path(), TcpListener::bind("127.0.0.1:0").unwrap());
    let at = closed.local_addr().unwrap();
    std::thread::spawn(move || closed.incoming().for_each(drop));
    CONCLAVE.command(&["prepare", "--domain", "localhost"]).arg(dir).execute().success();
    std::fs::write(dir.join("keys"), "id secret").unwrap();
    let base = format!("{WITHOUT_TLS}certificate = 'fullchain.pem'\nkey = 'key.pem'\nc2s_tls = []\n");
    let check = |part: &str, roots: &str| {
        std::fs::write(dir.join("settings"), format!("dir = 'data'\n{base}{part}")).unwrap();
        let mut command = CONCLAVE.command(&["serve", "--check", "--config", "settings"]);
        command.current_dir(dir).env_clear().env("SSL_CERT_FILE", roots).execute().success()
    };
    let federation = format!("s2s = ['127.0.0.1:0']\ns2s_name_servers = ['{at}']\n");
    for (part, setting) in [
        (federation.clone(), "`s2s_ca_file`"),
        (format!("ldap_urls = ['ldaps://{at}']\nldap_base = 'o=test'"), "`ldap_ca_file`"),
        (format!("token_issuer = 'https://{at}'\ntoken_audience = 'chat'"), "`token_ca_file`"),
        (format!("files_s3 = 'https://{at}'\nfiles_s3_bucket = 'b'\nfiles_s3_keys_file = 'keys'"), "SSL_CERT_FILE"),
    ] {
        let (said, parts) = (check(&part, "/dev/null"), ["no root certificates", "ca-certificates", setting]);
        assert!(said.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{said}");
    }
    assert!(check(&federation, "fullchain.pem").contains("has 1 root certificates"));
    let needless = format!("{federation}s2s_ca_file = 'fullchain.pem'\nldap_urls = ['ldap://{at}']\nldap_base = 'o=test'");
    assert!(!check(&needless, "/dev/null").contains("root certificates"));
    let bare = [("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "/dev/null")];
    CONCLAVE.spawn_serve(dir, &format!("{base}{federation}"), &bare).await_said("no root certificates");
}
