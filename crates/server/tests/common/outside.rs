//! A node with outside sources of logins, and clients that try to log in.

use std::net::SocketAddr;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use conclave_client::login;
use conclave_testkit::{Execute, Finished, Serving, WITHOUT_TLS};
use conclave_xmpp::FullJid;

use super::{CONCLAVE, RawClient, Reach};

pub const REFUSED: &str = "not-authorized";
pub const LATER: &str = "temporary-auth-failure";

pub struct Site {
    pub node: Serving,
    pub c2s: SocketAddr,
}

impl Site {
    /// Starts a node that logs the reason for each failed login, and delays none. `local` has a stored password.
    pub fn start(dir: &Path, settings: &str) -> Site {
        let usual = "shards = 1\nadmins = ['root@localhost']\nlog = 'debug'\n[limits]\nlogin_failures_per_minute = 0\n";
        let is_new = !dir.join("data").exists();
        let node = CONCLAVE.serve(dir, &format!("{WITHOUT_TLS}{settings}\n{usual}"));
        let site = Site { c2s: node.status().addresses.c2s[0], node };
        if is_new {
            site.user("add local --local").success();
        }
        site
    }

    /// Runs `conclave user`.
    pub fn user(&self, words: &str) -> Finished {
        let words: Vec<&str> = ["user"].into_iter().chain(words.split(' ')).collect();
        CONCLAVE.at(&self.node.dir, &words).env("CONCLAVE_PASSWORD", "password").execute()
    }

    /// Runs `conclave serve --check` with the node's settings and further flags.
    pub fn check(&self, flags: &[&str]) -> Finished {
        CONCLAVE
            .command(&["serve", "--check", "--config"])
            .arg(self.node.dir.with_file_name("conclave.toml"))
            .args(flags)
            .execute()
    }

    pub fn plain(&self, name: &str, password: &str) -> String {
        attempt(self.c2s, "PLAIN", &format!("\0{name}\0{password}"))
    }

    pub fn bearer(&self, token: &str) -> String {
        attempt(self.c2s, "OAUTHBEARER", &format!("n,,\x01auth=Bearer {token}\x01\x01"))
    }

    pub fn session(&self, name: &str, password: &str) -> RawClient {
        RawClient::logging_in(self.c2s, 4, &FullJid::parse(&format!("{name}@localhost/desk")).unwrap(), password)
    }
}

/// Logs in and binds a resource. Returns the name of the session's account, or the condition of the failure.
pub fn attempt(c2s: SocketAddr, mechanism: &str, message: &str) -> String {
    const SASL: &str = "xmlns='urn:ietf:params:xml:ns:xmpp-sasl'";
    let mut client = RawClient::after(c2s, 1, "any", "any");
    let mut reply = client.ask(&format!("<auth {SASL} mechanism='{mechanism}'>{}</auth>", STANDARD.encode(message)), ">");
    if reply.contains("<challenge") {
        // RFC 7628 §3.2.3: the client acknowledges the error.
        client.until("</challenge>");
        reply = client.ask(&format!("<response {SASL}>AQ==</response>"), ">");
    }
    if reply.contains("<failure") {
        return client.until("/>").trim_matches(['<', '/', '>']).to_owned();
    }
    let [.., restart, bind] = login::steps(&FullJid::parse("any@localhost/attempt").unwrap(), "");
    client.ask(&restart.say, restart.mark);
    client.ask(&bind.say, "<jid>");
    client.until("@").replace('@', "")
}
