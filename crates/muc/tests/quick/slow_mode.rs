//! Slow mode (XEP-0500): everybody waits between two messages.

use crate::stage::{Stage, Transcript, admin, configure, join};
use conclave_muc::Change;
use conclave_muc::change::Said;
use expect_test::expect;

const DURATION: &str = "muc#roomconfig_slow_mode_duration";

fn say(who: &str, text: &str) -> String {
    format!("{who}: <message type='groupchat' to='r@c' id='m'><body>{text}</body></message>\n")
}

fn later(stage: &mut Stage, milliseconds: u64) {
    stage.now = stage.now.plus(milliseconds);
}

/// Whether a message comes through.
fn passes(stage: &mut Stage, who: &str) -> bool {
    !stage.play(&say(who, "hi")).contains("type='error'")
}

#[test]
fn people_wait_and_are_told_for_how_long() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[(DURATION, "20")]));
    stage.play(&join("ann", "Ann"));
    stage.play(&say("ann", "one")).assert_is(expect![[r#"
        ann < <message from='r@c/Ann' id='m' type='groupchat'><body>one</body><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fab97cdd5a2385' by='r@c'/></message>
        owner < <message from='r@c/Ann' id='m' type='groupchat'><body>one</body><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fab97cdd5a2385' by='r@c'/></message>
    "#]]);
    later(&mut stage, 4500);
    stage.play(&say("ann", "two")).assert_is(expect![[r#"
        ann < <message from='r@c' id='m' type='error'><error type='wait'><policy-violation/><text>this room is in slow mode: wait 20 seconds between two messages. Try again in 16 seconds</text></error></message>
    "#]]);
    later(&mut stage, 15_499);
    assert!(!passes(&mut stage, "ann"));
    later(&mut stage, 1);
    assert!(passes(&mut stage, "ann"), "a refused message does not make the wait longer");
}

#[test]
fn the_wait_is_the_account_s_under_every_nick_and_in_every_session() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[(DURATION, "20")]));
    stage.play(&format!("{}{}{}", join("ann", "Ann"), join("ann/2", "Anna"), join("bob", "Bob")));
    assert!(passes(&mut stage, "ann"));
    assert!(!passes(&mut stage, "ann/2"));
    stage.play("ann: <presence type='unavailable' to='r@c/Ann'/>");
    stage.play(&join("ann", "Other"));
    assert!(!passes(&mut stage, "ann"));
    assert!(passes(&mut stage, "bob"), "everybody has a wait of its own");
}

#[test]
fn admins_and_owners_never_wait_and_moderators_do() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[(DURATION, "20")]));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/>"));
    stage.play(&admin("owner", "<item nick='Bob' role='moderator'/>"));
    assert!(["owner", "owner", "ann", "ann"].into_iter().all(|who| passes(&mut stage, who)));
    assert!(passes(&mut stage, "bob") && !passes(&mut stage, "bob"));
}

#[test]
fn only_messages_with_a_body_count() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[(DURATION, "20"), ("muc#roomconfig_changesubject", "1")]));
    stage.play(&join("ann", "Ann"));
    let others = [
        "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>",
        "<composing xmlns='http://jabber.org/protocol/chatstates'/>",
        "<subject>news</subject>",
    ];
    let mut play = |payload: &str| {
        let sent = stage.play(&format!("ann: <message type='groupchat' to='r@c'>{payload}</message>"));
        assert!(!sent.contains("type='error'"), "{sent}");
    };
    others.into_iter().for_each(&mut play);
    play("<body>hi</body>");
    others.into_iter().for_each(&mut play);
}

#[test]
fn only_what_the_sender_said_is_retracted_without_a_wait() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[(DURATION, "20")]));
    stage.play(&join("ann", "Ann"));
    assert!(passes(&mut stage, "ann"));
    let newest = |stage: &Stage| stage.kept.last().unwrap().message.stanza_id.to_string();
    let retracts = |stage: &mut Stage, id: &str| {
        let retract = format!("<body>more</body><retract xmlns='urn:xmpp:message-retract:1' id='{id}'/>");
        !stage.play(&format!("ann: <message type='groupchat' to='r@c'>{retract}</message>")).contains("type='error'")
    };
    let said = newest(&stage);
    assert!(!retracts(&mut stage, "1") && !retracts(&mut stage, "00000000000000010000abcd"), "nobody said that");
    assert!(retracts(&mut stage, &said));
    assert!(!retracts(&mut stage, &said), "it is retracted already");
    let retraction = newest(&stage);
    assert!(!retracts(&mut stage, &retraction), "a retraction is nothing to retract");
}

