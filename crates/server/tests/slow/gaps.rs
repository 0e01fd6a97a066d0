//! A local user is in the room of a component, whose streams end in order or break.

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::{Dev, STEP_LIMIT, send_signal, within};
use conclave_xmpp::ns;
use rustix::process::Signal;

use crate::common::components::{bridge_at, start};
use crate::common::peer::{MUC, SECRET};
use crate::common::{DevServer, RawClient};

const ROOM: &str = "den@bridge.localhost";
const ROUTE: &str = "from='den@bridge.localhost/Me' to='user@localhost/desk'";
const REQUEST: &str = "id='seat-repair-";
const TIMED_OUT: &str = "currently unreachable";

/// The text is also the line's id.
fn line(text: &str) -> String {
    let id = format!("<stanza-id xmlns='{}' by='{ROOM}' id='{text}'/>", ns::STANZA_ID);
    format!("<message {ROUTE} type='groupchat'><body>{text}</body>{id}</message>")
}

fn join(desk: &mut RawClient) {
    desk.send(&format!("<presence to='{ROOM}/Me'>{MUC}</presence>"));
}

fn admit(bridge: &mut RawClient) {
    bridge.until(MUC);
    confirm(bridge);
}

fn confirm(bridge: &mut RawClient) {
    bridge.send(&format!("<presence {ROUTE}><x xmlns='{}'><status code='110'/></x></presence>", ns::MUC_USER));
}

/// Checks that the client gets a new line, and nothing before it but the answer to its join.
#[track_caller]
fn assert_seated(bridge: &mut RawClient, desk: &mut RawClient, text: &str) {
    bridge.send(&line(text));
    let heard = desk.until("</body>");
    assert!(heard.ends_with(&format!("{text}</body>")) && !heard.contains("unavailable"), "{heard}");
}

fn next_request(bridge: &mut RawClient) -> String {
    bridge.until(REQUEST);
    format!("seat-repair-{}", bridge.until("'").trim_end_matches('\''))
}

struct Query {
    id: String,
    text: String,
}

/// Answers the requests of a repair, up to its query of the archive. Another gap can make the repair begin again.
fn next_query(bridge: &mut RawClient) -> Query {
    loop {
        let id = next_request(bridge);

        // Only the IQs have a type.
        let head = bridge.until(">");
        if !head.contains("type=") {
            confirm(bridge);
            continue;
        }

        let text = head + &bridge.until("</iq>");
        if text.contains("queryid") {
            return Query { id, text };
        }

        let features = format!("<query xmlns='{}'><feature var='{}'/></query>", ns::DISCO_INFO, ns::MAM);
        let payload = if text.contains(ns::PING) { "" } else { &features };
        bridge.send(&format!("<iq {ROUTE} id='{id}' type='result'>{payload}</iq>"));
    }
}

/// Answers a repair from an archive that has the line `lost` after the line `last`.
#[track_caller]
fn give_archive(bridge: &mut RawClient, last: &str) {
    let Query { id: query, text: asked } = next_query(bridge);
    assert!(asked.contains(&format!("<after>{last}</after>")), "{asked}");

    let route = format!("from='{ROOM}' to='user@localhost/desk'");
    let message = line("lost").replace("<message", &format!("<message xmlns='{}'", ns::CLIENT));
    let delay = format!("<delay xmlns='{}' stamp='9999-01-01T00:00:00Z'/>", ns::DELAY);
    let forwarded = format!("<forwarded xmlns='{}'>{delay}{message}</forwarded>", ns::FORWARD);
    bridge.send(&format!(
        "<message {route}><result xmlns='{}' queryid='{query}' id='lost'>{forwarded}</result></message>",
        ns::MAM
    ));
    bridge.send(&format!("<iq {route} id='{query}' type='result'><fin xmlns='{}' complete='true'/></iq>", ns::MAM));
}

/// Plays the room on a new stream, and checks that the client gets the lost line before a later one.
#[track_caller]
fn assert_repaired(bridge: &mut RawClient, desk: &mut RawClient, last: &str, later: &str) {
    bridge.send(&line(later));
    give_archive(bridge, last);

    let heard = desk.until(&format!("{later}</body>"));
    assert!(heard.contains("lost</body>") && !heard.contains("unavailable") && !heard.contains("missing"), "{heard}");
}

fn bridge_through(dev: &Dev, node: usize) -> RawClient {
    let status = AdminClient::connect(&dev.node_dir(node)).unwrap().obtain(&GetStatus {}).unwrap();
    bridge_at(status.addresses.component[0])
}

#[test]
fn a_broken_stream_is_repaired_from_its_last_line_and_a_closed_one_needs_no_repair() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("user", "desk");
    let mut bridge = bridge_at(address);
    join(&mut desk);
    admit(&mut bridge);
    bridge.ask("</stream:stream>", "</stream:stream>");

    let mut bridge = bridge_at(address);
    assert_seated(&mut bridge, &mut desk, "first");
    let talk: String = (0..100).map(|number| line(&number.to_string())).collect();
    bridge.send(&(talk + &line("last") + "</broken>"));
    bridge.rest();
    drop(bridge);

    let mut bridge = bridge_at(address);
    assert_repaired(&mut bridge, &mut desk, "last", "later");
    within(STEP_LIMIT, "the count", || server.metrics().contains("conclave_remote_repairs_total 1\n").then_some(()));

    // When Prosody stops, its rooms remove the occupants who have unacknowledged stanzas.
    bridge.send("<stream:error><system-shutdown xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error>");
    bridge.rest();
    drop(bridge);
    assert_repaired(&mut bridge_at(address), &mut desk, "later", "restarted");
}

