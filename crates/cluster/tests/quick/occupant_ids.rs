//! Clients choose the colour of an occupant by its id (XEP-0392, XEP-0421), so the id must outlive the home of the room.

use crate::bench::{Bench, HERE, join, open};
use conclave_cluster::Replica;
use conclave_cluster::home::HomeSettings;
use conclave_meta::{FEATURE_LEVEL, Incarnation, Lives};

const NEXT: Incarnation = Incarnation { node: 2, number: 1 };

/// The occupant id in the presences of this nick.
fn id_of(nick: &str, sent: &[String]) -> String {
    let presence = sent.iter().find(|stanza| stanza.contains(&format!("from='r@c/{nick}'"))).unwrap();
    let id = presence.split("<occupant-id xmlns='urn:xmpp:occupant-id:0' id='").nth(1).unwrap();
    id.split('\'').next().unwrap().to_owned()
}

/// A replica on another node becomes the home, with what the checkpoint of the shard has.
fn fail_over(bench: &mut Bench) {
    let records: Vec<_> = bench.replica.shard().freeze().collect();
    let mut next = Replica::new(HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL });
    next.restore(Some(bench.index), &records).unwrap();
    let mut out = Vec::new();
    next.living(Lives::new([(HERE, true), (NEXT, true)], 1), &mut out);
    next.begin(NEXT, bench.context.now, &mut out);
    bench.replica = next;
    bench.sort(out);
    bench.commit_all();
    assert!(bench.replica.is_home());
}

#[test]
fn an_account_keeps_its_occupant_id_when_the_room_has_another_home() {
    let mut bench = Bench::new();
    let sent = bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
    let (ann, bob) = (id_of("Ann", &sent), id_of("Bob", &sent));
    assert!(ann != bob && bob.len() == 32, "{ann} {bob}");

    fail_over(&mut bench);
    // Eve is shown those who stayed.
    bench.ask("eve", join("Eve"));
    let sent = bench.commit_all();
    assert_eq!((id_of("Ann", &sent), id_of("Bob", &sent)), (ann.clone(), bob.clone()));
    // Bob comes back under another nick.
    bench.leave("bob");
    bench.commit_all();
    bench.ask("bob", join("Robert"));
    assert_eq!(id_of("Robert", &bench.commit_all()), bob);
}
