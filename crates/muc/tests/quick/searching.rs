//! XEP-0431: a client searches the archive of a room.

use std::sync::Arc;

use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::{Fragment, Timestamp, ns};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::large_archive::with_messages;
use crate::stage::{Stage, admin, configure, join};

const GUEST: &str = "guest-0123456789abcdef0123456789abcdef";

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

fn say(stage: &mut Stage, content: &str) {
    stage.play(&format!("owner: <message to='r@c' type='groupchat'>{content}</message>"));
}

fn field(var: &str, value: &str) -> String {
    format!("<field var='{var}'><value>{}</value></field>", escaped(value))
}

fn words(text: &str) -> String {
    field(SEARCH_FIELDS[0], text)
}

fn ask(stage: &mut Stage, who: &str, fields: &str, set: &str) -> String {
    let content = format!("<x xmlns='{}' type='submit'>{fields}</x><set xmlns='{}'>{set}</set>", ns::DATA, ns::RSM);
    stage.answers(who, &format!("<iq id='m' type='set' to='r@c'><query xmlns='{}'>{content}</query></iq>", ns::MAM)).concat()
}

/// The texts of all elements with this name.
fn texts(answer: &str, name: &str) -> Vec<String> {
    answer.split(&format!("<{name}>")).skip(1).map(|rest| rest.split('<').next().unwrap().to_owned()).collect()
}

/// The bodies on each page, with the oldest page first.
fn pages(stage: &mut Stage, fields: &str, max: usize, is_backward: bool) -> Vec<Vec<String>> {
    let (direction, end) = if is_backward { ("before", "first") } else { ("after", "last") };
    let mut cursor = String::new();
    let mut pages = Vec::new();

    loop {
        let answer = ask(stage, "ann", fields, &format!("<max>{max}</max><{direction}>{cursor}</{direction}>"));
        pages.insert(if is_backward { 0 } else { pages.len() }, texts(&answer, "body"));
        if answer.contains("complete='true'") {
            return pages;
        }

        assert!(pages.len() <= stage.kept.len(), "the pages do not end");
        cursor = texts(&answer, end).remove(0);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(431), cases: 64, failure_persistence: None, ..Default::default() })]

    #[test]
    fn the_pages_of_a_search_equal_the_filtered_archive(
        bodies in prop::collection::vec("[aAäÄmt&< ]{1,8}", 0..20),
        wanted in "[aAäÄmt&< ]{0,3}",
        max in 1..5_usize,
    ) {
        let mut stage = Stage::opened();
        for (number, body) in bodies.iter().enumerate() {
            say(&mut stage, &format!("<body>{number}{}</body>", escaped(body)));
        }

        let mut expected = pages(&mut stage, "", 250, false).concat();
        prop_assert_eq!(expected.len(), bodies.len());
        expected.retain(|body| {
            let text = body.replace("&lt;", "<").replace("&amp;", "&").to_lowercase().replace('ä', "a");
            wanted.to_lowercase().replace('ä', "a").split(' ').all(|word| text.contains(word))
        });

        for is_backward in [false, true] {
            prop_assert_eq!(&pages(&mut stage, &words(&wanted), max, is_backward).concat(), &expected);
        }
        let counted = ask(&mut stage, "ann", &words(&wanted), "<max>0</max>");
        prop_assert_eq!(texts(&counted, "count"), [expected.len().to_string()]);
    }
}

#[test]
fn a_page_scans_further_than_a_filter_by_sender_but_only_16_mib() {
    for (count, bytes, expected) in [(12_000, 3, &[1][..]), (400, 60_000, &[0, 1])] {
        let mut stage = with_messages(count, &"a".repeat(bytes));
        Arc::make_mut(&mut stage.kept.last_mut().unwrap().message).content = Fragment::from_stored("<body>needle</body>");

        let hits = Vec::from_iter(pages(&mut stage, &words("needle"), 10, false).iter().map(Vec::len));
        assert_eq!(hits, expected);
    }
}

