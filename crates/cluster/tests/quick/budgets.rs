//! Homes keep the rooms, seats and affiliations of an account within its budgets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_cluster::Replica;
use conclave_cluster::delivery::SharedFrame;
use conclave_cluster::home::HomeSettings;
use conclave_cluster::ledger::Ledger;
use conclave_cluster::wire::delivery::ToEdge;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::{Budgets, Holdings, Service};
use conclave_xmpp::{BareJid, Element, Timestamp, ns};

use crate::bench::{Bench, HERE, admin, configure, item, join, open};
use crate::released_log::releases;

/// Seats may take 4,000 bytes, and affiliations as much.
const BUDGETS: Budgets = Budgets { rooms_max: 2, bytes_per_minute: 0, memory_bytes_max: 16_000 };

fn account(name: &str) -> BareJid {
    BareJid::parse(&format!("{name}@h")).unwrap()
}

fn limit(bench: &mut Bench, budgets: Budgets) {
    bench.context.service = Arc::new(Service { budgets, admins: vec![account("admin")], ..Service::default() });
}

/// The home of one shard of a node.
fn home(ledger: &Arc<Ledger>, budgets: Budgets) -> Bench {
    let mut bench = Bench::new();
    bench.replica.count_in(ledger.clone());
    limit(&mut bench, budgets);
    bench
}

/// Asks another room than `r@c`, and commits. Returns whether the budgets allowed it.
fn passes(bench: &mut Bench, who: &str, room: &str, stanza: Element) -> bool {
    let to = stanza.attribute("to").unwrap().replace("r@c", room);
    let mut said = bench.ask_by(HERE, who, room, stanza.with("to", &to));
    said.extend(bench.commit_all());
    let error = said.iter().find(|stanza| stanza.contains("type='error'"));
    assert!(error.is_none_or(|error| error.contains("type='wait'") && error.contains("account")), "{error:?}");
    error.is_none()
}

fn affiliate(affiliation: &str, names: impl IntoIterator<Item = String>) -> Element {
    admin(names.into_iter().map(|name| item(&format!("{name}@h"), affiliation)))
}

fn presence(status_bytes: usize) -> Element {
    let status = Element::new("status", ns::CLIENT).with_text(&"x".repeat(status_bytes));
    Element::new("presence", ns::CLIENT).with("to", "r@c/A").with_child(status)
}

#[test]
fn creations_in_flight_at_several_homes_count_until_they_are_lost() {
    let ledger = Arc::default();
    let mut homes = [(); 3].map(|()| home(&ledger, Budgets { memory_bytes_max: 0, ..BUDGETS }));
    let said = homes.each_mut().map(|home| home.ask("ann", join("A")).concat());
    assert!(said[0].is_empty() && said[1].is_empty() && said[2].contains("at most 2 rooms"), "{said:?}");
    homes[0].commit_all();
    assert_eq!((ledger.of(&account("ann")).rooms, ledger.take_refused()), (2, 1));
    homes[1].replica.end();
    assert!(passes(&mut homes[2], "ann", "r@c", join("A")));
    assert!(!passes(&mut homes[2], "ann", "q@c", join("A")));
    homes[0].leave("ann");
    homes[0].commit_all();
    assert!(passes(&mut homes[2], "ann", "q@c", join("A")), "a room that has ended counts no more");
    drop(homes);
    assert_eq!(ledger.of(&account("ann")), Holdings::default());
}

#[test]
fn a_room_counts_against_its_creator_whoever_owns_it_and_also_after_a_restart() {
    let mut bench = home(&Arc::default(), Budgets { memory_bytes_max: 0, ..BUDGETS });
    for room in ["p@c", "q@c"] {
        let give_away = [affiliate("owner", ["bob".into()]), affiliate("none", ["ann".into()])];
        for stanza in [join("A"), configure("muc#roomconfig_persistentroom", "1")].into_iter().chain(give_away) {
            assert!(passes(&mut bench, "ann", room, stanza));
        }
    }
    let records: Vec<_> = bench.replica.shard().freeze().collect();
    bench.replica.restore(Some(bench.index), &records).unwrap();
    bench.begin_again(0);
    assert!(!passes(&mut bench, "ann", "r@c", join("A")));
    assert!(passes(&mut bench, "bob", "r@c", join("B")) && passes(&mut bench, "ann", "r@c", join("A")));
    assert!(["x@c", "y@c", "z@c"].into_iter().all(|room| passes(&mut bench, "admin", room, join("A"))));
}

#[test]
fn the_next_account_of_a_name_is_not_charged_for_the_rooms_of_the_deleted_one() {
    let ledger = Arc::default();
    let mut bench = home(&ledger, BUDGETS);
    assert!([join("A"), configure("muc#roomconfig_persistentroom", "1")].map(|ask| passes(&mut bench, "ann", "r@c", ask))[1]);
    let mut store: BTreeMap<_, _> = bench.replica.changes().into_iter().collect();
    bench.delete(account("ann"), 1);
    for _ in 0..2 {
        bench.after_grace();
        bench.commit_all();
    }
    assert_eq!((bench.replica.shard().room_count(), ledger.of(&account("ann"))), (1, Holdings::default()));
    store.extend(bench.replica.changes());
    let records: Vec<_> = store.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    bench.replica.restore(Some(bench.index), &records).unwrap();
    assert_eq!(ledger.of(&account("ann")), Holdings::default());
}

