//! Marked memberships, and what an attached room refuses.

use conclave_meta::{Team, TeamChange, TeamEdit};
use conclave_muc::Affiliation;
use conclave_xmpp::{DataForm, Element, Field, FieldKind, FormKind, ns};

use super::{MEMBERS_ONLY, NOBODY, PERSISTENT, STAFF, Site, jid};
use crate::bench::{admin, configure, iq, item, join, say};

fn register(child: Element) -> Element {
    iq("set", "r", Element::new("query", ns::REGISTER).with_child(child))
}

#[test]
fn a_removal_unseats_a_member_who_has_registered_and_was_set_again() {
    let mut site = Site::with_staff(&["ann", "bob"]);
    let nick = Field::multi(FieldKind::TextSingle, "muc#register_roomnick", ["Bob".to_owned()]);
    site.grant("bob", join("Bob"));
    site.grant("bob", register(DataForm::new(FormKind::Submit, ns::MUC_REGISTER).field(nick).to_element()));
    site.grant("ann", admin([item("bob@h", "member")]));
    assert_eq!(site.marked(), ["bob"]);

    site.remove("bob");
    assert!(site.tick(1).contains("code='321'"));
    assert_eq!(site.room().seat_count(), 1);
    site.refuse("bob", join("Bob"), "registration-required");
}

#[test]
fn a_removed_member_gets_no_activity_notice_before_the_room_has_followed() {
    let mut site = Site::with_staff(&["bob", "cat"]);
    site.directory.has_activity_notices = true;
    site.remove("bob");

    let sent = site.ask("ann", say("hi"));
    assert_eq!(site.marked(), ["bob", "cat"]);
    assert!(sent.contains("woken: cat@h") && !sent.contains("woken: bob@h"), "{sent}");
}

#[test]
fn an_attached_room_keeps_its_members_and_options() {
    let mut site = Site::with_staff(&["bob"]);
    site.refuse("ann", admin([item("bob@h", "none")]), "Staff");
    site.refuse("bob", register(Element::new("remove", ns::REGISTER)), "Staff");
    site.grant("ann", configure("muc#roomconfig_roomname", "Office"));

    site.remove("bob");
    site.settle();
    let changes = [configure(MEMBERS_ONLY, "0"), configure(PERSISTENT, "0"), configure("muc#roomconfig_roomsecret", "s")];
    for change in changes.clone() {
        site.refuse("ann", change, "Staff");
    }

    site.change(TeamChange::Delete(STAFF));
    for change in changes {
        site.grant("ann", change);
    }
}

#[test]
fn a_group_takes_back_only_its_own_memberships_and_lists_the_others() {
    let names = ["bob", "cat", "dan", "eve", "fay"];
    let mut site = Site::new();
    site.grant("ann", admin([item("bob@h", "member")]));
    site.create(site.staff(&names));
    site.create(Team { id: 2, name: "Sales".to_owned(), ..site.staff(&["eve"]) });
    site.settle();
    site.grant("ann", admin([item("cat@h", "admin"), item("dan@h", "outcast")]));
    assert_eq!(site.marked(), ["eve", "fay"]);

    site.change(TeamChange::Delete(STAFF));
    site.settle();
    let remaining = site.progress(&names).remaining;
    let listed: Vec<_> = remaining.iter().map(|one| format!("{} {}", one.jid, one.affiliation.as_str())).collect();
    assert_eq!(listed, ["bob@h member", "cat@h admin", "dan@h outcast", "eve@h member"]);
}

#[test]
fn a_ban_outranks_the_group_until_it_is_lifted_or_expires() {
    for banned in ["bob@h", "h"] {
        for expires in [false, true] {
            let mut site = Site::with_staff(&["bob"]);
            let ends = Element::new("ends", ns::MODERATION).with("after", "60");
            site.grant("ann", admin([item(banned, "outcast").with_child(ends)]));
            site.settle();
            assert_eq!(site.marked(), NOBODY);
            site.refuse("bob", join("Bob"), "registration-required");
            assert_eq!(site.room().affiliation_of(&jid("bob")), Affiliation::Outcast);

            if expires {
                site.now += 60_000;
            } else {
                site.grant("ann", admin([item(banned, "none")]));
            }
            site.settle();
            assert_eq!(site.marked(), ["bob"], "{banned} {expires}");
        }
    }
}

#[test]
fn marked_members_are_neither_exported_nor_charged_to_the_creator() {
    let without = Site::new();
    let with = Site::with_staff(&["bob", "cat"]);

    assert_eq!(with.marked(), ["bob", "cat"]);
    assert_eq!(with.room().head(), without.room().head());
    assert_eq!(with.room().held_for_creator().unwrap(), without.room().held_for_creator().unwrap());
}

#[test]
fn a_recreated_room_gets_nobody_and_is_detached() {
    let mut site = Site::with_staff(&["bob"]);
    let created = site.room().state().unwrap().created;
    let destroy = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
    site.grant("ann", iq("set", "d", destroy));
    assert!(site.tick(1).contains("DetachRoom"));

    // The request is lost, and the room's tombstone expires.
    site.bench.begin_again(40 * 86_400_000);
    site.create_room("eve");
    assert!(site.tick(1).contains(&format!("created: {created:?}")));
    assert!(!site.rests());
    assert!(site.tick(25).contains("DetachRoom"), "the home repeats its request");
    site.refuse("bob", join("Bob"), "registration-required");

    site.change(TeamChange::Edit(STAFF, TeamEdit { detach: [site.bench.room.clone()].into(), ..TeamEdit::default() }));
    site.settle();
    assert_eq!(site.room().affiliation_of(&jid("bob")), Affiliation::None);
}

#[test]
fn a_room_that_was_opened_during_its_attachment_is_detached_after_a_barrier() {
    let mut site = Site::new();
    site.bench.ask("ann", configure(MEMBERS_ONLY, "0"));
    site.create(site.staff(&["bob"]));

    assert!(site.tick_without_commit().is_empty());
    assert!(site.bench.commit_all().concat().contains("DetachRoom"));
    assert_eq!(site.marked(), NOBODY);
}

#[test]
fn a_full_room_counts_the_unfit_and_takes_them_when_it_has_space() {
    let mut site = Site::new();
    // Escaped, 330 of these reasons leave only the bytes that are reserved for admins.
    let reason = Element::new("reason", ns::MUC_ADMIN).with_text(&"&".repeat(1000));
    let set = |numbers: std::ops::Range<u32>, affiliation| {
        admin(numbers.map(|number| item(&format!("u{number}@h"), affiliation).with_child(reason.clone())))
    };
    site.grant("ann", set(0..165, "outcast"));
    site.bench.context.now = site.bench.context.now.plus(600_000);
    site.grant("ann", set(165..330, "outcast"));

    site.create(site.staff(&["bob", "cat"]));
    site.settle();
    assert_eq!(site.progress(&[]).unfit.affiliations, 2);

    site.bench.context.now = site.bench.context.now.plus(600_000);
    site.grant("ann", set(0..10, "none"));
    site.settle();
    assert_eq!(site.marked(), ["bob", "cat"]);
    assert_eq!(site.progress(&[]).unfit.affiliations, 0);
}