#[test]
fn who_may_not_read_the_archive_gets_neither_hits_nor_a_count() {
    for (who, rule, is_guarded) in [
        ("ann", admin("owner", "<item jid='ann@h' affiliation='outcast'/>"), false),
        ("ann", configure(&[("muc#roomconfig_membersonly", "1")]), false),
        ("ann", configure(&[("muc#roomconfig_passwordprotectedroom", "1"), ("muc#roomconfig_roomsecret", "s")]), false),
        ("ann", String::new(), true),
        (GUEST, configure(&[("muc#roomconfig_guests", "none")]), false),
    ] {
        let mut stage = Stage::opened();
        stage.play(&configure(&[("muc#roomconfig_guests", "visitors")]));
        say(&mut stage, "<body>tea</body>");
        assert_eq!(texts(&ask(&mut stage, who, &words("tea"), ""), "body"), ["tea"]);

        stage.play(&rule);
        stage.guard.joins = is_guarded;
        let refusal = ask(&mut stage, who, "", "");
        assert!(refusal.contains("type='error'"), "{rule}: {refusal}");
        for set in ["", "<max>0</max>"] {
            assert_eq!(ask(&mut stage, who, &words("tea"), set), refusal);
        }
    }
}

#[test]
fn retracted_and_expired_messages_are_neither_found_nor_counted() {
    let mut stage = Stage::opened();
    say(&mut stage, "<body>old tea</body>");
    stage.now = Timestamp(stage.now.0 + 3 * 86_400_000);
    for body in ["green tea", "black tea", "spilt tea"] {
        say(&mut stage, &format!("<body>{body}</body>"));
    }
    let spilt = stage.kept[3].message.stanza_id.clone();
    say(&mut stage, &format!("<retract xmlns='{}' id='{spilt}'/><body>no more tea</body>", ns::RETRACT));

    for (limit, expected) in [
        (("muc#roomconfig_archivedays", "9"), &["old tea", "green tea", "black tea"][..]),
        (("muc#roomconfig_archivedays", "1"), &["green tea", "black tea"]),
        (("muc#roomconfig_archivemessages", "3"), &["black tea"]),
    ] {
        stage.play(&configure(&[limit]));
        assert_eq!(pages(&mut stage, &words("tea"), 10, false).concat(), expected);
        assert_eq!(texts(&ask(&mut stage, "ann", &words("tea"), "<max>0</max>"), "count"), [expected.len().to_string()]);
    }
}

#[test]
fn the_edits_of_a_message_may_name_it_by_different_ids() {
    let mut stage = Stage::opened();
    let origin_id = format!("<origin-id xmlns='{}' id='origin'/>", ns::STANZA_ID);
    stage.play(&format!("owner: <message to='r@c' type='groupchat' id='attribute'><body>tea</body>{origin_id}</message>"));

    for (body, id) in [("green tea", "attribute"), ("black tea", "origin")] {
        (0..30).for_each(|_| say(&mut stage, "<body>milk</body>"));
        say(&mut stage, &format!("<body>{body}</body><replace xmlns='{}' id='{id}'/>", ns::CORRECT));
    }

    for is_backward in [false, true] {
        assert_eq!(pages(&mut stage, &words("tea"), 10, is_backward).concat(), ["black tea"]);
    }
}

#[test]
fn a_search_takes_one_field_with_one_value_beside_the_other_filters() {
    let mut stage = with_messages(1, "green tea");
    stage.play(&join("bob", "Bob"));
    for body in ["black tea", "milk"] {
        stage.play(&format!("bob: <message to='r@c' type='groupchat'><body>{body}</body></message>"));
    }

    for var in SEARCH_FIELDS {
        let of_bob = [field(var, "tea"), field("with", "r@c/Bob")].concat();
        assert_eq!(pages(&mut stage, &of_bob, 10, false), [["black tea"]]);

        let two_fields = [words("tea"), field(var, "milk")].concat();
        let two_values = field(var, "tea").replace("</value>", "</value><value>milk</value>");
        for fields in [two_fields, two_values] {
            assert!(ask(&mut stage, "ann", &fields, "").contains("<bad-request"), "{fields}");
        }
    }
}

#[test]
fn a_room_offers_the_search() {
    let mut stage = Stage::opened();
    for namespace in [ns::DISCO_INFO, ns::MAM] {
        let answer = stage.answers("ann", &format!("<iq id='i' type='get' to='r@c'><query xmlns='{namespace}'/></iq>"));
        assert!(answer.concat().contains(ns::FULLTEXT), "{namespace}");
    }
}
