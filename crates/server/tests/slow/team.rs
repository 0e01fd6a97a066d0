//! Follows "Three machines with HAProxy and certbot" of docs/guide/haproxy.md, up to the first message.
//! Needs `haproxy`, `openssl` and `npm`.

mod machine;

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;

use conclave_client::login;
use conclave_testkit::net::{self, talk};
use conclave_testkit::{STEP_LIMIT, within};
use conclave_xmpp::FullJid;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use self::machine::Machine;
use crate::common::{HEADER, SelfSigned, between, join, tls_client};
use crate::manual::page::{self, Section};

type TlsStream = StreamOwned<ClientConnection, TcpStream>;

const PASSWORD: &str = "a long password";

const CLIENT_PORTS: [u16; 3] = [443, 5222, 5223];

/// `.ci/converse` has downloaded the archive.
const CONVERSE_FROM_FILE: &str = "--converse \"$DOWNLOADS\"/converse.js-*.tgz --web-chat-dir /opt/converse";

struct Site {
    machines: [Machine; 3],
    certificate: SelfSigned,
}

#[test]
fn six_steps_lead_from_empty_machines_to_the_first_message() {
    let steps = steps();
    let [_dns, copy, install, start, admin, invite] = &steps[..] else { panic!("the page has {} steps", steps.len()) };

    let dir = tempfile::tempdir().unwrap();
    let site = Site::set_up(dir.path(), copy, install, start);

    site.follow_link(&site.machines[0].run(&admin.script("user admin")), "ada");
    site.follow_link(&site.machines[0].run(&invite.script("invite")), "bob");
    assert_eq!(steps.iter().flat_map(Section::unused).collect::<Vec<_>>(), [""; 0]);
    site.check_pages();

    let mut ada = enter(site.connect(1, 5222), "ada");
    let mut bob = enter(site.connect(2, 5223), "bob");
    talk(&mut bob, "<message type='groupchat' to='general@conference.localhost'><body>Hello</body></message>", "Hello");
    talk(&mut ada, "", "<body>Hello</body>");
}

/// To the remaining machine, this is the same as being cut off from the others.
#[test]
fn in_an_outage_a_machine_refuses_clients_and_keeps_the_console() {
    let steps = steps();
    let dir = tempfile::tempdir().unwrap();
    let mut site = Site::set_up(dir.path(), &steps[1], &steps[2], &steps[3]);
    site.machines[2].run("conclave cluster wait");
    site.check_pages();

    site.machines[0].node = None;
    site.machines[1].node = None;
    for port in CLIENT_PORTS {
        within(STEP_LIMIT, "a closed port", || TcpStream::connect(site.machines[2].public(port)).err());
    }
    site.await_api(8443, "/console/");

    site.machines[2].node = None;
    within(STEP_LIMIT, "a closed port", || TcpStream::connect(site.machines[2].public(8443)).err());
    site.machines[2].start_node();
    site.await_api(8443, "/console/");

    site.machines[0].start_node();
    for port in CLIENT_PORTS {
        site.connect(2, port);
    }
    site.await_api(8443, "/v1/openapi.json");
}

fn steps() -> Vec<Section> {
    let sections = Section::all("guide/haproxy.md").into_iter();
    let layout = sections.skip_while(|section| section.title != "Three machines with HAProxy and certbot");
    layout.skip(1).take_while(|section| section.title.starts_with(char::is_numeric)).collect()
}

impl Site {
    fn set_up(dir: &Path, copy: &Section, install: &Section, start: &Section) -> Site {
        let machines = [1, 2, 3].map(|number| Machine::new(dir.join(format!("192.0.2.{number}"))));
        let mut site = Site { machines, certificate: SelfSigned::of("localhost") };

        let computer = Machine::new(dir.join("computer"));
        fs::write(computer.root.join("conclave_1.deb"), "").unwrap();
        computer.run(&copy.script("scp"));
        site.install(install);
        site.start(start);
        site
    }

