//! Nothing of a room in the trash reaches anybody, and its return revives no right that has ended meanwhile.

use conclave_testkit::within;

use super::site::{OWNER, Site, VAULT};
use super::table::{Grant, Holder, Sanction};
use crate::common::LIMIT;
use crate::common::peer::MUC;

/// The subject was a member, and has not read the returned marker.
fn site_with_trashed_vault(settings: &[(&str, &str)]) -> (Site, String) {
    let mut site = Site::start(Holder::Member, settings);
    let marker = site.marker();
    site.run(&format!("room say {VAULT} {marker}"));
    site.run(&format!("room destroy {VAULT}"));
    (site, marker)
}

#[test]
fn the_next_room_at_the_address_shows_nothing_of_it() {
    let (mut site, marker) = site_with_trashed_vault(&[]);
    assert!(!site.probe(Grant::Entry).works);

    site.run(&format!("room create {VAULT} membersonly=1 forwardmentions=1 allowinvites=1 --owner {OWNER}"));
    for grant in [Grant::Entry, Grant::OlderToken, Grant::OwnToken] {
        assert!(!site.probe(grant).works, "{grant:?}");
    }

    assert!(site.owner.ask("presence", &format!("to='{VAULT}/owner'"), MUC));
    site.admit(&site.subject);
    site.admit(&site.control);
    assert!(site.probe(Grant::Entry).works);
    assert!(site.subject.ask("iq", &format!("type='set' to='{VAULT}'"), "<query xmlns='urn:xmpp:mam:2'/>"));
    assert!(!site.subject.has_heard(&marker) && !site.run(&format!("room messages {VAULT}")).contains(&marker));
}

/// Whether the next holder of a member's name may enter the room after its return.
fn admits_next_holder(settings: &[(&str, &str)]) -> bool {
    let (mut site, marker) = site_with_trashed_vault(settings);
    site.impose(Sanction::Deletion);
    site.lift(Sanction::Deletion);

    site.run(&format!("trash undo {VAULT}"));
    within(LIMIT, "the room's return", || site.run(&format!("room messages {VAULT}")).contains(&marker).then_some(()));
    site.probe(Grant::Entry).works
}

#[test]
fn its_return_gives_the_next_holder_of_a_name_no_right() {
    assert!(!admits_next_holder(&[]));
}
