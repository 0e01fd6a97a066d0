//! Bans and losses of voice that end by themselves.

use crate::stage::{Stage, Transcript, admin, configure, join, list};
use conclave_muc::ClockTime;
use conclave_xmpp::Timestamp;
use expect_test::expect;

const TWO_HOURS: &str = "<ends xmlns='urn:conclave:moderation:1' after='7200'/>";

/// The home ends everything whose time is over.
fn later(stage: &mut Stage, seconds: u64) -> String {
    stage.now = stage.now.plus(seconds * 1000);
    while let Some(change) = stage.room.ended(ClockTime(stage.now.0)) {
        stage.happen(change);
    }
    stage.play("")
}

fn say(who: &str) -> String {
    format!("{who}: <message type='groupchat' to='r@c' id='m'><body>hi</body></message>\n")
}

#[test]
fn a_ban_ends_when_its_time_is_over() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let ban = format!("<item jid='ann@h' affiliation='outcast'><reason>noise</reason>{TWO_HOURS}</item>");
    stage.play(&admin("owner", &ban)).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='ann@h/1'><actor nick='Owner'/><reason>noise</reason></item><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/><reason>noise</reason></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&list("owner", "<item affiliation='outcast'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='outcast' jid='ann@h'><reason>noise</reason><ends xmlns='urn:conclave:moderation:1' at='2023-11-15T00:13:20.000Z'/></item></query></iq>
    "#]]);
    stage.play(&join("ann", "Ann")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='auth' code='403' by='r@c'><forbidden/><text>you are banned from this room until 2023-11-15T00:13:20.000Z</text></error></presence>
    "#]]);
    assert_eq!(stage.room.next_end(), Some(ClockTime(stage.now.0 + 7_200_000)));
    assert_eq!(later(&mut stage, 7199), "");
    expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='ann@h' affiliation='none'><reason>the time of the ban is over</reason></item></x></message>
    "#]].assert_eq(&later(&mut stage, 1));
    assert_eq!(stage.room.next_end(), None);
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
}

#[test]
fn a_loss_of_voice_outlasts_leaving_and_ends_by_itself() {
    let mut stage = Stage::opened();
    stage.play(&format!("{}{}", join("ann", "Ann"), join("ann/2", "Anna")));
    let mute = format!("<item nick='Ann' role='visitor'><reason>hush</reason>{TWO_HOURS}</item>");
    stage.play(&admin("owner", &mute)).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'><actor nick='Owner'/><reason>hush</reason></item><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor'><actor nick='Owner'/><reason>hush</reason></item></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/><reason>hush</reason></item></x></presence>
        ann/2 < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/2'><actor nick='Owner'/><reason>hush</reason></item><status code='110'/></x></presence>
        ann < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor'><actor nick='Owner'/><reason>hush</reason></item></x></presence>
        owner < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/2'><actor nick='Owner' jid='owner@h/1'/><reason>hush</reason></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&say("ann")).assert_is(expect![[r#"
        ann < <message from='r@c' id='m' type='error'><error type='auth'><forbidden/><text>you have no voice in this room until 2023-11-15T00:13:20.000Z; a moderator can give it to you</text></error></message>
    "#]]);
    stage.play("ann: <presence type='unavailable' to='r@c/Ann'/>");
    assert!(stage.play(&join("ann", "Other")).contains("role='visitor'"), "she has no voice under another nick either");
    assert!(stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/>")).contains("role='visitor'"));
    stage.play(&list("owner", "<item role='visitor'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='member' jid='ann@h/2' nick='Anna' role='visitor'><ends xmlns='urn:conclave:moderation:1' at='2023-11-15T00:13:20.000Z'/></item><item affiliation='member' jid='ann@h/1' nick='Other' role='visitor'><ends xmlns='urn:conclave:moderation:1' at='2023-11-15T00:13:20.000Z'/></item></query></iq>
    "#]]);
    expect![[r#"
        ann/2 < <presence from='r@c/Anna'><x #='user'><item affiliation='member' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Anna'><x #='user'><item affiliation='member' role='participant'/></x></presence>
        owner < <presence from='r@c/Anna'><x #='user'><item affiliation='member' role='participant' jid='ann@h/2'/></x></presence>
        ann < <presence from='r@c/Other'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Other'><x #='user'><item affiliation='member' role='participant'/></x></presence>
        owner < <presence from='r@c/Other'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'/></x></presence>
    "#]].assert_eq(&later(&mut stage, 7200));
    assert!(stage.play(&say("ann")).contains("<body>hi</body>"));
}

#[test]
fn a_moderator_s_last_word_counts() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let mute = admin("owner", &format!("<item nick='Ann' role='visitor'>{TWO_HOURS}</item>"));
    stage.play(&mute);
    stage.play(&admin("owner", "<item nick='Ann' role='participant'/>"));
    assert_eq!(stage.room.next_end(), None, "she has her voice back for good");
    stage.play(&mute);
    stage.play(&admin("owner", "<item nick='Ann' role='none'/>"));
    assert!(stage.play(&join("ann", "Ann")).contains("role='visitor'"), "a kick does not give it back");
    stage.play(&admin("owner", &format!("<item jid='ann@h' affiliation='outcast'>{TWO_HOURS}</item>")));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='outcast'/>"));
    later(&mut stage, 7200);
    assert!(stage.play(&join("ann", "Ann")).contains("<forbidden/>"), "a ban without an end lasts");
}

#[test]
fn only_an_equal_rank_changes_the_end_of_a_loss_of_voice() {
    let mut stage = Stage::opened();
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/><item nick='Bob' role='moderator'/>"));
    stage.play(&admin("owner", &format!("<item nick='Ann' role='visitor'>{TWO_HOURS}</item>")));
    let end = stage.room.next_end();
    let soon = "<ends xmlns='urn:conclave:moderation:1' after='1'/>";
    for (item, answer) in [
        (format!("<item nick='Ann' role='visitor'>{soon}</item>"), "<not-allowed/>"),
        ("<item nick='Ann' role='participant'/>".to_owned(), "<not-allowed/>"),
        // A list that a moderator submits repeats the roles of others (§9.8).
        ("<item nick='Ann' role='visitor'/>".to_owned(), "type='result'"),
    ] {
        let sent = stage.play(&admin("bob", &item));
        assert!(sent.contains(answer), "{item}: {sent}");
        assert_eq!(stage.room.next_end(), end, "{item}");
    }
    stage.play(&admin("owner", &format!("<item nick='Ann' role='visitor'>{soon}</item>")));
    assert_eq!(stage.room.next_end(), Some(ClockTime(stage.now.0 + 1000)));
}

#[test]
fn a_room_that_is_no_longer_moderated_gives_no_voice_to_the_muted() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", &format!("<item nick='Ann' role='visitor'>{TWO_HOURS}</item>")));
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "0")]));
    assert!(stage.play(&say("ann")).contains("<forbidden/>"));
    assert!(!stage.play(&say("bob")).contains("<forbidden/>"));
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    assert_eq!(later(&mut stage, 7200), "", "newcomers have no voice here in any case");
    assert!(stage.play(&say("ann")).contains("<forbidden/>"));
}

