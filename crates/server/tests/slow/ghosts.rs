//! Remote occupants whose sessions have ended without a leave.

use conclave_testkit::authority::Issued;
use conclave_testkit::{STEP_LIMIT, within};
use conclave_xmpp::ns;
use rustix::process::Signal;

use crate::common::RawClient;
use crate::common::hall::{ANN, UNLOCKED};
use crate::common::peer::{Host, MUC, ROOM, last, talk};
use crate::common::sites::{ALLOWS_LOOPBACK, World};

const BOB: &str = "bob@far.example/phone";
const CAT: &str = "cat@localhost/gone";

fn bounce(from: &str, attributes: &str, condition: &str) -> String {
    let error = format!("<error type='cancel'><{condition} xmlns='{}'/></error>", ns::STANZA_ERRORS);
    format!("<message type='error' from='{from}' {attributes}>{error}</message>")
}

/// Reads the next probe, and returns the attributes for its bounce.
#[track_caller]
fn probe_for(stream: &mut RawClient, address: &str) -> String {
    let probe = stream.until("type='groupchat'><no-store xmlns='urn:xmpp:hints'/></message>");
    assert_eq!(last(&probe, "to"), address);
    format!("to='{}' id='{}'", last(&probe, "from"), last(&probe, "id"))
}

#[test]
fn after_a_break_only_the_lost_session_leaves_and_it_leaves_all_rooms() {
    let host = Host::listen();
    let dev = host.start("1", &[UNLOCKED]);
    let mut stream = host.accept();
    for (address, nick) in [(ANN, "Ann"), (BOB, "Bob"), (CAT, "Cat")] {
        stream.seat(address, nick);
    }
    stream.ask(&format!("<presence from='{CAT}' to='porch@conference.localhost/Cat'>{MUC}</presence>"), "<subject");
    assert!(dev.user(&["rooms", "cat"]).contains("Cat"));
    drop(stream);

    let mut stream = host.accept();
    probe_for(&mut stream, ANN);
    for (address, condition) in [(BOB, "remote-server-not-found"), (CAT, "service-unavailable")] {
        let probe = probe_for(&mut stream, address);
        stream.send(&bounce(address, &probe, condition));
    }

    assert_eq!(last(&stream.until("code='333'"), "to"), CAT);
    within(STEP_LIMIT, "the leaves", || (!dev.user(&["rooms", "cat"]).contains("Cat")).then_some(()));
    stream.ask(&talk(BOB, "away"), &format!("to='{ANN}' from='{ROOM}/Bob' id='m'"));
}

#[test]
fn a_bounce_that_names_no_message_leads_to_a_probe() {
    let host = Host::listen();
    let _dev = host.start("1", &[UNLOCKED]);
    let mut stream = host.accept();
    stream.seat(ANN, "Ann");
    stream.seat(CAT, "Cat");

    stream.send(&bounce(CAT, &format!("to='{ROOM}/Ann'"), "service-unavailable"));
    let probe = probe_for(&mut stream, CAT);
    stream.ask(&bounce(CAT, &probe, "service-unavailable"), &format!("to='{ANN}' from='{ROOM}/Cat' type='unavailable'"));
}

#[test]
fn the_gateway_connects_to_a_crashed_server_although_its_rooms_are_quiet() {
    let world = World::new();
    let (a, mut crashing) = world.pair();
    let mut ann = a.user();
    let mut bob = crashing.user();
    for (client, nick) in [(&mut ann, "Ann"), (&mut bob, "Bob")] {
        client.ask(&format!("<presence to='hall@conference.a.example/{nick}'>{MUC}</presence>"), "<subject");
    }

    // A live session outlasts its probes. Meanwhile its server confirms the join, so that the gateway has nothing to repeat.
    for _ in 0..3 {
        bob.send(&bounce("user@b.example/desk", "to='hall@conference.a.example/Ann'", "service-unavailable"));
        probe_for(&mut bob, "user@b.example/desk");
    }

    let restarted = world.site("b.example", Issued::Valid, ALLOWS_LOOPBACK);
    world.publish(&restarted, "xmpps-server");
    crashing.node.end(Signal::KILL);

    ann.until("/Bob' type='unavailable'");
    a.node.await_said("whose sessions no longer exist");
}
