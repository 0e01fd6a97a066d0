//! A shared block list silences foreign addresses, and destroys nothing.

use conclave_muc::ban_lists::{BanLists, hash_of};
use conclave_xmpp::BareJid;

use crate::stage::{JOIN, Stage, admin, join};

const EVE: &str = "eve@far";
const LIST: &str = "lists.example/spam";
const SAY: &str = "<message to='r@c' type='groupchat' id='m'><body>pills</body></message>";
const ARCHIVE: &str = "<iq to='r@c' type='set' id='i'><query xmlns='urn:xmpp:mam:2'/></iq>";
const SELF_PING: &str = "<iq to='r@c/Eve' type='get' id='i'><ping xmlns='urn:xmpp:ping'/></iq>";

fn list_of(addresses: &[&str]) -> BanLists {
    BanLists::from_iter([(LIST.into(), addresses.iter().copied().map(hash_of).collect())])
}

/// Ann and Eve are in the room. Eve has said `m`, and is listed since.
fn listed_inside() -> Stage {
    let mut stage = Stage::opened();
    stage.service.domains.accounts = BareJid::from_stored("h");
    stage.service.domains.rooms = BareJid::from_stored("c");
    stage.play(&(join("ann", "Ann") + &join(EVE, "Eve")));
    stage.answers(EVE, SAY);

    stage.service.ban_lists = list_of(&[EVE, "spam", "h", "ann@h"]);
    stage
}

#[track_caller]
fn assert_refused(stage: &mut Stage, who: &str, stanza: &str) {
    let index = stage.index;
    let sent = stage.play(&format!("{who}: {stanza}"));
    assert!(sent.lines().count() == 1 && sent.contains("<forbidden") && sent.contains(LIST), "{stanza}: {sent}");
    assert_eq!(stage.index, index, "{stanza}");
}

fn mediated(verb: &str) -> String {
    format!("<message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><{verb} to='ann@h'/></x></message>")
}

#[test]
fn a_list_matches_an_address_or_its_domain_in_both_spellings() {
    let lists = list_of(&["eve@far", "xn--bcher-kva.example", "bob@münchen.example"]);
    for (jid, is_listed) in
        [("eve@far", true), ("bob@far", false), ("any@bücher.example", true), ("bob@xn--mnchen-3ya.example", true)]
    {
        assert_eq!(lists.matching(&BareJid::from_stored(jid)) == [LIST], is_listed, "{jid}");
    }
}

#[test]
fn a_listed_occupant_keeps_its_seat_and_reaches_nobody() {
    let mut stage = listed_inside();
    for stanza in [
        SAY,
        "<message to='r@c' type='groupchat'><subject>pills</subject></message>",
        "<message to='r@c' type='groupchat'><retract xmlns='urn:xmpp:message-retract:1' id='pills'/></message>",
        "<message to='r@c/Ann' type='chat'><body>pills</body></message>",
        &mediated("invite"),
        "<presence to='r@c/Eve'><status>pills</status></presence>",
        &format!("<presence to='r@c/pills'>{JOIN}</presence>"),
        "<iq to='r@c/Ann' type='get' id='i'><ping xmlns='urn:xmpp:ping'/></iq>",
        "<iq to='r@c/Ann' type='get' id='i'><vCard xmlns='vcard-temp'/></iq>",
        "<iq to='r@c' type='get' id='i'><query xmlns='jabber:iq:register'/></iq>",
    ] {
        assert_refused(&mut stage, EVE, stanza);
    }

    for stanza in [SELF_PING, ARCHIVE] {
        assert!(stage.answers(EVE, stanza).concat().contains("type='result'"), "{stanza}");
    }
}

#[test]
fn a_listed_outsider_neither_joins_nor_creates_nor_reads() {
    let mut stage = listed_inside();
    let enter = format!("<presence to='r@c/Mal'>{JOIN}</presence>");
    let count = "<iq to='r@c' type='get' id='i'><unread xmlns='urn:conclave:unread:1'/></iq>";
    for stanza in [ARCHIVE, count, &enter, &mediated("decline")] {
        assert_refused(&mut stage, "mal@spam", stanza);
    }
    assert!(stage.answers("mal@spam", SELF_PING).concat().contains("<not-acceptable"));

    let mut empty = Stage::new();
    empty.service = stage.service;
    empty.service.foreigners_create = true;
    assert_refused(&mut empty, "mal@spam", &enter);
}

#[test]
fn leaves_errors_rejoins_and_own_retractions_pass_without_text() {
    let stanzas = "xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'";
    let error = format!("<error type='cancel'><gone {stanzas}/><text {stanzas}>casino</text></error>");
    let retract = "<retract xmlns='urn:xmpp:message-retract:1' id='m'/>";
    let version = "<version xmlns='urn:xmpp:muc-presence-versioning:0' ver=''/>";
    let versioned_join = format!("<x xmlns='http://jabber.org/protocol/muc#user'>{version}casino</x>");

    for (stanza, effect) in [
        ("<presence to='r@c/Eve' type='unavailable'><status>casino</status></presence>".to_owned(), "type='unavailable'"),
        (format!("<presence to='r@c/Eve' type='error'>{error}</presence>"), "type='unavailable'"),
        (format!("<message to='r@c' type='error'><body>casino</body>{error}</message>"), "type='unavailable'"),
        (format!("<presence to='r@c/Eve'>{JOIN}<status>casino</status></presence>"), "<subject"),
        (format!("<presence to='r@c/Eve'>{versioned_join}</presence>"), "<subject"),
        (format!("<message to='r@c' type='groupchat'><body>casino</body>{retract}</message>"), "<retract "),
    ] {
        let sent = listed_inside().play(&format!("{EVE}: {stanza}"));
        assert!(sent.contains(effect) && !sent.contains("casino") && !sent.contains(LIST), "{stanza}: {sent}");
    }
}

#[test]
fn the_result_of_a_listed_occupant_arrives_as_an_error() {
    let mut stage = listed_inside();
    let asked = stage.play("ann: <iq to='r@c/Eve' type='get' id='v'><query xmlns='jabber:iq:version'/></iq>");
    let id = asked.split(" id='").nth(1).and_then(|rest| rest.split('\'').next()).unwrap();

    let sent = stage.play(&format!("{EVE}: <iq to='r@c/Ann' type='result' id='{id}'><query xmlns='q'>casino</query></iq>"));
    assert!(sent.starts_with("ann < ") && sent.contains("type='error'") && !sent.contains("casino"), "{sent}");
}

#[test]
fn no_list_applies_to_a_member_a_local_account_or_an_admin() {
    let mut stage = listed_inside();
    stage.play(&admin("owner", "<item jid='eve@far' affiliation='member'/>"));
    stage.service.admins = vec![BareJid::from_stored("root@spam")];
    stage.play(&join("root@spam", "Root"));

    for who in [EVE, "ann", "root@spam"] {
        assert!(stage.play(&format!("{who}: {SAY}")).contains("owner < "), "{who}");
    }
}
