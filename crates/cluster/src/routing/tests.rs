mod direct_messages;

use super::*;

const VCARD: &str = "<vCard xmlns='vcard-temp'/>";
const PING: &str = "<ping xmlns='urn:xmpp:ping'/>";
const INFO: &str = "<query xmlns='http://jabber.org/protocol/disco#info'/>";
const ITEMS: &str = "<query xmlns='http://jabber.org/protocol/disco#items'/>";
const NODE: &str = "<query xmlns='http://jabber.org/protocol/disco#info' node='n'/>";
const UNKNOWN: &str = "<query xmlns='urn:example'/>";
const NO_COMMAND: &str = "<command xmlns='http://jabber.org/protocol/commands' node='n'/>";
const DESTROY: &str = "<command xmlns='http://jabber.org/protocol/commands' node='http://prosody.im/protocol/muc#destroy'/>";

/// The stanza's name and type, its `to`, its payload, and its destination. A reply must contain the text after "reply ".
type Row = (&'static str, &'static str, &'static str, &'static str);

/// The sender is ann@host/desk, a service admin.
const ROWS: &[Row] = &[
    // vCards
    ("iq set", "", VCARD, "reply service-unavailable"),
    ("iq get", "bob@host/desk", VCARD, "user bob@host/desk"),
    ("iq get", "host", VCARD, "reply service-unavailable"),
    ("iq get", "hall@rooms", VCARD, "room hall@rooms"),
    // The sender's account
    ("presence", "", "<priority>5</priority>", "broadcast Some(5), leave None"),
    ("presence unavailable", "", "<status>bye</status>", "broadcast None, leave Some(1)"),
    ("presence subscribe", "", "", "drop"),
    ("message", "", "", "user ann@host"),
    ("iq get", "", INFO, "reply registered"),
    ("iq get", "ann@host", INFO, "reply registered"),
    ("iq get", "", UNKNOWN, "reply service-unavailable"),
    ("iq result", "", "", "drop"),
    // Users
    ("message", "ann@host", "", "user ann@host"),
    ("presence", "bob@host", "", "user bob@host"),
    ("iq get", "ann@host/phone", PING, "user ann@host/phone"),
    ("iq get", "bob@host", INFO, "user bob@host"),
    // Rooms and their service
    ("message groupchat", "hall@rooms", "", "room hall@rooms"),
    ("presence", "hall@rooms/Ann", "", "room hall@rooms"),
    ("iq set", "rooms", DESTROY, "command ann@host"),
    ("iq set", "rooms", NO_COMMAND, "reply item-not-found"),
    ("iq get", "rooms", ITEMS, "room list"),
    ("iq get", "rooms", "<unique xmlns='http://jabber.org/protocol/muc#unique'/>", "reply >07070707070707070707070707070707<"),
    ("presence", "rooms", "", "drop"),
    // The server
    ("iq get", "host", INFO, "reply Conclave"),
    ("iq get", "host", INFO, "reply vcard-temp"),
    ("iq get", "host", ITEMS, "reply rooms"),
    ("iq get", "host", NODE, "reply item-not-found"),
    ("iq get", "host", PING, "reply result"),
    ("iq get", "host", "<query xmlns='jabber:iq:version'/>", concat!("reply ", env!("CARGO_PKG_VERSION"))),
    ("iq get", "host", "<time xmlns='urn:xmpp:time'/>", "reply 1970-01-01T00:01:00"),
    ("iq set", "host", PING, "reply service-unavailable"),
    ("iq result", "host", "", "drop"),
    ("message", "host", "", "reply service-unavailable"),
    ("presence", "host", "", "drop"),
    // Other servers
    ("message", "bob@elsewhere", "", "reply remote-server-not-found"),
    ("iq get", "bob@elsewhere", VCARD, "reply remote-server-not-found"),
    ("message error", "bob@elsewhere", "", "drop"),
];

const ROSTER: &str = "<query xmlns='jabber:iq:roster'/>";
const PUBSUB: &str = "<pubsub xmlns='http://jabber.org/protocol/pubsub'/>";