#[test]
fn a_change_of_the_duration_counts_at_once() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    assert!(passes(&mut stage, "ann") && passes(&mut stage, "ann"));
    stage.play(&configure(&[(DURATION, "20")]));
    assert!(passes(&mut stage, "ann") && !passes(&mut stage, "ann"));
    later(&mut stage, 5000);
    stage.play(&configure(&[(DURATION, "5")]));
    assert!(passes(&mut stage, "ann") && !passes(&mut stage, "ann"));
    stage.play(&configure(&[(DURATION, "0")]));
    assert!(passes(&mut stage, "ann"));
}

#[test]
fn the_room_says_how_long_people_wait() {
    let mut stage = Stage::opened();
    let info = "ann: <iq id='i' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>";
    assert!(!stage.play(info).contains("slow_mode"), "without slow mode there is nothing to say");
    stage.play(&configure(&[(DURATION, "20")])).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    let said = stage.play(info);
    let field = said.split("<field ").find(|field| field.contains("muc#roominfo_slow_mode_duration")).unwrap();
    expect![
        "type='text-single' label='Seconds between two messages' var='muc#roominfo_slow_mode_duration'><value>20</value></field>"
    ]
    .assert_eq(field);
    for (value, condition) in [("soon", "bad-request"), ("-1", "bad-request"), ("", "bad-request"), ("86401", "not-acceptable")] {
        let sent = stage.play(&configure(&[(DURATION, value)]));
        assert!(sent.contains(&format!("<error type='modify'><{condition}/>")), "{value}: {sent}");
    }
}

/// Each of these users joins, speaks and leaves.
fn pass_through(stage: &mut Stage, users: std::ops::Range<usize>) {
    for user in users.map(|number| format!("u{number}")) {
        stage.play(&join(&user, &user));
        assert!(passes(stage, &user), "a full list silences nobody");
        stage.play(&format!("{user}: GONE"));
    }
}

/// A message from before feature level 18.
fn without_speakers_max(change: &mut Change) {
    if let Change::Message(Said { slowed: Some(slowed), .. }) = change {
        slowed.speakers_max = None;
    }
}

fn with_ann_waiting(has_old_entries: bool) -> Stage {
    let mut stage = Stage::opened();
    if has_old_entries {
        stage.as_logged = without_speakers_max;
    }

    stage.play(&configure(&[(DURATION, "20")]));
    stage.play(&join("ann", "Ann"));
    assert!(passes(&mut stage, "ann"));
    stage
}

#[test]
fn the_room_remembers_twice_as_many_speakers_as_it_may_have_occupants() {
    for (has_old_entries, remembered) in [(true, 1000), (false, 1002)] {
        let mut stage = with_ann_waiting(has_old_entries);
        stage.service.occupants_max = 501;

        pass_through(&mut stage, 1..remembered);
        assert!(!passes(&mut stage, "ann"), "{remembered}");

        pass_through(&mut stage, 0..1);
        assert!(passes(&mut stage, "ann"), "{remembered}");
    }
}

#[test]
fn a_wait_outlasts_the_upgrade_and_is_forgotten_when_it_is_over() {
    let mut stage = with_ann_waiting(true);
    stage.as_logged = |_| {};
    assert!(!passes(&mut stage, "ann"));

    pass_through(&mut stage, 0..3);
    assert!(!passes(&mut stage, "ann"));

    later(&mut stage, 20_000);
    assert!(passes(&mut stage, "ann"));
    let state = stage.room.state().unwrap();
    assert_eq!((state.legacy_speakers.len(), state.speakers.items().size()), (0, 1));
}
