//! A message has one event of its retraction.

use conclave_cluster::feed::FeedStart;
use conclave_xmpp::{Element, ns};

use super::{now, page, query, read_on, room_with_events};
use crate::bench::{configure, iq, join, say};

/// Bob retracts as the sender, and Ann as a moderator.
fn retraction(who: &str, id: &str) -> Element {
    let retract = Element::new("retract", ns::RETRACT);
    match who {
        "bob" => say("fallback").with_child(retract.with("id", id)),
        _ => iq("set", "m", Element::new("moderate", ns::MODERATE).with("id", id).with_child(retract)),
    }
}

/// The events `message.retracted` after two retractions of one message.
fn retract_twice(actors: [&'static str; 2], archives: &str, overlap: bool) -> Vec<String> {
    let mut bench = room_with_events("message.sent message.retracted");
    bench.ask_each("ann", [configure("muc#roomconfig_enablearchiving", archives)]);
    let mut cursor = now(&mut bench);
    bench.ask_each("bob", [join("Bob"), say("oops")]);

    let first_page = page(&mut bench, query(FeedStart::After(cursor)));
    let (_, sent) = first_page.items[0].sent().unwrap();
    let requests = actors.map(|who| (who, retraction(who, &sent.id)));
    if overlap {
        bench.ask_together(requests);
    } else {
        for request in requests {
            bench.ask_together([request]);
        }
    }

    read_on(&mut bench, &mut cursor).into_iter().filter(|line| line.starts_with("message.retracted")).collect()
}

#[test]
fn only_the_first_retraction_of_a_message_makes_an_event() {
    for actors in [["ann", "bob"], ["bob", "ann"], ["ann", "ann"], ["bob", "bob"]] {
        for (archives, overlap) in [("1", false), ("1", true), ("0", false), ("0", true)] {
            let expected = [format!("message.retracted {}@h", actors[0])];
            assert_eq!(retract_twice(actors, archives, overlap), expected, "{actors:?}, archive {archives}, overlap {overlap}");
        }
    }
}
