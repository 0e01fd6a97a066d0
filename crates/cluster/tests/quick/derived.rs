//! What a shard keeps beside its rooms in order to be quick says the same as the rooms themselves.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_cluster::Shard;
use conclave_muc::{RoomOrder, RoomQuery, Service};
use conclave_xmpp::result_set::{PageAnchor, PageRequest};
use conclave_xmpp::{BareJid, Element, Timestamp, ns};
use proptest::prelude::*;

use crate::bench::{Bench, HERE, admin, checkpoint, configure, item, join, open};

const ROOMS: [&str; 3] = ["p@c", "q@c", "r@c"];
const PEOPLE: [&str; 2] = ["ann", "bob"];

/// Stanzas to `r@c` that make, list, hide, fill and end it, and that change its affiliations.
fn stanzas() -> impl Strategy<Value = Element> {
    let leave = Element::new("presence", ns::CLIENT).with("to", "r@c/A").with("type", "unavailable");
    let mut all = vec![join("A"), join("A"), join("B"), open(), open(), leave];
    all.extend(["0", "1"].map(|value| configure("muc#roomconfig_publicroom", value)));
    all.extend(["Garden", ""].map(|name| configure("muc#roomconfig_roomname", name)));
    for (jid, affiliation) in [("x@h", "member"), ("x@h", "outcast"), ("x@h", "none"), ("y@h", "admin"), ("bob@h", "outcast")] {
        all.push(admin([item(jid, affiliation)]));
    }
    prop::sample::select(all)
}

fn check_lists(shard: &Shard) {
    let listings: Vec<_> = ROOMS.iter().filter_map(|jid| shard.room(&BareJid::from_stored(jid))?.listing()).collect();
    for order in [RoomOrder::Address, RoomOrder::Occupants] {
        for place in [PageAnchor::Index(1), PageAnchor::After("p@c".into()), PageAnchor::Last] {
            let query = RoomQuery { order, ..RoomQuery::all(PageRequest { place, max: 2 }) };
            assert_eq!(shard.room_page(&query), query.page_of(listings.clone()));
        }
    }
    assert_eq!(
        shard.occupant_count() as u64,
        shard.room_lines_at(None, Timestamp(0)).iter().map(|room| room.occupants).sum::<u64>()
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn pages_and_checkpoints_follow_the_rooms(
        steps in prop::collection::vec((prop::sample::select(&PEOPLE[..]), prop::sample::select(&ROOMS[..]), stanzas()), 1..120),
        every in 1..20_usize,
    ) {
        let (mut bench, mut store) = (Bench::new(), BTreeMap::new());
        bench.context.service = Arc::new(Service { occupants_max: 10, ..Service::default() });
        for (step, (who, room, stanza)) in steps.into_iter().enumerate() {
            let to = stanza.attribute("to").unwrap().replace("r@c", room);
            bench.ask_by(HERE, who, room, stanza.with("to", &to));
            bench.commit_all();
            check_lists(bench.replica.shard());
            if step % every == 0 {
                checkpoint(&mut store, bench.replica.changes());
                prop_assert_eq!(&store, &bench.replica.shard().freeze().collect());
                check_lists(&Shard::read(None, &store.iter().collect::<Vec<_>>()).unwrap());
            }
        }
    }
}
