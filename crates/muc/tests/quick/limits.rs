//! The limits on rooms, on their passwords and on their affiliates.

use crate::stage::{Stage, admin, configure, join};
use conclave_muc::{Affiliation, Change};
use conclave_xmpp::{BareJid, Nick};

/// A room for members only with so many affiliates. Ann is a member, is in the room, and may invite.
fn with_affiliates(count: usize) -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1"), ("muc#roomconfig_allowinvites", "1")]));
    stage.play(&(admin("owner", "<item jid='ann@h' affiliation='member'/>") + &join("ann", "Ann")));
    for number in 2..count {
        let (jid, nick) = (BareJid::parse(&format!("m{number}@h")).unwrap(), Nick::parse(&format!("M{number}")).unwrap());
        stage.happen(Change::Register { jid, nick, affiliation: Affiliation::Member, is_of_domain: false, wants_copies: false });
    }
    stage
}

/// Whether the room does it. Any refusal has to be that of a limit.
fn passes(stage: &mut Stage, script: &str) -> bool {
    let sent = stage.play(script);
    assert_eq!(sent.contains("type='error'"), sent.contains("<not-acceptable/>"), "{sent}");
    !sent.contains("type='error'")
}

#[test]
fn invitations_of_members_leave_the_last_places_to_admins() {
    let mut stage = with_affiliates(19_799);
    let invite = |who: &str, to: &str| {
        format!("{who}: <message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='{to}'/></x></message>")
    };
    assert!(passes(&mut stage, &invite("ann", "gus@h")));
    assert!(!passes(&mut stage, &invite("ann", "hen@h")));
    assert!(passes(&mut stage, &invite("owner", "hen@h")));
    assert!(passes(&mut stage, &admin("owner", "<item jid='bad@h' affiliation='outcast'/>")));
}

#[test]
fn registrations_leave_the_last_places_to_admins() {
    let mut stage = with_affiliates(19_798);
    stage.play(&admin("owner", "<item jid='h' affiliation='member'/>"));
    let register = |who: &str| {
        format!(
            "{who}: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
             <field var='muc#register_roomnick'><value>{who}</value></field></x></query></iq>"
        )
    };
    assert!(passes(&mut stage, &register("gus")));
    assert!(!passes(&mut stage, &register("hen")));
    assert!(passes(&mut stage, &register("ann")), "she has her place already");
}

#[test]
fn a_room_above_the_limit_refuses_only_a_longer_list() {
    let mut stage = with_affiliates(20_005);
    assert!(!passes(&mut stage, &admin("owner", "<item jid='bad@h' affiliation='outcast'/>")));
    for item in ["nick='Ann' role='none'", "jid='ann@h' affiliation='outcast'", "jid='m2@h' affiliation='none'"] {
        assert!(passes(&mut stage, &admin("owner", &format!("<item {item}/>"))), "{item}");
    }
}

#[test]
fn a_list_of_affiliates_comes_in_pages_if_a_client_asks_so() {
    let set = "<set xmlns='http://jabber.org/protocol/rsm'><max>2</max><after>m3@h</after></set>";
    let query = format!("<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='member'/>{set}</query>");
    let sent = with_affiliates(9).play(&format!("owner: <iq id='l' type='get' to='r@c'>{query}</iq>"));
    assert_eq!(sent.matches("<item ").count(), 2, "{sent}");
    assert!(sent.contains("<first index='3'>m4@h</first><last>m5@h</last><count>8</count>"), "{sent}");
}

#[test]
fn a_list_of_a_role_comes_in_pages_if_a_client_asks_so() {
    let mut stage = Stage::opened();
    stage.play(&[join("ann", "Zoe"), join("bob", "Bob"), join("cat", "Cat")].concat());

    let set = "<set xmlns='http://jabber.org/protocol/rsm'><max>1</max><after>Bob</after></set>";
    let query = format!("<query xmlns='http://jabber.org/protocol/muc#admin'><item role='participant'/>{set}</query>");
    let sent = stage.play(&format!("owner: <iq id='l' type='get' to='r@c'>{query}</iq>"));
    assert_eq!(sent.matches("<item ").count(), 1, "{sent}");
    assert!(sent.contains("<first index='1'>Cat</first><last>Cat</last><count>3</count>"), "{sent}");
}

#[test]
fn long_reasons_fill_a_large_room_sooner() {
    let mut stage = with_affiliates(2000);
    let bans = |set: usize| {
        let ban =
            |number| format!("<item jid='b{set}-{number}@h' affiliation='outcast'><reason>{}</reason></item>", "x".repeat(1000));
        admin("owner", &(0..200).map(ban).collect::<String>())
    };
    assert_eq!((0..20).take_while(|set| passes(&mut stage, &bans(*set))).count(), 10);
    let explained =
        |number| format!("<item jid='m{number}@h' affiliation='member'><reason>{}</reason></item>", "&amp;".repeat(100));
    assert!(
        !passes(&mut stage, &admin("owner", &(2..200).map(explained).collect::<String>())),
        "also those of present affiliates"
    );
}

#[test]
fn a_full_service_lets_clients_enter_rooms_but_create_none() {
    let (mut absent, mut open) = (Stage::new(), Stage::opened());
    (absent.rooms_full, open.rooms_full) = (true, true);
    let sent = absent.play(&join("ann", "Ann"));
    assert!(sent.contains("<error type='wait' by='c'><resource-constraint/>") && absent.room.is_absent(), "{sent}");
    assert!(passes(&mut open, &join("ann", "Ann")));
}

#[test]
fn the_password_of_a_creating_join_has_the_limit_of_the_form() {
    for (chars, fits) in [(256, true), (257, false)] {
        let (mut stage, secret) = (Stage::new(), "ä".repeat(chars));
        let x = format!("<x xmlns='http://jabber.org/protocol/muc'><password>{secret}</password></x>");
        assert_eq!(passes(&mut stage, &format!("ann: <presence to='r@c/Ann'>{x}</presence>")), fits);
        assert_eq!(stage.room.is_absent(), !fits);
        assert_eq!(passes(&mut Stage::opened(), &configure(&[("muc#roomconfig_roomsecret", &secret)])), fits);
    }
}
