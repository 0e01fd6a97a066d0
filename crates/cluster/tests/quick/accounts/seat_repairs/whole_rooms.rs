//! After a gap, Ann has the lines, occupants, subject and nick of an occupant whose stream never breaks.

use conclave_xmpp::ns;

use super::far_room::{FarRoom, Habits, ROOM};
use super::scene::{ANN, Scene};
use super::seated;
use crate::accounts::stanzas::{between, has, lacks};

pub fn among(count: usize, habits: Habits) -> Scene {
    let mut room = FarRoom { habits, password: Some("secret"), ..FarRoom::default() };
    (0..count).for_each(|number| room.show(&format!("Elf{number}"), "here"));
    Scene::seated_in(room)
}

#[test]
fn the_client_gets_only_what_has_changed_and_the_leaves_last() {
    let mut scene = among(3, Habits::default());
    scene.lose(0);
    scene.room.leave("Elf0");
    scene.room.show("Elf1", "asleep");
    scene.room.show("Snug", "new");
    scene.talk(1);
    scene.room.set_subject("the play");
    scene.break_stream();
    scene.run();

    let heard = scene.heard();
    let senders =
        between(&heard, " from='", '\'').into_iter().filter(|from| from != ROOM).map(|from| from.replace("den@far/", ""));
    assert_eq!(Vec::from_iter(senders), ["Puck", "Puck", "Elf1", "Snug", "Puck", "Elf0"]);
    has(heard.lines().last().unwrap(), "affiliation='member' role='none'");
    scene.assert_up_to_date();
}

#[test]
fn a_room_of_more_than_250_is_only_pinged() {
    for (others, requests, stanzas) in [(249, "ping discovery join page", 254), (250, "ping discovery page", 3)] {
        let mut scene = among(others, Habits::default());
        scene.lose(0);

        let mut count = 0;
        while scene.is_repairing() {
            scene.advance();
            count += scene.room.stream.len();
            scene.pass(usize::MAX);
            scene.world.settle();
        }
        assert_eq!((scene.room.requests.join(" ").as_str(), count), (requests, stanzas));
    }
}

#[test]
fn a_room_that_lists_nobody_at_a_second_join_loses_no_occupant() {
    let mut scene = among(2, Habits { lists_only_once: true, ..Habits::default() });
    scene.lose(1);
    scene.await_request("discovery");
    scene.pass(1);

    scene.room.show("Elf0", "asleep");
    scene.await_request("join");
    scene.room.set_subject("just then");
    scene.run();

    scene.assert_up_to_date();
}

#[test]
fn a_change_of_nick_outlasts_the_loss_of_its_request_or_its_answer() {
    for (is_request_lost, is_taken, expected) in [(false, false, "Titania"), (true, false, "Titania"), (true, true, "Ann")] {
        let mut scene = seated();
        scene.ask_for_nick("Titania");
        if is_request_lost {
            scene.room.reach = super::Reach::Ignores;
        }
        scene.serve();

        scene.room.reach = super::Reach::Answers;
        if is_taken {
            scene.room.show("Titania", "first");
        }
        scene.break_stream();
        scene.run();

        assert_eq!([scene.room.nick.as_str(), &scene.room.status], [expected, "as Titania"]);
        scene.assert_up_to_date();
    }
}

#[test]
fn a_join_that_times_out_takes_no_new_nick_back() {
    let mut scene = among(1, Habits::default());
    scene.lose(0);
    scene.await_request("join");
    scene.ask_for_nick("Titania");

    (0..21).for_each(|_| scene.tick(1000));
    scene.run();

    assert_eq!(scene.room.nick, "Titania");
    scene.assert_up_to_date();
    scene.assert_whole();
}

#[test]
fn a_room_that_ignores_the_join_of_an_occupant_twice_gets_no_third() {
    let mut scene = among(1, Habits::default());
    for _ in 0..2 {
        scene.break_stream();
        scene.await_request("join");
        scene.room.stream.clear();
        scene.wait(21);
    }

    scene.room.requests.clear();
    scene.break_stream();
    scene.run();

    assert_eq!(scene.room.requests, ["ping", "discovery", "page"]);
    assert_eq!(scene.story(), "stale");
}