#[test]
fn a_line_on_a_second_stream_does_not_hide_the_gap_of_a_first_one_that_looks_open() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("user", "desk");
    let mut stalled = bridge_at(address);
    join(&mut desk);
    admit(&mut stalled);
    assert_seated(&mut stalled, &mut desk, "first");

    let mut bridge = bridge_at(address);
    bridge.send(&line("later"));

    let asked = next_query(&mut bridge).text;
    assert!(asked.contains("<after>first</after>"), "{asked}");
}

fn three_nodes(settings: &[(&str, &str)]) -> DevServer {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("components");
    std::fs::write(&file, format!("bridge.localhost {SECRET}")).unwrap();

    let own = [
        ("CONCLAVE_COMPONENTS_FILE", file.to_str().unwrap()),
        ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0"),
        ("CONCLAVE_SITE_ONLY_ROOMS", "false"),
    ];
    DevServer::start_in(dir, 3, &[&own, settings].concat())
}

/// Freezes all nodes but the gateway. The room then sends `headlines` headline messages and one line, each with a body of 50 kB.
/// The gateway must bounce the line with one of `errors`, and the home must begin a repair.
fn assert_repair_after_bounce(headlines: usize, errors: &[&str]) {
    let body = format!("<body>{}</body>", "x".repeat(50_000));
    let headline = format!("<message from='{ROOM}' to='user@localhost/gone' type='headline'>{body}</message>");
    let lost = line("lost").replace("<body>lost</body>", &body).replace("<message", "<message id='bounces'");

    // The gateway keeps its lease, and so its stream.
    let server = three_nodes(&[("CONCLAVE_NODE_SILENT_MS", "120000")]);
    let dev = &server.dev;
    let gateway = within(STEP_LIMIT, "a gateway", || dev.status(1)?["gateway"].as_u64()) as usize;

    let mut desk = RawClient::after(dev.address(gateway - 1, "c2s"), 4, "user", "desk");
    let mut bridge = bridge_through(dev, gateway);
    join(&mut desk);
    admit(&mut bridge);
    assert_seated(&mut bridge, &mut desk, "first");

    let others = [gateway % 3, (gateway + 1) % 3].map(|index| dev.process_of(index));
    others.iter().for_each(|process| send_signal(*process, Signal::STOP));
    bridge.send(&format!("{}{lost}", headline.repeat(headlines)));
    bridge.until("id='bounces'");
    let bounce = bridge.until("</error>");
    assert!(errors.iter().any(|error| bounce.contains(error)), "{bounce}");
    others.iter().for_each(|process| send_signal(*process, Signal::CONT));

    // A line that has timed out may have arrived all the same.
    let asked = next_query(&mut bridge).text;
    assert!(asked.contains("<after>first</after>") || asked.contains("<after>lost</after>"), "{asked}");
}

#[test]
fn a_line_that_times_out_on_its_way_to_the_home_brings_a_repair() {
    assert_repair_after_bounce(0, &[TIMED_OUT]);
}

#[test]
fn a_line_that_a_full_inbox_refuses_brings_a_repair() {
    // On a busy machine, the first headlines can time out early enough to make room for the line.
    assert_repair_after_bounce(400, &["too many of your stanzas are waiting", TIMED_OUT]);
}

#[test]
fn a_killed_gateway_brings_a_repair_before_later_talk_and_a_drained_one_brings_none() {
    let server = three_nodes(&[]);
    let dev = &server.dev;

    let gateway_after = |former: usize| {
        let gateway = || Some(dev.status(former % 3 + 1)?["gateway"].as_u64()? as usize);
        within(STEP_LIMIT, "a gateway", || gateway().filter(|node| *node != former))
    };
    let drained = gateway_after(0);
    // A gateway hands over to the next node. The client is at the third.
    let mut desk = RawClient::after(dev.address((drained + 1) % 3, "c2s"), 4, "user", "desk");
    let mut bridge = bridge_through(dev, drained);
    join(&mut desk);
    admit(&mut bridge);
    assert_seated(&mut bridge, &mut desk, "first");

    std::thread::scope(|scope| {
        scope.spawn(|| dev.on(drained, &["cluster", "drain", &drained.to_string()]));
        bridge.until("</stream:stream>");
        bridge.send("</stream:stream>");
    });
    let killed = gateway_after(drained);
    let mut bridge = bridge_through(dev, killed);
    assert_seated(&mut bridge, &mut desk, "last");

    dev.on(drained, &["cluster", "undrain", &drained.to_string()]);
    within(STEP_LIMIT, "a healthy cluster", || (dev.status(drained)?["health"] == "healthy").then_some(()));
    send_signal(dev.process_of(killed - 1), Signal::KILL);

    let mut bridge = bridge_through(dev, gateway_after(killed));
    assert_repaired(&mut bridge, &mut desk, "last", "later");
}
