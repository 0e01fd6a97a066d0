//! The lines that Ann says while her seat is lost.

use conclave_xmpp::ns;

use super::far_room::{ROOM, Reach, SEAT};
use super::scene::{ANN, Scene};
use super::seated;
use crate::accounts::stanzas::{bodies, has, set};

#[test]
fn lines_that_the_room_refuses_before_the_new_join_are_sent_again_in_order() {
    for is_gap_known in [true, false] {
        let mut scene = seated();
        scene.talk(2);
        scene.run();
        scene.room.is_seated = false;
        scene.talk(1);

        scene.type_line(3);
        if is_gap_known {
            scene.break_stream();
        }
        scene.type_line(4);
        scene.await_request("discovery");
        scene.type_line(5);
        scene.run();

        assert_eq!(scene.room.bodies.len(), 6, "{:?}", scene.room.requests);
        scene.assert_whole();
        assert!(!scene.keeps_own_lines());
    }
}

#[test]
fn an_own_line_keeps_its_id_although_the_archive_lacks_it() {
    let mut scene = seated();
    scene.lose(1);
    scene.type_line(3);
    scene.run();

    scene.assert_whole();
    has(&scene.heard(), "id='own3'");
}

#[test]
fn the_client_gets_the_second_refusal_of_a_line() {
    for (is_banned, is_seated) in [(false, true), (true, false)] {
        let mut scene = seated();
        scene.room.refuses_lines = true;
        scene.room.bans_ann = is_banned;
        scene.room.is_seated = is_seated;

        scene.type_line(0);
        scene.run();

        assert_eq!(scene.heard().matches("id='own0'").count(), 1, "{}", scene.heard());
        assert_eq!(scene.room.requests.iter().filter(|request| **request == "line").count(), 2);
        assert!(!scene.keeps_own_lines() && !scene.is_repairing());
    }
}

#[test]
fn a_client_that_joins_by_itself_gets_the_refusal_of_a_waiting_line() {
    let mut scene = seated();
    scene.room.is_seated = false;
    scene.type_line(0);
    scene.await_request("ping");

    scene.join();
    scene.run();

    assert_eq!(scene.heard().matches("id='own0'").count(), 1, "{}", scene.heard());
    has(&scene.heard(), "not-acceptable");
    assert!(!scene.keeps_own_lines());
}

#[test]
fn a_seat_keeps_a_line_until_its_reflection_or_for_two_minutes() {
    for (reach, seconds, is_kept) in [(Reach::Answers, 0, false), (Reach::Ignores, 119, true), (Reach::Ignores, 120, false)] {
        let mut scene = seated();
        scene.talk(1);
        scene.room.reach = reach;

        scene.type_line(1);
        (0..seconds).for_each(|_| scene.tick(1000));
        scene.talk(1);
        scene.run();
        assert_eq!(scene.keeps_own_lines(), is_kept, "{reach:?}, {seconds} s");
    }
}

#[test]
fn the_lines_for_a_silent_room_expire_too() {
    let mut scene = seated();
    scene.room.reach = Reach::Ignores;

    scene.type_line(1);
    (0..120).for_each(|_| scene.tick(1000));
    scene.type_line(2);
    scene.run();
    assert!(!scene.keeps_own_line(1) && scene.keeps_own_line(2));
}

#[test]
fn the_account_gets_back_the_refused_lines_of_a_session_that_gives_up_its_seat() {
    let endings: [fn(&mut Scene); 5] = [
        |scene| scene.world.log_out(ANN),
        |scene| scene.world.log_in(ANN),
        |scene| _ = scene.world.send(ANN, &format!("<presence to='{SEAT}' type='unavailable'/>")),
        |scene| _ = scene.world.send(ANN, "<presence type='unavailable'/>"),
        |scene| _ = scene.world.send(ANN, &set(&format!("<block xmlns='{}'><item jid='{ROOM}'/></block>", ns::BLOCKING))),
    ];

    for (case, end) in endings.into_iter().enumerate() {
        let mut scene = seated();
        scene.world.log_in("ann/2");
        scene.room.is_seated = false;
        scene.type_line(0);
        scene.type_line(1);
        scene.await_request("ping");

        // The room has not refused this line yet, so it may have got it.
        scene.room.reach = Reach::Ignores;
        scene.type_line(2);
        end(&mut scene);
        scene.wait(30);

        let returned = bodies(&scene.world.read("ann/2"));
        let expected = format!("The connection to {ROOM} broke. The room has not got this from you:\n\nline 0\n\nline 1");
        assert_eq!(returned, [expected], "case {case}");
    }
}
