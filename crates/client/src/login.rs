//! What a client sends to log in with SASL PLAIN (RFC 4616) and to bind a resource (RFC 6120 §7).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use conclave_xmpp::element::escape_attribute;
use conclave_xmpp::{Element, FullJid, Jid, ns};

/// One round trip of a login, for clients that do not parse XML.
pub struct LoginStep {
    /// The XML that the client sends.
    pub say: String,
    /// A substring of the server's reply that signals success. No refusal contains it.
    pub mark: &'static str,
}

/// The four steps of a login: open a stream, authenticate, restart the stream, bind. A client may stop after any step.
pub fn steps(jid: &FullJid, password: &str) -> [LoginStep; 4] {
    let stream = || LoginStep { say: header(jid), mark: "</stream:features>" };
    let auth = LoginStep { say: auth(jid, password).to_string(), mark: "<success" };
    let bind = LoginStep { say: bind(jid).to_string(), mark: "</bind></iq>" };
    [stream(), auth, stream(), bind]
}

/// The header that opens a stream to the JID's domain.
pub fn header(jid: &Jid) -> String {
    let mut header = String::from("<?xml version='1.0'?><stream:stream xmlns='jabber:client'");
    header.push_str(" xmlns:stream='http://etherx.jabber.org/streams' to='");
    escape_attribute(&mut header, jid.domain());
    header.push_str("' version='1.0'>");
    header
}

pub(crate) fn auth(jid: &FullJid, password: &str) -> Element {
    let response = STANDARD.encode(format!("\0{}\0{password}", jid.local().unwrap_or_default()));
    Element::new("auth", ns::SASL).with("mechanism", "PLAIN").with_text(&response)
}

pub(crate) fn bind(jid: &FullJid) -> Element {
    let resource = Element::new("resource", ns::BIND).with_text(jid.resource().unwrap_or_default());
    let bind = Element::new("bind", ns::BIND).with_child(resource);
    Element::new("iq", ns::CLIENT).with("type", "set").with("id", "bind").with_child(bind)
}
