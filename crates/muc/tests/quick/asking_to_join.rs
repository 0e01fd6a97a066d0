//! Requests to join (§7.10, §9.9).

use conclave_muc::ban_lists::{BanLists, hash_of};
use conclave_muc::consent::Verdict;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Affiliation, Room, check_shard_requests};
use conclave_xmpp::{BareJid, Feature};
use expect_test::expect;

use crate::stage::{Stage, Transcript, admin, configure, join};

const FORM: &str = "<iq id='f' type='get' to='r@c'><query xmlns='jabber:iq:register'/></iq>";
const LIST: &str = "<iq id='l' type='get' to='r@c'><requests xmlns='urn:conclave:moderation:1'/></iq>";
const TWO_WEEKS_MS: u64 = 14 * 24 * 3_600_000;

fn submitted(fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = [("FORM_TYPE", "http://jabber.org/protocol/muc#register")].iter().chain(fields).map(field).collect();
    format!("<x xmlns='jabber:x:data' type='submit'>{fields}</x>")
}

pub fn ask_with(who: &str, nick: &str, text: &str) -> String {
    let form = submitted(&[("muc#register_roomnick", nick), ("muc#register_faqentry", text)]);
    format!("{who}: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'>{form}</query></iq>\n")
}

fn ask(who: &str) -> String {
    ask_with(who, "Wish", "Marker")
}

/// `field` is `jid` or `request`.
fn answer(who: &str, field: &str, value: &str, allows: bool) -> String {
    let var = format!("{{urn:conclave:moderation:1}}{field}");
    let form = submitted(&[(&var, value), ("muc#register_allow", &allows.to_string())]);
    format!("{who}: <message id='a' to='r@c'>{form}</message>\n")
}

fn id_of_form(sent: &str) -> &str {
    sent.split_once("<message from='r@c' id='").unwrap().1.split_once('\'').unwrap().0
}

fn bare(text: &str) -> BareJid {
    BareJid::from_stored(text)
}

/// A members-only room that takes requests, in a cluster with a gateway.
fn room() -> Stage {
    let mut stage = Stage::opened();
    stage.service.domains.accounts = bare("h");
    stage.service.domains.rooms = bare("c");
    stage.service.domains.has_gateway = true;

    stage.play(&configure(&[
        ("muc#roomconfig_membersonly", "1"),
        ("muc#roomconfig_persistentroom", "1"),
        ("muc#roomconfig_joinrequests", "1"),
    ]));
    stage
}

fn waiting(stage: &Stage) -> Vec<String> {
    let requests = stage.room.state().unwrap().join_requests;
    requests.values().filter(|request| request.outcome.is_none()).map(|request| request.jid.to_string()).collect()
}

/// Who gets a form, once for each.
fn receivers_of_forms(sent: &str) -> Vec<&str> {
    sent.lines().filter(|line| line.contains("Request to join")).map(|line| line.split_once(" < ").unwrap().0).collect()
}

