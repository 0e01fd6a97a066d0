//! Local accounts and a component that plays a bot, a contact and a remote room.

use crate::common::RawClient;
use crate::common::components::{bridge_at, chat, connect, start};
use crate::common::peer::{MUC, last, talk};

const DESK: &str = "user@localhost/desk";

#[test]
fn a_component_needs_its_secret_and_speaks_only_for_its_domain() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("user", "desk");
    desk.ask(
        "<iq type='get' id='i' to='localhost'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>",
        "jid='bridge.localhost'",
    );
    assert!(RawClient::component(address, "bridge.localhost", "a guess").rest().contains("<not-authorized"));
    desk.ask(&chat("bot@bridge.localhost", "anybody?"), "busy or not connected");
    desk.ask(&chat("bot@far.example", "anybody?"), "<remote-server-not-found");
    let (mut older, mut bridge) = (bridge_at(address), bridge_at(address));
    assert!(older.rest().contains("<conflict"));
    bridge.send(&format!("<message from='admin@localhost/x' to='{DESK}'><body>forged</body></message>"));
    assert!(bridge.rest().contains("<invalid-from"));
    let mut bridge = bridge_at(address);
    bridge.ask(
        &format!("<iq type='set' id='p' from='bridge.localhost' to='{DESK}'><query xmlns='jabber:iq:roster'/></iq>"),
        "<service-unavailable",
    );
    bridge.ask(
        "<iq type='set' id='a' from='bot@bridge.localhost' to='user@localhost'><query xmlns='urn:xmpp:mam:2'/></iq>",
        "<forbidden",
    );
    let forged =
        "<stanza-id xmlns='urn:xmpp:sid:0' by='user@localhost' id='forged'/><sent xmlns='urn:xmpp:carbons:2'>forged</sent>";
    bridge.send(&format!("<message type='chat' from='bot@bridge.localhost' to='{DESK}'>{forged}<body>honest</body></message>"));
    assert!(!desk.until("honest</body>").contains("forged"));
}

#[test]
fn a_stanza_above_an_unannounced_limit_goes_back_alone() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("user", "desk");
    let mut bridge = connect(address);
    bridge.confirm();

    desk.send(&["before", &"x".repeat(50_000), "after"].map(|text| chat("bot@bridge.localhost", text)).concat());
    bridge.until("before</body>");
    bridge.answer_ping();
    bridge.until("after</body>");
    bridge.send("<stream:error><policy-violation xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error>");
    bridge.rest();

    assert_eq!(connect(address).until("after</body>").matches("<message").count(), 1);
    desk.until("too long for the recipient");
}

#[test]
fn a_remote_room_keeps_its_order_and_hears_a_leave_before_the_next_join() {
    let (server, address) = start(&[]);
    let (mut desk, mut bridge) = (server.bind("user", "desk"), bridge_at(address));
    let join = format!("<presence to='den@bridge.localhost/Me'>{MUC}</presence>");
    desk.send(&join);
    bridge.until(MUC);
    let of = |number: usize| {
        let route = format!("from='den@bridge.localhost/{number}' to='{DESK}'");
        format!("<presence {route}/><message {route} type='groupchat'><body>hello</body></message>")
    };
    bridge.send(&(0..200).map(of).collect::<String>());
    let heard = desk.until("/199' type='groupchat'");
    let nicks =
        heard.split("den@bridge.localhost/").skip(1).map(|rest| rest.split_once('\'').unwrap().0.parse::<usize>().unwrap());
    assert!(nicks.eq((0..200).flat_map(|number| [number; 2])) && !heard.contains("stanza-id"), "{heard}");

    let mut next = server.bind("user", "desk");
    next.send(&join);
    assert!(bridge.until(MUC).contains("type='unavailable'"));
    next.send("</stream:stream>");
    bridge.until("type='unavailable'");
    assert_eq!(last(&bridge.ask(&of(7), "<service-unavailable"), "to"), "den@bridge.localhost/7");
}

#[test]
fn a_remote_contact_sees_an_account_only_while_it_is_subscribed() {
    let (server, address) = start(&[]);
    let (mut desk, mut bridge) = (server.bind("user", "desk"), bridge_at(address));
    let presence = |kind: &str| format!("<presence type='{kind}' from='bot@bridge.localhost/r' to='user@localhost'/>");
    desk.ask("<presence><status>here</status></presence>", "here</status>");
    assert!(!bridge.ask(&presence("probe"), "type='unsubscribed'").contains("here"));
    bridge.send(&presence("subscribe"));
    desk.until("from='bot@bridge.localhost' type='subscribe'");
    desk.send("<presence type='subscribed' to='bot@bridge.localhost'/>");
    bridge.until("here</status>");
    let publish = "<publish node='urn:example:mood'><item><calm xmlns='urn:example:mood'/></item></publish>";
    desk.send(&format!("<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{publish}</pubsub></iq>"));
    bridge.until("<calm");
    assert!(bridge.ask(&presence("probe"), "<calm").contains("here</status>"));
    desk.ask("<iq type='set' id='v'><vCard xmlns='vcard-temp'><FN>Una</FN></vCard></iq>", "id='v'");
    for from in ["bridge.localhost", "bot@bridge.localhost", "bot@bridge.localhost/r"] {
        let card = bridge
            .ask(&format!("<iq type='get' id='v' from='{from}' to='user@localhost'><vCard xmlns='vcard-temp'/></iq>"), "Una");
        assert_eq!(last(&card, "to"), from);
    }
    server.dev.user(&["del", "user@localhost", "--now"]);
    bridge.until("type='unsubscribed'");
}

#[test]
fn a_component_that_stops_reading_is_still_read_and_delays_nobody() {
    let (server, address) = start(&[]);
    let (mut desk, mut bridge) = (server.bind("admin", "desk"), connect(address));
    bridge.confirm();
    desk.create_room("hall", "Admin");
    bridge.seat("bot@bridge.localhost/r", "Bot");
    // This is twice what the gateway writes without a confirmation.
    (0..40).for_each(|_| desk.say("hall", &"x".repeat(55_000)));
    bridge.send(&talk("bot@bridge.localhost/r", "heard"));
    desk.until("heard</body>");
}

#[test]
fn each_query_of_a_remote_address_gets_an_answer_although_the_results_do_not_fit() {
    let (server, address) = start(&[("CONCLAVE_OUTBOUND_QUEUE_BYTES_MAX", "524288")]);
    let card = format!("<iq type='set' id='v'><vCard xmlns='vcard-temp'><DESC>{}</DESC></vCard></iq>", "x".repeat(50_000));
    server.bind("user", "desk").ask(&card, "id='v' type='result'");
    let mut bridge = bridge_at(address);
    bridge.send(
        &"<iq type='get' id='v' from='bot@bridge.localhost/r' to='user@localhost'><vCard xmlns='vcard-temp'/></iq>".repeat(60),
    );
    (0..60).for_each(|_| assert_eq!(last(&bridge.until(" id='v'"), "to"), "bot@bridge.localhost/r"));
}