const ROWS_WITH_ACCOUNTS: &[Row] = &[
    // Queries go to the queried account.
    ("iq get", "", ROSTER, "home of ann@host"),
    ("iq get", "bob@host", PUBSUB, "home of bob@host"),
    ("iq get", "bob@host", VCARD, "home of bob@host"),
    ("iq get", "", INFO, "reply pubsub#publish-options"),
    ("iq get", "", PING, "reply result"),
    // All else passes the sender's own shard.
    ("iq set", "bob@host", PUBSUB, "home of ann@host"),
    ("iq result", "bob@host/desk", "", "home of ann@host"),
    ("message chat", "bob@host", "", "home of ann@host"),
    ("presence subscribe", "bob@host", "", "home of ann@host"),
    ("presence", "", "", "broadcast Some(0), leave None"),
    ("message chat", "bob@host", "<paused xmlns='http://jabber.org/protocol/chatstates'/>", "user bob@host"),
    // What needs no home
    ("iq result", "", "", "drop"),
    ("iq set", "bob@host/desk", ROSTER, "reply service-unavailable"),
    ("iq get", "bob@host", ROSTER, "reply forbidden"),
    ("iq set", "bob@host", "<query xmlns='urn:xmpp:mam:2'/>", "reply forbidden"),
    ("iq set", "bob@host", VCARD, "reply forbidden"),
    ("iq get", "bob@host", UNKNOWN, "reply service-unavailable"),
    // The server
    ("iq get", "host", INFO, "reply urn:xmpp:carbons:2"),
    ("iq get", "host", "<query xmlns='jabber:iq:last'/>", "reply seconds='42'"),
    ("iq get", "", "<query xmlns='jabber:iq:register'/>", "Show"),
    ("iq set", "host", "<query xmlns='jabber:iq:register'><username>Ann</username><password>p</password></query>", "Password"),
    (
        "iq set",
        "",
        "<query xmlns='jabber:iq:register'><username>bob</username><password>p</password></query>",
        "reply not-allowed",
    ),
    ("iq set", "", "<query xmlns='jabber:iq:register'><remove/></query>", "reply not-allowed"),
    ("iq get", "hall@rooms", "<query xmlns='jabber:iq:register'/>", "room hall@rooms"),
];

#[test]
fn each_stanza_has_the_destination_of_its_row() {
    for (has_account_features, rows) in [(false, ROWS), (true, ROWS_WITH_ACCOUNTS)] {
        for &(head, to, payload, expected) in rows {
            let found = describe(route_from_ann(stanza(head, to, payload), has_account_features));
            let fits = match (expected.strip_prefix("reply "), found.strip_prefix("reply ")) {
                (Some(part), Some(reply)) => reply.contains(part),
                _ => found == expected,
            };
            assert!(fits, "{head} to {to:?} with {payload}: expected {expected}, found {found}");
        }
    }
}

/// The parser refuses such an IQ, so no row can have it.
#[test]
fn a_request_to_the_server_needs_a_payload() {
    let Stanza::Iq(iq) = stanza("iq result", "host", "") else { unreachable!() };
    let empty = Stanza::Iq(Iq { kind: conclave_xmpp::IqKind::Get, ..iq });
    assert!(describe(route_from_ann(empty, false)).contains("bad-request"));
}

fn stanza(head: &str, to: &str, payload: &str) -> Stanza {
    let (name, kind) = head.split_once(' ').unwrap_or((head, ""));
    let attribute = |name, value: &str| if value.is_empty() { String::new() } else { format!(" {name}='{value}'") };
    let text =
        format!("<{name} xmlns='jabber:client' id='1'{}{}>{payload}</{name}>", attribute("type", kind), attribute("to", to));
    Stanza::from_text(text.as_bytes()).unwrap()
}

fn route_from_ann(stanza: Stanza, has_account_features: bool) -> Destination {
    let jid = |text| BareJid::parse(text).unwrap();
    let context = RoutingContext {
        domain: &jid("host"),
        service_domain: &jid("rooms"),
        service: &|| Arc::new(Service { admins: vec![jid("ann@host")], ..Service::default() }),
        now: || Timestamp(60_000),
        random: || [7; 32],
        uptime: &|| 42,
        has_account_features,
        components: &Vec::new,
        has_blocklist: &|| false,
    };
    route(&FullJid::parse("ann@host/desk").unwrap(), stanza, &context)
}

fn describe(destination: Destination) -> String {
    match destination {
        Destination::Reply(None) => "drop".to_owned(),
        Destination::Reply(Some(reply)) => format!("reply {}", String::from_utf8(reply.for_receiver("ann@host/desk")).unwrap()),
        Destination::Room(room, _) => format!("room {room}"),
        Destination::User(to, _) => format!("user {to}"),
        Destination::Accounts(account, _) => format!("home of {account}"),
        Destination::Registration(request, _) => format!("{request:?}"),
        Destination::ExternalServices(_) => "external services".to_owned(),
        Destination::Broadcast { priority, leave_rooms, .. } => {
            format!("broadcast {priority:?}, leave {:?}", leave_rooms.map(|payloads| payloads.len()))
        }
        Destination::Command(admin, ..) => format!("command {admin}"),
        Destination::Conversations(..) => "conversations".to_owned(),
        Destination::RoomSearch(..) => "room search".to_owned(),
        Destination::RoomList(..) => "room list".to_owned(),
    }
}