    fn install(&mut self, step: &Section) {
        let nodes = self.machines.each_ref().map(|machine| machine.address.to_string()).join(",");
        for machine in &mut self.machines {
            // The test's host has all three addresses.
            let addresses = format!("{nodes} --address {}", machine.address);
            let script = step.script("setup").with("10.0.0.1,10.0.0.2,10.0.0.3", addresses);
            machine.run(&script.with("--converse", CONVERSE_FROM_FILE));
            machine.start_haproxy();
        }
    }

    fn start(&mut self, step: &Section) {
        for machine in &self.machines {
            machine.run(&step.script("certbot"));

            // A CA asks several times. HAProxy takes turns, so one request could reach the right machine without a retry.
            machine.answer_challenge(&self.machines[0]);
            machine.answer_challenge(&self.machines[0]);

            // `deploy/certbot-hook-check` tests the hook that does this.
            fs::write(machine.root.join("etc/conclave/fullchain.pem"), self.certificate.certificate.pem()).unwrap();
            fs::write(machine.root.join("etc/conclave/key.pem"), self.certificate.key.serialize_pem()).unwrap();
        }
        self.machines.iter_mut().for_each(Machine::start_node);
    }

    /// Retries until the health check of the machine's HAProxy has found a node.
    fn connect(&self, machine: usize, port: u16) -> TlsStream {
        within(STEP_LIMIT, "a node behind HAProxy", || {
            let mut tcp = TcpStream::connect(self.machines[machine].public(port)).ok()?;
            tcp.set_read_timeout(Some(STEP_LIMIT)).unwrap();
            if port == 5222 {
                tcp.write_all(HEADER.as_bytes()).ok()?;
                tcp.peek(&mut [0]).ok().filter(|length| *length > 0)?;
                talk(&mut tcp, "", "</stream:features>");
                talk(&mut tcp, "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "/>");
            }

            let mut tls = tls_client(self.certificate.certificate.der().clone());
            tls.complete_io(&mut tcp).ok()?;
            Some(StreamOwned::new(tls, tcp))
        })
    }

    /// Sends the stanzas of the page behind the link that a command has `printed`.
    fn follow_link(&self, printed: &str, name: &str) {
        let token = between(printed, "https://localhost/join#", "\n");
        let mut stream = self.connect(0, 5223);
        talk(&mut stream, &HEADER, "</stream:features>");

        for payload in [
            format!("<preauth xmlns='urn:xmpp:pars:0' token='{token}'/>"),
            format!("<query xmlns='jabber:iq:register'><username>{name}</username><password>{PASSWORD}</password></query>"),
        ] {
            talk(&mut stream, &format!("<iq type='set' id='i'>{payload}</iq>"), "type='result'");
        }
    }

    fn check_pages(&self) {
        for path in ["/join", "/chat/", "/chat/converse.min.js"] {
            talk(&mut self.connect(1, 443), &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n"), "HTTP/1.1 200 ");
        }

        self.await_api(8443, "/console/");

        let manual = page::read("docs/applications/backend-api.md");
        let forwarders_port = between(&manual, "OPTIONS=--api https://10.0.0.1:", ",").parse().unwrap();
        self.await_api(forwarders_port, "/v1/openapi.json");
    }

    fn await_api(&self, port: u16, path: &str) {
        // On loopback, `api` has no TLS.
        within(STEP_LIMIT, path, || {
            let response = net::try_get(self.machines[2].public(port), path, Some(STEP_LIMIT));
            response.ok().filter(|response| response.starts_with("HTTP/1.1 200 "))
        });
    }
}

/// Logs in, and joins the room that the bookmarks name.
fn enter(mut stream: TlsStream, name: &str) -> TlsStream {
    for step in login::steps(&FullJid::parse(&format!("{name}@localhost/desk")).unwrap(), PASSWORD) {
        talk(&mut stream, &step.say, step.mark);
    }

    let query = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>";
    let bookmarks = talk(&mut stream, &format!("<iq type='get' id='b'>{query}</iq>"), "</pubsub>");
    talk(&mut stream, &join(&between(&bookmarks, "<item id='", "@"), name), "<subject");
    stream
}
