//! The credentials of XEP-0215 at a real TURN server. Needs Debian's package `coturn`.

mod relay;
mod site;

use std::net::TcpStream;
use std::process::{Command, Stdio};

use conclave_testkit::loopback::localhost_address;
use conclave_testkit::{KillOnDrop, STEP_LIMIT, await_set_up};

use crate::common::DevServer;
use crate::common::peer::last;

#[test]
fn coturn_relays_for_an_account_while_the_secrets_are_equal() {
    let dir = tempfile::tempdir().unwrap();
    let port = localhost_address().port();
    let flags = format!(
        "-n -L 127.0.0.1 -E 127.0.0.1 -p {port} -r localhost -l stdout -b db --pidfile pid --no-cli --no-tls --no-dtls --no-udp \
         --allow-loopback-peers --use-auth-secret --static-auth-secret shared"
    );
    let started =
        Command::new("turnserver").args(flags.split(' ')).current_dir(&dir).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let _coturn = KillOnDrop(started.expect("install coturn"));
    await_set_up(STEP_LIMIT, "coturn", || TcpStream::connect(("127.0.0.1", port)).ok());

    let (file, urls) = (dir.path().join("secret"), format!("stun:127.0.0.1:{port},turn:127.0.0.1:{port}?transport=tcp"));
    std::fs::write(&file, "\u{feff}shared\r\n").unwrap();
    let server = DevServer::start_with(&[("CONCLAVE_TURN_URLS", &urls), ("CONCLAVE_TURN_SECRET_FILE", file.to_str().unwrap())]);
    let mut desk = server.bind("user", "desk");
    let mut get = |query: &str| desk.ask(&format!("<iq type='get' id='1' to='localhost'>{query}</iq>"), "</iq>");
    let relays = |answer: String| {
        let [user, password, port] = ["username", "password", "port"].map(|name| last(&answer, name));
        let client = format!("30 turnutils_uclient -t -y -c -n 1 -u {user} -w {password} -p {port} 127.0.0.1");
        Command::new("timeout").args(client.split(' ')).output().unwrap().status.success()
    };
    let credentials = |service: &str| format!("<credentials xmlns='urn:xmpp:extdisco:2'><service {service}/></credentials>");
    for (query, expected) in [
        ("<query xmlns='http://jabber.org/protocol/disco#info'/>", "var='urn:xmpp:extdisco:2'"),
        ("<services xmlns='urn:xmpp:extdisco:2' type='stun'/>", "transport='udp'/></services>"),
        (&credentials("type='turn' host='127.0.0.1'"), "restricted='1'"),
        (&credentials("type='turn' host='other.example'"), "<item-not-found"),
        (&credentials("type='turn'"), "<bad-request"),
    ] {
        assert!(get(query).contains(expected), "{query}");
    }
    let services = "<services xmlns='urn:xmpp:extdisco:2'/>";
    assert!(relays(get(services)));
    std::fs::write(&file, "another").unwrap();
    assert!(!relays(get(services)));
    std::fs::remove_file(&file).unwrap();
    assert!(get(services).contains("type='wait'"));
}
