//! `s2s_push_only`, with mock push services behind Debian's Prosody. No domain has an SRV record, so both servers need port 5269,
//! and each test has a network namespace.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, TcpStream};
use std::process::Command;

use conclave_testkit::authority::Issued;
use conclave_testkit::{KillOnDrop, STEP_LIMIT, Serving, await_set_up, in_own_network};
use conclave_xmpp::{FullJid, ns};
use tempfile::TempDir;

use crate::common::peer::{MUC, SECRET, last};
use crate::common::sites::World;
use crate::common::{CONCLAVE, RawClient, Reach};

const NODE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
const PROSODY: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 3));
const COMPONENT_PORT: u16 = 5347;

const ROOM: &str = "hall@conference.a.example";
const PING: &str = "<ping xmlns='urn:xmpp:ping'/>";

/// Both have valid certificates and addresses.
const UNLISTED: [&str; 2] = ["other.example", "conference.push.example"];

struct Servers {
    node: Serving,
    _prosody: KillOnDrop,
    _world: World,
    _dir: TempDir,
}

impl Servers {
    fn start() -> Servers {
        let world = World::new();
        let dir = tempfile::tempdir().unwrap();
        for (domain, address) in [("a.example", NODE), ("push.example", PROSODY), ("other.example", PROSODY)] {
            let home = dir.path().join(domain);
            fs::create_dir(&home).unwrap();
            world.authority.issue(&home, domain, Issued::ServerOnly);
            world.names.add_address(domain, address);
            world.names.add_address(&format!("conference.{domain}"), address);
        }

        let names = world.names.address;
        let mut command = Command::new("prosody");
        command.args(["-F", "--config", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/slow/push_only/prosody.cfg.lua")]);
        command.env("TEST_DIR", dir.path()).env("TEST_SECRET", SECRET);
        command.env("TEST_NAME_SERVER", format!("{}@{}", names.ip(), names.port()));
        let prosody = KillOnDrop(command.spawn().expect("install prosody and lua-unbound"));
        await_set_up(STEP_LIMIT, "Prosody", || TcpStream::connect((PROSODY, COMPONENT_PORT)).ok());

        fs::write(dir.path().join("a.example/components"), format!("own.example {SECRET}")).unwrap();
        let settings = format!(
            "domain = 'a.example'
            shards = 2
            c2s = ['127.0.0.1:0']
            plain_without_tls = 'loopback'
            certificate = 'cert.pem'
            key = 'key.pem'
            log = 'info,conclave_streams::peers=debug'
            s2s = ['{NODE}:5269']
            s2s_push_only = ['push.example']
            component_listen = ['127.0.0.1:0']
            components_file = 'components'
            s2s_ca_file = 'ca.pem'
            s2s_name_servers = ['{names}']
            s2s_networks = ['{PROSODY}']
            limits.room_lock_seconds_max = 0"
        );
        let node = CONCLAVE.serve(&dir.path().join("a.example"), &settings);
        node.await_said("accepting the streams of peers");
        Servers { node, _prosody: prosody, _world: world, _dir: dir }
    }

    fn new_user(&self, name: &str) -> RawClient {
        CONCLAVE.run(&self.node.dir, &["user", "add", &format!("{name}@a.example")]).success();

        let jid = FullJid::parse(&format!("{name}@a.example/phone")).unwrap();
        let mut client = RawClient::logging_in(self.node.status().addresses.c2s[0], 4, &jid, "secret");
        client.ask("<presence/>", "<presence");
        client
    }
}

fn service(domain: &str) -> RawClient {
    let mut stream = RawClient::component((PROSODY, COMPONENT_PORT).into(), domain, SECRET);
    stream.until("<handshake/>");
    stream
}

#[test]
fn an_app_registers_and_its_service_gets_a_push_by_dialback() {
    in_own_network(|| {
        let servers = Servers::start();
        let mut service = service("push.example");
        let mut phone = servers.new_user("ann");

        // Conversations asks its service for a node first.
        let command = "<command xmlns='http://jabber.org/protocol/commands' node='register-push-fcm'/>";
        phone.send(&format!("<iq type='set' id='register' to='push.example'>{command}</iq>"));
        service.until("register-push-fcm");
        service.send(&format!("<iq type='result' id='register' from='push.example' to='ann@a.example/phone'>{command}</iq>"));
        assert_eq!(last(&phone.until("register-push-fcm"), "type"), "result");
        assert!(servers.node.await_said("verifying a dialback key of ").starts_with("push.example"));

        let enable = format!("<iq type='set' id='on'><enable xmlns='{}' jid='push.example' node='device'/></iq>", ns::PUSH);
        phone.ask(&enable, "id='on' type='result'");
        phone.ask("</stream:stream>", "</stream:stream>");

        let mut sender = servers.new_user("robert");
        sender.send("<message type='chat' to='ann@a.example'><body>confidential</body></message>");
        let push = service.until("</pubsub>");
        assert_eq!([last(&push, "from"), last(&push, "node")], ["a.example", "device"]);
        assert!(!push.contains("confidential") && !push.contains("robert"), "{push}");
    });
}

#[test]
fn a_push_service_cannot_write_join_or_read() {
    in_own_network(|| {
        let servers = Servers::start();
        let mut service = service("push.example");
        let mut ann = servers.new_user("ann");
        ann.ask(&format!("<presence to='{ROOM}/Ann'>{MUC}</presence>"), "<subject");
        ann.ask(&format!("<message type='groupchat' to='{ROOM}'><body>confidential</body></message>"), "confidential");
        ann.ask("<message type='chat' to='push.example'><body>confidential</body></message>", "<remote-server-not-found");

        let head = "from='guest@push.example/desk' id='1'";
        service.send(&format!("<message {head} type='error' to='ann@a.example/phone'><body>hello</body></message>"));
        for stanza in [
            format!("<message {head} type='chat' to='ann@a.example'><body>hello</body></message>"),
            format!("<presence {head} type='subscribe' to='ann@a.example'/>"),
            format!("<presence {head} to='{ROOM}/guest'>{MUC}</presence>"),
            format!("<message {head} type='groupchat' to='{ROOM}'><body>hello</body></message>"),
            format!("<iq {head} type='set' to='{ROOM}'><query xmlns='{}'/></iq>", ns::MAM),
            format!("<iq {head} type='get' to='ann@a.example'><vCard xmlns='vcard-temp'/></iq>"),
            format!("<iq {head} type='get' to='ann@a.example/phone'>{PING}</iq>"),
            format!(
                "<iq from='push.example' id='1' type='get' to='conference.a.example'><query xmlns='{}'/></iq>",
                ns::DISCO_ITEMS
            ),
        ] {
            let answer = service.ask(&stanza, "</error>");
            assert!(answer.contains("s2s_push_only") && !answer.contains("confidential"), "{stanza}: {answer}");
        }
        service.ask(&format!("<iq from='push.example' to='a.example' id='2' type='get'>{PING}</iq>"), "type='result'");

        // An IQ error passes, and arrives after all that the service has sent before.
        ann.send(&format!("<iq type='get' id='last' to='push.example'>{PING}</iq>"));
        service.until("id='last'");
        let error = "<error type='cancel'><gone xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
        service.send(&format!("<iq type='error' id='last' from='push.example' to='ann@a.example/phone'>{error}</iq>"));
        let received = ann.until("<gone");
        assert!(!received.contains("guest"), "{received}");
    });
}

#[test]
fn other_domains_and_subdomains_get_no_stream() {
    in_own_network(|| {
        let servers = Servers::start();
        let mut ann = servers.new_user("ann");

        for domain in UNLISTED {
            let mut stranger = service(domain);
            ann.ask(&format!("<iq type='get' id='1' to='{domain}'>{PING}</iq>"), "<remote-server-not-found");
            stranger.ask(&format!("<iq from='{domain}' to='a.example' id='2' type='get'>{PING}</iq>"), "</error>");
        }

        servers.node.await_said("refused another server");
        assert!(!servers.node.said().contains("has authenticated its stream"));
    });
}

#[test]
fn an_app_can_enable_only_a_listed_service_or_a_component() {
    in_own_network(|| {
        let servers = Servers::start();
        let mut phone = servers.new_user("ann");
        let request = |verb, jid| format!("<iq type='set' id='push'><{verb} xmlns='{}' jid='{jid}' node='n'/></iq>", ns::PUSH);

        for domain in UNLISTED {
            let refusal = phone.ask(&request("enable", domain), "</error>");
            assert!(refusal.contains("<not-allowed") && refusal.contains(&format!("push service {domain};")), "{refusal}");
            phone.ask(&request("disable", domain), "id='push' type='result'");
        }
        for jid in ["push.example", "app@PUSH.example", "own.example"] {
            phone.ask(&request("enable", jid), "id='push' type='result'");
        }
        phone.ask(&request("enable", "a.example"), "must be another server or a component");

        servers.node.await_said("refused a request for other.example");
        assert_eq!(servers.node.said().matches("refused a request for").count(), 1);
    });
}

#[test]
fn a_user_reads_that_the_site_does_not_federate_and_the_log_names_a_service_at_which_an_app_registers() {
    in_own_network(|| {
        let servers = Servers::start();
        let mut ann = servers.new_user("ann");

        for stanza in [
            "<message type='chat' to='bob@other.example'><body>hello</body></message>",
            "<message type='chat' to='bob@push.example'><body>hello</body></message>",
            &format!("<presence to='hall@conference.other.example/Ann'>{MUC}</presence>"),
            "<iq type='set' id='1' to='app.example'><command xmlns='http://jabber.org/protocol/commands' node='register'/></iq>",
        ] {
            let answer = ann.ask(stanza, "</error>");
            assert!(answer.contains("<remote-server-not-found") && answer.contains("this site does not federate"), "{answer}");
        }

        assert!(servers.node.await_said("refused a request for ").starts_with("app.example"));
    });
}
