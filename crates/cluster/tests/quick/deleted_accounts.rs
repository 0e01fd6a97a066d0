//! A deleted account leaves nothing in any room for the next account of its name.

use crate::bench::{Bench, HERE, join, open, say, session};
use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind, UnreadRequest};
use conclave_meta::{Deletion, OpenDeletions};
use conclave_muc::steps;
use conclave_xmpp::{BareJid, Jid, Session, Stanza, Timestamp};

fn ann() -> BareJid {
    BareJid::parse("ann@h").unwrap()
}

fn tick(bench: &mut Bench, now: u64) -> Vec<String> {
    bench.run(|replica, out| replica.tick(now, Timestamp(2_000_000), out))
}

#[test]
fn a_deleted_owner_loses_affiliation_and_seat_and_meta_is_told_when_that_is_committed() {
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
    bench.delete(ann(), 1);
    assert_eq!(tick(&mut bench, 1000), Vec::<String>::new());
    assert_eq!(bench.log.len(), 1);
    assert_eq!(tick(&mut bench, 1100), Vec::<String>::new(), "that is in flight");
    // Her connection has not heard of the deletion.
    bench.ask("ann", say("still here"));
    assert_eq!(bench.log.len(), 1);
    let shown = bench.commit_all();
    assert!(shown.iter().any(|stanza| stanza.contains("type='unavailable'") && stanza.contains("from='r@c/Ann'")), "{shown:?}");
    assert!(bench.replica.shard().room(&bench.room).unwrap().forgetting(&ann()).is_none());
    assert_eq!(tick(&mut bench, 1200), [""; 0], "the end of her generation is in flight");
    assert_eq!(bench.commit_all(), ["cleared: ann@h"]);
    // The report to meta may be lost, so the home repeats it, but only after a while.
    assert_eq!(tick(&mut bench, 1300), Vec::<String>::new());
    assert_eq!(tick(&mut bench, 4000), ["cleared: ann@h"]);
    bench.replica.note_deleted_accounts(OpenDeletions::default());
    assert_eq!(tick(&mut bench, 9000), Vec::<String>::new());
}

#[test]
fn the_next_home_goes_on_with_it() {
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
    bench.delete(ann(), 1);
    tick(&mut bench, 1000);
    bench.log.clear();
    bench.begin_again(10);
    tick(&mut bench, 1000);
    bench.commit_all();
    tick(&mut bench, 1100);
    assert_eq!(bench.commit_all(), ["cleared: ann@h"]);
}

/// Her node was stalled, and has heard of neither the deletion nor the next account.
#[test]
fn a_session_of_a_deleted_account_is_not_taken_for_the_next_one() {
    let mut bench = Bench::new();
    let (former, attachment) = (session("ann"), Default::default());
    bench.put("ann", RequestKind::Session(SessionRequest::Bind { session: former.clone(), attachment, options: None }));
    [join("Bob"), open()].into_iter().for_each(|stanza| drop(bench.ask("bob", stanza)));
    bench.ask("ann", join("Ann"));
    bench.commit_all();
    let id =
        |bench: &Bench| bench.replica.shard().room(&bench.room)?.state()?.occupants.values().next().map(|ann| ann.id.clone());
    let former_id = id(&bench);
    bench.delete(ann(), 3);
    for now in [1000, 1100] {
        tick(&mut bench, now);
        bench.commit_all();
    }
    bench.replica.note_deleted_accounts(OpenDeletions::default());
    // The next home has only the stored state.
    let records: Vec<_> = bench.replica.shard().freeze().collect();
    assert!(!records.iter().any(|(key, _)| key.starts_with(b"session/")), "no direct message reaches her");
    bench.replica.restore(Some(bench.index), &records).unwrap();
    bench.begin_again(0);

    let message = || Stanza::from_element(say("it is me")).unwrap();
    assert!(bench.ask("ann", join("Ann"))[0].contains("your account was deleted"));
    assert!(
        bench.put("ann", RequestKind::DirectStanza(Jid::parse("bob@h").unwrap(), message()))[0]
            .contains("your account was deleted")
    );
    bench.put(
        "ann",
        RequestKind::Session(SessionRequest::Rebind { session: former.clone(), attachment, priority: Some(0), has_state: false }),
    );
    assert!(bench.log.is_empty());

    let kind = RequestKind::Room(bench.room.clone(), Stanza::from_element(join("Ann")).unwrap().into());
    bench.repeat(&Request {
        session: Session { id: 9000, ..former },
        generation: 3,
        login_version: 0,
        stream: None,
        number: 1,
        floor: 1,
        kind,
    });
    assert!(bench.commit_all().iter().any(|sent| sent.contains("from='r@c/Ann'")));
    assert_ne!(id(&bench), former_id);
}

