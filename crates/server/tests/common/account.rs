//! An account with data of each kind.

use std::net::SocketAddr;

use conclave_testkit::{Execute, Serving};
use conclave_xmpp::FullJid;

use super::{CONCLAVE, RawClient, Reach};

pub const ARCHIVE: &str = "<query xmlns='urn:xmpp:mam:2'/>";

/// The payloads of an IQ set and of an IQ get, and a part of the get's result. `LARGE` stands for [`large_text`].
pub const STORED: [(&str, &str, &str); 6] = [
    (
        "<query xmlns='jabber:iq:roster'><item jid='nurse@localhost' name='Nurse'><group>House</group></item></query>",
        "<query xmlns='jabber:iq:roster'/>",
        "name='Nurse'><group>House</group>",
    ),
    (
        "<block xmlns='urn:xmpp:blocking'><item jid='tybalt@localhost'/></block>",
        "<blocklist xmlns='urn:xmpp:blocking'/>",
        "tybalt@localhost",
    ),
    ("<vCard xmlns='vcard-temp'><FN>Juliet</FN></vCard>", "<vCard xmlns='vcard-temp'/>", "<FN>Juliet</FN>"),
    (
        "<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'>LARGE</notes></query>",
        "<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'/></query>",
        ">LARGE</notes>",
    ),
    (
        "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:bookmarks:1'>\
         <item id='garden@conference.localhost'><conference xmlns='urn:xmpp:bookmarks:1' name='Garden'/></item></publish></pubsub>",
        "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>",
        "name='Garden'",
    ),
    (
        "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:example:keys'>\
         <item id='current'><keys xmlns='urn:example:keys'>LARGE</keys></item></publish></pubsub>",
        "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:example:keys'/></pubsub>",
        ">LARGE</keys>",
    ),
];

/// 60 KB that differ from place to place.
pub fn large_text() -> String {
    (10_000..20_000).map(|number| format!("{number}\"")).collect()
}

/// Sends an IQ to the own account, which must succeed. Returns all that came up to the end of its result.
#[track_caller]
pub fn request(client: &mut RawClient, kind: &str, payload: &str) -> String {
    let mut said = client.ask(&format!("<iq type='{kind}' id='own'>{payload}</iq>"), " id='own'") + &client.until(">");
    if !said.ends_with("/>") {
        said += &client.until("</iq>");
    }
    assert!(!said.contains("type='error'"), "{said}");
    said
}

/// Creates `user` with the data of [`STORED`], and `user2` without any. Returns a session of `user`.
pub fn furnish(node: &Serving) -> RawClient {
    for name in ["user", "user2"] {
        CONCLAVE.at(&node.dir, &["user", "add", name]).env("CONCLAVE_PASSWORD", "password").execute().success();
    }
    let mut owner = node.bind("user", "owner");
    for (set, ..) in STORED {
        request(&mut owner, "set", &set.replace("LARGE", &large_text()));
    }
    owner
}

/// The token in the link of an invitation or a reset, for a browser or for a client.
pub fn link_token(link: &str) -> String {
    link.trim().rsplit(['#', '=']).next().unwrap().to_owned()
}

pub fn preauth(token: &str, content: &str) -> String {
    format!("<iq type='set' id='p'><preauth xmlns='urn:xmpp:pars:0' token='{token}'>{content}</preauth></iq>")
}

pub fn registration(name: &str, password: &str) -> String {
    let fields = format!("<username>{name}</username><password>{password}</password>");
    format!("<iq type='set' id='r'><query xmlns='jabber:iq:register'>{fields}</query></iq>")
}

/// Uses the link of an invitation or a reset, on a stream that has not logged in.
#[track_caller]
pub fn use_link(mut stranger: RawClient, link: &str, name: &str, password: &str) {
    stranger.ask(&preauth(&link_token(link), ""), "type='result'/>");
    stranger.ask(&registration(name, password), "type='result'/>");
}

/// A password that a user may choose. The usual one of the tests is too common.
pub const CHOSEN: &str = "a walk in the garden";

/// Binds a session of an account that has chosen its password.
pub fn chooser(c2s: SocketAddr, name: &str) -> RawClient {
    RawClient::logging_in(c2s, 4, &FullJid::parse(&format!("{name}@localhost/phone")).unwrap(), CHOSEN)
}

/// Asks to resume a session of `user`, who has chosen its password.
pub fn resume_as_chooser(c2s: SocketAddr, token: &str) -> RawClient {
    let mut client = RawClient::logging_in(c2s, 3, &FullJid::parse("user@localhost/phone").unwrap(), CHOSEN);
    client.send(&format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>"));
    client
}
