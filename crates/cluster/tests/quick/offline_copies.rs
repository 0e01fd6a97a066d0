//! Members at other servers get copies of the talk while they are absent.

use std::sync::Arc;

use conclave_cluster::home::Directory;
use conclave_muc::import_export::{ImportPlan, LaterDecisions};
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{BackendSettings, OwnDomains, RoomPrefixes};
use conclave_xmpp::access::Sanctions;
use conclave_xmpp::{BareJid, Element, ns, stanza_text};

use crate::bench::{Bench, admin, configure, iq, item, join, say};

const WISH: &str = "{http://tigase.org/protocol/muc}offline";
const PAUSE_MS: u64 = 5000;

/// The accounts are a host's unless `has_accounts`.
fn directory(has_accounts: bool) -> Directory {
    let [accounts, rooms] = ["h", "c"].map(BareJid::from_stored);
    Directory {
        domains: OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts, has_gateway: true },
        ..Directory::default()
    }
}

/// Ann is in her private group. Bob and Cat are absent members.
fn group(has_accounts: bool) -> Bench {
    let mut bench = Bench::new();
    let service = Arc::make_mut(&mut bench.context.service);
    service.domains = directory(has_accounts).domains;
    service.room_messages_per_second = 0;
    bench.replica.note_directory(directory(has_accounts));

    let members = admin([item("bob@h", "member"), item("cat@h", "member")]);
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_membersonly", "1"), members]);
    bench
}

/// The same behind a host, and Bob has the wish.
fn wished() -> Bench {
    let mut bench = group(false);
    register(&mut bench, "bob", Some("1"));
    bench
}

fn ask(bench: &mut Bench, who: &str, stanza: Element) -> String {
    [bench.ask(who, stanza), bench.commit_all()].concat().concat()
}

fn register(bench: &mut Bench, who: &str, wish: Option<&str>) -> String {
    let field = |var, value| format!("<field var='{var}'><value>{value}</value></field>");
    let fields = field("muc#register_roomnick", who) + &wish.map(|wish| field(WISH, wish)).unwrap_or_default();
    let query = format!("<query xmlns='{}'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>", ns::REGISTER);
    ask(bench, who, iq("set", "r", stanza_text::element(query.as_bytes()).unwrap()))
}

/// The value of the field in Bob's form.
fn shown_wish(bench: &mut Bench) -> Option<String> {
    let form = ask(bench, "bob", iq("get", "f", Element::new("query", ns::REGISTER)));
    Some(form.split_once(WISH)?.1.split_once("<value>")?.1[..1].to_owned())
}

fn copies(outputs: Vec<String>) -> Vec<String> {
    outputs.iter().filter_map(|output| output.strip_prefix("copy to ")).map(str::to_owned).collect()
}

fn talk(bench: &mut Bench, message: Element) -> Vec<String> {
    copies(bench.ask_together([("ann", message)]))
}

fn tick(bench: &mut Bench, now: u64) -> Vec<String> {
    let time = bench.context.now;
    copies(bench.run(|replica, out| replica.tick(now, time, out)))
}

#[test]
fn a_room_sends_a_copy_at_once_and_the_newest_after_each_pause() {
    let mut bench = wished();
    assert_eq!(talk(&mut bench, say("one")), ["bob@h from r@c/Ann: one"]);
    assert_eq!([talk(&mut bench, say("two")), talk(&mut bench, say("three")), tick(&mut bench, PAUSE_MS - 1)].concat(), [""; 0]);
    assert_eq!(tick(&mut bench, PAUSE_MS), ["bob@h from r@c/Ann: three"]);
    assert_eq!(tick(&mut bench, 2 * PAUSE_MS), [""; 0]);

    bench.restart();
    bench.replica.note_directory(directory(false));
    bench.begin_again(0);
    assert_eq!(talk(&mut bench, say("four")), ["bob@h from r@c/Ann: four"]);
}

