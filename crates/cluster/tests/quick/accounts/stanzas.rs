//! Writes the stanzas of the tests, and looks into the replies.

use conclave_xmpp::ns;
use sha2::{Digest, Sha256};

pub const ROSTER: &str = "<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>";
pub const BLOCKLIST: &str = "<iq type='get' id='blocklist'><blocklist xmlns='urn:xmpp:blocking'/></iq>";
pub const RESULT: &str = "type='result'";
pub const WAIT: &str = "<error type='wait'><resource-constraint";

pub fn chat(to: &str, body: &str) -> String {
    format!("<message to='{to}@o' type='chat' id='{body:.8}'><body>{body}</body></message>")
}

pub fn hinted(to: &str, body: &str, hint: &str) -> String {
    chat(to, body).replace("</body>", &format!("</body><{hint} xmlns='urn:xmpp:hints'/>"))
}

pub fn chat_state(to: &str, hint: &str) -> String {
    format!("<message to='{to}@o' type='chat'><gone xmlns='{}'/>{hint}</message>", ns::CHAT_STATES)
}

pub fn presence(to: &str, kind: &str) -> String {
    format!("<presence to='{to}@o' type='{kind}'/>")
}

pub fn set(payload: &str) -> String {
    format!("<iq type='set' id='set'>{payload}</iq>")
}

pub fn iq(kind: &str, to: &str, payload: &str) -> String {
    format!("<iq type='{kind}' to='{to}@o' id='iq'>{payload}</iq>")
}

pub fn contact(name: &str, attributes: &str) -> String {
    set(&format!("<query xmlns='jabber:iq:roster'><item jid='{name}@o' {attributes}/></query>"))
}

/// `verb` is `block` or `unblock`.
pub fn blocking(verb: &str, name: &str) -> String {
    set(&format!("<{verb} xmlns='urn:xmpp:blocking'><item jid='{name}@o'/></{verb}>"))
}

pub fn carbons(verb: &str) -> String {
    set(&format!("<{verb} xmlns='urn:xmpp:carbons:2'/>"))
}

pub fn pubsub(request: &str) -> String {
    format!("<pubsub xmlns='{}'>{request}</pubsub>", ns::PUBSUB)
}

pub fn items(of: &str, node: &str) -> String {
    iq("get", of, &pubsub(&format!("<items node='{node}'/>")))
}

pub fn subscribe(subscriber: &str, to: &str, node: &str) -> String {
    iq("set", to, &pubsub(&format!("<subscribe node='{node}' jid='{subscriber}@o'/>")))
}

/// A comma separates the values of an option.
pub fn form(kind: &str, options: &[(&str, &str)]) -> String {
    let field = |(name, values): &(&str, &str)| {
        format!("<field var='pubsub#{name}'><value>{}</value></field>", values.replace(',', "</value><value>"))
    };
    let kind = format!("<field var='FORM_TYPE' type='hidden'><value>{}#{kind}</value></field>", ns::PUBSUB);
    format!("<x xmlns='jabber:x:data' type='submit'>{kind}{}</x>", options.iter().map(field).collect::<String>())
}

pub fn as_owner(request: &str) -> String {
    format!("<pubsub xmlns='{}'>{request}</pubsub>", ns::PUBSUB_OWNER)
}

pub fn configure(node: &str, options: &[(&str, &str)]) -> String {
    set(&as_owner(&format!("<configure node='{node}'>{}</configure>", form("node_config", options))))
}

/// The ids of the PEP items in `text`, joined.
pub fn item_ids(text: &str) -> String {
    between(text, "<item id='", '\'').concat()
}

pub fn publish(node: &str, id: &str, payload: &str, options: &[(&str, &str)]) -> String {
    let form = form("publish-options", options);
    set(&pubsub(&format!(
        "<publish node='{node}'><item id='{id}'>{payload}</item></publish><publish-options>{form}</publish-options>"
    )))
}

/// An element of exactly this size.
pub fn payload(bytes: usize) -> String {
    format!("<x xmlns='x'>{}</x>", "x".repeat(bytes - "<x xmlns='x'></x>".len()))
}

/// A presence with caps, and the answer to the server's query: the client wants the events of `node`.
pub fn wanting(node: &str) -> [String; 2] {
    let digits = u64::from_be_bytes(Sha256::digest("client#1")[..8].try_into().unwrap());
    let features = format!("<query xmlns='{}'><feature var='{node}+notify'/></query>", ns::DISCO_INFO);
    let presence = format!("<presence><c xmlns='{}' hash='sha-1' node='client' ver='1'/></presence>", ns::CAPS);
    [presence, format!("<iq type='result' id='caps-{digits:016x}'>{features}</iq>")]
}

/// Each piece of `text` between `start` and `end`.
pub fn between(text: &str, start: &str, end: char) -> Vec<String> {
    text.split(start).skip(1).map(|rest| rest.split(end).next().unwrap().to_owned()).collect()
}

pub fn bodies(text: &str) -> Vec<String> {
    between(text, "<body>", '<')
}

#[track_caller]
pub fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part} in: {text:.2000}");
}

#[track_caller]
pub fn lacks(text: &str, part: &str) {
    assert!(!text.contains(part), "{part} in: {text:.2000}");
}
