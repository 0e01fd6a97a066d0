//! §10.1.3, §10.2: the lists of owners and admins in the configuration form.

use crate::stage::{Stage, Transcript, admin, configure, join, list};
use expect_test::expect;

const OWNERS: &str = "muc#roomconfig_roomowners";
const ADMINS: &str = "muc#roomconfig_roomadmins";

/// Several values of one field.
fn values(jids: &[&str]) -> String {
    jids.join("</value><value>")
}

/// The accounts that have an affiliation.
fn with(stage: &mut Stage, affiliation: &str) -> Vec<String> {
    let sent = stage.play(&list("owner", &format!("<item affiliation='{affiliation}'/>")));
    sent.split("jid='").skip(1).map(|rest| rest.split_once('\'').unwrap().0.to_owned()).collect()
}

#[test]
fn the_form_replaces_both_lists_at_once() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let lists = [(OWNERS, &*values(&["owner@h", "Bob@H/phone"])), (ADMINS, "ann@h"), ("muc#roomconfig_roomname", "Den")];
    stage.play(&configure(&lists)).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='admin' role='moderator' jid='ann@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='admin' role='moderator' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/></item></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/></x></presence>
        ann < <message from='r@c'><x #='user'><item jid='bob@h' affiliation='owner'/></x></message>
        owner < <message from='r@c'><x #='user'><item jid='bob@h' affiliation='owner'/></x></message>
        owner < <iq from='r@c' id='c' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    assert_eq!(
        (with(&mut stage, "owner"), with(&mut stage, "admin")),
        (vec!["bob@h".into(), "owner@h".into()], vec!["ann@h".into()])
    );

    // Ann rises because she is in both lists, and Bob falls as far as the other list says.
    stage.play(&configure(&[(OWNERS, &values(&["owner@h", "ann@h"])), (ADMINS, &values(&["ann@h", "bob@h"]))]));
    assert_eq!(
        (with(&mut stage, "owner"), with(&mut stage, "admin")),
        (vec!["ann@h".into(), "owner@h".into()], vec!["bob@h".into()])
    );

    // A list that the form leaves out stays. An account that is taken off a list is a member.
    stage.play(&configure(&[(ADMINS, "")]));
    assert_eq!((with(&mut stage, "owner").len(), with(&mut stage, "member")), (2, vec!["bob@h".to_owned()]));
}

#[test]
fn the_form_shows_the_lists_and_may_come_back_as_it_is() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='cy@h' affiliation='admin'/><item jid='bob@h' affiliation='admin'/>"));
    let form = "owner: <iq id='f' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'/></iq>";
    let shown = stage.play(form);
    let (_, lists) = shown.split_once("<field type='jid-multi' ").unwrap();
    expect![[r#"
        label='Owners to list as public contacts' var='muc#roomconfig_contactjid'/><field type='text-single' label='URL of public logs' var='muc#roomconfig_logs'><value/></field><field type='list-single' label='Guests without an account' var='muc#roomconfig_guests'><option label='May not enter'><value>none</value></option><option label='Enter as visitors'><value>visitors</value></option><option label='Enter as participants'><value>participants</value></option><value>none</value></field><field type='list-single' label='Users of other servers need membership' var='muc#roomconfig_siteonly'><option label='As the service is set'><value>default</value></option><option label='Only as members'><value>yes</value></option><option label='Like the users of this site'><value>no</value></option><value>default</value></field><field type='boolean' label='Users may ask the admins for membership' var='muc#roomconfig_joinrequests'><value>0</value></field><field type='jid-multi' label='Admins of the room' var='muc#roomconfig_roomadmins'><value>bob@h</value><value>cy@h</value></field><field type='jid-multi' label='Owners of the room' var='muc#roomconfig_roomowners'><value>owner@h</value></field></x></query></iq>
    "#]].assert_eq(lists);
    let same = configure(&[(OWNERS, "owner@h"), (ADMINS, &values(&["cy@h", "bob@h"]))]);
    assert_eq!(stage.play(&same), "owner < <iq from='r@c' id='c' type='result'/>\n");
    assert_eq!(with(&mut stage, "admin").len(), 2);
}

#[test]
fn a_refused_list_changes_nothing_else_either() {
    let mut stage = Stage::opened();
    for (field, value, condition) in
        [(OWNERS, "", "conflict"), (OWNERS, "owner@h</value><value>h", "not-allowed"), (ADMINS, "a@@h", "bad-request")]
    {
        let sent = stage.play(&configure(&[("muc#roomconfig_roomname", "Den"), (field, value)]));
        assert!(sent.contains(&format!("<{condition}/>")), "{value}: {sent}");
        assert!(!sent.contains("muc#admin") && !sent.contains("#='admin'"), "the owner sent no items: {sent}");
        assert_eq!(stage.room.state().unwrap().config.name, "");
    }
}

#[test]
fn a_new_admin_stays_when_the_room_closes_to_strangers() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    let sent = stage.play(&configure(&[("muc#roomconfig_membersonly", "1"), (ADMINS, "ann@h")]));
    assert!(sent.contains("from='r@c/Bob' type='unavailable'") && !sent.contains("from='r@c/Ann' type='unavailable'"), "{sent}");
    assert_eq!(stage.room.occupant_count(), 2);
}
