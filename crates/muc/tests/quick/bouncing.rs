//! §11.1: an error of an occupant's client or server shows that stanzas no longer reach it. The others learn why it left.

use crate::stage::{Stage, Transcript, configure, join};
use expect_test::expect;

fn error(who: &str, text: &str) -> String {
    format!(
        "{who}: <presence to='r@c/Ann' type='error'><error type='wait'><recipient-unavailable xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/>\
         <text xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'>{text}</text></error></presence>"
    )
}

#[test]
fn the_text_of_the_error_says_why_somebody_left() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&error("ann", "The line was cut &amp; nobody mends it")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><status>Kicked: recipient unavailable: The line was cut &amp; nobody mends it</status><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><status>Kicked: recipient unavailable: The line was cut &amp; nobody mends it</status><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/></x></presence>
    "#]]);
}

#[test]
fn the_text_gives_away_no_address() {
    let status = |fields: &[(&str, &str)], text: &str| {
        let mut stage = Stage::opened();
        stage.play(&configure(fields));
        stage.play(&join("ann", "Ann"));
        let sent = stage.play(&error("ann", text));
        let (_, rest) = sent.split_once("<status>").unwrap();
        rest.split_once("</status>").unwrap().0.to_owned()
    };
    let bare = "Kicked: recipient unavailable";
    for text in ["ANN is away", "the server H does not answer", " ", &"x".repeat(5000)] {
        assert_eq!(status(&[], text), bare, "{text}");
    }
    let shown = status(&[("muc#roomconfig_whois", "anyone")], "ann@h is away");
    assert_eq!(shown, format!("{bare}: ann@h is away"), "here everybody knows the address");
}

#[test]
fn every_error_presence_removes_its_sender_but_not_every_error_message() {
    let refusal = "<error type='modify'><not-acceptable xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
    for (content, why) in
        [("", "undefined condition"), ("<error type='cancel'/>", "undefined condition"), (refusal, "not acceptable")]
    {
        let mut stage = Stage::opened();
        stage.play(&join("ann", "Ann"));
        assert_eq!(stage.play(&format!("ann: <message to='r@c' type='error'>{content}</message>")), "");
        let sent = stage.play(&format!("ann: <presence to='r@c/Ann' type='error'>{content}</presence>"));
        assert!(sent.contains(&format!("<status>Kicked: {why}</status><x #='user'><status code='333'/>")), "{sent}");
        assert_eq!(stage.room.occupant_count(), 1, "{content}");
    }
}