#[test]
fn a_voice_in_a_moderated_room_comes_back() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    let mute = |nick: &str| format!("<item nick='{nick}' role='visitor'>{TWO_HOURS}</item>");
    // Ann gets her voice in the same set that takes it for a time. Bob never had one.
    let set = format!("<item nick='Ann' role='participant'/>{}{}", mute("Ann"), mute("Bob"));
    stage.play(&admin("owner", &set));
    stage.play(&admin("owner", &mute("Ann")));
    assert!(stage.play(&say("ann")).contains("<forbidden/>"));
    later(&mut stage, 7200);
    assert!(stage.play(&say("ann")).contains("<body>hi</body>"));
    assert!(stage.play(&say("bob")).contains("<forbidden/>"));
}

#[test]
fn a_full_list_of_the_muted_takes_no_new_one_and_lets_the_others_change() {
    let mut stage = Stage::opened();
    stage.service.occupants_max = 1000;
    // Otherwise the test would render half a million presences.
    stage.play(&configure(&[("muc#roomconfig_presencebroadcast", "moderator")]));
    let people: Vec<String> = (0..501).map(|number| format!("a{number}")).collect();
    people.iter().for_each(|who| drop(stage.play(&join(who, who))));
    let mut mute = |people: &[String]| {
        let items = people.iter().map(|nick| format!("<item nick='{nick}' role='visitor'>{TWO_HOURS}</item>"));
        stage.play(&admin("owner", &items.collect::<String>()))
    };
    assert!([0..200, 200..400].into_iter().all(|range| mute(&people[range]).contains("type='result'")));
    assert!(mute(&people[400..501]).contains("<not-acceptable/>"), "one more than there may be");
    assert!(mute(&people[400..500]).contains("type='result'"));
    assert!(mute(&people[500..]).contains("<not-acceptable/>"));
    assert!(mute(&people[..1]).contains("type='result'"), "she is on the list already");
}

