//! Activity notices at the home of an account. Only `ann/1` wants them.

use conclave_accounts::features::push::PushRequest;
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{BareJid, Jid, ns};

use super::stanzas::{between, set, wanting};
use super::world::{World, account};

fn with_app() -> World {
    let mut world = World::with(&["ann/1", "ann/2"]);
    for stanza in wanting(ns::ROOM_ACTIVITY) {
        world.ask("ann/1", &stanza);
    }
    world.read_all();
    world
}

/// Returns the rooms in the notices that `ann/1` gets.
fn talk(world: &mut World, room: &str, speakers: &[&str]) -> Vec<String> {
    let speakers = speakers.iter().map(|speaker| vec![Jid::from_stored(speaker)]).collect();
    let request = PushRequest::Activity(BareJid::from_stored(room), vec![account("ann"), account("cat")], speakers);
    world.ask_own(0, RequestKind::Push(request));
    world.settle();
    between(&world.read("ann/1"), "<activity>", '<')
}

#[test]
fn a_session_that_opts_in_gets_one_notice_of_each_room_up_to_a_limit() {
    let mut world = with_app();
    for number in 0..260 {
        let room = format!("r{number}@rooms");
        assert_eq!(talk(&mut world, &room, &[]).len(), usize::from(number < 250), "{room}");

        let entries = world.homes[0].log.len();
        assert!(talk(&mut world, &room, &[]).is_empty());
        assert_eq!(world.homes[0].log.len(), entries);
    }
    assert_eq!(world.read("ann/2"), "");

    world.crash(0);
    world.settle();
    assert_eq!(talk(&mut world, "r259@rooms", &[]), ["r259@rooms"], "the opt-in outlasts a failover");
}

#[test]
fn blocked_talk_causes_no_notice_and_uses_none_up() {
    let mut world = with_app();
    world.ask(
        "ann/2",
        &set(&format!("<block xmlns='{}'><item jid='r@rooms/Eve'/><item jid='spam@rooms'/></block>", ns::BLOCKING)),
    );

    assert!(talk(&mut world, "spam@rooms", &[]).is_empty());
    assert!(talk(&mut world, "r@rooms", &["r@rooms/Eve", "ann@o"]).is_empty());
    assert_eq!(talk(&mut world, "r@rooms", &["r@rooms/Eve", "r@rooms/Bob"]), ["r@rooms"]);
}
