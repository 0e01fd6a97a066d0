//! Remote addresses with an emoji, and domains in their other spelling.

use crate::common::RawClient;
use crate::common::account::request;
use crate::common::components::start_for;
use crate::common::peer::{SECRET, join};

const DESK: &str = "user@localhost/desk";

fn chat(from: &str, to: &str, text: &str) -> String {
    format!("<message type='chat' id='c' from='{from}' to='{to}'><body>{text}</body></message>")
}

#[test]
fn a_remote_user_with_an_emoji_talks_joins_and_is_blocked() {
    const FOX: &str = "🦊@böt.example/🌱";
    let (server, address) = start_for(&["böt.example"], &[("CONCLAVE_ROOM_CREATION", "world")]);
    let mut desk = server.bind("user", "desk");
    let mut bridge = RawClient::component(address, "xn--bt-fka.example", SECRET);
    bridge.until("urn:xmpp:ping");

    bridge.send(&chat(FOX, DESK, "hello"));
    assert!(desk.until("hello</body>").contains(FOX));
    desk.send(&chat(DESK, "🦊@xn--bt-fka.example/🌱", "welcome"));
    assert!(bridge.until("welcome</body>").contains(FOX));

    bridge.ask(&join(FOX, "🦊"), "<jid-malformed");
    desk.ask(&join(DESK, "🦊"), "<jid-malformed");
    bridge.seat(FOX, "Fox");

    request(&mut desk, "set", "<block xmlns='urn:xmpp:blocking'><item jid='🦊@xn--bt-fka.example'/></block>");
    bridge.ask(&chat(FOX, DESK, "blocked"), "<service-unavailable");
    request(&mut desk, "set", "<unblock xmlns='urn:xmpp:blocking'><item jid='🦊@böt.example'/></unblock>");
    bridge.send(&chat(FOX, DESK, "again"));
    desk.until("again</body>");
}
