//! Remote addresses with an emoji, and domains in their other spelling.

use std::sync::Arc;

use conclave_accounts::RemoteStanza;
use conclave_cluster::routing::addresses::check_remote;
use conclave_muc::Service;
use conclave_testkit::authority::Issued;
use conclave_xmpp::Feature;

use crate::common::RawClient;
use crate::common::account::request;
use crate::common::peer::{SECRET, join};
use crate::common::sites::{ALLOWS_LOOPBACK, World};
use crate::components::start_for;

const DESK: &str = "user@localhost/desk";

fn chat(from: &str, to: &str, text: &str) -> String {
    format!("<message type='chat' id='c' from='{from}' to='{to}'><body>{text}</body></message>")
}

#[test]
fn a_remote_user_with_an_emoji_talks_joins_and_is_blocked() {
    const FOX: &str = "🦊@böt.example/🌱";
    let (server, address) = start_for("böt.example", &[("CONCLAVE_ROOM_CREATION", "world")]);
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

#[test]
fn no_older_node_gets_a_sender_with_an_emoji() {
    let remote = RemoteStanza::from_text(chat("far/🦊", DESK, "hello").as_bytes()).unwrap();
    let passes = |feature_level| check_remote(&remote, &|| Arc::new(Service { feature_level, ..Service::default() })).is_ok();

    let level = Feature::WiderAddresses.level();
    assert_eq!([level - 1, level].map(passes), [false, true]);
}

#[test]
fn a_cluster_is_reached_in_its_other_spelling_and_rosters_follow_its_own() {
    let world = World::new();
    let near = world.site("a.example", Issued::Valid, ALLOWS_LOOPBACK);
    let far = world.site(
        "xn--bcher-kva.example",
        Issued::Valid,
        &format!("{ALLOWS_LOOPBACK}\nroom_creation = 'admins'\nadmins = ['user@bücher.example']"),
    );
    world.publish(&near, "xmpp-server");
    world.publish(&far, "xmpp-server");
    let (mut ann, mut bob) = (near.user(), far.user());

    ann.send("<presence type='subscribe' to='user@bücher.example'/>");
    bob.until("type='subscribe'");
    bob.send("<presence type='subscribed' to='user@a.example'/>");
    ann.until("jid='user@bücher.example' subscription='remove'");
    ann.until("jid='user@xn--bcher-kva.example' subscription='to'");

    let creation = "<presence to='hall@conference.bücher.example/Bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>";
    assert!(bob.ask(creation, "code='201'").contains("from='hall@conference.xn--bcher-kva.example/Bob'"));
}
