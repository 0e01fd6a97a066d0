//! Only the feed has the messages that ask not to be stored.

use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_muc::Change;
use conclave_xmpp::{Element, ns};

use super::{now, read_on, room_with_events};
use crate::bench::{Bench, iq, say};

fn aside(text: &str) -> Element {
    say(text).with_child(Element::new("no-store", ns::HINTS))
}

fn without_body(payload: Element) -> Element {
    Element::new("message", ns::CLIENT).with("to", "r@c").with("type", "groupchat").with_child(payload)
}

fn read_archive(bench: &mut Bench) -> String {
    let at_once = bench.ask("ann", iq("set", "q", Element::new("query", ns::MAM)));
    at_once.concat() + &bench.commit_all().concat()
}

#[test]
fn the_archive_neither_shows_nor_counts_what_is_stored_for_the_feed() {
    let mut bench = room_with_events("message.sent");
    let mut cursor = now(&mut bench);
    let passing = say("hush").with_child(Element::new("no-permanent-store", ns::HINTS));
    let data = without_body(Element::new("json", ns::JSON).with_text("aloud"));
    bench.ask_each("ann", [aside("hush"), passing, data]);

    let answer = read_archive(&mut bench);
    assert!(answer.contains("aloud") && answer.contains("<count>1</count>") && !answer.contains("hush"), "{answer}");
    assert_eq!(read_on(&mut bench, &mut cursor)[..2], ["message.sent ann@h hush"; 2]);
}

/// Levels 18 and 19 put a message for the feed into the room's own archive.
fn archive_despite_hint(entry: &mut ShardEntry) {
    if let ShardChange::Room { change: Change::Message(said), .. } = &mut entry.change
        && said.feed_only
    {
        said.feed_only = false;
        said.unstored_id = false;
        said.historic = true;
        said.skips_history = true;
    }
}

#[test]
fn queries_skip_what_an_earlier_level_has_archived_against_a_hint() {
    let mut bench = room_with_events("message.sent");
    bench.rewrite = Some(archive_despite_hint);

    let mut cursor = now(&mut bench);
    let subject = without_body(Element::new("subject", ns::CLIENT).with_text("news"));
    let retraction = aside("fallback").with_child(Element::new("retract", ns::RETRACT).with("id", "unknown"));
    bench.ask_each("ann", [aside("hush"), subject.with_child(Element::new("no-store", ns::HINTS)), retraction]);

    let answer = read_archive(&mut bench);
    assert!(answer.contains("news") && answer.contains("fallback") && !answer.contains("hush"), "{answer}");
    assert_eq!(read_on(&mut bench, &mut cursor)[0], "message.sent ann@h hush");
}