#[test]
fn the_next_account_of_a_name_has_its_voice() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", &format!("<item nick='Ann' role='visitor'>{TWO_HOURS}</item>")));
    let ann = conclave_xmpp::BareJid::parse("ann@h").unwrap();
    while let Some(change) = stage.room.forgetting(&ann) {
        stage.happen(change);
    }
    assert!(stage.play(&join("ann", "Ann")).contains("role='participant'"));
}

#[test]
fn an_end_is_in_the_future_and_belongs_to_a_ban_or_a_loss_of_voice() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let ends = |attributes: &str| format!("<ends xmlns='urn:conclave:moderation:1' {attributes}/>");
    let past = Timestamp(stage.now.0 - 1).to_string();
    for (attributes, condition) in [
        (String::new(), "bad-request"),
        ("after='soon'".to_owned(), "bad-request"),
        ("after='-1'".to_owned(), "bad-request"),
        ("at='tomorrow'".to_owned(), "bad-request"),
        ("after='60' at='2030-01-01T00:00:00Z'".to_owned(), "bad-request"),
        ("after='0'".to_owned(), "not-acceptable"),
        ("after='18446744073709551615'".to_owned(), "not-acceptable"),
        (format!("at='{past}'"), "not-acceptable"),
    ] {
        let sent = stage.play(&admin("owner", &format!("<item jid='ann@h' affiliation='outcast'>{}</item>", ends(&attributes))));
        assert!(sent.contains(&format!("<{condition}/>")), "{attributes}: {sent}");
    }
    for item in ["jid='ann@h' affiliation='member'", "nick='Ann' role='none'", "nick='Ann' role='moderator'"] {
        let sent = stage.play(&admin("owner", &format!("<item {item}>{TWO_HOURS}</item>")));
        assert!(sent.contains("<bad-request/>"), "{item}: {sent}");
    }
    assert_eq!(stage.room.occupant_count(), 2, "nothing of this changed the room");
}

#[test]
fn a_loss_of_voice_reaches_a_second_nick_that_moderates() {
    let mut stage = Stage::opened();
    stage.play(&[join("ann", "Ann"), join("ann/2", "Anna"), join("bob", "Bob")].concat());
    stage.play(&admin("owner", "<item nick='Anna' role='moderator'/><item nick='Bob' role='moderator'/>"));
    let mute = format!("<item nick='Ann' role='visitor'>{TWO_HOURS}</item>");
    assert!(stage.play(&admin("bob", &mute)).contains("<forbidden/>"), "only admins unmake moderators");
    stage.play(&admin("owner", &mute));
    assert!(stage.play(&say("ann/2")).contains("<forbidden/>"));
    later(&mut stage, 7200);
    assert!(!stage.play(&say("ann/2")).contains("type='error'"));
}
