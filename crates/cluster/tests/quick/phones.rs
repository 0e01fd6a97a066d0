//! What the shard of a room does for sleeping phones.

use conclave_cluster::delivery::request::{RequestKind, Resume};
use conclave_cluster::home::Directory;
use conclave_muc::{BackendSettings, OwnDomains, RoomPrefixes};
use conclave_xmpp::{BareJid, Element, ns};

use crate::bench::{Bench, admin, configure, finds, iq, item, join, open, request, say, to_room};

fn woken(outputs: Vec<String>) -> String {
    outputs.iter().filter_map(|output| output.strip_prefix("woken: ")).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_private_group_announces_its_talk_to_the_other_members_twice_a_minute() {
    let (mut bench, [accounts, rooms]) = (Bench::new(), ["h", "c"].map(BareJid::from_stored));
    let domains = OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts: true, has_gateway: true };
    bench.replica.note_directory(Directory { domains, ..Directory::default() });
    bench.ask_each(
        "ann",
        [join("Ann"), open(), admin([item("bob@h", "member"), item("cat@h", "outcast"), item("dan@far", "member")])],
    );
    bench.ask_each("bob", [join("Bob")]);
    assert_eq!(woken(bench.ask_together([("ann", say("open to all"))])), "");
    bench.ask_each("ann", [configure("muc#roomconfig_membersonly", "1")]);
    let marker = Element::new("message", ns::CLIENT)
        .with("to", "r@c")
        .with("type", "groupchat")
        .with_child(Element::new("store", ns::HINTS));
    assert_eq!(woken(bench.ask_together([("ann", marker)])), "");
    // Who talks, who is woken at once, and who at the end of the pause.
    let rounds = [("ann bob", "bob@h", "ann@h"), ("ann bob", "", "ann@h bob@h"), ("", "", ""), ("bob", "ann@h", "")];
    for ((speakers, at_once, later), round) in rounds.into_iter().zip(1..) {
        assert_eq!(woken(bench.ask_together(speakers.split_whitespace().map(|who| (who, say("hi"))))), at_once, "round {round}");
        let time = bench.context.now;
        assert_eq!(woken(bench.run(|replica, out| replica.tick(round * 30_000, time, out))), later, "round {round}");
    }
}

/// A site without push. Ann owns the room, Bob is a member with a seat, and Cat one without.
fn private_group(has_activity_notices: bool) -> Bench {
    let mut bench = Bench::new();
    let [accounts, rooms] = ["h", "c"].map(BareJid::from_stored);
    let domains = OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts: true, has_gateway: false };
    bench.replica.note_directory(Directory { domains, has_activity_notices, ..Directory::default() });

    let members = admin([item("bob@h", "member"), item("cat@h", "member")]);
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_membersonly", "1"), members]);
    bench.ask_each("bob", [join("Bob")]);
    bench
}

fn notified(bench: &mut Bench) -> String {
    woken(bench.ask_together([("bob", say("hi"))]))
}

#[test]
fn activity_notices_pause_two_seconds_and_skip_a_member_removed_meanwhile() {
    let mut bench = private_group(true);
    assert_eq!(notified(&mut bench), "ann@h cat@h");
    assert_eq!(notified(&mut bench), "");
    bench.ask_each("ann", [admin([item("cat@h", "none")])]);

    let time = bench.context.now;
    let later = [1_999, 2_000, 4_000].map(|now| woken(bench.run(|replica, out| replica.tick(now, time, out))));
    assert_eq!(later, ["", "ann@h", ""]);
}

#[test]
fn a_moderator_s_retraction_causes_an_activity_notice() {
    let mut bench = private_group(true);
    notified(&mut bench);
    let time = bench.context.now;
    bench.run(|replica, out| replica.tick(2_000, time, out));

    let id = bench.kept().last().unwrap().message.stanza_id.clone();
    let moderate = Element::new("moderate", ns::MODERATE).with("id", &id).with_child(Element::new("retract", ns::RETRACT));
    assert_eq!(woken(bench.ask_together([("ann", iq("set", "m", moderate))])), "bob@h cat@h");
}

#[test]
fn activity_notices_need_the_setting_and_access_to_the_archive() {
    assert_eq!(notified(&mut private_group(false)), "");

    for (option, value, expected) in [("roomsecret", "hush", "ann@h"), ("enablearchiving", "0", ""), ("membersonly", "0", "")] {
        let mut bench = private_group(true);
        bench.ask_each("ann", [configure(&format!("muc#roomconfig_{option}"), value)]);
        assert_eq!(notified(&mut bench), expected, "{option}");
    }

    let mut bench = private_group(true);
    let settings =
        BackendSettings { guarded_joins: RoomPrefixes::from_stored(vec!["r".to_owned()]), ..BackendSettings::default() };
    bench.run(|replica, out| replica.note_backend_settings(settings, out));
    bench.commit_all();
    assert_eq!(notified(&mut bench), "");
}

#[test]
fn a_message_that_a_phone_resends_hours_after_a_move_is_logged_once() {
    finds("sleepers-forgotten", "a sleeper is forgotten", || {
        let mut bench = Bench::new();
        bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
        let last = request("bob", 50, to_room(say("good night")));
        bench.repeat(&last);
        bench.put("bob", RequestKind::Resume(Resume { moves: 1, after: 0, of_account: false, revision: 1 }));
        bench.commit_all();
        let pass_an_hour = |bench: &mut Bench| {
            bench.restart();
            bench.commit_all();
            (bench.index, bench.context.now) = (bench.index + 1_000_000, bench.context.now.plus(3_600_000));
            bench.ask_each("ann", [say("later")]);
        };
        (0..2).for_each(|_| pass_an_hour(&mut bench));
        assert_eq!((bench.repeat(&last).len(), bench.log.len()), (0, 0), "a sleeper is forgotten");

        bench.number = 60;
        bench.leave("bob");
        bench.commit_all();
        pass_an_hour(&mut bench);
        assert!(bench.repeat(&last)[0].contains("type='error'"), "the shard has forgotten the ended session");
    });
}
