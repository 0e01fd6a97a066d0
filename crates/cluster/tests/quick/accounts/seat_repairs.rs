//! The repair of a seat in a remote room after a gap. Ann is in `den@far`, and never rejoins by herself.

mod any_room;
mod far_room;
mod own_lines;
mod scene;
mod sight;
mod whole_rooms;

use conclave_accounts::features::remote_rooms::{Gap, SeatCounts, mark_gapless};
use conclave_accounts::{RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{Feature, ns};

use super::stanzas::{between, has, lacks, set};
use super::world::{World, federating};
use far_room::{FarRoom, Habits, ROOM, Reach, SEAT, own_presence};
use scene::{ANN, Scene};

const UNAVAILABLE: &str = "type='unavailable'";

fn seated() -> Scene {
    Scene::seated_in(FarRoom::default())
}

fn without_views() -> World {
    let mut world = federating();
    world.set_level(Feature::RoomViews.level() - 1);
    world
}

#[test]
fn each_answer_of_the_room_has_its_outcome() {
    struct Case {
        name: &'static str,
        in_gap: fn(&mut FarRoom),
        requests: &'static str,
        story: &'static str,
    }
    let case = |name, in_gap, requests, story| Case { name, in_gap, requests, story };

    let cases = [
        case("seated", |_| {}, "ping discovery join page", "0 1 2 3 4 5"),
        case("asleep", |room| room.relays_pings = true, "ping pong discovery join page", "0 1 2 3 4 5"),
        case("bounced", |room| room.is_seated = false, "ping discovery join page", "0 1 2 3 4 5"),
        case("no archive", |room| room.lacks_archive = true, "ping discovery join", "0 1 missing 4 5"),
        case("wiped", |room| room.expired = 4, "ping discovery join page", "0 1 missing 4 5"),
        case(
            "bridge",
            |room| (room.is_seated, room.is_bridge) = (false, true),
            "ping discovery join page",
            "0 1 2 3 4 missing 5",
        ),
        case("banned", |room| (room.is_seated, room.bans_ann) = (false, true), "ping discovery join leave", "0 1 333"),
        case("locked", |room| (room.is_seated, room.password) = (false, Some("new")), "ping discovery join leave", "0 1 333"),
        case("locked and seated", |room| room.password = Some("new"), "ping discovery join page", "0 1 2 3 4 stale 5"),
        case("destroyed", |room| (room.is_seated, room.is_destroyed) = (false, true), "ping discovery leave", "0 1 333"),
        case("made again", |room| (room.is_seated, room.is_doomed) = (false, true), "ping discovery join leave", "0 1 333"),
    ];
    for Case { name, in_gap, requests, story } in cases {
        let mut scene = seated();
        scene.lose(2);
        in_gap(&mut scene.room);
        scene.talk(1);
        scene.run();
        scene.talk(1);
        scene.run();

        assert_eq!(scene.room.requests.join(" "), requests, "{name}");
        assert_eq!(scene.story(), story, "{name}");
        assert!(!scene.is_repairing(), "{name}");

        let [incomplete_repairs, removals] = ["missing", "333"].map(|word| u64::from(story.contains(word)));
        let counted = scene.world.homes[0].replica.take_refused().seats;
        assert_eq!(counted, SeatCounts { repairs: 1, incomplete_repairs, removals }, "{name}");
    }
}

#[test]
fn lines_from_the_archive_look_like_live_ones_with_rising_stamps() {
    let mut scene = seated();
    scene.lose(3);
    scene.say("Ann", "");
    scene.break_stream();
    scene.run();
    scene.assert_whole();

    let heard = scene.heard();
    let stamps = between(&heard, "stamp='", '\'');
    assert!(stamps.len() == 3 && stamps.is_sorted_by(|earlier, later| earlier < later), "{stamps:?}");
    assert_eq!(between(&heard, "by='den@far' id='", '\''), ["0", "1", "2", "3", "4", "5"]);
    lacks(heard.lines().last().unwrap(), "delay");
    assert_eq!(heard.matches("puck@far").count(), 4, "each line from the archive names its author");
}

#[test]
fn a_gap_before_the_first_line_is_filled_from_the_time_of_the_join() {
    let mut room = FarRoom::default();
    room.say("Puck", "before the join".to_owned(), Default::default());
    let mut scene = Scene::seated_in(room);
    scene.talk(2);
    scene.break_stream();
    scene.run();

    assert_eq!(scene.story(), "1 2");
}

#[test]
fn a_join_without_a_view_has_the_password_and_the_caps_but_no_status_text() {
    let mut scene = Scene::joining(without_views(), FarRoom { password: Some("secret"), ..FarRoom::default() });
    let caps = format!("<c xmlns='{}' node='n' ver='v'/>", ns::CAPS);
    scene.world.ask(ANN, &format!("<presence><show>away</show><status>at the doctor's</status>{caps}</presence>"));
    scene.world.checkpoint(0);
    scene.world.crash(0);

    scene.lose(1);
    scene.room.is_seated = false;
    scene.run();
    scene.assert_whole();

    let accounts = scene.world.homes[0].replica.shard().accounts();
    let sent = format!("{:?}", accounts.outbox().after(remote::LANE, 0).collect::<Vec<_>>());
    ["<show>away</show>", "ver='v'", "maxstanzas='0'"].iter().for_each(|part| has(&sent, part));
    lacks(&sent, "doctor");
    has(&format!("{:?}", accounts.iter().collect::<Vec<_>>()), "RoomPassword(..)");
}

#[test]
fn lines_that_the_server_repeats_on_its_next_stream_come_once() {
    let mut scene = seated();
    scene.lose(2);
    scene.room.stream.extend((0..4).map(|number| scene.room.live(number)).collect::<Vec<_>>());
    scene.talk(1);
    scene.run();

    scene.assert_whole();
}

#[test]
fn a_removal_for_bounces_is_repaired_and_a_kick_is_not() {
    let cases: [(bool, &[u16], &str); 6] = [
        (false, &[333], "0 1 2 3"),
        (false, &[], "0 1 2 out"),
        (true, &[], "0 1 2 3"),
        (true, &[307, 333], "0 1 2 3"),
        (true, &[307], "0 1 missing 2 out"),
        (true, &[301], "0 1 missing 2 out"),
    ];
    for (is_repairing, codes, story) in cases {
        let mut scene = seated();
        scene.lose(0);
        if !is_repairing {
            scene.run();
        }

        scene.talk(1);
        scene.room.is_seated = false;
        scene.room.stream.push_back(own_presence(UNAVAILABLE, codes));
        scene.pass(2);
        scene.talk(1);
        scene.run();
        scene.break_stream();
        scene.run();

        assert_eq!(scene.story(), story, "{codes:?}");
        assert_eq!(scene.room.is_seated, !story.ends_with("out"), "{codes:?}");
    }
}

#[test]
fn a_removal_that_names_an_error_is_repaired_unless_a_moderator_has_ordered_it() {
    let cases = [("service-unavailable", "", "0"), ("service-unavailable", "<status code='307'/>", "out"), ("gone", "", "out")];
    for (word, code, story) in cases {
        let mut scene =
            Scene::seated_in(FarRoom { habits: Habits { omits_333: true, ..Habits::default() }, ..FarRoom::default() });
        scene.room.remove_for_bounce();
        scene.room.stream[0] = scene.room.stream[0].replace("service-unavailable", word).replace("</x>", &format!("{code}</x>"));
        scene.talk(1);
        scene.run();

        assert_eq!(scene.story(), story, "{word} {code}");
    }
}

#[test]
fn a_room_that_removes_the_seat_again_and_again_has_the_last_word() {
    let mut scene = seated();
    for _ in 0..20 {
        if std::mem::take(&mut scene.room.is_seated) {
            scene.room.stream.push_back(own_presence(UNAVAILABLE, &[333]));
        }
        scene.run();
    }

    assert_eq!(scene.room.requests.iter().filter(|request| **request == "join").count(), 8);
    assert_eq!(scene.story(), "333");
}

#[test]
fn the_seat_outlasts_an_outage_with_one_warning() {
    for reach in [Reach::Bounces, Reach::Ignores] {
        let mut scene = seated();
        scene.lose(2);
        scene.room.reach = reach;
        scene.wait(300);
        assert!(scene.room.requests.len() < 50, "{reach:?}: {} requests", scene.room.requests.len());

        scene.room.reach = Reach::Answers;
        scene.wait(60);
        assert_eq!(scene.story(), "0 1 unreachable 2 3", "{reach:?}");
    }
}

#[test]
fn a_line_ends_a_long_pause_and_a_day_ends_the_repair() {
    for (hours, story) in [(23, "0 1 unreachable 2 3"), (25, "0 1 unreachable 333")] {
        let mut scene = seated();
        scene.lose(1);
        scene.room.reach = Reach::Bounces;
        for _ in 0..hours {
            scene.tick(60 * 60 * 1000);
            scene.run();
        }

        scene.room.reach = Reach::Answers;
        scene.talk(1);
        scene.wait(3);
        assert_eq!(scene.story(), story);
    }
}

#[test]
fn a_room_that_talks_but_never_answers_is_heard_again() {
    for reach in [Reach::Bounces, Reach::Ignores] {
        let mut scene = seated();
        scene.lose(1);
        scene.room.reach = reach;
        for _ in 0..8 {
            scene.talk(1);
            scene.wait(10);
        }

        assert_eq!(scene.story(), "0 1 missing 3 4 5 6 7 8 9 10", "{reach:?}");
    }
}

#[test]
fn a_line_waits_for_a_silent_room_for_about_a_minute_and_the_repair_goes_on() {
    for reach in [Reach::Bounces, Reach::Ignores] {
        let mut scene = seated();
        scene.lose(1);
        scene.room.reach = reach;
        scene.talk(1);

        scene.wait(55);
        assert_eq!(scene.story(), "0 1 unreachable", "{reach:?}");
        scene.wait(15);
        assert_eq!(scene.story(), "0 1 unreachable missing 3", "{reach:?}");

        scene.room.is_seated = false;
        scene.talk(1);
        scene.room.reach = Reach::Answers;
        scene.wait(30);
        assert_eq!(scene.story(), "0 1 unreachable missing 3 4", "{reach:?}");
        assert!(scene.room.is_seated && !scene.is_repairing());
    }
}

#[test]
fn the_minute_of_a_held_line_begins_with_that_line_and_not_with_the_outage() {
    for (silent_s, story) in [(30, "0 1 unreachable 2 3"), (80, "0 1 unreachable missing 3")] {
        let mut scene = seated();
        scene.lose(1);
        scene.room.reach = Reach::Bounces;
        scene.wait(3600);

        scene.talk(1);
        scene.wait(silent_s);
        scene.room.reach = Reach::Answers;
        scene.wait(20);

        assert_eq!(scene.story(), story);
    }
}

#[test]
fn a_bridge_that_loses_the_seat_just_before_the_join_brings_the_notice() {
    let habits = Habits { archives_only_while_seated: true, ..Habits::default() };
    let mut scene = Scene::seated_in(FarRoom { habits, is_bridge: true, ..FarRoom::default() });
    scene.lose(0);
    scene.await_request("discovery");
    scene.pass(1);

    scene.room.is_seated = false;
    scene.talk(1);
    scene.break_stream();
    scene.run();
    assert_eq!(scene.story(), "0 1 missing");
}

#[test]
fn a_bridge_that_announces_an_archive_but_keeps_none_brings_the_notice() {
    for (before_gap, story) in [(1, "0 missing 2"), (0, "missing 1")] {
        let mut scene = Scene::seated_in(FarRoom { is_bridge: true, lacks_archive: true, ..FarRoom::default() });
        scene.talk(before_gap);
        scene.run();
        scene.talk(1);
        scene.break_stream();
        scene.talk(1);
        scene.run();

        assert_eq!(scene.story(), story);
    }
}

#[test]
fn a_gap_is_filled_although_the_last_line_before_it_has_expired() {
    let mut scene = seated();
    scene.talk(2);
    scene.run();
    scene.tick(8 * 24 * 60 * 60 * 1000);
    scene.room.expired = 2;

    scene.talk(2);
    scene.break_stream();
    scene.run();
    scene.assert_whole();
}

#[test]
fn a_new_home_asks_for_the_page_again_because_results_can_have_timed_out() {
    let mut scene = seated();
    scene.lose(3);
    scene.await_page();

    scene.world.crash(0);
    scene.room.stream.pop_front();
    scene.run();
    scene.assert_whole();
}

#[test]
fn the_error_for_a_change_of_presence_is_no_refusal_of_the_join() {
    let mut scene = seated();
    scene.lose(1);
    scene.room.is_seated = false;
    scene.await_request("join");

    let error = format!("<error type='cancel'><item-not-found xmlns='{}'/></error>", ns::STANZA_ERRORS);
    scene.room.stream.push_front(format!("<presence from='{SEAT}' to='ann@o/1' type='error'>{error}</presence>"));
    scene.run();
    scene.assert_whole();
}

#[test]
fn a_line_with_the_codes_of_a_new_nick_logs_no_state() {
    let mut scene = seated();
    let codes = format!("<x xmlns='{}'><item nick='B'/><status code='110'/><status code='303'/></x>", ns::MUC_USER);
    scene.world.hear_room(&format!("<message from='{SEAT}' to='ann@o/1' type='groupchat'>{codes}</message>"));

    let accounts = scene.world.homes[0].replica.shard().accounts();
    assert!(accounts.iter().any(|bound| bound.is(|state| state.directed.iter().any(|to| to.as_str() == SEAT))));
}

#[test]
fn a_forged_or_foreign_result_reaches_nobody() {
    let forgeries: [fn(String) -> String; 6] = [
        |result| result.replace("den@far/Puck", "hall@far/Puck"),
        |result| result.replace("from='den@far' ", "from='hall@far' "),
        |result| result.replace("from='den@far' ", "from='den@far/Puck' "),
        |result| result.replace("queryid='seat-repair-", "queryid='seat-repair-0"),
        |result| result.replace("1970-01-01T00:16", "1970-01-01T00:01"),
        |result| result.replace("stamp=", "date="),
    ];
    for (number, forgery) in forgeries.into_iter().enumerate() {
        let mut scene = Scene::seated_in(FarRoom { forgery: Some(forgery), ..FarRoom::default() });
        scene.lose(2);
        scene.wait(30);
        scene.talk(1);
        scene.run();

        assert_eq!(scene.story(), "0 1 missing 4", "forgery {number}");
    }
}

#[test]
fn the_blocklist_applies_to_missed_and_held_lines() {
    let mut scene = seated();
    scene.lose(1);
    scene.say("Oberon", "");
    scene.talk(1);
    scene.pass(2);
    scene.world.ask(ANN, &set(&format!("<block xmlns='{}'><item jid='{ROOM}/Puck'/></block>", ns::BLOCKING)));
    scene.run();

    assert_eq!(scene.story(), "3");
}

#[test]
fn a_user_who_blocks_the_room_does_not_join_it_again() {
    let mut scene = seated();
    scene.lose(1);
    scene.world.ask(ANN, &set(&format!("<block xmlns='{}'><item jid='{ROOM}'/></block>", ns::BLOCKING)));
    scene.wait(3);

    assert_eq!(scene.room.requests, ["leave"]);
    assert!(!scene.is_repairing());
}

#[test]
fn the_clients_own_join_or_leave_ends_the_repair() {
    for leaves in [false, true] {
        let mut scene = seated();
        scene.lose(1);
        scene.talk(1);
        scene.pass(1);
        scene.tick(10);

        if leaves {
            scene.world.send(ANN, &format!("<presence to='{SEAT}' {UNAVAILABLE}/>"));
        } else {
            scene.join();
        }
        scene.world.settle();
        scene.wait(30);

        assert_eq!(scene.room.requests, ["ping", if leaves { "leave" } else { "join" }]);
        assert_eq!(scene.story(), "0 1");
        assert!(!scene.is_repairing());
    }
}

#[test]
fn a_repair_fetches_500_lines() {
    for (lost, is_whole) in [(500, true), (501, false)] {
        let mut scene = seated();
        scene.lose(lost);
        scene.run();
        assert_eq!(scene.story().ends_with("500 501 missing"), !is_whole);

        // The next repair leaves the rest of that gap alone.
        scene.wait(2);
        scene.talk(1);
        scene.run();
        scene.break_stream();
        scene.run();
        assert_eq!(scene.story().split(' ').count(), 503 + usize::from(!is_whole));
    }
}

/// Runs a repair in a room that says `talk` lines before each answer.
fn repair_during_talk(lost: usize, talk: usize, padding: usize) -> Scene {
    let mut scene = seated();
    scene.lose(lost);

    for _ in 0..100 {
        if scene.is_repairing() {
            (0..talk).for_each(|_| scene.say("Puck", &".".repeat(padding)));
            scene.advance();
            scene.pass(usize::MAX);
        }
    }
    scene.run();
    scene
}

#[test]
fn a_repair_ends_where_the_archive_meets_the_held_lines() {
    let mut scene = repair_during_talk(300, 10, 0);
    scene.assert_whole();

    let pages = scene.room.requests.iter().filter(|request| **request == "page").count();
    assert!(pages <= 15, "{pages} pages");
}

#[test]
fn the_notice_stands_in_the_only_gap_although_held_lines_were_dropped() {
    let mut scene = repair_during_talk(600, 3, 5000);
    let story = scene.story();
    let (before, after) = story.split_once(" missing ").unwrap();

    let numbers = |text: &str| -> Vec<usize> { text.split(' ').map(|number| number.parse().unwrap()).collect() };
    let after = numbers(after);
    assert_eq!(numbers(before), Vec::from_iter(0..502));
    assert_eq!(after, Vec::from_iter(after[0]..scene.room.bodies.len()));
}

#[test]
fn live_lines_that_cannot_be_held_come_from_the_archive() {
    let mut scene = seated();
    scene.lose(1);
    scene.await_page();

    // These are not in the page, but precede its end.
    let end_of_page = scene.room.stream.pop_back().unwrap();
    (0..10).for_each(|_| scene.say("Puck", &".".repeat(20_000)));
    scene.room.stream.push_back(end_of_page);
    scene.run();

    scene.assert_whole();
    assert_eq!(scene.room.requests, ["ping", "discovery", "join", "page", "page"]);
}

#[test]
fn a_result_that_the_gateway_refuses_is_fetched_again() {
    let mut scene = seated();
    scene.lose(3);
    scene.await_page();

    scene.pass(1);
    scene.refuse_stream();
    scene.wait(3);

    scene.assert_whole();
}

#[test]
fn gaps_without_end_do_not_silence_a_room_that_talks() {
    let mut scene = seated();
    scene.lose(1);

    for _ in 0..30 {
        scene.tick(1000);
        scene.room.stream.clear();
        scene.talk(1);
        scene.pass(1);
        scene.refuse_stream();
    }
    assert!(scene.story().starts_with("0 1 missing 3 4 5 6 "), "{}", scene.story());
}

#[test]
fn lines_after_an_own_line_have_no_stamp_that_would_sort_before_it() {
    let mut scene = seated();
    scene.lose(1);
    scene.say("Ann", "");
    scene.talk(2);
    scene.break_stream();
    scene.run();
    scene.assert_whole();

    let heard = scene.heard();
    let are_delayed: Vec<_> = heard.lines().map(|line| line.contains("<delay")).collect();
    assert_eq!(are_delayed, [false, false, true, false, false, false]);
}

#[test]
fn a_long_gap_is_filled_beyond_an_own_line() {
    let mut scene = seated();
    scene.talk(1);
    scene.run();

    scene.say("Ann", "");
    scene.talk(3);
    scene.room.stream.clear();
    (0..15 * 60).for_each(|_| scene.tick(1000));

    scene.break_stream();
    scene.run();
    scene.assert_whole();
}

#[test]
fn a_seat_without_repairs_is_told_of_refused_lines_once_a_minute_while_it_lasts() {
    let mut scene = seated();
    let confirm = |scene: &mut Scene, attributes: &str| {
        let mut remote = RemoteStanza::from_text(own_presence(attributes, &[]).as_bytes()).unwrap();
        mark_gapless(&mut remote.stanza);
        scene.world.ask_own(0, RequestKind::Remote(remote.into()));
    };
    scene.join();
    confirm(&mut scene, "");

    scene.break_stream();
    scene.world.settle();
    assert_eq!(scene.story(), "");

    for (seconds, expected) in [(1, "missing"), (50, "missing"), (10, "missing missing")] {
        (0..seconds).for_each(|_| scene.tick(1000));
        scene.refuse_stream();
        scene.world.settle();
        assert_eq!(scene.story(), expected);
    }

    confirm(&mut scene, UNAVAILABLE);
    (0..60).for_each(|_| scene.tick(1000));
    scene.refuse_stream();
    scene.world.settle();
    assert_eq!(scene.story(), "missing missing out");
}

#[test]
fn a_seat_from_an_earlier_level_is_repaired_from_its_next_line_on() {
    for (lines_since_upgrade, story) in [(0, "missing"), (1, "0 1")] {
        let mut scene = Scene::joining(without_views(), FarRoom::default());
        scene.world.preload_state(ANN, |state| state.seats[0].cursor = None);

        scene.talk(lines_since_upgrade);
        scene.run();
        scene.talk(1);
        scene.break_stream();
        scene.run();
        assert_eq!(scene.story(), story);
    }
}

#[test]
fn many_seats_are_repaired_sixteen_at_a_time() {
    let mut world = without_views();
    for number in 0..200 {
        world.enter_abroad(&format!("{number}@far/Ann"));
    }
    world.enter_abroad("hall@other/Ann");

    let mut answered = world.homes[0].replica.shard().accounts().outbox().with(remote::LANE).posted;
    (0..10).for_each(|_| _ = world.ask_own(0, RequestKind::Gap(Gap::default())));
    world.settle();

    let mut pings = Vec::new();
    while pings.iter().sum::<usize>() < 201 {
        world.tick(100);
        world.settle();
        let pings_before = pings.iter().sum::<usize>();

        // Each answer brings the next request.
        let features = format!("<query xmlns='{}'><feature var='{}'/></query>", ns::DISCO_INFO, ns::MAM);
        for payload in [String::new(), features, format!("<fin xmlns='{}' complete='true'/>", ns::MAM)] {
            let outbox = world.homes[0].replica.shard().accounts().outbox().clone();
            let requests: Vec<_> = outbox.after(remote::LANE, answered).collect();
            pings.extend(payload.is_empty().then_some(requests.len()));

            for request in requests {
                let id = between(&format!("{:?}", request.content), "id='", '\'').remove(0);
                let answer = format!("<iq from='{}' to='ann@o/1' id='{id}' type='result'>{payload}</iq>", request.to[0]);
                assert_eq!(world.hear_room(&answer), "");
                answered = request.number;
            }
        }
        assert!(pings.iter().sum::<usize>() > pings_before, "no repair gets a turn");
    }

    assert_eq!(pings[..2], [17, 16]);
    assert_eq!(world.homes[0].replica.take_refused().seats, SeatCounts { repairs: 201, ..SeatCounts::default() });
}
