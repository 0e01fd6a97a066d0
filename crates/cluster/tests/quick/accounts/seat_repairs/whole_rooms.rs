//! After a gap, Ann has the lines, occupants, subject and nick of an occupant whose stream never breaks.

use conclave_xmpp::ns;

use super::far_room::{FarRoom, Habits, ROOM};
use super::scene::{ANN, Scene};
use super::seated;
use crate::accounts::random::Dice;
use crate::accounts::stanzas::{between, has};

const NICKS_AT_START: [&str; 2] = ["Elf0", "Elf1"];
const NICKS: [&str; 4] = ["Bottom", "Flute", "Quince", "Snug"];

fn among(count: usize, habits: Habits) -> Scene {
    let mut room = FarRoom { habits, password: Some("secret"), ..FarRoom::default() };
    (0..count).for_each(|number| room.show(&format!("Elf{number}"), Some("here")));
    Scene::seated_in(room)
}

fn ask_for_nick(scene: &mut Scene, nick: &str) {
    scene.world.send(ANN, &format!("<presence to='{ROOM}/{nick}'><status>as {nick}</status></presence>"));
    scene.world.settle();
}

#[test]
fn the_client_gets_only_what_has_changed_and_the_leaves_last() {
    let mut scene = among(3, Habits::default());
    scene.lose(0);
    scene.room.show("Elf0", None);
    scene.room.show("Elf1", Some("asleep"));
    scene.room.show("Snug", Some("new"));
    scene.talk(1);
    scene.room.set_subject("the play");
    scene.break_stream();
    scene.run();

    let heard = scene.heard();
    let senders =
        between(&heard, " from='", '\'').into_iter().filter(|from| from != ROOM).map(|from| from.replace("den@far/", ""));
    assert_eq!(Vec::from_iter(senders), ["Puck", "Puck", "Elf1", "Snug", "Puck", "Elf0"]);
    has(heard.lines().last().unwrap(), "affiliation='member' role='none'");
    assert_eq!(scene.sight(), scene.room.sight);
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
    scene.await_request("join");
    scene.room.set_subject("just then");
    scene.run();

    assert_eq!(scene.sight(), scene.room.sight);
}

#[test]
fn a_change_of_nick_outlasts_the_loss_of_its_request_or_its_answer() {
    for (is_request_lost, is_taken, expected) in [(false, false, "Titania"), (true, false, "Titania"), (true, true, "Ann")] {
        let mut scene = seated();
        ask_for_nick(&mut scene, "Titania");
        if is_request_lost {
            scene.room.reach = super::Reach::Ignores;
        }
        scene.serve();

        scene.room.reach = super::Reach::Answers;
        if is_taken {
            scene.room.show("Titania", Some("first"));
        }
        scene.break_stream();
        scene.run();

        assert_eq!([scene.room.sight.nick.as_str(), &scene.room.status], [expected, "as Titania"]);
        assert_eq!(scene.sight(), scene.room.sight);
    }
}

#[test]
fn the_holder_of_a_wanted_nick_is_not_taken_for_the_user() {
    let mut scene = among(1, Habits::default());
    ask_for_nick(&mut scene, "Elf0");
    scene.serve();
    scene.break_stream();
    scene.await_request("ping");
    scene.room.show("Elf0", Some("asleep"));
    scene.run();

    assert_eq!(scene.sight(), scene.room.sight);
}

#[test]
fn the_list_of_a_join_before_a_failover_says_nothing_of_the_next_join() {
    let mut scene = among(2, Habits { lists_only_once: true, ..Habits::default() });
    scene.lose(1);
    scene.room.is_seated = false;
    scene.await_request("join");
    scene.world.crash(0);
    scene.run();

    assert_eq!(scene.sight(), scene.room.sight);
}

#[test]
fn the_avatar_of_the_room_may_precede_the_subject() {
    let mut scene = among(1, Habits::default());
    scene.room.show("Elf0", None);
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

fn habits(dice: &mut Dice) -> Habits {
    Habits {
        numbers_results: dice.flag(),
        names_chat_states: dice.flag(),
        write_ms: dice.pick([0, 2000]),
        lists_only_once: dice.pick([false, false, true]),
        names_subject: dice.flag(),
        page_max: dice.pick([None, Some(10)]),
        clock_ms: dice.pick([0, -30_000, 30_000]),
    }
}

fn act(scene: &mut Scene, dice: &mut Dice, turn: usize) {
    match dice.below(17) {
        0 | 1 => scene.talk(dice.pick([1, 1, 3, 20])),
        2 | 3 => scene.tick(dice.pick([10, 500, 1000])),
        4..=6 => scene.pass(dice.pick([1, 2, 30])),
        7 | 8 => (0..dice.below(6)).for_each(|_| _ = scene.world.step(dice.below(3))),
        9 => {
            scene.world.checkpoint(0);
            scene.world.crash(0);
        }
        10 => scene.break_stream(),
        11 => {
            scene.break_stream();
            scene.room.is_seated = false;
        }
        12 | 13 => scene.room.show(dice.pick(NICKS), dice.pick([None, Some("here"), Some("away")])),
        14 => scene.room.set_subject(&format!("scene {turn}")),
        15 => scene.room.show_typing(),
        // Further requests of a repair would ask for the nick that the first has changed.
        _ if !scene.is_repairing() && scene.room.stream.is_empty() && scene.room.is_seated => {
            ask_for_nick(scene, &format!("Ann{turn}"));
        }
        _ => {}
    }
}

#[test]
fn nothing_is_lost_doubled_or_stale_whatever_breaks_during_a_repair() {
    for seed in 0..120 {
        let mut dice = Dice::new(seed);
        let habits = habits(&mut dice);
        println!("seed {seed}: {habits:?}");

        // Without a line, a repair asks by the time of the join, which the room's clock may not share.
        let mut scene = among(2, habits);
        scene.talk(1);
        scene.run();

        (0..70).for_each(|turn| act(&mut scene, &mut dice, turn));
        for _ in 0..12 {
            scene.talk(1);
            scene.wait(1);
        }
        scene.assert_whole();

        let sight = scene.sight();
        assert_eq!(sight.nick, scene.room.sight.nick);
        assert!(NICKS_AT_START.iter().all(|nick| sight.others.contains_key(*nick)), "a leave is made up: {sight:?}");
        if !habits.lists_only_once {
            assert_eq!(sight, scene.room.sight);
        }
    }
}
