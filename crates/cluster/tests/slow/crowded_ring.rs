//! A crowd that comes back or joins does not push out the frames that a resuming session needs.

use std::sync::Arc;

use conclave_cluster::delivery::request::{Request, RequestKind, Resume};
use conclave_cluster::home::HomeOutput;
use conclave_cluster::replica::Subscription;
use conclave_cluster::wire::delivery::Subscribe;
use conclave_meta::Incarnation;
use conclave_muc::Service;
use conclave_xmpp::{BareJid, Session, Stanza};

use crate::bench::{Bench, HERE, configure, join, say, session};

const THERE: Incarnation = Incarnation { node: 2, number: 1 };
const SHOWN: &str = "muc#roomconfig_presencebroadcast";

fn guest(number: u64) -> Session {
    Session { id: 10_000 + number, ..session(&format!("g{number}")) }
}

fn with_a_hidden_room() -> Bench {
    let mut bench = Bench::new();
    bench.context.service = Arc::new(Service { occupants_max: 10_000, history_max: 20, ..Service::default() });
    bench.living(&[(1, 1), (2, 1)]);
    bench.ask_each("ann", [join("A"), configure(SHOWN, "moderator")]);
    bench
}

/// Commits a request without encoding its stanzas, which would take most of a test's time.
fn commit(bench: &mut Bench, edge: Incarnation, session: Session, kind: RequestKind) {
    (bench.number, bench.index) = (bench.number + 1, bench.index + 1);
    let (request, mut out) =
        (Request { session, generation: 0, login_version: 0, stream: None, number: bench.number, floor: 0, kind }, Vec::new());
    bench.replica.request(edge, &request, &bench.context, &mut out);
    let Some(HomeOutput::Propose(entry)) = out.first() else { panic!("{out:?}") };
    bench.replica.committed(bench.index, entry, 0, &mut Vec::new()).unwrap();
}

fn enter(bench: &mut Bench, number: u64, room: &str) {
    let presence = Stanza::from_element(join("").with("to", &format!("{room}/{number}"))).unwrap();
    commit(bench, THERE, guest(number), RequestKind::Room(BareJid::parse(room).unwrap(), presence.into()));
}

fn missed(bench: &Bench, number: u64, after: u64) -> Option<usize> {
    bench.replica.shard().said_to(&guest(number), after).map(|said| said.len())
}

#[test]
fn the_last_of_thousands_who_resume_still_gets_what_it_missed() {
    let mut bench = with_a_hidden_room();
    enter(&mut bench, 0, "r@c");
    (1..7_500).for_each(|number| enter(&mut bench, number, &format!("r{number}@c")));
    let after = bench.index;
    bench.ask_each("ann", [say("meanwhile")]);
    for number in 1..7_500 {
        commit(&mut bench, HERE, guest(number), RequestKind::Resume(Resume { moves: 1, after, of_account: false, revision: 2 }));
    }
    assert_eq!(missed(&bench, 0, after), Some(1));
}

#[test]
fn what_newcomers_are_sent_does_not_push_out_what_an_occupant_missed() {
    let mut bench = with_a_hidden_room();
    (0..1_000).for_each(|number| enter(&mut bench, number, "r@c"));
    bench.ask_each("ann", [configure(SHOWN, "participant")]);
    let after = bench.index;
    bench.ask_each("ann", vec![say(&"x".repeat(10_000)); 20]);
    (1_000..1_100).for_each(|number| enter(&mut bench, number, "r@c"));
    assert_eq!(missed(&bench, 0, after), Some(120));
    assert_eq!(missed(&bench, 1_000, after), Some(20 + 1_001 + 1 + 99), "a join that was under way stays whole");
    assert_eq!(missed(&bench, 1_000, after + 21), Some(99));
    assert_eq!(missed(&bench, 1_099, after), Some(1_100 + 20 + 1));
    let mut catches_up = |after| {
        let (after, lives) = (Some(after), vec![1]);
        let subscribe =
            Subscribe { shard: 0, incarnation: 1, lives, after, away_from_home: false, asked_others: false, astray: false };
        bench.replica.subscribe(THERE, &subscribe, &mut Vec::new()) != Subscription::Missing
    };
    assert!(!catches_up(after) && catches_up(after + 100), "an edge is sent a bounded amount");
}
