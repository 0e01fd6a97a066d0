use conclave_muc::consent::{Requested, Verdict};

use super::{asked, assert_denied, has};
use crate::stage::{JOIN, Stage, admin, configure, join};

const STATE: &str = "<active xmlns='http://jabber.org/protocol/chatstates'/>";
const MARKER: &str = "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>";

/// Ann has sent the message `1` before the guard. The backend denies everything.
fn guarded() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone"), ("muc#roomconfig_changesubject", "1")]));
    stage.play(&(join("ann", "Ann") + "ann: <message to='r@c' type='groupchat' id='1'><body>hi</body></message>"));
    stage.guard.messages = true;
    stage.verdict = Verdict::deny(None);
    stage
}

fn say(payloads: &str) -> String {
    format!("ann: <message to='r@c' type='groupchat' id='2'>{payloads}</message>")
}

fn whisper(payloads: &str) -> String {
    format!("ann: <message to='r@c/Owner' type='chat'>{payloads}<x xmlns='http://jabber.org/protocol/muc#user'/></message>")
}

/// Checks that the backend sees the word in `script`, and that it reaches the owner only with a yes.
fn assert_needs_a_yes(script: &str, question: &str) {
    let mut stage = guarded();
    assert_denied(&stage.play(script), "ann");
    has(&format!("{:?}", stage.questions), "WORD");
    assert_eq!(asked(&mut stage), [question]);

    stage.verdict = Verdict::Allow(Default::default());
    let said = stage.play(script);
    assert!(said.lines().any(|line| line.starts_with("owner <") && line.contains("WORD")), "{said}");
}

#[test]
fn every_message_with_text_needs_a_yes() {
    for payloads in [
        "<body>WORD</body>",
        "<body>fine</body><body xml:lang='de'>WORD</body>",
        "<body>WORD</body><no-store xmlns='urn:xmpp:hints'/>",
        "<body>WORD</body><replace xmlns='urn:xmpp:message-correct:0' id='1'/>",
        "<body>WORD</body><replace xmlns='urn:xmpp:message-correct:0' id='older'/>",
        "<subject>WORD</subject><thread>t</thread>",
        "<reactions xmlns='urn:xmpp:reactions:0' id='1'><reaction>WORD</reaction></reactions>",
        "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'>WORD</displayed>",
        "<received xmlns='urn:xmpp:receipts' id='1' note='WORD'/>",
        "<active xmlns='http://jabber.org/protocol/chatstates'>WORD</active>",
        &format!("{MARKER}<x xmlns='urn:example'>WORD</x>"),
        &format!("{STATE}<body>WORD</body>"),
        &format!("{STATE}<WORD xmlns='urn:xmpp:hints'/>"),
        &format!("{STATE}<WORD xmlns='urn:xmpp:receipts'/>"),
        &format!("{MARKER}<WORD xmlns='urn:xmpp:chat-markers:0'/>"),
        &format!("{STATE}<thread note='WORD'>t</thread>"),
    ] {
        assert_needs_a_yes(&say(payloads), "groupchat");
        assert_needs_a_yes(&whisper(payloads), "private to Owner");
    }

    let retract = "<retract xmlns='urn:xmpp:message-retract:1' id='1'/>";
    assert_needs_a_yes(&say("<subject>WORD</subject>"), "subject WORD");
    assert_needs_a_yes(&say(&format!("<subject>WORD</subject>{retract}")), "subject WORD");
    assert_needs_a_yes(&whisper(&format!("<body>WORD</body>{retract}")), "private to Owner");
}

#[test]
fn a_question_names_the_sender() {
    let mut stage = guarded();
    stage.play(&say("<body>hello</body>"));
    let [Requested::Message { message, .. }] = &stage.questions[..] else { panic!("{:?}", stage.questions) };

    assert_eq!((message.id.as_deref(), message.client_id.as_deref(), message.body.as_deref()), (None, Some("2"), Some("hello")));
    assert_eq!(message.jid, Some(stage.session("ann").jid.to_bare()));
    assert_eq!(message.nick, stage.kept[0].message.nick);
    assert_eq!(message.occupant_id.as_deref(), stage.kept[0].message.occupant_id.as_deref());
    assert_eq!(message.time, stage.now);
}

#[test]
fn an_owner_is_asked_about_and_a_visitor_is_refused_unasked() {
    let mut stage = guarded();
    assert_denied(&stage.play(&say("<body>hi</body>").replace("ann:", "owner:")), "owner");
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'/>"));
    has(&stage.play(&say("<body>hi</body>")), "no voice");
    assert_eq!(stage.questions.len(), 1);
}

#[test]
fn bare_states_markers_and_receipts_pass_unasked() {
    let all = format!("{STATE}{MARKER}<store xmlns='urn:xmpp:hints'/><origin-id xmlns='urn:xmpp:sid:0' id='o'/>");
    for payloads in [STATE, MARKER, "<received xmlns='urn:xmpp:receipts' id='1'/>", &all] {
        for script in [say(payloads), whisper(payloads)] {
            has(&guarded().play(&script), "owner <");
        }
    }
}

#[test]
fn all_other_stanzas_pass_without_their_text() {
    let presence = |payloads: &str| format!("ann: <presence to='r@c/Ann'>{payloads}</presence>");
    let mediated =
        |child: &str| format!("ann: <message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'>{child}</x></message>");
    let retract = |id: &str| say(&format!("<retract xmlns='urn:xmpp:message-retract:1' id='{id}'/><body>WORD</body>"));
    let error = |name: &str, to: &str, condition: &str| {
        let xmlns = "xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'";
        let error =
            format!("<error type='WORD' by='WORD'><{condition} {xmlns}>WORD</{condition}><text {xmlns}>WORD</text></error>");
        format!("ann: <{name} to='{to}' type='error'>{error}</{name}>")
    };

    for script in [
        presence("<status>WORD</status>"),
        presence("<show note='WORD'>away</show>"),
        presence("<nick xmlns='http://jabber.org/protocol/nick'>WORD</nick>"),
        presence("<x xmlns='vcard-temp:x:update'><photo>WORD</photo></x>"),
        presence(&format!("{JOIN}<status>WORD</status>")),
        format!("bob: <presence to='r@c/Bob'>{JOIN}<status>WORD</status></presence>"),
        "ann: <presence to='r@c/Nan'><status>WORD</status></presence>".to_owned(),
        "ann: <presence to='r@c/Ann' type='unavailable'><status>WORD</status></presence>".to_owned(),
        mediated("<invite to='bob@h'><reason>WORD</reason></invite>"),
        mediated("<decline to='owner@h'><reason>WORD</reason></decline>"),
        error("message", "r@c/Owner", "bad-request"),
        error("message", "r@c", "gone"),
        error("presence", "r@c/Ann", "gone"),
        retract("1"),
        retract("unknown"),
    ] {
        let mut unguarded = guarded();
        unguarded.guard.messages = false;
        let usual = unguarded.play(&script);
        has(&usual, "WORD");

        let mut stage = guarded();
        let said = stage.play(&script);
        assert!(!said.contains("WORD") && stage.questions.is_empty(), "{said}");
        assert_eq!(said.lines().count(), usual.lines().count(), "{said}");
    }
}

#[test]
fn a_presence_keeps_its_show_and_its_avatar() {
    let payloads = format!("<show>dnd</show><x xmlns='vcard-temp:x:update'><photo>{}</photo></x>", "a1".repeat(20));
    has(&guarded().play(&format!("ann: <presence to='r@c/Ann'>{payloads}</presence>")), &payloads);
}
