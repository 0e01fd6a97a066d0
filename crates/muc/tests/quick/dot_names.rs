//! `.` and `..` name no new occupant or room, because the path of a URL cannot hold them.

use conclave_muc::{Affiliation, Change, Room};
use conclave_xmpp::{BareJid, Nick};

use crate::stage::{JOIN, Stage, admin, configure, join};

const REFUSAL: &str = "cannot be one or two dots";

fn reserve(nick: &str) -> String {
    admin("owner", &format!("<item jid='bob@h' affiliation='member' nick='{nick}'/>"))
}

/// What the room sends for each way to take or reserve a nick.
fn attempts(nick: &str) -> Vec<String> {
    let form =
        format!("<x xmlns='jabber:x:data' type='submit'><field var='muc#register_roomnick'><value>{nick}</value></field></x>");
    let scripts = [
        join("bob", nick),
        format!("owner: <presence to='r@c/{nick}'/>"),
        join("owner", nick),
        format!("owner: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'>{form}</query></iq>"),
        reserve(nick),
    ];

    let mut sent = Vec::from(scripts.map(|script| Stage::opened().play(&script)));
    sent.push(Stage::new().play(&join("creator", nick)));
    sent
}

#[test]
fn a_nick_that_reads_as_one_or_two_dots_is_neither_taken_nor_reserved() {
    for nick in [".", "..", " .. ", "\u{2024}", "\u{2025}", "\u{ff0e}.", ".\u{200b}.", "\u{2800}.."] {
        attempts(nick).iter().for_each(|sent| assert!(sent.contains(REFUSAL), "{nick:?}: {sent}"));
    }
    for nick in ["...", ". .", "J."] {
        attempts(nick).iter().for_each(|sent| assert!(!sent.contains("<error"), "{nick:?}: {sent}"));
    }
}

#[test]
fn an_old_reservation_of_dots_stays_but_its_member_joins_under_another_nick() {
    let mut stage = Stage::opened();
    let jid = BareJid::from_stored("bob@h");
    stage.happen(Change::Register {
        jid,
        nick: Nick::from_stored(".."),
        affiliation: Affiliation::Member,
        is_of_domain: false,
        wants_copies: false,
    });
    assert!(!stage.play(&configure(&[("muc#roomconfig_reservednick", "1")])).contains("<error"));

    assert!(!stage.play(&reserve("..")).contains("<error"));
    assert!(stage.play(&join("bob", "..")).contains(REFUSAL));
    assert!(stage.play(&join("bob", "Bob")).contains("bob < <presence from='r@c/Bob'"));
    assert!(stage.play("bob: <presence to='r@c/..'/>").contains(REFUSAL));
}

#[test]
fn an_occupant_named_by_dots_in_an_old_entry_can_rejoin_and_be_kicked() {
    let mut stage = Stage::opened();
    stage.play(&join("bob", "Bob"));
    let from = Nick::from_stored("Bob");
    let seat = stage.room.state().unwrap().occupants.to_map()[&from].seats[0].clone();
    stage.happen(Change::Rename(conclave_muc::change::Rename { seat, from, to: Nick::from_stored(".."), renamed: false }));

    assert!(!stage.play(&join("bob", "..")).contains("<error"));
    assert!(stage.play(&admin("owner", "<item nick='..' role='none'/>")).contains("307"));
}

#[test]
fn a_room_named_by_dots_can_be_joined_but_not_created() {
    let jid = BareJid::from_stored("..@c");
    let joining = format!("bob: <presence to='..@c/Bob'>{JOIN}</presence>");

    let mut stage = Stage::new();
    stage.room = Room::absent(jid.clone());
    assert!(stage.play(&joining).contains(REFUSAL));

    let mut stage = Stage::opened();
    stage.room = Room::with_state(jid, stage.room.state().unwrap());
    assert!(stage.play(&joining).contains("code='110'"));
}
