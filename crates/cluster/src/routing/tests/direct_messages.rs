//! What passes with `direct_messages = false`.

use conclave_accounts::RemoteStanza;

use super::*;

const REFUSED: &str = "`direct_messages` is off";
const SUBSCRIBE: &str = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><subscribe node='n' jid='ann@host'/></pubsub>";
/// The routing goes on, to find that the test's server has no gateway.
const ABROAD: &str = "remote-server-not-found";

const SENT: &[Row] = &[
    ("message chat", "bob@host", "", REFUSED),
    ("message groupchat", "bob@host/desk", "", REFUSED),
    ("message chat", "bob@host", "<paused xmlns='http://jabber.org/protocol/chatstates'/>", REFUSED),
    ("message error", "bob@host/desk", "", "drop"),
    ("presence", "bob@host", "", REFUSED),
    ("presence subscribe", "bob@host", "", REFUSED),
    ("presence subscribed", "bob@host", "", REFUSED),
    ("iq get", "bob@host/desk", UNKNOWN, REFUSED),
    ("iq result", "bob@host/desk", UNKNOWN, "drop"),
    ("iq set", "bob@host", SUBSCRIBE, REFUSED),
    ("message chat", "bob@far", "", REFUSED),
    ("message chat", "far", "", REFUSED),
    ("presence", "hall@rooms.far/Ann", "", REFUSED),
    ("iq get", "bob@host", VCARD, "home of bob@host"),
    ("iq get", "bob@host", PUBSUB, "home of bob@host"),
    ("message chat", "ann@host/phone", "", "home of ann@host"),
    ("message groupchat", "hall@rooms", "", "room hall@rooms"),
    ("iq get", "host", PING, "result"),
    ("message chat", "help@bots", "", ABROAD),
    ("iq set", "push.far", NO_COMMAND, ABROAD),
];

fn when_off<T>(route: impl FnOnce(&RoutingContext) -> T) -> T {
    route(&RoutingContext {
        service: &|| Arc::new(Service { direct_messages: false, ..Service::default() }),
        components: &|| vec![BareJid::from_stored("bots")],
        domain: &BareJid::from_stored("host"),
        service_domain: &BareJid::from_stored("rooms"),
        has_account_features: true,
        has_blocklist: &|| false,
        now: Timestamp::default,
        random: || [0; 32],
        uptime: &|| 0,
    })
}

fn send(stanza: Stanza) -> Destination {
    when_off(|context| route(&FullJid::parse("ann@host/desk").unwrap(), stanza, context))
}

#[test]
fn a_user_reaches_rooms_profiles_and_components_but_no_other_user() {
    for &(head, to, payload, expected) in SENT {
        let found = describe(send(stanza(head, to, payload)));
        assert!(found.contains(expected), "{head} to {to} with {payload}: {found}");
    }
}

#[test]
fn a_cancellation_passes_without_its_text() {
    let routed = send(stanza("presence unsubscribed", "bob@host", "<status>call me</status>"));
    assert!(matches!(&routed, Destination::Accounts(_, sent) if sent.payloads().is_empty()), "{routed:?}");
}

#[test]
fn a_component_reaches_a_user_but_a_remote_user_does_not() {
    for (from, received, expected) in [
        ("bob@far/desk", stanza("message chat", "ann@host", ""), REFUSED),
        ("far", stanza("message chat", "ann@host", ""), REFUSED),
        ("bob@far", stanza("presence subscribe", "ann@host", ""), REFUSED),
        ("bob@far/desk", stanza("iq set", "ann@host/desk", UNKNOWN), REFUSED),
        ("bob@far/desk", stanza("presence", "ann@host", ""), "Reply(None)"),
        ("bob@far/desk", stanza("iq result", "ann@host/desk", ""), "Reply(None)"),
        ("bob@far/desk", stanza("iq get", "ann@host", VCARD), "Home"),
        ("bob@far", stanza("presence unsubscribe", "ann@host", ""), "Home"),
        ("push.far", stanza("iq result", "ann@host/desk", ""), "Home"),
    ] {
        let to = received.head().to.clone().unwrap();
        let received = RemoteStanza::new(Jid::parse(from).unwrap(), to, received);

        let found = format!("{:?}", when_off(|context| route_remote(&received, context)));
        assert!(found.contains(expected), "{received:?}: {found}");
        assert!(matches!(when_off(|context| route_component(&received, context)), RemoteDestination::Home(_)));
    }
}
