//! Unread counts begin with the membership, and so does all reading if the room says so.

use conclave_muc::Context;
use conclave_muc::import_export::{ImportPlan, LaterDecisions};
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::{Feature, ns, stanza_text};

use crate::stage::{JOIN, Stage, admin, configure};

const OPTION: &str = "muc#roomconfig_archivesincemembership";

const WORDS: [&str; 3] = ["early", "middle", "late"];

fn say(stage: &mut Stage, word: &str) {
    stage.play(&format!("owner: <message to='r@c' type='groupchat'><body>the {word} line</body></message>"));
    stage.now = stage.now.plus(1);
}

fn affiliate(stage: &mut Stage, jid: &str, affiliation: &str) {
    let sent = stage.play(&admin("owner", &format!("<item jid='{jid}' affiliation='{affiliation}'/>")));
    assert!(sent.contains("type='result'"), "{sent}");
}

/// Plays steps such as `ann@h=member`, and words for the owner to say.
fn room(steps: &str) -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1")]));
    for step in steps.split(' ') {
        match step.split_once('=') {
            Some(("level", level)) => stage.service.feature_level = level.parse().unwrap(),
            Some(("option", value)) => drop(stage.play(&configure(&[(OPTION, value)]))),
            Some((jid, affiliation)) => affiliate(&mut stage, jid, affiliation),
            None => say(&mut stage, step),
        }
    }
    stage
}

/// The words that Ann gets by each path.
fn paths(stage: &mut Stage) -> [String; 4] {
    let query = |form: &str| format!("<iq to='r@c' type='set' id='q'><query xmlns='{}'>{form}</query></iq>", ns::MAM);
    let search = format!(
        "<x xmlns='jabber:x:data' type='submit'><field var='{{{}}}fulltext'><value>line</value></field></x>",
        ns::FULLTEXT
    );
    let ids = stage.kept.iter().map(|kept| format!("<field var='ids'><value>{}</value></field>", kept.message.stanza_id));
    let by_id: Vec<_> = ids.map(|field| query(&format!("<x xmlns='jabber:x:data' type='submit'>{field}</x>"))).collect();
    let join = format!("<presence to='r@c/Ann'>{JOIN}</presence>");

    [vec![query("")], vec![query(&search)], by_id, vec![join]].map(|stanzas| {
        let answers: String = stanzas.iter().flat_map(|stanza| stage.answers("ann", stanza)).collect();
        Vec::from_iter(WORDS.into_iter().filter(|word| answers.contains(word))).join(" ")
    })
}

/// Ann's count, and the preview.
fn badge(stage: &mut Stage) -> String {
    let answer = stage.answers("ann", &format!("<iq type='get' id='u' to='r@c'><unread xmlns='{}'/></iq>", ns::UNREAD)).concat();
    let iq = stanza_text::element(answer.as_bytes()).unwrap();
    let unread = iq.child("unread", ns::UNREAD).expect(&answer);
    assert_eq!(unread.attribute("exact"), Some("true"), "{answer}");

    let preview = unread.child("last", ns::UNREAD).map(|last| last.text()).unwrap_or_default();
    format!("{} {preview}", unread.attribute("count").unwrap())
}

#[test]
fn the_option_hides_what_came_before_the_membership_on_every_path() {
    for (steps, words) in [
        ("option=1 early ann@h=member middle late", "middle late"),
        ("early ann@h=member middle option=1 late", "middle late"),
        ("option=1 early ann@h=member middle late option=0", "early middle late"),
        ("option=1 early ann@h=member middle ann@h=none ann@h=member late", "late"),
        ("option=1 early ann@h=member middle ann@h=member late", "middle late"),
        ("option=1 early ann@h=member middle ann@h=admin late", "early middle late"),
        ("option=1 early ann@h=admin middle ann@h=member late", "middle late"),
        ("option=1 early h=member middle ann@h=member late h=none", "middle late"),
        ("option=1 early middle late", ""),
        ("level=21 early ann@h=member middle level=22 option=1 ann@h=member late", "early middle late"),
    ] {
        assert_eq!(paths(&mut room(steps)), [words; 4], "{steps}");
    }
}

#[test]
fn a_count_begins_with_the_membership_and_only_the_option_hides_the_preview() {
    for (steps, expected) in [
        ("early middle ann@h=member", "0 the middle line"),
        ("early middle ann@h=member late", "1 the late line"),
        ("early middle ann@h=admin late", "1 the late line"),
        ("option=1 early middle ann@h=member", "0 "),
        ("early middle", "2 the middle line"),
        ("level=21 early ann@h=member middle level=22", "2 the middle line"),
    ] {
        assert_eq!(badge(&mut room(steps)), expected, "{steps}");
    }
}

#[test]
fn a_date_in_the_future_makes_no_message_read() {
    let mut stage = room("early");
    let now = stage.now;
    stage.now = now.plus(1_000_000);
    affiliate(&mut stage, "ann@h", "member");

    stage.now = now;
    say(&mut stage, "late");
    assert_eq!(badge(&mut stage), "2 the late line");
}

#[test]
fn an_import_keeps_the_dates_of_an_export() {
    let mut old = room("bob@h=member option=1 early ann@h=member middle late");
    let head = old.room.head().unwrap();
    let pages = old.all_answers_to_service(&ServiceRequest::ReadArchive(None));
    let stanzas = pages.iter().map(|stanza| stanza_text::element(stanza.as_bytes()).unwrap());
    let results = stanzas.filter_map(|stanza| stanza.child("result", ns::MAM).cloned()).collect();

    let mut new = Stage::new();
    new.now = old.now.plus(1000);
    assert!(new.service.has(Feature::MembershipDates));
    let context = Context::outside_a_cluster(new.service.clone().into(), new.now);
    let plan = ImportPlan::of(&head, LaterDecisions::NONE, &context).unwrap();

    new.serve(&plan.creation());
    new.serve(&ServiceRequest::Import { after: String::new(), shows_jids: false, is_older: false, results });
    for request in plan.requests(&new.room.head().unwrap()) {
        assert!(new.serve(&request).contains("type='result'"), "{request:?}");
    }

    assert_eq!(new.room.head(), Some(head));
    assert_eq!(paths(&mut new)[0], "middle late");
}