#[test]
fn an_approval_makes_a_member_with_its_nick_and_tells_it_with_status_101() {
    let mut stage = room();
    let mut sent = stage.play(&format!("bob: {FORM}\n{}bob/phone: {FORM}\nowner: {LIST}", ask("bob")));
    sent += &stage.play(&answer("owner", "request", id_of_form(&sent), true));
    sent += &stage.tick();
    sent += &stage.play(&format!("bob: {FORM}"));

    sent.assert_is(expect![[r#"
        bob < <iq from='r@c' id='f' type='result'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='form'><title>Ask to join</title><instructions>The admins of the room see your address. You get a message when one has answered.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field><field type='text-single' label='Nickname' var='muc#register_roomnick'><required/></field><field type='text-multi' label='Message to the admins' var='muc#register_faqentry'/></x></query></iq>
        owner < <message from='r@c' id='ebc23717b7ac14d614505b3c2eb86f3e'><x xmlns='jabber:x:data' type='form'><title>Request to join</title><instructions>Submit the form to approve or decline the request. Cancel it to let the request wait.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field><field type='hidden' var='{urn:conclave:moderation:1}request'><value>ebc23717b7ac14d614505b3c2eb86f3e</value></field><field type='jid-single' label='Address' var='{urn:conclave:moderation:1}jid'><value>bob@h</value></field><field type='text-single' label='Nickname' var='muc#register_roomnick'><value>Wish</value></field><field type='text-multi' label='Message to the admins' var='muc#register_faqentry'><value>Marker</value></field><field type='boolean' label='Make this person a member?' var='muc#register_allow'><value>0</value></field></x></message>
        bob < <iq from='r@c' id='r' type='result'/>
        bob/phone < <iq from='r@c' id='f' type='result'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='form'><title>Ask to join</title><instructions>You have asked already. Your request waits for an admin until 2023-11-28T22:13:20.000Z.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field><field type='text-single' label='Nickname' var='muc#register_roomnick'><required/><value>Wish</value></field><field type='text-multi' label='Message to the admins' var='muc#register_faqentry'><value>Marker</value></field></x></query></iq>
        owner < <iq from='r@c' id='l' type='result'><requests xmlns='urn:conclave:moderation:1'><request jid='bob@h' nick='Wish' at='2023-11-14T22:13:20.000Z' until='2023-11-28T22:13:20.000Z'>Marker</request></requests></iq>
        owner < <message from='r@c'><x #='user'><item jid='bob@h' affiliation='member'/></x></message>
        bob < <message from='r@c' id='ebc23717b7ac14d614505b3c2eb86f3e'><body>Your request to join r@c was approved.</body><x #='user'><item affiliation='member' jid='bob@h'/><status code='101'/></x></message>
        bob < <iq from='r@c' id='f' type='result'><query xmlns='jabber:iq:register'><registered/><username>Wish</username></query></iq>
    "#]]);
    assert!(!stage.room.has_join_requests());
}

#[test]
fn a_room_takes_no_request_by_default_or_below_the_feature_level() {
    let mut stage = Stage::opened();
    assert!(stage.play(&ask("bob")).contains("<registration-required/>"));

    stage.service.feature_level = Feature::JoinRequests.level() - 1;
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_joinrequests", "1")]));
    assert!(stage.play(&ask("bob")).contains("<registration-required/>"));
}

#[test]
fn a_room_that_takes_requests_is_persistent() {
    let refusal = "needs a persistent room";
    assert!(Stage::opened().play(&configure(&[("muc#roomconfig_joinrequests", "1")])).contains(refusal));
    assert!(room().play(&configure(&[("muc#roomconfig_persistentroom", "0")])).contains(refusal));

    let mut stage = room();
    let temporary = configure(&[("muc#roomconfig_persistentroom", "0"), ("muc#roomconfig_joinrequests", "0")]);
    stage.play(&ask("bob"));
    assert!(stage.play(&temporary).contains("requests to join are waiting"));
    stage.serve(&ServiceRequest::Decline(bare("bob@h").into()));
    assert!(stage.play(&temporary).contains("type='result'"));
}

#[test]
fn a_repeated_request_logs_nothing_and_keeps_the_first_text() {
    let mut stage = room();
    stage.play(&ask("bob"));
    let index = stage.index;

    assert_eq!(stage.play(&ask_with("bob/phone", "Other", "Other")), "bob/phone < <iq from='r@c' id='r' type='result'/>\n");
    assert_eq!(stage.index, index);
    assert!(stage.play(&format!("owner: {LIST}")).contains("Marker"));
}

#[test]
fn only_admins_and_owners_get_forms_whenever_they_come_or_are_appointed() {
    let mut stage = room();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/><item jid='dan@h' affiliation='admin'/>"));
    stage.play(&[join("ann", "Ann"), admin("owner", "<item nick='Ann' role='moderator'/>")].concat());

    assert_eq!(receivers_of_forms(&stage.play(&[ask("bob"), ask("cid")].concat())), ["owner", "owner"]);
    assert_eq!(receivers_of_forms(&stage.play(&join("dan", "Dan"))), ["dan", "dan"]);
    assert_eq!(receivers_of_forms(&stage.play(&join("dan/phone", "Dan"))), ["dan/phone", "dan/phone"]);
    assert_eq!(receivers_of_forms(&stage.play(&join("ann/phone", "Ann"))), [""; 0]);

    for request in [answer("ann", "jid", "bob@h", true), answer("bob", "jid", "bob@h", true), format!("ann: {LIST}")] {
        assert!(stage.play(&request).contains("<forbidden/>"), "{request}");
    }

    let promotion = admin("owner", "<item jid='ann@h' affiliation='admin'/><item jid='cid@h' affiliation='member'/>");
    assert_eq!(receivers_of_forms(&stage.play(&promotion)), ["ann", "ann/phone"]);
}

#[test]
fn the_first_of_two_answers_holds_and_a_cancelled_form_is_none() {
    for first in [true, false] {
        let mut stage = room();
        stage.play(&[admin("owner", "<item jid='dan@h' affiliation='admin'/>"), ask("bob")].concat());
        assert_eq!(stage.play(&answer("owner", "jid", "bob@h", first).replace("'submit'", "'cancel'")), "");
        assert_eq!(waiting(&stage), ["bob@h"]);

        stage.play(&answer("dan", "jid", "bob@h", first));
        assert!(stage.play(&answer("owner", "jid", "bob@h", !first)).contains("<item-not-found/>"));
        assert!(stage.serve(&ServiceRequest::Approve(bare("bob@h").into())).contains("<item-not-found/>"));

        assert_eq!(stage.room.affiliation_of(&bare("bob@h")) == Affiliation::Member, first);
        assert_eq!(stage.tick().lines().count(), 1);
        assert!(stage.serve(&ServiceRequest::ListModerations).contains("by='dan@h'"));
    }
}

#[test]
fn any_affiliation_closes_the_request_and_a_ban_reads_like_a_refusal() {
    let item = |jid: &str, affiliation: &str| admin("owner", &format!("<item jid='{jid}' affiliation='{affiliation}'/>"));
    let invitation =
        "owner: <message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='eve@far'/></x></message>";

    for (step, told) in [
        (item("eve@far", "member"), "approved.</body><x #='user'><item affiliation='member' jid='eve@far'/><status code='101'/>"),
        (item("eve@far", "admin"), "approved.</body><x #='user'><item affiliation='admin'"),
        (item("far", "member"), "approved."),
        (invitation.to_owned(), "approved."),
        (item("eve@far", "outcast"), "declined.</body></message>"),
        (item("far", "outcast"), "declined.</body></message>"),
    ] {
        let mut stage = room();
        stage.play(&[ask("eve@far"), ask("bob"), item("eve@far", "none")].concat());
        assert_eq!(waiting(&stage), ["bob@h", "eve@far"]);

        stage.play(&step);
        let sent = stage.tick();
        assert!(sent.starts_with("eve@far < ") && sent.contains(told), "{step}: {sent}");
        assert_eq!(waiting(&stage), ["bob@h"]);
    }
}

#[test]
fn an_occupant_of_an_open_room_gets_its_presence_in_place_of_status_101() {
    let mut stage = room();
    stage.play(&[configure(&[("muc#roomconfig_membersonly", "0")]), join("bob", "Bob"), ask("bob")].concat());

    assert!(stage.play(&answer("owner", "jid", "bob@h", true)).contains("bob < <presence"));
    assert!(stage.tick().ends_with("was approved.</body></message>\n"));
}

#[test]
fn a_request_expires_after_two_weeks_and_outlasts_the_option() {
    let mut stage = room();
    stage.play(&[ask("bob"), configure(&[("muc#roomconfig_joinrequests", "0")])].concat());

    stage.now = stage.now.plus(TWO_WEEKS_MS - 1);
    assert_eq!(stage.tick(), "");
    assert_eq!(waiting(&stage), ["bob@h"]);

    stage.now = stage.now.plus(1);
    assert!(stage.tick().contains("has expired"));
    assert!(!stage.room.has_join_requests());
}

#[test]
fn a_new_request_cannot_displace_the_outcome_of_the_last() {
    let mut stage = room();
    stage.play(&[ask("bob"), answer("owner", "jid", "bob@h", false)].concat());

    assert!(stage.play(&ask("bob")).contains("<error type='wait'>"));
    assert!(stage.tick().contains("was declined"));
    stage.play(&ask("bob"));
    assert_eq!(waiting(&stage), ["bob@h"]);
}

#[test]
fn the_form_of_a_deleted_account_does_not_admit_the_next_holder_of_the_name() {
    let mut stage = room();
    let old = stage.play(&ask("bob"));
    stage.happen(stage.room.forgetting(&bare("bob@h")).unwrap());
    assert!(!stage.room.has_join_requests());

    stage.now = stage.now.plus(1);
    stage.play(&ask("bob"));
    assert!(stage.play(&answer("owner", "request", id_of_form(&old), true)).contains("<item-not-found/>"));
    assert_eq!(waiting(&stage), ["bob@h"]);
}

#[test]
fn outcasts_guests_listed_addresses_and_domains_cannot_ask() {
    let mut stage = room();
    stage.service.ban_lists = BanLists::from_iter([("lists/spam".into(), [hash_of("spam")].into_iter().collect())]);
    stage.play(&admin("owner", "<item jid='bob@h' affiliation='outcast'/><item jid='far' affiliation='outcast'/>"));
    stage.play(&configure(&[("muc#roomconfig_guests", "participants")]));

    for (who, condition) in [
        ("bob", "<forbidden/>"),
        ("eve@far", "<forbidden/>"),
        ("mal@spam", "<forbidden/>"),
        ("guest-0123456789abcdef0123456789abcdef", "<not-allowed/>"),
        ("@bridge", "<not-allowed/>"),
    ] {
        assert!(stage.play(&ask(who)).contains(condition), "{who}");
    }
    assert!(!stage.room.has_join_requests());
}

#[test]
fn a_stranger_learns_nothing_of_a_site_only_room_and_a_banned_one_not_its_ban() {
    let mut stage = room();
    stage.play(&configure(&[
        ("muc#roomconfig_siteonly", "yes"),
        ("muc#roomconfig_roomname", "Hidden"),
        ("muc#roomconfig_roomsecret", "Hidden"),
    ]));
    stage.play(&admin("owner", "<item jid='mal@far' affiliation='outcast'/>"));
    assert!(stage.play(&ask("mal@far")).contains("<registration-required/>"));

    // The owner uses this nick.
    let mut sent = stage.play(&format!("eve@far: {FORM}\n{}", ask_with("eve@far", "Owner", "")));
    sent += &stage.play(&answer("owner", "jid", "eve@far", true));
    sent += &stage.tick();

    let seen = Vec::from_iter(sent.lines().filter(|line| line.starts_with("eve@far")));
    assert!(seen.len() == 3 && seen.iter().all(|line| !line.contains("Hidden") && !line.contains("error")), "{seen:?}");
    assert!(stage.play(&join("eve@far", "Eve")).contains("<not-authorized/>"));
}

#[test]
fn an_approval_takes_no_nick_from_anybody() {
    let mut stage = room();
    stage.play(&[ask_with("ann", "Owner", ""), ask("bob"), ask("cid")].concat());
    for jid in ["ann@h", "bob@h", "cid@h"] {
        stage.serve(&ServiceRequest::Approve(bare(jid).into()));
    }

    let affiliates = stage.room.state().unwrap().affiliates;
    let nicks = ["ann@h", "bob@h", "cid@h"].map(|jid| affiliates[&bare(jid)].nick.as_ref().map(ToString::to_string));
    assert_eq!(nicks, [None, Some("Wish".to_owned()), None]);
    assert_eq!(stage.room.occupant_count(), 1);
    assert!(stage.play(&ask("dan")).contains("<conflict/>"));
}

#[test]
fn a_guard_of_joins_is_asked_first_and_assigns_the_nick() {
    let mut stage = room();
    stage.guard.joins = true;

    stage.verdict = Verdict::deny(None);
    assert!(stage.play(&ask("bob")).contains("<forbidden/>"));
    assert!(!stage.room.has_join_requests());

    stage.verdict = Verdict::allow(Some("Assigned"), None).unwrap();
    assert!(stage.play(&ask("bob")).contains("<value>Assigned</value>"));
}

#[test]
fn the_text_gets_around_neither_a_guard_of_messages_nor_the_ban_on_direct_messages() {
    let closings: [fn(&mut Stage); 2] = [|stage| stage.guard.messages = true, |stage| stage.service.direct_messages = false];
    for close in closings {
        let mut stage = room();
        close(&mut stage);

        let sent = stage.play(&format!("bob: {FORM}\n{}", ask("bob")));
        assert!(receivers_of_forms(&sent) == ["owner"] && !sent.contains("muc#register_faqentry"), "{sent}");
    }
}

#[test]
fn a_service_admin_leaves_an_audit_row_for_each_answer() {
    let mut stage = room();
    stage.play(&[ask("bob"), ask("cid"), answer("admin", "jid", "bob@h", true), answer("admin", "jid", "cid@h", false)].concat());

    let rows = Vec::from_iter(stage.privilege_uses.iter().map(|used| format!("{}: {}", used.sentence, used.details.concat())));
    assert_eq!(
        rows,
        [
            r#"set bob@h to member in the room r@c: jid="bob@h" affiliation="member""#,
            r#"decline a request to join the room r@c: jid="cid@h""#
        ]
    );
}

/// How many of `count` applicants the room takes.
fn taken(stage: &mut Stage, count: usize, name: impl Fn(usize) -> String) -> usize {
    (0..count).filter(|number| !stage.play(&ask(&name(*number))).contains("<resource-constraint/>")).count()
}

#[test]
fn neither_one_domain_nor_all_strangers_can_fill_a_room() {
    let mut stage = room();
    assert_eq!(taken(&mut stage, 11, |number| format!("eve@sub{number}.spam.example")), 10);
    assert_eq!(taken(&mut stage, 41, |number| format!("eve@far{number}.example")), 40);
    assert_eq!(taken(&mut stage, 51, |number| format!("user{number}")), 50);
}

#[test]
fn strangers_have_limits_across_the_rooms_of_a_shard() {
    let mut stage = room();
    taken(&mut stage, 10, |number| format!("eve{number}@spam.example"));
    let admits = |rooms: usize, jid: &str| {
        let rooms: Vec<&Room> = vec![&stage.room; rooms];
        check_shard_requests(&rooms, &bare(jid), &stage.service).is_ok()
    };

    assert!(admits(19, "new@spam.example") && !admits(20, "new@spam.example"));
    assert!(admits(99, "new@far.example") && !admits(100, "new@far.example"));
    assert!(admits(100, "bob@h"));
}