#[test]
fn the_holder_of_a_wanted_nick_is_not_taken_for_the_user() {
    let mut scene = among(1, Habits::default());
    scene.ask_for_nick("Elf0");
    scene.serve();
    scene.break_stream();
    scene.await_request("ping");
    scene.room.show("Elf0", "asleep");
    scene.run();

    scene.assert_up_to_date();
}

#[test]
fn the_list_of_a_join_before_a_failover_says_nothing_of_the_next_join() {
    let mut scene = among(2, Habits { lists_only_once: true, ..Habits::default() });
    scene.lose(1);
    scene.room.is_seated = false;
    scene.await_request("join");
    scene.world.crash(0);
    scene.run();

    scene.assert_up_to_date();
}

#[test]
fn the_avatar_of_the_room_may_precede_the_subject() {
    let mut scene = among(1, Habits::default());
    scene.room.leave("Elf0");
    scene.break_stream();
    scene.await_request("join");

    let place = scene.room.stream.len() - 1;
    scene.room.stream.insert(place, format!("<presence from='{ROOM}' to='ann@o/1'><status/></presence>"));
    scene.run();
    has(&scene.heard(), "type='unavailable'");
}

#[test]
fn an_empty_page_that_is_not_complete_brings_the_notice() {
    let mut scene = among(0, Habits { page_max: Some(0), ..Habits::default() });
    scene.lose(1);
    scene.wait(30);

    assert_eq!(scene.story(), "0 1 missing");
}

#[test]
fn a_line_that_is_not_stored_is_no_place_to_go_on_from() {
    let mut scene = seated();
    scene.talk(1);
    let unstored = scene.room.live(0).replace("'0'/>", &format!("'other'/><no-store xmlns='{}'/>", ns::HINTS));
    scene.room.stream.push_back(unstored.replace("line 0", "aside"));
    scene.run();

    scene.talk(1);
    scene.break_stream();
    scene.run();
    assert_eq!(scene.story(), "0 aside 1");
}

#[test]
fn a_list_that_no_join_can_restore_brings_one_notice_until_a_join_does() {
    let mut large = among(250, Habits::default());
    let mut silent = among(2, Habits { lists_only_once: true, ..Habits::default() });

    for scene in [&mut large, &mut silent] {
        for _ in 0..2 {
            scene.break_stream();
            scene.run();
        }
        assert_eq!(scene.story(), "stale");
    }

    for is_seated in [false, true] {
        silent.room.is_seated = is_seated;
        silent.break_stream();
        silent.run();
    }
    assert_eq!(silent.story(), "stale stale");
}

#[test]
fn a_member_who_is_banned_in_the_gap_leaves_without_the_affiliation() {
    for (shows_members, lists, is_struck) in [(true, 3, true), (false, 1, false)] {
        let mut scene = among(3, Habits { shows_members, ..Habits::default() });
        scene.room.leave("Elf0");
        scene.room.ban("Elf1");
        scene.break_stream();
        scene.run();

        scene.assert_up_to_date();
        assert_eq!(scene.room.requests.iter().filter(|request| **request == "members").count(), lists);

        let members = scene.sight().members;
        assert_eq!([members.contains("person1@far"), members.contains("person2@far")], [true, !is_struck]);
    }
}

#[test]
fn a_list_of_members_that_never_comes_delays_no_line_for_long() {
    let mut scene = among(1, Habits { shows_members: true, ..Habits::default() });
    scene.room.leave("Elf0");
    scene.talk(1);
    scene.break_stream();
    scene.await_request("members");

    scene.room.stream.clear();
    scene.wait(21);
    scene.assert_whole();
    assert_eq!(scene.sight().members, scene.room.members);
}

#[test]
fn a_list_that_comes_after_the_pause_still_counts() {
    let mut scene = among(2, Habits { shows_members: true, ..Habits::default() });
    scene.room.ban("Elf0");
    scene.break_stream();
    scene.await_request("discovery");
    scene.room.set_voice(true);

    scene.pass(2);
    (0..7).for_each(|_| scene.tick(1000));
    assert_eq!(scene.room.requests, ["ping", "discovery", "join", "page"]);

    scene.run();
    scene.assert_up_to_date();
    assert_eq!(scene.sight().members, scene.room.members);
}

