//! The list of who moderated what.

use crate::stage::{Stage, Transcript, admin, join};
use conclave_muc::{Affiliation, Granted};
use expect_test::expect;

fn read(who: &str) -> String {
    format!("{who}: <iq id='w' type='get' to='r@c'><moderations xmlns='urn:conclave:moderation:1'/></iq>\n")
}

#[test]
fn admins_and_owners_can_read_who_moderated_what() {
    let mut stage = Stage::opened();
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/><item nick='Bob' role='moderator'/>"));
    stage.now = stage.now.plus(1000);
    let ends = "<ends xmlns='urn:conclave:moderation:1' after='60'/>";
    stage.play(&admin("ann", &format!("<item jid='eve@h' affiliation='outcast'><reason>spam</reason>{ends}</item>")));
    stage.play(&read("ann")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='w' type='result'><moderations xmlns='urn:conclave:moderation:1'><moderation id='0000000000000001' at='2023-11-14T22:13:20.000Z' by='owner@h' nick='Owner'><item #='admin' jid='ann@h' affiliation='admin'/></moderation><moderation id='0000000000000002' at='2023-11-14T22:13:20.000Z' by='owner@h' nick='Owner'><item #='admin' jid='bob@h' nick='Bob' role='moderator'/></moderation><moderation id='0000000000000003' at='2023-11-14T22:13:21.000Z' by='ann@h' nick='Ann'><item #='admin' jid='eve@h' affiliation='outcast'><reason>spam</reason><ends xmlns='urn:conclave:moderation:1' at='2023-11-14T22:14:21.000Z'/></item></moderation></moderations></iq>
    "#]]);
    stage.play(&admin("owner", "<item nick='Bob' role='none'><reason>out</reason></item>"));
    stage.play(&join("bob", "Bob"));
    stage.play(&read("owner")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='w' type='result'><moderations xmlns='urn:conclave:moderation:1'><moderation id='0000000000000001' at='2023-11-14T22:13:20.000Z' by='owner@h' nick='Owner'><item #='admin' jid='ann@h' affiliation='admin'/></moderation><moderation id='0000000000000002' at='2023-11-14T22:13:20.000Z' by='owner@h' nick='Owner'><item #='admin' jid='bob@h' nick='Bob' role='moderator'/></moderation><moderation id='0000000000000003' at='2023-11-14T22:13:21.000Z' by='ann@h' nick='Ann'><item #='admin' jid='eve@h' affiliation='outcast'><reason>spam</reason><ends xmlns='urn:conclave:moderation:1' at='2023-11-14T22:14:21.000Z'/></item></moderation><moderation id='0000000000000004' at='2023-11-14T22:13:21.000Z' by='owner@h' nick='Owner'><item #='admin' jid='bob@h' nick='Bob' role='none'><reason>out</reason></item></moderation></moderations></iq>
    "#]]);
    stage.play(&read("bob")).assert_is(expect![[r#"
        bob < <iq from='r@c' id='w' type='error'><error type='auth'><forbidden/><text>only admins and owners may read the moderation log</text></error></iq>
    "#]]);
    stage.play(&read("owner").replace("'get'", "'set'")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='w' type='error'><error type='modify'><bad-request/><text>the moderation log is read-only</text></error></iq>
    "#]]);
}

#[test]
fn what_changes_nothing_is_not_in_it() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", "<item nick='Ann' role='participant'/><item jid='eve@h' affiliation='none'/>"));
    stage.play(&admin("ann", "<item nick='Owner' role='none'/>"));
    assert_eq!(stage.room.state().unwrap().moderated.len(), 0);
    stage.play(&admin("owner", "<item jid='eve@h' affiliation='member'/>"));
    stage.play(&admin("owner", "<item jid='eve@h' affiliation='member'/>"));
    assert_eq!(stage.room.state().unwrap().moderated.len(), 1);
}

#[test]
fn the_room_forgets_the_oldest() {
    let mut stage = Stage::opened();
    for number in 0..250 {
        stage.play(&admin("owner", &format!("<item jid='a{number}@h' affiliation='member'/>")));
    }
    let moderated = stage.room.state().unwrap().moderated;
    assert_eq!((moderated.len(), moderated.peek().unwrap().jid.as_str()), (200, "a50@h"));
}

#[test]
fn each_item_of_a_set_counts_after_those_before_it() {
    let mut stage = Stage::opened();
    let member = "<item jid='eve@h' affiliation='member'/>";
    stage.play(&admin("owner", &member.repeat(200)));
    stage.play(&admin("owner", &format!("<item jid='eve@h' affiliation='outcast'/>{member}")));
    let given: Vec<Granted> = stage.room.state().unwrap().moderated.iter().map(|one| one.given).collect();
    assert_eq!(given, [Affiliation::Member, Affiliation::Outcast, Affiliation::Member].map(Granted::Affiliation));
}
