//! In a room that shows only its moderators, the work of a replica does not grow with the number of occupants.

use std::sync::Arc;

use conclave_cluster::delivery::request::{RequestKind, Resume};
use conclave_meta::Incarnation;
use conclave_muc::events::EventKinds;
use conclave_muc::{BackendSettings, steps};
use conclave_xmpp::{Element, ns};

use crate::bench::{Bench, admin, configure, item, join, say, session};

/// How many occupants and seats the home visits for each kind of request.
fn steps_among(occupants: usize) -> Vec<(&'static str, u64)> {
    let mut bench = Bench::new();
    Arc::make_mut(&mut bench.context.service).occupants_max = u32::MAX;
    let settings = BackendSettings { events: EventKinds::ALL, ..BackendSettings::default() };
    bench.run(|replica, out| replica.note_backend_settings(settings, out));
    bench.living(&[(1, 1), (2, 1)]);
    let versions = Element::new("x", ns::MUC_USER).with_child(Element::new("mav", ns::AFFILIATION_VERSIONS));
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_presencebroadcast", "moderator")]);
    (1..occupants).for_each(|number| bench.ask_each(&format!("u{number}"), [join(&format!("U{number}"))]));
    let to = |name, address| Element::new(name, ns::CLIENT).with("to", address);
    let requests = [
        ("a ban", "ann", admin([item("u1@h", "outcast")])),
        ("a join that asks for versions", "cy", join("Cy").with_child(versions)),
        ("a join", "bob", join("Bob")),
        ("a message", "bob", say("hello")),
        ("a private message", "bob", to("message", "r@c/Ann").with_child(Element::new("body", ns::CLIENT))),
        ("a presence", "bob", to("presence", "r@c/Bob")),
        ("a leave", "bob", to("presence", "r@c/Bob").with("type", "unavailable")),
    ];
    let mut counts = Vec::new();
    let mut count = |what, bench: &mut Bench| {
        assert_eq!(bench.log.len(), 1, "{what} is logged");
        bench.commit_all();
        counts.push((what, steps::take()));
    };
    steps::take();
    for (what, who, stanza) in requests {
        bench.ask(who, stanza);
        count(what, &mut bench);
    }
    bench.ask_by(Incarnation { node: 2, number: 1 }, "dan", "r@c", join("Dan"));
    count("a join at another node", &mut bench);
    let resume = Resume { moves: 1, after: bench.index, of_account: false, revision: 2 };
    bench.put_by(Incarnation { node: 2, number: 1 }, session("dan"), RequestKind::Resume(resume));
    count("a resumption", &mut bench);
    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();
    assert!(
        !cfg!(debug_assertions) || steps::take() > occupants as u64,
        "a node's death does scan the room, once for all its seats"
    );
    bench.after_grace();
    count("an expired seat", &mut bench);
    counts
}

#[test]
fn requests_take_as_many_steps_among_ten_thousand_as_among_a_hundred() {
    assert_eq!(steps_among(10_000), steps_among(100));
}
