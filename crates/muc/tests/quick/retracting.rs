//! XEP-0424 and XEP-0425: messages are retracted by those who sent them, and by moderators.

use crate::stage::{Stage, Transcript, configure, join};
use expect_test::expect;

/// Ann has said one thing, and Bob another.
fn talked() -> (Stage, [String; 2]) {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    stage.play("ann: <message to='r@c' type='groupchat' id='1'><body>oops</body></message>");
    stage.play("bob: <message to='r@c' type='groupchat' id='2'><body>buy now</body></message>");
    let ids = [0, 1].map(|number| stage.kept[number].message.stanza_id.to_string());
    (stage, ids)
}

pub fn retract(who: &str, id: &str) -> String {
    format!(
        "{who}: <message to='r@c' type='groupchat' id='r'><retract id='{id}' xmlns='urn:xmpp:message-retract:1'/></message>\n"
    )
}

pub fn moderate(who: &str, id: &str) -> String {
    format!(
        "{who}: <iq id='m' type='set' to='r@c'><moderate id='{id}' xmlns='urn:xmpp:message-moderate:1'>\
         <retract xmlns='urn:xmpp:message-retract:1'/><reason>spam</reason></moderate></iq>\n"
    )
}

fn moderate_as_before(who: &str, id: &str) -> String {
    format!(
        "{who}: <iq id='m' type='set' to='r@c'><apply-to id='{id}' xmlns='urn:xmpp:fasten:0'><moderate xmlns='urn:xmpp:message-moderate:0'>\
         <retract xmlns='urn:xmpp:message-retract:0'/><reason>spam</reason></moderate></apply-to></iq>\n"
    )
}

/// The texts that the archive has; a tombstone has none.
fn archived(stage: &Stage) -> Vec<String> {
    let contents = stage.kept.iter().map(|kept| kept.message.content.as_str());
    contents.map(|content| if content.starts_with("<retracted ") { "" } else { content }.to_owned()).collect()
}

#[test]
fn people_retract_what_they_said_and_nothing_else() {
    let (mut stage, [oops, advertisement]) = talked();
    let refused = stage.play(&retract("ann", &advertisement));
    assert!(refused.contains("only your own messages"), "{refused}");
    let sent = stage.play(&retract("ann", &oops));
    assert_eq!(sent.matches("<retract ").count(), 3, "everybody is told: {sent}");
    assert_eq!(archived(&stage)[..2], ["", "<body>buy now</body>"]);
    let entered = stage.play(&join("carl", "Carl"));
    assert!(!entered.contains("oops") && entered.contains("buy now"), "{entered}");
    stage.play(&retract("ann", &format!("{:016x}00000000", stage.kept[1].index)));
    assert_eq!(archived(&stage)[1], "<body>buy now</body>");
}

