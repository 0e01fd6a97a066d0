//! The service posts messages, and retries them.

use conclave_muc::Change;
use conclave_muc::service_request::post::{Post, stanza_id_of};
use conclave_xmpp::{BareJid, Stanza};

use crate::stage::{Stage, admin, join};

fn news() -> Post {
    Post { body: Some("news".into()), ..Post::default() }
}

fn from(account: &str) -> Post {
    Post { from: Some(BareJid::parse(account).unwrap()), ..news() }
}

fn subject(text: &str) -> Post {
    Post { subject: Some(text.into()), ..Post::default() }
}

fn numbered(id: usize) -> Post {
    Post { id: Some(id.to_string()), ..news() }
}

fn send(stage: &mut Stage, post: Post) -> String {
    stage.serve(&post.into_request())
}

fn is_broadcast(stage: &mut Stage, id: usize) -> bool {
    send(stage, numbered(id)).contains("owner < <message")
}

fn stanza_id(stage: &mut Stage, id: usize) -> Option<String> {
    let answer = stage.answers_to_service(&numbered(id).into_request());
    Stanza::from_text(answer.as_bytes()).unwrap().payloads().first().and_then(stanza_id_of)
}

#[test]
fn a_room_keeps_all_ids_of_two_minutes_and_refuses_rather_than_forgets() {
    let mut stage = Stage::opened();
    assert!((0..10_000).all(|id| is_broadcast(&mut stage, id)));

    stage.now = stage.now.plus(119_999);
    assert!(send(&mut stage, numbered(10_000)).contains("<error type='wait'><resource-constraint/>"));
    assert_eq!(stanza_id(&mut stage, 0).unwrap(), stage.kept[0].message.stanza_id.as_str());
    assert!(send(&mut stage, news()).contains("owner < <message"), "a post without an id needs no place");

    stage.now = stage.now.plus(1);
    assert!(is_broadcast(&mut stage, 10_000));
    assert!(!is_broadcast(&mut stage, 10_000 - 63), "the last 64 stay at any age");
    assert!(is_broadcast(&mut stage, 10_000 - 64));
}

/// A post from before feature level 18.
fn without_retry_window(change: &mut Change) {
    if let Change::Announce(announcement) = change {
        announcement.retry_window = None;
    }
}

#[test]
fn ids_from_before_the_upgrade_still_count() {
    let mut stage = Stage::opened();
    stage.as_logged = without_retry_window;
    assert!((0..65).all(|id| stanza_id(&mut stage, id).is_none()));

    stage.as_logged = |_| {};
    assert!(is_broadcast(&mut stage, 0), "old entries keep 64");
    assert!(!is_broadcast(&mut stage, 1));
}

#[test]
fn a_post_is_checked_and_its_json_stays_text() {
    let json = |text: &str| Post { json: Some(text.into()), ..Post::default() };
    let mut stage = Stage::opened();
    for (post, expected) in [
        (json("[\"<a\"]"), "<json xmlns='urn:xmpp:json:0'>[\"&lt;a\"]</json>"),
        (json(&"1".repeat(2000)), "<policy-violation/>"),
        (subject(&"s".repeat(4001)), "a subject"),
        (Post::default(), "needs a body"),
        (from("owner@h"), "owner@h has no reserved nick"),
        (Post { nick: Some("Herald".into()), ..from("owner@h") }, "omit `nick`"),
    ] {
        let said = send(&mut stage, post);
        assert!(said.contains(expected), "{expected}: {said}");
    }
}

#[test]
fn only_a_subject_without_a_body_becomes_that_of_the_room() {
    let current = |stage: &Stage| stage.room.state().unwrap().subject.unwrap().text.to_string();
    let mut stage = Stage::opened();

    send(&mut stage, subject("roses"));
    send(&mut stage, Post { subject: Some("weeds".into()), ..news() });
    assert_eq!(current(&stage), "roses");
    assert_eq!(stage.play(&join("ann", "Ann")).matches("<subject>roses").count(), 1, "it is not in the history too");

    send(&mut stage, subject(""));
    assert_eq!(current(&stage), "");
}

#[test]
fn a_post_from_an_absent_account_is_its_own_message() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member' nick='Ann'/>"));
    assert!(send(&mut stage, from("ann@h")).contains("owner < <message from='r@c/Ann'"));

    let posted = stage.kept[0].clone();
    assert_eq!(posted.sender.unwrap().jid.as_str(), "ann@h");

    let retract = format!("<retract xmlns='urn:xmpp:message-retract:1' id='{}'/>", posted.message.stanza_id);
    for (who, is_refused) in [("bob", true), ("ann", false)] {
        stage.play(&join(who, who));
        let said = stage.play(&format!("{who}: <message to='r@c' type='groupchat'>{retract}</message>"));
        assert_eq!(said.contains("<error"), is_refused, "{said}");
    }
}
