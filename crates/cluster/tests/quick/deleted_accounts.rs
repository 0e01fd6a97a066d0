//! A deleted account leaves nothing in any room for the next account of its name.

use crate::bench::{Bench, join, open, say};
use conclave_cluster::meta::DeletedAccount;
use conclave_xmpp::{BareJid, Timestamp};

fn ann() -> BareJid {
    BareJid::parse("ann@h").unwrap()
}

fn tick(bench: &mut Bench, now: u64) -> Vec<String> {
    let mut out = Vec::new();
    bench.replica.tick(now, Timestamp(2_000_000), &mut out);
    bench.sort(out)
}

#[test]
fn a_deleted_owner_loses_affiliation_and_seat_and_meta_is_told_when_that_is_committed() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.ask("ann", open());
    bench.ask("bob", join("Bob"));
    bench.commit_all();
    bench.replica.note_deleted_accounts(vec![DeletedAccount { account: ann(), number: 1, here: true }]);
    assert_eq!(tick(&mut bench, 1000), Vec::<String>::new());
    assert_eq!(bench.log.len(), 1);
    assert_eq!(tick(&mut bench, 1100), Vec::<String>::new(), "that is in flight");
    // Her connection has not heard of the deletion.
    bench.ask("ann", say("still here"));
    assert_eq!(bench.log.len(), 1);
    let shown = bench.commit_all();
    assert!(shown.iter().any(|stanza| stanza.contains("type='unavailable'") && stanza.contains("from='r@c/Ann'")), "{shown:?}");
    assert!(bench.replica.shard().room(&bench.room).unwrap().forgetting(&ann()).is_none());
    assert_eq!(tick(&mut bench, 1200), ["cleared: ann@h"]);
    // The word may be lost, so the home repeats it, but only after a while.
    assert_eq!(tick(&mut bench, 1300), Vec::<String>::new());
    assert_eq!(tick(&mut bench, 4000), ["cleared: ann@h"]);
    bench.replica.note_deleted_accounts(Vec::new());
    assert_eq!(tick(&mut bench, 9000), Vec::<String>::new());
}

#[test]
fn the_next_home_goes_on_with_it() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.ask("ann", open());
    bench.ask("bob", join("Bob"));
    bench.commit_all();
    bench.replica.note_deleted_accounts(vec![DeletedAccount { account: ann(), number: 1, here: true }]);
    tick(&mut bench, 1000);
    bench.log.clear();
    bench.begin_again(10);
    tick(&mut bench, 1000);
    bench.commit_all();
    assert_eq!(tick(&mut bench, 1100), ["cleared: ann@h"]);
}
