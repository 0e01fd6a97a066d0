//! Logins of the installations of a client.

use super::DevServer;
use super::tls::Secure;

pub const PHONE: &str = "0b6e1c52-77aa-4d0e-8f19-3c2d9a41e6b7";

/// Logs in as `user` at one of the server's nodes, by XEP-0388 and XEP-0386. Returns the client and its `<success/>`.
pub fn log_in(server: &DevServer, node: usize, agent: &str, tag: &str, resume: &str) -> (Secure, String) {
    let mut client = Secure::direct_at(server, server.dev.nodes()[node]["c2s_tls"].as_str().unwrap());
    client.header();
    client.send(&format!(
        "<authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAcGFzc3dvcmQ=</initial-response>\
         <user-agent id='{agent}'/>{resume}<bind xmlns='urn:xmpp:bind:0'><tag>{tag}</tag>\
         <enable xmlns='urn:xmpp:sm:3' resume='true'/></bind></authenticate>"
    ));
    let success = client.until("</success>");
    (client, success)
}

#[track_caller]
pub fn still_lives(client: &mut Secure) {
    client.ask("<iq type='get' id='alive' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>", "id='alive'");
}