#[test]
fn moderators_retract_what_others_said() {
    let (mut stage, [_, advertisement]) = talked();
    let refused = stage.play(&moderate("ann", &advertisement));
    assert!(refused.contains("<forbidden/>"), "{refused}");
    stage.play(&moderate("owner", &advertisement).replace(&advertisement, "nothing")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='m' type='error'><error type='cancel'><item-not-found/><text>this room has no message with this id; use the stanza-id that the room assigned</text></error></iq>
    "#]]);
    let sent = stage
        .play(&moderate("owner", &advertisement))
        .replace(&advertisement, "ID")
        .replace(&stage.kept[2].message.stanza_id.to_string(), "NEW");
    expect![[r#"
        ann < <message from='r@c' id='NEW' type='groupchat'><retract xmlns='urn:xmpp:message-retract:1' id='ID'><moderated xmlns='urn:xmpp:message-moderate:1' by='r@c/Owner'></moderated><reason>spam</reason></retract><apply-to xmlns='urn:xmpp:fasten:0' id='ID'><moderated xmlns='urn:xmpp:message-moderate:0' by='r@c/Owner'><retract xmlns='urn:xmpp:message-retract:0'/><reason>spam</reason></moderated></apply-to><stanza-id xmlns='urn:xmpp:sid:0' id='NEW' by='r@c'/></message>
        bob < <message from='r@c' id='NEW' type='groupchat'><retract xmlns='urn:xmpp:message-retract:1' id='ID'><moderated xmlns='urn:xmpp:message-moderate:1' by='r@c/Owner'></moderated><reason>spam</reason></retract><apply-to xmlns='urn:xmpp:fasten:0' id='ID'><moderated xmlns='urn:xmpp:message-moderate:0' by='r@c/Owner'><retract xmlns='urn:xmpp:message-retract:0'/><reason>spam</reason></moderated></apply-to><stanza-id xmlns='urn:xmpp:sid:0' id='NEW' by='r@c'/></message>
        owner < <message from='r@c' id='NEW' type='groupchat'><retract xmlns='urn:xmpp:message-retract:1' id='ID'><moderated xmlns='urn:xmpp:message-moderate:1' by='r@c/Owner'></moderated><reason>spam</reason></retract><apply-to xmlns='urn:xmpp:fasten:0' id='ID'><moderated xmlns='urn:xmpp:message-moderate:0' by='r@c/Owner'><retract xmlns='urn:xmpp:message-retract:0'/><reason>spam</reason></moderated></apply-to><stanza-id xmlns='urn:xmpp:sid:0' id='NEW' by='r@c'/></message>
        owner < <iq from='r@c' id='m' type='result'/>
    "#]].assert_eq(&sent);
    assert_eq!(archived(&stage)[..2], ["<body>oops</body>", ""]);
    assert!(!stage.play(&join("carl", "Carl")).contains("buy now"));
}

#[test]
fn the_moderation_of_a_retracted_message_is_announced_but_not_logged() {
    let (mut stage, [oops, _]) = talked();
    stage.play(&retract("ann", "1"));

    let index = stage.index;
    let sent = stage.play(&moderate("owner", &oops));
    assert_eq!(sent.matches(&format!("message-retract:1' id='{oops}'")).count(), 3, "{sent}");
    assert!(sent.contains("type='result'"), "{sent}");
    assert_eq!(stage.index, index);
}

#[test]
fn older_clients_ask_in_their_own_way() {
    let (mut stage, [_, advertisement]) = talked();
    assert!(stage.play(&moderate_as_before("owner", &advertisement)).contains("owner < <iq from='r@c' id='m' type='result'/>"));
    assert_eq!(archived(&stage)[1], "");
}

#[test]
fn the_room_knows_the_sender_of_a_message_that_it_no_longer_shows() {
    let (mut stage, [oops, advertisement]) = talked();
    stage.play(&configure(&[("muc#roomconfig_historylength", "0")]));
    let both = retract("ann", &oops)
        .replace("</message>", &format!("<retract id='{advertisement}' xmlns='urn:xmpp:message-retract:1'/></message>"));
    for script in [retract("ann", &advertisement), both] {
        assert!(stage.play(&script).contains("only your own messages"));
    }
    let made_up = format!("{}{}", &oops[..16], &advertisement[16..]);
    assert!(stage.play(&moderate("owner", &made_up)).contains("<item-not-found/>"));
    stage.play(&(retract("ann", &oops) + &moderate("owner", &advertisement)));
    assert_eq!(archived(&stage)[..2], ["", ""]);
    assert_eq!([0, 1].map(|number| stage.kept[number].message.nick.as_ref().unwrap().as_str()), ["Ann", "Bob"]);
}

#[test]
fn the_archive_shows_tombstones_in_both_versions() {
    let (mut stage, [oops, advertisement]) = talked();
    stage.now = stage.now.plus(60_000);
    stage.play(&format!(
        "ann: <message to='r@c' type='groupchat' id='r'><apply-to id='{oops}' xmlns='urn:xmpp:fasten:0'>\
         <retract xmlns='urn:xmpp:message-retract:0'/></apply-to></message>"
    ));
    stage.play(&moderate("owner", &advertisement));
    let page = stage.play("ann: <iq id='q' type='set' to='r@c'><query xmlns='urn:xmpp:mam:2'/></iq>");
    expect![[r#"
        ann < <message from='r@c'><result xmlns='urn:xmpp:mam:2' id='000000000000000513fab97cdd5a2385'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2023-11-14T22:13:20.000000Z'/><message xmlns='jabber:client' from='r@c/Ann' id='1' type='groupchat'><retracted xmlns='urn:xmpp:message-retract:1' stamp='2023-11-14T22:14:20.000Z' id='r'/><retracted xmlns='urn:xmpp:message-retract:0' stamp='2023-11-14T22:14:20.000Z'/></message></forwarded></result></message>
        ann < <message from='r@c'><result xmlns='urn:xmpp:mam:2' id='0000000000000006b964c57ba90878b7'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2023-11-14T22:13:20.000001Z'/><message xmlns='jabber:client' from='r@c/Bob' id='2' type='groupchat'><retracted xmlns='urn:xmpp:message-retract:1' stamp='2023-11-14T22:14:20.000Z' id='00000000000000085d007e2c0e28461c'><moderated xmlns='urn:xmpp:message-moderate:1' by='r@c/Owner'></moderated><reason>spam</reason></retracted><moderated xmlns='urn:xmpp:message-moderate:0' by='r@c/Owner'><retracted xmlns='urn:xmpp:message-retract:0' stamp='2023-11-14T22:14:20.000Z'/><reason>spam</reason></moderated></message></forwarded></result></message>
    "#]].assert_eq(&page.split_inclusive('\n').take(2).collect::<String>());
}

#[test]
fn nobody_but_the_room_announces_a_moderation() {
    let (mut stage, _) = talked();
    for forged in [
        "<retract id='x' xmlns='urn:xmpp:message-retract:1'><moderated xmlns='urn:xmpp:message-moderate:1'/></retract>",
        "<apply-to id='x' xmlns='urn:xmpp:fasten:0'><moderated xmlns='urn:xmpp:message-moderate:0'/></apply-to>",
        "<retracted id='x' xmlns='urn:xmpp:message-retract:1'/>",
    ] {
        let sent = stage.play(&format!("ann: <message to='r@c' type='groupchat'>{forged}</message>"));
        assert!(sent.contains("<forbidden/>") && !sent.contains("bob <"), "{sent}");
    }
}

#[test]
fn newcomers_are_not_shown_a_subject_that_was_retracted() {
    let mut stage = Stage::opened();
    stage.play("owner: <message to='r@c' type='groupchat'><subject>buy now</subject></message>");
    let id = stage.kept[0].message.stanza_id.clone();
    stage.play(&moderate("owner", &id));
    assert!(!stage.play(&join("ann", "Ann")).contains("buy now"));
}

fn say(who: &str, id: &str, content: &str) -> String {
    format!("{who}: <message to='r@c' type='groupchat' id='{id}'>{content}</message>\n")
}

fn correct(who: &str, id: &str, body: &str, of: &str) -> String {
    say(who, id, &format!("<body>{body}</body><replace xmlns='urn:xmpp:message-correct:0' id='{of}'/>"))
}

/// The first letter of each text in the archive, and a dot for each tombstone.
fn letters(stage: &Stage) -> String {
    let letter = |content: String| if content.is_empty() { Some('.') } else { content.strip_prefix("<body>")?.chars().next() };
    archived(stage).into_iter().filter_map(letter).collect()
}

#[test]
fn a_message_goes_with_all_its_corrections() {
    for history in ["20", "0"] {
        // Whichever revision is named, by the sender or by a moderator.
        for (named, by_moderator) in [(0, false), (1, false), (3, false), (0, true), (3, true)] {
            let mut stage = Stage::opened();
            stage.play(&(configure(&[("muc#roomconfig_historylength", history)]) + &join("ann", "Ann") + &join("bob", "Bob")));
            stage.play(&(say("ann", "1", "<body>a secret</body>") + &correct("ann", "2", "b secret", "1")));
            stage.play(&(correct("bob", "2", "c", "1") + &correct("ann", "3", "d secret", "2")));
            // Her client has started again, and counts from 1.
            stage.play(&(say("ann", "1", "<body>e</body>") + &correct("ann", "2", "f", "1")));
            let id = stage.kept[named].message.stanza_id.clone();
            stage.play(&if by_moderator { moderate("owner", &id) } else { retract("ann", &id) });
            assert_eq!(letters(&stage), "..c.ef", "{history} {named} {by_moderator}");
            assert!(!stage.play(&join("carl", "Carl")).contains("secret"));
        }
    }
}

#[test]
fn corrections_leave_the_history_of_a_room_without_an_archive() {
    let mut stage = Stage::opened();
    stage.play(&(configure(&[("muc#roomconfig_enablearchiving", "0")]) + &say("owner", "1", "<body>secret</body>")));
    stage.play(&correct("owner", "2", "secret!", "1"));
    let id = stage.room.state().unwrap().history.peek().unwrap().stanza_id.clone();
    stage.play(&retract("owner", &id));
    assert!(!stage.play(&join("carl", "Carl")).contains("secret"));
}

#[test]
fn a_second_retraction_wipes_the_corrections_that_did_not_fit_into_the_first() {
    let mut stage = Stage::opened();
    stage.play(&(say("owner", "1", "<body>a</body>") + &correct("owner", "2", "b", "1").repeat(120)));
    let id = stage.kept[0].message.stanza_id.clone();
    for left in [21, 0] {
        stage.play(&moderate("owner", &id));
        assert_eq!(letters(&stage).matches('b').count(), left);
    }
}

#[test]
fn a_sender_may_name_its_message_by_its_own_id() {
    for history in ["20", "0"] {
        let (mut stage, _) = talked();
        stage.play(&configure(&[("muc#roomconfig_historylength", history)]));
        stage.play(&say("ann", "3", "<body>secret</body><origin-id xmlns='urn:xmpp:sid:0' id='mine'/>"));
        stage.play(&retract("bob", "mine"));
        assert_eq!(letters(&stage), "obs", "it is not his");
        stage.play(&retract("ann", "mine"));
        assert_eq!(letters(&stage), "ob.");
        assert_eq!(
            archived(&stage).iter().filter(|content| content.contains("id='mine'")).count(),
            2,
            "both retractions are kept"
        );
        assert!(!stage.play(&join("carl", "Carl")).contains("secret"));
    }
}

#[test]
fn a_tombstone_has_the_nick_of_then() {
    let (mut stage, ids) = talked();
    stage.play(&configure(&[("muc#roomconfig_historylength", "0")]));
    stage.play("ann: <presence to='r@c/Anna'/>\nbob: GONE");
    ids.iter().for_each(|id| drop(stage.play(&moderate("owner", id))));
    let kept = |number: usize| &stage.kept[number].message;
    assert_eq!(
        [0, 1].map(|n| (kept(n).nick.as_ref().unwrap().as_str(), kept(n).id.as_deref().unwrap())),
        [("Ann", "1"), ("Bob", "2")]
    );
}

#[test]
fn who_may_not_speak_may_retract_but_says_nothing_by_it() {
    let silence = crate::stage::admin("owner", "<item nick='Ann' role='visitor'/>");
    let slow = configure(&[("muc#roomconfig_slow_mode_duration", "60")]) + &say("ann", "3", "<body>last</body>");
    for out_of_turn in [silence, slow] {
        let (mut stage, [oops, _]) = talked();
        stage.play(&(configure(&[("muc#roomconfig_historylength", "0")]) + &out_of_turn));
        let retraction = retract("ann", &oops).replace("</message>", "<body>smuggled</body></message>");
        let sent = stage.play(&retraction);
        assert!(sent.contains("bob < ") && !sent.contains("smuggled") && letters(&stage).starts_with(".b"), "{sent}");
        assert!(!stage.play(&retraction).contains("bob < "), "only once");
    }
}

#[test]
fn a_moderation_names_the_first_and_the_last_revision_to_those_who_have_them() {
    for (named, expected) in [(0, [1, 0, 1]), (1, [1, 1, 1]), (2, [1, 0, 1])] {
        let mut stage = Stage::opened();
        stage.play(&(say("owner", "1", "<body>a</body>") + &correct("owner", "2", "b", "1") + &correct("owner", "3", "c", "1")));
        let ids = [0, 1, 2].map(|number| stage.kept[number].message.stanza_id.clone());
        let sent = stage.play(&moderate("owner", &ids[named]));
        assert_eq!(ids.map(|id| sent.matches(&format!("message-retract:1' id='{id}'")).count()), expected, "{sent}");
    }
}

#[test]
fn a_retracted_message_cannot_be_corrected() {
    for (history, by_moderator) in [("20", true), ("20", false), ("0", true)] {
        let (mut stage, [oops, _]) = talked();
        stage.play(&configure(&[("muc#roomconfig_historylength", history)]));
        stage.play(&correct("ann", "2", "corrected", "1"));
        stage.play(&if by_moderator { moderate("owner", &oops) } else { retract("ann", &oops) });

        for id in ["1", "2", &oops] {
            let sent = stage.play(&correct("ann", "3", "again", id));
            assert!(sent.contains("cannot be corrected") && !sent.contains("bob <"), "{sent}");
        }

        // Another sender has the same id, and Ann reuses her id.
        stage.play(&correct("bob", "3", "x", "2"));
        stage.play(&(say("ann", "1", "<body>y</body>") + &correct("ann", "4", "z", "1")));
        assert_eq!(letters(&stage), ".b.xyz");
    }
}

#[test]
fn a_retraction_corrects_only_the_message_that_it_wipes() {
    for (retracted, corrected, passes) in [("unknown", "1", false), ("1", "1", false), ("3", "1", false), ("3", "3", true)] {
        let (mut stage, [oops, _]) = talked();
        stage.play(&moderate("owner", &oops));
        stage.play(&say("ann", "3", "<body>other</body>"));

        let retraction = format!("<retract xmlns='urn:xmpp:message-retract:1' id='{retracted}'/></message>");
        let sent = stage.play(&correct("ann", "4", "again", corrected).replace("</message>", &retraction));
        assert_eq!(sent.lines().any(|line| line.starts_with("bob <") && line.contains("again")), passes, "{sent}");
    }
}

#[test]
fn no_id_corrects_a_retracted_message_with_or_without_an_archive() {
    for archives in ["1", "0"] {
        for (who, take_back) in [("owner", moderate as fn(&str, &str) -> String), ("ann", retract)] {
            let mut stage = Stage::opened();
            stage.play(&(configure(&[("muc#roomconfig_enablearchiving", archives)]) + &join("ann", "Ann")));
            let original = say("ann", "1", "<body>oops</body><origin-id xmlns='urn:xmpp:sid:0' id='mine'/>");
            stage.play(&original);
            let stanza_id = stage.room.state().unwrap().history.peek().unwrap().stanza_id.clone();
            stage.play(&take_back(who, &stanza_id));

            let passes = |stage: &mut Stage, who, id: &str| !stage.play(&correct(who, "2", "again", id)).contains("<not-allowed");
            for id in ["1", "mine", &stanza_id] {
                assert!(!passes(&mut stage, "ann", id), "{archives} {who} {id}");
            }
            assert!(passes(&mut stage, "owner", "mine"), "another sender");

            stage.play(&original);
            assert!(passes(&mut stage, "ann", "mine"), "the id is in use again");
        }
    }
}

#[test]
fn a_second_replace_corrects_no_retracted_message() {
    let replace = |attribute| format!("<replace xmlns='urn:xmpp:message-correct:0' {attribute}/>");
    let retraction = "<retract xmlns='urn:xmpp:message-retract:1' id='3'/>";

    for first in [replace("id='3'"), replace(""), replace("id='3'") + retraction] {
        let (mut stage, [oops, _]) = talked();
        stage.play(&(moderate("owner", &oops) + &say("ann", "3", "<body>other</body>")));

        let sent = stage.play(&say("ann", "4", &format!("<body>again</body>{first}{}", replace("id='1'"))));
        assert!(sent.contains("<bad-request") && !sent.contains("bob <"), "{sent}");
    }
}

#[test]
fn a_retraction_brings_no_message_beyond_the_limit_into_the_history() {
    let mut stage = Stage::opened();
    for body in ["hidden", "shown"] {
        stage.play(&format!("owner: <message to='r@c' type='groupchat'><body>{body}</body></message>"));
    }
    let shown = stage.kept[1].message.stanza_id.clone();
    stage.play(&configure(&[("muc#roomconfig_archivemessages", "1")]));

    assert!(stage.play(&moderate("owner", &shown)).contains("type='result'"));
    assert!(!stage.play(&join("bob", "Bob")).contains("hidden"));
}