#[test]
fn seats_count_with_their_presences_and_stay_when_the_limit_is_lowered() {
    let mut bench = home(&Arc::default(), Budgets { rooms_max: 0, ..BUDGETS });
    assert_eq!(["p@c", "q@c", "r@c"].map(|room| passes(&mut bench, "ann", room, join("A"))), [true, true, false]);
    assert_eq!([3000, 1500].map(|bytes| passes(&mut bench, "ann", "p@c", presence(bytes))), [false, true]);
    assert!(!passes(&mut bench, "ann", "q@c", presence(1500).with("to", "r@c/Other")), "nor with a new nick");
    limit(&mut bench, Budgets { memory_bytes_max: 1, ..BUDGETS });
    assert!(passes(&mut bench, "ann", "q@c", presence(300)) && passes(&mut bench, "ann", "q@c", join("A")));
    limit(&mut bench, Budgets::default());
    assert!(passes(&mut bench, "ann", "q@c", presence(8000)));
}

#[test]
fn affiliations_count_against_the_creator_and_hold_up_no_other_admin() {
    let mut bench = home(&Arc::default(), BUDGETS);
    let names = |numbers: std::ops::Range<u32>| numbers.map(|number| format!("u{number}"));
    for stanza in [join("A"), open(), affiliate("admin", ["bob".into()]), affiliate("member", names(0..10))] {
        assert!(passes(&mut bench, "ann", "r@c", stanza));
    }
    assert_eq!(["ann", "bob"].map(|who| passes(&mut bench, who, "r@c", affiliate("outcast", names(10..20)))), [false, true]);
    assert!(passes(&mut bench, "ann", "r@c", affiliate("outcast", names(0..1))), "that adds no entry");
    assert!(!passes(&mut bench, "ann", "r@c", configure("muc#roomconfig_roomadmins", "new@h")), "the form adds entries, too");
    assert!(passes(&mut bench, "ann", "r@c", configure("muc#roomconfig_roomname", "Garden")));
    assert!(passes(&mut bench, "eve", "r@c", join("E")));
    assert!(passes(&mut bench, "ann", "r@c", affiliate("outcast", ["eve".into()])), "an occupant can be banned");
    assert!(passes(&mut bench, "ann", "r@c", affiliate("none", ["eve".into()])));
    assert!(passes(&mut bench, "ann", "r@c", affiliate("none", names(0..20))));
    assert!(passes(&mut bench, "ann", "r@c", affiliate("member", names(20..30))));
}

#[test]
fn the_stanzas_of_a_frame_do_not_keep_the_buffer_of_their_stream_alive() {
    let mut bench = Bench::new();
    assert!(passes(&mut bench, "ann", "r@c", join("A")));
    let sent = ToEdge::Frame { previous: 0, frame: SharedFrame::new(bench.last_frame.clone()) };
    let buffer = bytes::Bytes::from(sent.encode_for(HERE.node));
    let received = ToEdge::decode(buffer.clone()).unwrap();
    assert!(buffer.is_unique(), "{received:?}");
}

/// The logs of the scenarios have every kind of change.
#[test]
fn what_a_replica_counts_entry_by_entry_is_what_its_rooms_hold() {
    let settings = HomeSettings { grace_ms: 0, sessions_per_account_max: 1, feature_level: FEATURE_LEVEL };
    let (mut shards, mut accounts) = (BTreeMap::new(), BTreeSet::new());
    let release = releases().last().unwrap();
    for name in ["scenarios", "killed"] {
        let entries = std::fs::read(release.path().join(name).with_extension("entries")).unwrap();
        for (shard, index, entry) in crate::released_log::digest::entries(&entries) {
            let (replica, ledger) = shards.entry((name, shard)).or_insert_with(|| {
                let (mut replica, ledger) = (Replica::new(settings), Arc::<Ledger>::default());
                replica.count_in(ledger.clone());
                (replica, ledger)
            });
            replica.committed(index, entry, 0, &mut Vec::new()).unwrap();
            let lines = replica.shard().room_lines_at(None, Timestamp(0));
            let rooms = lines.iter().filter_map(|line| replica.shard().room(&BareJid::from_stored(&line.jid)));
            let mut held = BTreeMap::<BareJid, u64>::new();
            for room in rooms {
                for (_, seat) in room.seats() {
                    *held.entry(seat.session.jid.to_bare()).or_default() += room.held_by_seat(&seat.session.jid).seat_bytes;
                }
            }
            accounts.extend(held.keys().cloned());
            for account in &accounts {
                assert_eq!(ledger.of(account).seat_bytes, held.get(account).copied().unwrap_or(0), "{name} {shard} {index}");
            }
        }
    }
    assert!(accounts.len() > 1);
}
