//! What is left of destroyed persistent rooms: it is stored, but counts as no room, and goes when its time is over.

use std::sync::Arc;

use conclave_cluster::Shard;
use conclave_xmpp::{Element, Timestamp, ns};

use crate::bench;
use crate::bench::{Bench, checkpoint, configure, iq, join, open, say};

const MONTH_MS: u64 = 31 * 24 * 3_600_000;

/// A home whose only room was persistent and has been destroyed.
fn destroyed() -> Bench {
    let mut bench = Bench::new();
    let destroy = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_persistentroom", "1"), iq("set", "o", destroy)]);
    bench
}

fn keys(bench: &Bench) -> Vec<String> {
    let keys = bench.replica.shard().freeze().map(|(key, _)| String::from_utf8_lossy(&key).into_owned());
    keys.filter(|key| key.starts_with("room/")).collect()
}

#[test]
fn a_tombstone_is_one_record_and_no_room() {
    let mut bench = destroyed();
    assert_eq!(keys(&bench), ["room/r@c\0grave"]);
    assert_eq!((bench.replica.shard().room_count(), bench.replica.shard().room_lines_at(None, Timestamp(0)).len()), (0, 0));
    assert!(bench.ask("bob", join("Bob"))[0].contains("<gone "));

    // The next home knows it from the records.
    let records: Vec<_> = bench.replica.shard().freeze().collect();
    bench.replica.restore(Some(bench.index), &records).unwrap();
    bench.begin_again(1);
    assert!(bench.ask("bob", join("Bob"))[0].contains("<gone "));
    assert_eq!(Shard::read(Some(1), &records).unwrap().freeze().collect::<Vec<_>>(), records);
}

#[test]
fn the_record_goes_when_its_time_is_over() {
    let mut bench = destroyed();
    let mut stored = bench.replica.shard().freeze().collect::<std::collections::BTreeMap<_, _>>();
    bench.replica.changes();
    bench.begin_again(MONTH_MS - 10);
    assert_eq!(keys(&bench), ["room/r@c\0grave"]);
    bench.begin_again(10);
    assert_eq!(keys(&bench), Vec::<String>::new());
    checkpoint(&mut stored, bench.replica.changes());
    assert_eq!(stored, bench.replica.shard().freeze().collect());
}

#[test]
fn a_room_that_is_made_there_again_has_no_tombstone() {
    let mut bench = destroyed();
    let mut service = conclave_muc::Service::clone(&bench.context.service);
    service.admins = vec![bench::session("ann").jid.to_bare()];
    bench.context.service = service.into();
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("ann", say("here again"))]);
    assert_eq!(bench.replica.shard().room_count(), 1);
    assert!(!keys(&bench).iter().any(|key| key.ends_with("grave")), "{:?}", keys(&bench));
}

#[test]
fn a_jump_of_the_clock_ends_no_kept_archive() {
    for (case, real_ms, is_kept) in [("the month is not over", MONTH_MS - 1, true), ("it is over", MONTH_MS, false)] {
        let mut bench = Bench::new();
        let destroy = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
        Arc::make_mut(&mut bench.context.service).admins = vec![bench::session("ann").jid.to_bare()];
        let [persist, keep] = ["muc#roomconfig_persistentroom", "muc#roomconfig_keeparchive"].map(|field| configure(field, "1"));
        bench.ask_each("ann", [join("Ann"), persist, keep, say("before"), iq("set", "o", destroy)]);
        let archive = bench.kept()[0].archive;

        let (now, jump_ms) = (bench.context.now.plus(1000), 86_400_000);
        Arc::make_mut(&mut bench.context.service).clock_gaps.add(now..now.plus(jump_ms));
        bench.replica.set_clock_gaps(&bench.context.service.clock_gaps);
        bench.begin_again(real_ms + jump_ms);
        assert_eq!(!keys(&bench).is_empty(), is_kept, "{case}");
        if is_kept {
            assert!(bench.ask("bob", join("Bob"))[0].contains("<gone "));
        }
        bench.ask_each("ann", [join("Ann"), open(), say("after")]);
        assert_eq!(bench.kept().last().unwrap().archive == archive, is_kept, "{case}");
    }
}
