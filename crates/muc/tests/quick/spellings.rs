//! Affiliations of addresses with an internationalised domain, or with an emoji.

use conclave_muc::{Affiliate, Affiliation};
use conclave_xmpp::BareJid;

use crate::stage::{Stage, admin, join};

const UNICODE: &str = "ann@münchen.example";
const ASCII: &str = "ann@xn--mnchen-3ya.example";

fn affiliate(jid: &str, affiliation: &str) -> String {
    admin("owner", &format!("<item jid='{jid}' affiliation='{affiliation}'/>"))
}

#[test]
fn a_ban_holds_and_ends_in_either_spelling() {
    for (user, banned, pardoned) in
        [(UNICODE, ASCII, UNICODE), (ASCII, UNICODE, ASCII), (UNICODE, "xn--mnchen-3ya.example", "münchen.example")]
    {
        let mut stage = Stage::opened();
        stage.play(&join(user, "Ann"));
        stage.play(&affiliate(banned, "outcast"));
        assert_eq!(stage.room.occupant_count(), 1, "{banned}");
        assert!(stage.play(&join(user, "Ann")).contains("forbidden"), "{banned}");

        stage.play(&affiliate(pardoned, "none"));
        assert!(stage.play(&join(user, "Ann")).contains("code='110'"), "{banned}");
    }
}

#[test]
fn a_member_has_its_nick_in_the_other_spelling_and_the_archive_folds_as_before() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", &format!("<item jid='{ASCII}' affiliation='member' nick='Ann'/>")));
    assert!(stage.play(&join(UNICODE, "Ann")).contains("affiliation='member'"));

    stage.play(&format!("{UNICODE}: <message to='r@c' type='groupchat'><body>Hello</body></message>"));
    assert_eq!(stage.kept.last().unwrap().sender.as_ref().unwrap().affiliation, Affiliation::None);
}

#[test]
fn an_address_with_an_emoji_is_stored() {
    let mut stage = Stage::opened();
    assert!(stage.play(&affiliate("🦊@far", "outcast")).contains("type='result'"));
}

#[test]
fn a_change_covers_both_records_of_an_older_version() {
    for (named, affiliation, answer) in [(UNICODE, "none", "affiliation='none'"), (ASCII, "outcast", "forbidden")] {
        let mut stage = Stage::opened();
        let mut state = stage.room.state().unwrap();
        for jid in [UNICODE, ASCII] {
            let record = Affiliate::plain(Affiliation::Admin);
            state.affiliates.insert_mut(BareJid::from_stored(jid), record.into());
        }
        stage.room = conclave_muc::Room::with_state(stage.room.jid().clone(), state);

        stage.play(&affiliate(named, affiliation));
        assert!(stage.play(&join(UNICODE, "Ann")).contains(answer), "{named}");
    }
}

#[test]
fn a_search_by_sender_finds_both_spellings() {
    for (joined, asked) in [(ASCII, UNICODE), (UNICODE, ASCII)] {
        let mut stage = Stage::opened();
        stage.play(&join(joined, "Ann"));
        stage.play(&format!("{joined}: <message to='r@c' type='groupchat'><body>Hello</body></message>"));

        for (with, is_found) in [(asked.to_owned(), true), (format!("{asked}/1"), true), (format!("not{asked}"), false)] {
            let kind = "<field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field>";
            let form =
                format!("<x xmlns='jabber:x:data' type='submit'>{kind}<field var='with'><value>{with}</value></field></x>");
            let page =
                stage.play(&format!("owner: <iq to='r@c' type='set' id='q'><query xmlns='urn:xmpp:mam:2'>{form}</query></iq>"));
            assert!(page.contains("<fin") && page.contains("Hello") == is_found, "{with}: {page}");
        }
    }
}
