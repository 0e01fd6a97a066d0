//! A new home serves before it has visited all its rooms, and still finds the work in each.

use conclave_cluster::shard::entry::ShardEntry;
use conclave_cluster::wire::log;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::{Service, steps};
use conclave_xmpp::{Element, ns};

use crate::bench::{Bench, HERE, admin, configure, item, join, say};

const DAY_MS: u64 = 86_400_000;

/// Adds empty rooms, which sort before the bench's own.
fn add_rooms(bench: &mut Bench, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let owner = format!("u{number}");
        let room = format!("a{number}@c");
        bench.ask_by(HERE, &owner, &room, join("").with("to", &format!("{room}/Owner")));
        bench.ask_by(HERE, &owner, &room, make_persistent().with("to", &room));
        bench.leave(&owner);
        bench.commit_all();
    }
}

fn make_persistent() -> Element {
    configure("muc#roomconfig_persistentroom", "1")
}

/// Archives keep their messages for one day.
fn tick(bench: &mut Bench, now: u64) {
    let time = bench.context.now;
    bench.run(|replica, out| replica.tick(now, time, out));
    bench.run(|replica, out| {
        if let Some((home, shard)) = replica.home_mut() {
            home.trim_histories(shard, &Service { archive_days: 1, ..Service::default() }, now, out);
        }
    });
    bench.commit_all();
}

#[test]
fn an_activation_and_a_tick_take_no_more_steps_among_more_rooms() {
    let mut bench = Bench::new();
    let counts = [0..1000, 1000..1100].map(|numbers| {
        add_rooms(&mut bench, numbers);
        steps::take();
        bench.begin_again(0);
        let activation = steps::take();

        tick(&mut bench, 0);
        [activation, steps::take()]
    });

    assert_eq!(bench.replica.shard().room_count(), 1100);
    assert_eq!(counts[0], counts[1]);
}

#[test]
fn a_ban_and_a_history_expire_in_a_room_behind_the_first_page() {
    let mut bench = Bench::new();
    let ban = item("bob@h", "outcast").with_child(Element::new("ends", ns::MODERATION).with("after", "10"));
    bench.ask_each("ann", [join("Ann"), make_persistent(), say("old"), admin([ban])]);
    add_rooms(&mut bench, 0..500);

    let room = |bench: &Bench| bench.replica.shard().room(&bench.room).unwrap().clone();
    bench.begin_again(2 * DAY_MS);
    assert!(room(&bench).next_end().is_some());
    assert!(!bench.replica.can_rest(1));

    tick(&mut bench, 10_000);
    assert_eq!(room(&bench).next_end(), None);
    assert_eq!(room(&bench).state().unwrap().history.len(), 1);

    tick(&mut bench, 10_100);
    assert_eq!(room(&bench).state().unwrap().history.len(), 0);
    assert!(bench.replica.can_rest(DAY_MS));
}

#[test]
fn an_activation_dates_an_old_room_from_the_log_or_from_a_checkpoint() {
    for restarts in [false, true] {
        let mut bench = Bench::new();
        bench.ask("ann", join("Ann"));
        for entry in &mut bench.log {
            *entry = log::encode(&ShardEntry { notes_use: false, ..log::decode(entry).unwrap() }, FEATURE_LEVEL);
        }
        bench.commit_all();

        let lacks_time = |bench: &Bench| bench.replica.shard().room(&bench.room).unwrap().lacks_time_of_use();
        assert!(lacks_time(&bench));

        if restarts {
            bench.restart();
            bench.commit_all();
        } else {
            bench.begin_again(0);
        }
        assert!(!lacks_time(&bench));
    }
}