#[test]
fn a_session_of_a_deleted_account_gets_no_unread_count() {
    let gets_reply = |bench: &mut Bench, generation, number| {
        let kind = RequestKind::Unread(UnreadRequest { room: bench.room.clone(), after: None, is_vouched_for: false });
        bench.repeat(&Request {
            session: session("ann"),
            generation,
            login_version: 0,
            stream: None,
            number,
            floor: number,
            kind,
        });

        let answer = bench.last_frame.answers.pop().unwrap();
        assert_eq!(answer.number, number);
        matches!(answer.verdict, HomeReply::AccountReply(_))
    };

    let mut bench = Bench::new();
    bench.ask_together([("bob", join("Bob")), ("bob", open())]);
    assert!(gets_reply(&mut bench, 0, 1));

    bench.delete(ann(), 3);
    for now in [1000, 1100] {
        tick(&mut bench, now);
        bench.commit_all();
    }
    bench.replica.note_deleted_accounts(OpenDeletions::default());
    assert!(!gets_reply(&mut bench, 0, 2));
    assert!(gets_reply(&mut bench, 3, 3), "the next account of that name");
}

fn user(number: u64) -> BareJid {
    BareJid::from_stored(&format!("u{number}@h"))
}

/// The user gets a temporary room, which ends with the account.
fn create_room(bench: &mut Bench, number: u64) {
    let room = format!("r{number}@c");
    for stanza in [join("").with("to", &format!("{room}/Owner")), open().with("to", &room)] {
        bench.ask_by(HERE, &format!("u{number}"), &room, stanza);
        bench.commit_all();
    }
}

fn delete_user(bench: &mut Bench, number: u64) {
    let rooms = bench.replica.shard().room_count();
    bench.delete(user(number), number);
    tick(bench, 1000);
    bench.commit_all();
    assert_eq!(bench.replica.shard().room_count(), rooms - 1);

    tick(bench, 1000);
    assert_eq!(bench.commit_all(), [format!("cleared: u{number}@h")]);
}

#[test]
fn further_deletions_take_no_more_steps_in_a_larger_shard() {
    let counts = [40, 400].map(|rooms| {
        let mut bench = Bench::new();
        bench.context.now = Timestamp(2_000_000);
        (1..=rooms).for_each(|number| create_room(&mut bench, number));
        (1..=10).for_each(|number| delete_user(&mut bench, number));

        // This room is newer than the home's index.
        create_room(&mut bench, 1000);
        steps::take();
        delete_user(&mut bench, 11);
        delete_user(&mut bench, 1000);
        steps::take()
    });
    assert_eq!(counts[0], counts[1]);
}

#[test]
fn a_home_repeats_only_its_oldest_reports_while_meta_lags() {
    let mut bench = Bench::new();
    let mut deletions = OpenDeletions::default();
    (1..=300).for_each(|number| deletions.set(user(number), Deletion { number, shards: vec![0], keeps_files: false }));

    let mut reports_at = |now: u64, deletions: &OpenDeletions| {
        bench.replica.note_deleted_accounts(deletions.clone());
        [tick(&mut bench, now), bench.commit_all()].concat()
    };
    let oldest = reports_at(1000, &deletions);
    assert_eq!(oldest.len(), 64);
    assert_eq!(reports_at(4000, &deletions), oldest);

    (1..300).for_each(|number| deletions.set(user(number), Deletion { number, shards: Vec::new(), keeps_files: false }));
    assert_eq!(reports_at(4100, &deletions), ["cleared: u300@h"]);
}
