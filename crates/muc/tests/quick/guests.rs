//! Guests (XEP-0175) enter only the rooms that admit them.

use conclave_muc::RoomDefaults;

use crate::stage::{Stage, admin, configure, join, list};

const GUEST: &str = "guest-0123456789abcdef0123456789abcdef";
const GUESTS: &str = "muc#roomconfig_guests";
const MODERATED: &str = "muc#roomconfig_moderatedroom";
const MEMBERS_ONLY: &str = "muc#roomconfig_membersonly";
const BARRED: &str = "does not admit guests";
const DOMAIN_IS_MEMBER: &str = "<item jid='h' affiliation='member'/>";

fn room(fields: &[(&str, &str)]) -> Stage {
    let mut stage = Stage::opened();
    has(&stage.play(&configure(fields)), "type='result'");
    stage
}

fn iq(kind: &str, payload: &str) -> String {
    format!("{GUEST}: <iq type='{kind}' id='i' to='r@c'>{payload}</iq>")
}

#[track_caller]
fn has(said: &str, part: &str) {
    assert!(said.contains(part), "no {part} in: {said}");
}

#[test]
fn the_room_decides_whether_a_guest_enters_and_reads_and_the_domain_s_membership_does_not_count() {
    for (fields, entering, reading) in [
        (&[][..], BARRED, BARRED),
        (&[(GUESTS, "visitors")], "role='visitor'", "<fin"),
        (&[(GUESTS, "participants")], "role='participant'", "<fin"),
        (&[(GUESTS, "participants"), (MODERATED, "1")], "role='visitor'", "<fin"),
        (&[(GUESTS, "participants"), (MEMBERS_ONLY, "1")], "members only", "only members"),
    ] {
        let mut stage = room(fields);
        has(&stage.play(&admin("owner", DOMAIN_IS_MEMBER)), "type='result'");
        has(&stage.play(&iq("set", "<query xmlns='urn:xmpp:mam:2'/>")), reading);
        has(&stage.play(&join(GUEST, "Guest")), entering);
    }
    let mut stage = room(&[(GUESTS, "participants")]);
    stage.play(&admin("owner", "<item jid='h' affiliation='outcast'/>"));
    has(&stage.play(&join(GUEST, "Guest")), "banned");
    has(&stage.play(&configure(&[(GUESTS, "moderators")])), "none, visitors, participants");
}

#[test]
fn a_room_without_guests_shows_them_neither_its_subject_nor_its_members() {
    let mut stage = room(&[("muc#roomconfig_publicroom", "1"), (MEMBERS_ONLY, "1"), ("muc#roomconfig_whois", "anyone")]);
    stage.play(&admin("owner", DOMAIN_IS_MEMBER));
    stage.play("owner: <message type='groupchat' to='r@c'><subject>Plans</subject></message>");
    let info = iq("get", "<query xmlns='http://jabber.org/protocol/disco#info'/>");
    has(&stage.play(&info.replace(GUEST, "ann")), "Plans");
    let said = stage.play(&info);
    assert!(said.contains("type='result'") && !said.contains("Plans"), "{said}");
    has(&stage.play(&list(GUEST, "<item affiliation='owner'/>")), BARRED);
}

#[test]
fn a_guest_creates_no_room_invites_nobody_and_registers_nothing() {
    has(&Stage::new().play(&join(GUEST, "Guest")), "may not create rooms");
    let mut stage = room(&[(GUESTS, "participants"), (MEMBERS_ONLY, "1"), ("muc#roomconfig_allowinvites", "1")]);
    let request = iq("set", &format!("<request xmlns='{}'/>", conclave_xmpp::ns::INVITE_TOKENS));
    let issued = stage.play(&request.replace(GUEST, "owner"));
    let token = issued.split("</token>").next().unwrap().rsplit('>').next().unwrap();
    let with_token = |who| join(who, "Guest").replace("muc'/>", &format!("muc'><password>{token}</password></x>"));
    has(&stage.play(&with_token(GUEST)), "members only");
    has(&stage.play(&with_token("ann")), "affiliation='member'");

    stage.play(&admin("owner", &format!("<item jid='{GUEST}@h' affiliation='member'/>")));
    has(&stage.play(&join(GUEST, "Member")), "<subject");
    let invite =
        format!("{GUEST}: <message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='bob@h'/></x></message>");
    for line in [request, invite, iq("get", "<query xmlns='jabber:iq:register'/>")] {
        has(&stage.play(&line), "a guest may not");
    }
}

#[test]
fn the_guests_in_a_room_follow_its_configuration() {
    let mut stage = room(&[(GUESTS, "participants")]);
    stage.play(&(join(GUEST, "Guest") + &join("ann", "Ann")));
    for (field, has_voice) in [
        ((GUESTS, "visitors"), false),
        ((MODERATED, "1"), false),
        ((MODERATED, "0"), false),
        ((GUESTS, "participants"), true),
        ((GUESTS, "none"), false),
    ] {
        stage.play(&configure(&[field]));
        let speaks =
            |who| !stage.play(&format!("{who}: <message type='groupchat' to='r@c'><body>hi</body></message>")).contains("error");
        assert_eq!([GUEST, "ann"].map(speaks), [has_voice, true], "{field:?}");
    }
    assert_eq!(stage.room.occupant_count(), 2);
}

#[test]
fn a_new_room_admits_guests_by_the_defaults() {
    let mut stage = Stage::new();
    stage.service.room_defaults = RoomDefaults::parse(&["guests=visitors".into()], &stage.service).unwrap();
    stage.play(&(join("owner", "Owner") + &configure(&[])));
    has(&stage.play(&join(GUEST, "Guest")), "role='visitor'");
}
