//! Clusters of one node each on loopback, with a name server and a CA of their own.

use std::process::Command;

use conclave_testkit::Serving;
use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::name_server::NameServer;
use conclave_xmpp::FullJid;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::common::{CONCLAVE, RawClient, Reach};

pub const ALLOWS_LOOPBACK: &str = "s2s_networks = ['127.0.0.1']";

pub struct World {
    pub names: NameServer,
    pub authority: Authority,
}

/// A cluster with the account `user`.
pub struct Site {
    pub node: Serving,
    pub dir: TempDir,
    domain: &'static str,
}

impl World {
    pub fn new() -> World {
        World { names: NameServer::start(), authority: Authority::generate() }
    }

    /// `a.example` is reached by STARTTLS. `b.example` is reached by direct TLS, and has a certificate for servers only.
    pub fn pair(&self) -> (Site, Site) {
        let a = self.site("a.example", Issued::Valid, ALLOWS_LOOPBACK);
        let b = self.site("b.example", Issued::ServerOnly, ALLOWS_LOOPBACK);
        self.publish(&a, "xmpp-server");
        self.publish(&b, "xmpps-server");
        (a, b)
    }

    pub fn site(&self, domain: &'static str, kind: Issued, settings: &str) -> Site {
        let site = self.start(tempfile::tempdir().unwrap(), domain, kind, settings);
        CONCLAVE.run(&site.node.dir, &["user", "add", &format!("user@{domain}")]).success();
        site
    }

    /// Two clusters with the same data, and so with the same secret for dialback.
    pub fn twins(&self, domain: &'static str, kinds: [Issued; 2]) -> [Site; 2] {
        let mut first = self.site(domain, Issued::Valid, "");
        first.node.end(Signal::TERM);
        kinds.map(|kind| {
            let dir = tempfile::tempdir().unwrap();
            assert!(Command::new("cp").arg("-a").arg(&first.node.dir).arg(dir.path()).status().unwrap().success());
            self.start(dir, domain, kind, ALLOWS_LOOPBACK)
        })
    }

    pub fn publish(&self, site: &Site, service: &str) {
        let addresses = site.node.status().addresses;
        let listener = if service == "xmpps-server" { addresses.s2s_tls[0] } else { addresses.s2s[0] };
        self.names.point(service, site.domain, listener);
        self.names.point(service, &format!("conference.{}", site.domain), listener);
    }

    fn start(&self, dir: TempDir, domain: &'static str, kind: Issued, more: &str) -> Site {
        self.authority.issue(dir.path(), domain, kind);
        let settings = format!(
            "domain = '{domain}'\nshards = 2\nc2s = ['127.0.0.1:0']\nc2s_tls = []\nplain_without_tls = 'loopback'\n\
             peer_listen = '127.0.0.1:0'\ncertificate = 'cert.pem'\nkey = 'key.pem'\nlog = 'info,conclave_streams::peers=debug'\n\
             s2s = ['127.0.0.1:0']\ns2s_tls = ['127.0.0.1:0']\ns2s_ca_file = 'ca.pem'\ns2s_name_servers = ['{}']\n\
             site_only_rooms = false\nlimits.room_lock_seconds_max = 0\n{more}",
            self.names.address
        );
        let node = CONCLAVE.serve(dir.path(), &settings);
        node.await_said("accepting the streams of peers");
        Site { node, dir, domain }
    }
}

impl Site {
    /// The client `user@DOMAIN/desk`, which has asked for its roster and sent its presence.
    pub fn user(&self) -> RawClient {
        let jid = FullJid::parse(&format!("user@{}/desk", self.domain)).unwrap();
        let mut client = RawClient::logging_in(self.node.status().addresses.c2s[0], 4, &jid, "secret");
        client.ask("<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq><presence/>", "<presence");
        client
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the log of {}:\n{}", self.domain, self.node.said());
        }
    }
}