#[test]
fn what_changes_during_a_pause_decides_the_next_copy() {
    let retraction = |bench: &mut Bench| {
        let id = bench.kept().last().unwrap().message.stanza_id.to_string();
        let retract = Element::new("retract", "urn:xmpp:message-retract:1").with("id", &id);
        ask(bench, "ann", say("retracted").with_child(retract))
    };
    let ban_of_the_service = |bench: &mut Bench| {
        let sanctions = Sanctions { banned: [BareJid::from_stored("bob@h")].into_iter().collect(), ..Sanctions::default() };
        bench.replica.note_directory(Directory { sanctions, ..directory(false) });
        String::new()
    };
    let guarded_joins = |bench: &mut Bench| {
        let settings = BackendSettings { guarded_joins: RoomPrefixes::from_stored(vec!["r".to_owned()]), ..Default::default() };
        bench.run(|replica, out| replica.note_backend_settings(settings, out));
        bench.commit_all().concat()
    };
    type Act = fn(&mut Bench) -> String;
    let changes: [(&str, Act); 7] = [
        ("a retraction", retraction),
        ("a ban", |bench| ask(bench, "ann", admin([item("bob@h", "outcast")]))),
        ("a removal", |bench| ask(bench, "ann", admin([item("bob@h", "none")]))),
        ("a ban of the service", ban_of_the_service),
        ("a password", |bench| ask(bench, "ann", configure("muc#roomconfig_roomsecret", "hush"))),
        ("guarded joins", guarded_joins),
        ("the end of the wish", |bench| register(bench, "bob", Some("0"))),
    ];

    for (name, change) in changes {
        let mut bench = wished();
        assert_eq!([say("one"), say("two")].map(|message| talk(&mut bench, message).len()), [1, 0]);
        assert!(!change(&mut bench).contains("type='error'"), "{name}");
        assert_eq!(tick(&mut bench, PAUSE_MS), [""; 0], "{name}");
    }
}

#[test]
fn an_admins_change_of_the_reserved_nick_does_not_end_the_copies() {
    let mut bench = wished();
    ask(&mut bench, "ann", admin([item("bob@h", "member").with("nick", "Robert")]));
    assert_eq!(talk(&mut bench, say("one")), ["bob@h from r@c/Ann: one"]);
}

#[test]
fn a_seat_of_another_device_does_not_end_the_copies() {
    let mut bench = wished();
    ask(&mut bench, "bob", join("bob"));
    assert_eq!(talk(&mut bench, say("one")), ["bob@h from r@c/Ann: one"]);
}

#[test]
fn only_texts_that_may_be_stored_are_copied() {
    let empty = Element::new("message", ns::CLIENT).with("to", "r@c").with("type", "groupchat");
    let hint = |name| Element::new(name, ns::HINTS);
    let messages =
        [say("x").with_child(hint("no-store")), say("x").with_child(hint("no-permanent-store")), empty.with_child(hint("store"))];

    let mut bench = wished();
    assert_eq!(messages.map(|message| talk(&mut bench, message)).concat(), [""; 0]);
}

#[test]
fn only_the_member_sets_its_wish_which_ends_with_its_nick_or_its_membership() {
    let mut bench = wished();
    register(&mut bench, "bob", None);
    ask(&mut bench, "ann", admin([item("bob@h", "admin")]));
    assert!(register(&mut bench, "bob", Some("yes")).contains("bad-request"));
    assert_eq!(shown_wish(&mut bench).as_deref(), Some("1"));

    for items in
        [vec![item("bob@h", "member").with("nick", "")], vec![item("bob@h", "none"), item("bob@h", "member").with("nick", "bob")]]
    {
        register(&mut bench, "bob", Some("true"));
        bench.ask_each("ann", items.into_iter().map(|item| admin([item])));
        assert_eq!(shown_wish(&mut bench).as_deref(), Some("0"));
    }

    ask(&mut bench, "ann", configure("muc#roomconfig_roomsecret", "hush"));
    assert!(register(&mut bench, "bob", Some("1")).contains("has a password"));
}

#[test]
fn a_room_takes_a_hundred_wishes() {
    let mut bench = wished();
    let names: Vec<_> = (1..100).map(|number| format!("m{number}")).collect();
    ask(&mut bench, "ann", admin(names.iter().map(|name| item(&format!("{name}@h"), "member"))));
    names.iter().for_each(|name| drop(register(&mut bench, name, Some("1"))));

    assert!(register(&mut bench, "cat", Some("1")).contains("resource-constraint"));
    assert_eq!(talk(&mut bench, say("hi")).len(), 100);
}

#[test]
fn an_own_account_has_no_wish() {
    let mut bench = group(true);
    assert!(register(&mut bench, "bob", Some("1")).contains("type='result'"));
    assert_eq!(shown_wish(&mut bench), None);
    assert_eq!(talk(&mut bench, say("hi")), [""; 0]);
}

#[test]
fn an_import_keeps_the_wishes_of_an_export() {
    let head = |bench: &Bench| bench.replica.shard().room(&bench.room).unwrap().head().unwrap();
    let (with, mut without) = (wished(), wished());
    register(&mut without, "bob", Some("0"));

    for (file, present, wants_copies) in [(&with, &without, true), (&without, &with, false)] {
        let requests = ImportPlan::of(&head(file), LaterDecisions::NONE, &file.context).unwrap().requests(&head(present));
        assert!(requests.contains(&ServiceRequest::ImportWish { jid: "bob@h".to_owned(), wants_copies }), "{requests:?}");
    }
}
