//! Requests to join at the home: their events, their limits across rooms, and the message that a failover must not lose.

use conclave_accounts::Content;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::delivery::trash::TrashRequest;
use conclave_xmpp::{DataForm, Element, Field, FieldKind, FormKind, Timestamp, ns};

use crate::bench::{Bench, HERE, admin, configure, iq, item, join, open};
use crate::feed::{now, read_on, room_with_events};
use crate::samples::bare;
use crate::trash::Site;

const TWO_WEEKS_MS: u64 = 14 * 24 * 3_600_000;

fn form(fields: &[(&str, &str)]) -> Element {
    let fields = fields.iter().map(|(var, value)| Field::new(FieldKind::TextSingle, var, value));
    fields.fold(DataForm::new(FormKind::Submit, ns::MUC_REGISTER), DataForm::field).to_element()
}

fn ask(nick: &str) -> Element {
    iq("set", "ask", Element::new("query", ns::REGISTER).with_child(form(&[("muc#register_roomnick", nick)])))
}

fn decline(jid: &str) -> Element {
    let form = form(&[("{urn:conclave:moderation:1}jid", jid), ("muc#register_allow", "0")]);
    Element::new("message", ns::CLIENT).with("to", "r@c").with_child(form)
}

/// Ann's room, which Bob has asked to join.
fn asked_room() -> Bench {
    let mut bench = room_with_events("request.created request.closed");
    bench.ask_each("ann", [configure("muc#roomconfig_persistentroom", "1"), configure("muc#roomconfig_joinrequests", "1")]);
    bench.ask_each("bob", [ask("Bob")]);
    bench
}

fn tick(bench: &mut Bench, running_ms: u64) {
    bench.run(|replica, out| replica.tick(running_ms, Timestamp(1_000_000 + running_ms), out));
}

/// The messages in the outbox, as `receiver: last words`.
fn posted(bench: &Bench) -> Vec<String> {
    let told = bench.replica.shard().accounts().outbox().after(0, 0).map(|envelope| {
        let Content::Stanza(stanza) = &envelope.content else { panic!("{envelope:?}") };
        let text = format!("{stanza:?}");
        let words = text.split_once("join r@c ").and_then(|(_, rest)| rest.split_once('.')).unwrap().0.to_owned();
        format!("{}: {words}", envelope.to[0])
    });
    told.collect()
}

fn has_requests(bench: &Bench) -> bool {
    bench.replica.shard().room(&bench.room).unwrap().has_join_requests()
}

#[test]
fn the_applicant_is_told_once_wherever_the_home_crashes() {
    for committed in 0..=2 {
        let mut bench = asked_room();
        bench.ask_each("ann", [decline("bob@h")]);

        tick(&mut bench, 100);
        assert_eq!(bench.log.len(), 2, "the message, and the end of the request");
        bench.log.truncate(committed);
        bench.commit_all();

        bench.restart();
        bench.commit_all();
        tick(&mut bench, 200);
        bench.commit_all();

        assert_eq!(posted(&bench), ["bob@h: was declined"], "after {committed} entries");
        assert!(!has_requests(&bench));
    }
}

#[test]
fn a_home_that_does_not_serve_yet_leaves_the_closed_request_of_its_predecessor_alone() {
    let mut bench = asked_room();
    bench.ask("ann", decline("bob@h"));
    bench.replica.end();
    bench.run(|replica, out| replica.begin(HERE, Timestamp(1_000_000), out));

    bench.commit();
    tick(&mut bench, 100);
    assert_eq!(bench.log.len(), 1, "only the activation");

    bench.commit_all();
    tick(&mut bench, 200);
    bench.commit_all();
    assert_eq!(posted(&bench), ["bob@h: was declined"]);
}

#[test]
fn each_request_makes_one_event_when_it_begins_and_one_when_it_ends() {
    let mut bench = asked_room();
    let mut cursor = now(&mut bench);
    for who in ["bob", "cid", "dan", "eve"] {
        bench.ask_each(who, [ask(who)]);
    }

    bench.ask_each("ann", [admin([item("bob@h", "member")]), decline("cid@h")]);
    bench.delete(bare("dan@h"), 1);
    for running_ms in [100, TWO_WEEKS_MS - 1] {
        tick(&mut bench, running_ms);
        bench.commit_all();
    }
    assert!(has_requests(&bench));

    tick(&mut bench, TWO_WEEKS_MS);
    bench.commit_all();
    assert_eq!(
        read_on(&mut bench, &mut cursor),
        [
            "request.created cid@h cid",
            "request.created dan@h dan",
            "request.created eve@h eve",
            "request.closed bob@h approved",
            "request.closed cid@h declined",
            "request.closed dan@h deleted",
            "request.closed eve@h expired",
        ]
    );
    assert_eq!(posted(&bench), ["bob@h: was approved", "cid@h: was declined", "eve@h: has expired without an answer"]);
    assert!(!has_requests(&bench));
}

#[test]
fn an_account_waits_for_ten_rooms_of_a_shard_counting_those_in_flight_and_those_read_from_disk() {
    let mut bench = asked_room();
    let rooms = Vec::from_iter((0..10).map(|number| format!("r{number}@c")));
    for room in &rooms {
        bench.ask_by(HERE, "ann", room, join("Ann").with("to", &format!("{room}/Ann")));
        for stanza in [open(), configure("muc#roomconfig_persistentroom", "1"), configure("muc#roomconfig_joinrequests", "1")] {
            bench.ask_by(HERE, "ann", room, stanza.with("to", room));
        }
    }
    bench.commit_all();
    bench.restart();
    bench.commit_all();

    let refusals = |bench: &mut Bench, rooms: &[String]| {
        let mut sent = Vec::from_iter(rooms.iter().flat_map(|room| bench.ask_by(HERE, "bob", room, ask("Bob").with("to", room))));
        sent.extend(bench.commit_all());
        sent.iter().filter(|sent| sent.contains("too many of your requests")).count()
    };
    assert_eq!(refusals(&mut bench, &rooms), 1);
    assert_eq!(refusals(&mut bench, &rooms[9..]), 1);

    bench.ask_each("ann", [decline("bob@h")]);
    tick(&mut bench, 100);
    assert_eq!(refusals(&mut bench, &rooms[9..]), 0);
}

#[test]
fn a_request_returns_from_the_trash_unless_its_account_was_deleted() {
    let mut site = Site::of(asked_room());
    site.bench.ask_each("cid", [ask("Cid")]);
    let destroy = iq("set", "d", Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER)));
    site.bench.ask_each("ann", [destroy]);

    site.bench.delete(bare("cid@h"), 1);
    site.run(1);
    site.bench.restart();
    site.bench.commit_all();

    let mut cursor = now(&mut site.bench);
    site.bench.put("root", RequestKind::Trash(TrashRequest::Restore(1).into()));
    site.bench.commit_all();
    assert_eq!(read_on(&mut site.bench, &mut cursor), ["request.created bob@h Bob"]);

    site.run(14 * 24);
    assert_eq!(posted(&site.bench), ["bob@h: has expired without an answer"]);
}

#[test]
fn a_full_disk_takes_no_request_but_an_answer() {
    let mut bench = asked_room();
    bench.context.disk_full = true;

    assert!(bench.ask("cid", ask("Cid")).concat().contains("disk is full"));
    bench.ask("ann", decline("bob@h"));
    assert_eq!(bench.log.len(), 1);
}
