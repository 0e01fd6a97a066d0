//! What only a service admin may do is noted, and its seats end with its rights.

use conclave_muc::Change;

use crate::stage::{Stage, admin, configure, join, list};

const MEMBERS_ONLY: &[(&str, &str)] = &[("muc#roomconfig_membersonly", "1")];
const PASSWORD: &[(&str, &str)] = &[("muc#roomconfig_passwordprotectedroom", "1"), ("muc#roomconfig_roomsecret", "hush")];

fn room(options: &[(&str, &str)], affiliation_of_admin: &str) -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(options));
    stage.play(&admin("owner", &format!("<item jid='admin@h' affiliation='{affiliation_of_admin}'/>")));
    stage
}

#[test]
fn a_former_admin_keeps_only_the_seats_that_it_would_have_got_anyway() {
    for (options, affiliation, stays) in [
        (MEMBERS_ONLY, "none", false),
        (MEMBERS_ONLY, "member", false),
        (MEMBERS_ONLY, "admin", true),
        (PASSWORD, "admin", false),
        (&[], "none", false),
        (&[], "owner", true),
    ] {
        let mut stage = room(options, affiliation);
        stage.play(&(join("admin", "Admin") + &join("admin/2", "Admin")));
        assert_eq!((stage.follow_settings(), stage.room.seat_count()), (String::new(), 3));

        stage.service.admins.clear();
        let sent = stage.follow_settings();
        assert_eq!(stage.room.seat_count(), if stays { 3 } else { 1 }, "{options:?} {affiliation}");
        assert_eq!(sent.contains("code='307'"), !stays, "{sent}");
    }
}

#[test]
fn an_admin_who_loses_its_own_affiliation_stays_but_not_as_a_moderator() {
    let mut stage = room(MEMBERS_ONLY, "owner");
    stage.play(&join("admin", "Admin"));
    assert!(stage.play(&admin("owner", "<item jid='admin@h' affiliation='none'/>")).contains("role='participant'"));

    stage.service.admins.clear();
    assert!(stage.follow_settings().contains("code='322'"));
}

/// A join from before feature level 21.
fn without_mark(change: &mut Change) {
    if let Change::Join(entered) = change {
        entered.is_privileged = false;
    }
}

#[test]
fn a_seat_without_a_mark_ends_if_the_room_is_members_only() {
    let mut stage = room(MEMBERS_ONLY, "none");
    stage.play_as_logged(without_mark, &join("admin", "Admin"));
    assert!(stage.room.occupants().all(|occupant| !occupant.is_privileged));

    stage.service.admins_own_rooms = false;
    assert!(stage.follow_settings().contains("code='322'"));
    assert_eq!(stage.room.seat_count(), 1);
}

#[test]
fn a_request_is_noted_if_it_needs_the_rights_of_a_service_admin() {
    let iq = |kind: &str, payload: &str| format!("admin: <iq id='i' type='{kind}' to='r@c'>{payload}</iq>");
    let owner_query = |content: &str| format!("<query xmlns='http://jabber.org/protocol/muc#owner'>{content}</query>");

    let requests = [
        (iq("get", "<query xmlns='http://jabber.org/protocol/disco#info'/>"), ""),
        (iq("set", "<query xmlns='urn:xmpp:mam:2'/>"), "list_messages"),
        (list("admin", "<item affiliation='owner'/>"), "list_affiliations"),
        (iq("get", &owner_query("")), "show_room"),
        (join("admin", "Admin"), "join_room"),
        ("admin: <message to='r@c' type='groupchat'><body>hi</body></message>".to_owned(), ""),
        (admin("admin", "<item jid='ann@h' affiliation='owner'/>"), r#"moderate_room jid="ann@h" affiliation="owner""#),
        (configure(PASSWORD).replacen("owner:", "admin:", 1), r#"set_room_options options="passwordprotectedroom roomsecret""#),
        (iq("set", &owner_query("<destroy/>")), "destroy_room"),
    ];

    for affiliation in ["none", "owner"] {
        let mut stage = room(MEMBERS_ONLY, affiliation);
        for (request, expected) in &requests {
            assert!(!stage.play(request).contains("type='error'"), "{request}");

            let rows = stage.privilege_uses.drain(..).map(|used| format!("{} {}", used.action, used.details.join(" ")));
            assert_eq!(rows.collect::<String>().trim_end(), if affiliation == "none" { expected } else { "" }, "{request}");
        }
    }
}
