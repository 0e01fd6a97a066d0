//! A local user is in the room of a component, whose streams end in order or break.

use conclave_server::admin::client::AdminClient;
use conclave_server::admin::operations::upkeep::GetStatus;
use conclave_testkit::{Dev, STEP_LIMIT, send_signal, within};
use conclave_xmpp::ns;
use rustix::process::Signal;

use crate::common::components::{bridge_at, start};
use crate::common::peer::{MUC, SECRET};
use crate::common::{DevServer, RawClient};

const ROUTE: &str = "from='den@bridge.localhost/Me' to='user@localhost/desk'";

fn line(text: &str) -> String {
    format!("<message {ROUTE} type='groupchat'><body>{text}</body></message>")
}

fn join(desk: &mut RawClient) {
    desk.send(&format!("<presence to='den@bridge.localhost/Me'>{MUC}</presence>"));
}

/// Answers the next join. Returns what has come before it.
fn admit(bridge: &mut RawClient) -> String {
    let before = bridge.until(MUC);
    bridge.send(&format!("<presence {ROUTE}><x xmlns='{}'><status code='110'/></x></presence>", ns::MUC_USER));
    before
}

/// Checks that the client gets a new line, and no notice.
#[track_caller]
fn assert_seated(bridge: &mut RawClient, desk: &mut RawClient) {
    bridge.send(&line("seated"));
    let heard = desk.until("</body>");
    assert!(heard.ends_with("seated</body>") && !heard.contains("unavailable"), "{heard}");
}

fn bridge_through(dev: &Dev, node: usize) -> RawClient {
    let status = AdminClient::connect(&dev.node_dir(node)).unwrap().obtain(&GetStatus {}).unwrap();
    bridge_at(status.addresses.component[0])
}

#[test]
fn a_broken_stream_brings_a_notice_after_its_last_stanza_and_a_closed_one_brings_none() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("user", "desk");
    let mut bridge = bridge_at(address);
    join(&mut desk);
    admit(&mut bridge);
    bridge.ask("</stream:stream>", "</stream:stream>");

    let mut bridge = bridge_at(address);
    assert_seated(&mut bridge, &mut desk);
    bridge.send(&(line("talk").repeat(100) + &line("last") + "</broken>"));
    assert!(desk.until("code='333'").contains("last"));
    bridge.rest();
    drop(bridge);

    // The join waits for the component.
    join(&mut desk);
    let mut bridge = bridge_at(address);
    assert!(admit(&mut bridge).contains("type='unavailable'"));
    assert_seated(&mut bridge, &mut desk);
    assert!(server.metrics().contains("conclave_remote_gap_notices_total 1\n"));

    // When Prosody stops, its rooms remove the occupants who have unacknowledged stanzas.
    bridge.send("<stream:error><system-shutdown xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error>");
    desk.until("code='333'");
}

#[test]
fn a_killed_gateway_brings_a_notice_before_later_talk_and_a_drained_one_brings_none() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("components");
    std::fs::write(&file, format!("bridge.localhost {SECRET}")).unwrap();
    let settings = [("CONCLAVE_COMPONENTS_FILE", file.to_str().unwrap()), ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0")];
    let server = DevServer::start_in(dir, 3, &settings);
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
    assert_seated(&mut bridge, &mut desk);

    std::thread::scope(|scope| {
        scope.spawn(|| dev.on(drained, &["cluster", "drain", &drained.to_string()]));
        bridge.until("</stream:stream>");
        bridge.send("</stream:stream>");
    });
    let killed = gateway_after(drained);
    let mut bridge = bridge_through(dev, killed);
    assert_seated(&mut bridge, &mut desk);

    dev.on(drained, &["cluster", "undrain", &drained.to_string()]);
    within(STEP_LIMIT, "a healthy cluster", || (dev.status(drained)?["health"] == "healthy").then_some(()));
    send_signal(dev.process_of(killed - 1), Signal::KILL);

    let mut bridge = bridge_through(dev, gateway_after(killed));
    bridge.send(&line("later"));
    assert!(!desk.until("code='333'").contains("later"));
    bridge.until("type='unavailable'");
}