#[test]
fn a_room_whose_server_has_crashed_loses_all_its_occupants() {
    let mut scene = among(2, Habits { omits_subject_delay: true, ..Habits::default() });
    scene.room.is_seated = false;
    scene.room.others.clear();
    scene.break_stream();
    scene.run();

    assert_eq!(scene.sight().present.others, scene.room.others);
    assert_eq!(scene.story(), "");
}

#[test]
fn voice_that_is_granted_in_the_gap_reaches_the_client() {
    let mut scene = Scene::seated_in(FarRoom { lacks_voice: true, ..FarRoom::default() });
    scene.room.set_voice(true);
    scene.break_stream();
    scene.run();

    assert_eq!(scene.sight().present.role, "participant");
}

#[test]
fn an_occupant_who_is_renamed_in_the_gap_gets_status_303_before_the_new_presence() {
    let mut scene = among(1, Habits::default());
    scene.room.rename("Elf0", "Lion");
    scene.break_stream();
    scene.run();

    let heard = scene.heard();
    assert_eq!(between(&heard, " from='den@far/", '\''), ["Elf0", "Lion"]);
    has(&heard, "jid='person1@far/1' nick='Lion' role='participant'/><status code='303'/>");
}

#[test]
fn the_client_gets_no_new_nick_of_somebody_whose_join_it_has_missed() {
    let mut scene = among(1, Habits::default());
    scene.room.show("Snug", "new");
    scene.break_stream();
    scene.room.rename("Snug", "Lion");
    scene.run();

    lacks(&scene.heard(), "'303'");
    scene.assert_up_to_date();
}

#[test]
fn reactions_and_subjects_after_the_last_line_come_once() {
    let mut scene = among(0, Habits { archives_subjects: true, ..Habits::default() });
    scene.talk(1);
    for subject in ["first", "second"] {
        scene.room.react();
        scene.room.set_subject(subject);
    }
    scene.run();

    scene.room.react();
    scene.break_stream();
    scene.run();

    assert_eq!(scene.sight().lines, scene.unbroken_sight().lines);
    assert_eq!(scene.sight().subjects, ["", "first", "second"]);
}

#[test]
fn only_the_reactions_beyond_128_come_again() {
    let mut scene = seated();
    scene.talk(1);
    (0..130).for_each(|_| scene.room.react());
    scene.run();

    scene.break_stream();
    scene.run();

    let ids = Vec::from_iter(scene.sight().lines.into_iter().map(|line| line.id));
    assert_eq!(ids[129..], ["aside129", "aside130", "aside129", "aside130"]);
}

#[test]
fn a_subject_that_changes_during_the_pause_comes_once() {
    for (archives_subjects, is_lost) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut scene = among(1, Habits { archives_subjects, ..Habits::default() });
        scene.talk(1);
        scene.run();

        scene.room.set_subject("in the gap");
        scene.break_stream();
        scene.await_request("join");
        scene.pass(usize::MAX);

        scene.room.set_subject("in the pause");
        if is_lost {
            scene.break_stream();
        }
        scene.run();
        assert_eq!(scene.sight().subjects, ["", "in the gap", "in the pause"], "{archives_subjects}, {is_lost}");
    }
}

#[test]
fn a_gap_brings_a_notice_for_a_day_after_a_private_message() {
    let receive: fn(&mut Scene) = |scene| scene.room.whisper("psst");
    let send: fn(&mut Scene) =
        |scene| _ = scene.world.send(ANN, &format!("<message to='{ROOM}/Puck' type='chat'><body>psst</body></message>"));

    for (whisper, hours, story) in [(receive, 23, "psst private"), (send, 0, "private"), (receive, 25, "psst")] {
        let mut scene = seated();
        whisper(&mut scene);
        scene.run();
        (0..hours).for_each(|_| scene.tick(60 * 60 * 1000));

        scene.room.whisper("swallowed");
        scene.break_stream();
        scene.run();
        assert_eq!(scene.story(), story);
    }
}

#[test]
fn a_reaction_or_a_private_message_takes_no_more_entries_than_a_line() {
    let stanzas: [fn(&mut Scene); 3] = [|scene| scene.talk(1), |scene| scene.room.react(), |scene| scene.room.whisper("psst")];

    for send in stanzas {
        let mut scene = seated();
        let before = scene.world.homes[0].log.len();

        send(&mut scene);
        scene.pass(1);
        scene.world.settle();
        assert_eq!(scene.world.homes[0].log.len(), before + 1);
    }
}
