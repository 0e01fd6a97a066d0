//! Members who are not in the room get the messages that mention them (XEP-0452).

use crate::retracting::{moderate, retract};
use crate::stage::{Stage, Transcript, admin, configure, join};
use expect_test::expect;

/// Gus and Hen are members, and Hen is in the room. A nick is reserved for Gus.
fn with_members() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_forwardmentions", "1")]));
    stage.play(&admin("owner", "<item jid='gus@h' nick='Gus T' affiliation='member'/><item jid='hen@h' affiliation='member'/>"));
    stage.play(&admin("owner", "<item jid='bad@h' affiliation='outcast'/><item jid='h2' affiliation='member'/>"));
    stage.play(&join("hen", "Hen"));
    stage
}

fn say(uris: &[&str]) -> String {
    let mention = |uri: &&str| format!("<reference xmlns='urn:xmpp:reference:0' type='mention' uri='{uri}'/>");
    let mentions: String = uris.iter().map(mention).collect();
    format!("owner: <message type='groupchat' to='r@c' id='m'><body>Gus?</body>{mentions}</message>\n")
}

fn copies(stage: &mut Stage, script: &str) -> Vec<String> {
    let copies = |line: &str| line.contains("<mentions ").then(|| line.split(' ').next().unwrap().to_owned());
    stage.play(script).lines().filter_map(copies).collect()
}

#[test]
fn an_absent_member_gets_a_copy_of_what_mentions_it() {
    let mut stage = with_members();
    stage.play(&say(&["xmpp:gus@h"])).assert_is(expect![[r#"
        hen < <message from='r@c/Owner' id='m' type='groupchat'><body>Gus?</body><reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:gus@h'/><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000074423b5725f92fef9' by='r@c'/></message>
        owner < <message from='r@c/Owner' id='m' type='groupchat'><body>Gus?</body><reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:gus@h'/><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000074423b5725f92fef9' by='r@c'/></message>
        gus < <message from='r@c'><mentions xmlns='urn:xmpp:mmn:0'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/><message xmlns='jabber:client' to='r@c' from='r@c/Owner' id='m' type='groupchat'><body>Gus?</body><reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:gus@h'/><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000074423b5725f92fef9' by='r@c'/></message></forwarded></mentions></message>
    "#]]);
}

#[test]
fn a_member_is_mentioned_by_its_jid_or_its_reserved_nick() {
    let mut stage = with_members();
    assert_eq!(copies(&mut stage, &say(&["xmpp:r@c/Gus%20T", "xmpp:gus@h?message"])), ["gus"], "once");
    for nobody in
        ["xmpp:hen@h", "xmpp:r@c/Hen", "xmpp:eve@h", "xmpp:bad@h", "xmpp:h2", "xmpp:r@c", "mailto:gus@h", "xmpp:%", "xmpp:%ff"]
    {
        assert!(copies(&mut stage, &say(&[nobody])).is_empty(), "{nobody}");
    }
    stage.play("hen: GONE");
    assert!(copies(&mut stage, &say(&["xmpp:hen@h"])).is_empty(), "a member opts in by a registered nick");
    stage.play(&(admin("owner", "<item jid='hen@h' nick='Hen' affiliation='member'/>") + &join("hen", "Hen")));
    assert!(copies(&mut stage, &say(&["xmpp:hen@h"])).is_empty(), "an occupant needs no copy");
    stage.play("hen: GONE");
    assert_eq!(copies(&mut stage, &say(&["xmpp:gus@h", "xmpp:hen@h"])), ["gus", "hen"]);
    stage.play(&configure(&[("muc#roomconfig_forwardmentions", "0")]));
    assert!(copies(&mut stage, &say(&["xmpp:gus@h"])).is_empty(), "only if the owner wants it");
}

#[test]
fn a_message_goes_to_no_more_members_than_it_may() {
    let mut stage = with_members();
    let items: String = (0..25).map(|n| format!("<item jid='m{n}@h' nick='M{n}' affiliation='member'/>")).collect();
    stage.play(&admin("owner", &items));
    let uris: Vec<String> = (0..25).map(|n| format!("xmpp:m{n}@h")).collect();
    let uris: Vec<&str> = uris.iter().map(String::as_str).collect();
    assert_eq!(copies(&mut stage, &say(&uris)).len(), 20);
}

#[test]
fn a_password_keeps_the_copies_from_absent_members() {
    let mut stage = with_members();
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "sesame")]));
    assert_eq!(copies(&mut stage, &say(&["xmpp:gus@h"])), [""; 0]);
}

#[test]
fn a_retraction_follows_the_mention_once() {
    for history in ["20", "0"] {
        for take_back in [moderate, retract] {
            let mut stage = with_members();
            stage.play(&configure(&[("muc#roomconfig_historylength", history)]));
            stage.play(&say(&["xmpp:gus@h", "xmpp:hen@h"]));

            let script = take_back("owner", &stage.kept[0].message.stanza_id);
            assert_eq!(copies(&mut stage, &script), ["gus"]);
            assert_eq!(copies(&mut stage, &script), [""; 0]);
        }
    }
}

#[test]
fn a_retraction_follows_the_mention_of_a_member_who_has_joined_since() {
    let mut stage = with_members();
    stage.play(&say(&["xmpp:gus@h"]));
    stage.play(&join("gus", "Gus T"));

    let script = moderate("owner", &stage.kept[0].message.stanza_id);
    assert!(stage.play(&script).contains("</mentions><no-store "));
}

#[test]
fn the_copy_of_a_message_that_is_not_stored_is_not_stored_either() {
    let script = say(&["xmpp:gus@h"]).replace("<body>", "<no-permanent-store xmlns='urn:xmpp:hints'/><body>");
    assert!(with_members().play(&script).contains("</mentions><no-store "));
}
