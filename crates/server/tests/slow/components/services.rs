//! The services that components have, and other servers lack.

use conclave_testkit::authority::Issued;
use tempfile::NamedTempFile;

use crate::common::components::{bridge_at, start};
use crate::common::peer::{SECRET, last};
use crate::common::sites::{ALLOWS_LOOPBACK, World};

const TURN: &str = "turn:127.0.0.1:9";
const SERVICES: &str = "<services xmlns='urn:xmpp:extdisco:2'/>";

fn turn_secret() -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, SECRET).unwrap();
    file
}

#[test]
fn a_component_uploads_within_one_quota_for_all_its_addresses() {
    let (server, address) = start(&[("CONCLAVE_ACCOUNT_FILES_MAX", "1"), ("CONCLAVE_REMOTE_DOMAIN_FACTOR", "2")]);
    let mut bridge = bridge_at(address);
    let info = "<query xmlns='http://jabber.org/protocol/disco#info'/>";
    bridge.ask(&format!("<iq type='get' id='i' to='upload.localhost'>{info}</iq>"), "max-file-size");

    let web = server.web(1);
    bridge.upload(web, b"rose").get(web).has(b"rose");

    let request = "<request xmlns='urn:xmpp:http:upload:0' filename='a' size='1'/>";
    for (from, expected) in [("ann@bridge.localhost/r", "<put "), ("bob@bridge.localhost", "at most 2 files")] {
        let answer = bridge.ask(&format!("<iq type='get' id='s' from='{from}' to='upload.localhost'>{request}</iq>"), expected);
        assert_eq!([last(&answer, "from"), last(&answer, "to")], ["upload.localhost", from]);
    }
}

#[test]
fn a_component_gets_credentials_for_turn() {
    let secret = turn_secret();
    let (_server, address) =
        start(&[("CONCLAVE_TURN_URLS", TURN), ("CONCLAVE_TURN_SECRET_FILE", secret.path().to_str().unwrap())]);

    bridge_at(address).ask(&format!("<iq type='get' id='t' to='localhost'>{SERVICES}</iq>"), "password=");
}

#[test]
fn another_server_gets_no_credentials_for_turn() {
    let world = World::new();
    let secret = turn_secret();
    let settings = format!("{ALLOWS_LOOPBACK}\nturn_urls = ['{TURN}']\nturn_secret_file = '{}'", secret.path().display());
    let sites = ["a.example", "b.example"].map(|domain| world.site(domain, Issued::Valid, &settings));
    sites.iter().for_each(|site| world.publish(site, "xmpp-server"));

    let mut ann = sites[0].user();
    for (to, expected) in [("a.example", "password="), ("b.example", "<service-unavailable")] {
        ann.ask(&format!("<iq type='get' id='t' to='{to}'>{SERVICES}</iq>"), expected);
    }
}
