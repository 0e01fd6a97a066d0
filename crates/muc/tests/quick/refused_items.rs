//! Requests of the namespace muc#admin that are refused (§8, §9): the error says which items are at fault.

use crate::stage::{Stage, Transcript, admin, join, list};
use expect_test::expect;

#[test]
fn the_error_repeats_the_items_at_fault_and_no_others() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &admin("owner", "<item jid='ann@h' affiliation='admin'/>")));
    let items = "<item jid='bob@h' affiliation='member'/>\
                 <item jid='owner@h' affiliation='outcast'><reason>mine</reason></item>\
                 <item jid='cy@h' affiliation='owner'/>";
    stage.play(&admin("ann", items)).assert_is(expect![[r#"
        ann < <iq from='r@c' id='a' type='error'><query #='admin'><item jid='owner@h' affiliation='outcast'><reason>mine</reason></item><item jid='cy@h' affiliation='owner'/></query><error type='cancel'><not-allowed/><text>only an owner may ban admins and owners</text></error></iq>
    "#]]);
    stage.play(&list("owner", "<item affiliation='member'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='l' type='result'><query #='admin'/></iq>
    "#]]);
}

#[test]
fn a_set_that_is_at_fault_as_a_whole_names_no_item() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='owner@h' affiliation='none'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='a' type='error'><error type='cancel'><conflict/><text>a room must keep an owner</text></error></iq>
    "#]]);
}

#[test]
fn a_retry_does_not_help_who_asks_for_no_list_or_for_two() {
    let mut stage = Stage::opened();
    for items in ["", "<item/>", "<item role='visitor' affiliation='member'/>", "<item role='visitor'/><item role='moderator'/>"]
    {
        let sent = stage.play(&list("owner", items));
        assert!(sent.contains("<error type='cancel'><bad-request/>"), "{items}: {sent}");
    }
}
