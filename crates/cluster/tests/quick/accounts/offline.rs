//! Offline messages arrive once, in order, and with their stanza ids.

use conclave_accounts::{BindOptions, SessionRequest};

use super::stanzas::*;
use super::world::{Lane, World, after_each_step};
use crate::bench::finds;

/// Two messages wait for Bob, who begins to log in.
fn logging_in() -> World {
    let mut world = World::with(&["ann/1"]);
    world.send_all("ann/1", [chat("bob", "1"), chat("bob", "2")]);
    world.settle();
    world.log_in("bob/2");
    world
}

/// Bob's home is reading the two messages, and a third has arrived.
fn fetching() -> World {
    let mut world = logging_in();
    world.held.push((1, Lane::Disk));
    world.settle();
    world.ask("ann/1", &chat("bob", "3"));
    world
}

fn has_whole_archive(world: &mut World, who: &str) {
    world.release();
    let ids: Vec<_> = world.archive("bob").into_iter().map(|message| message.stanza_id).collect();
    assert_eq!(between(&world.read(who), "by='bob@o' id='", '\''), ids, "lost or reordered");
    assert_eq!(world.archived("bob"), world.archived("ann"));
    assert_eq!(world.data("bob").offline.entries(), []);
    assert_eq!(world.data("bob").pending.entries(), []);
}

#[test]
fn offline_messages_arrive_before_new_ones() {
    finds("offline-overtaken", "lost or reordered", || has_whole_archive(&mut fetching(), "bob/2"));
}

#[test]
fn a_crash_of_either_home_after_any_step_of_a_fetch_loses_and_doubles_nothing() {
    for shard in 0..2 {
        let begin = || {
            let mut world = logging_in();
            world.send("ann/1", &chat("bob", "3"));
            world
        };
        let fault = |world: &mut World| {
            world.checkpoint(shard);
            world.crash(shard);
            world.send("ann/1", &chat("bob", "4"));
        };
        after_each_step(begin, fault, |world| has_whole_archive(world, "bob/2"));
    }
}

#[test]
fn the_messages_of_a_fetching_session_survive_its_node() {
    let mut world = fetching();
    world.kill(2);
    world.crash(1);
    world.release();
    world.log_in("bob/1");
    has_whole_archive(&mut world, "bob/1");
}

#[test]
fn a_bind2_login_takes_the_messages_over_unless_a_session_is_fetching_them() {
    let bind2 = Some(BindOptions { syncs: true, carbons: false });
    let mut world = fetching();
    world.bind("bob/1", bind2);
    world.settle();
    has_whole_archive(&mut world, "bob/2");

    world.ask("ann/1", &chat("dan", "4"));
    world.bind("dan/1", bind2);
    lacks(&world.ask("dan/1", "<presence/>"), "<message");
}

#[test]
fn an_untaken_message_arrives_at_the_next_login_with_the_same_id() {
    finds("untaken-forgotten", "lost or reordered", || {
        for (is_tracked, is_resumable) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut world = World::with(&["ann/1", "bob/2"]);
            if is_resumable {
                world.change_binding("bob/2", |session| SessionRequest::Resumable { session, moves: 0, revision: 1 });
            }
            world.settle();
            world.held.push((1, Lane::Frames));
            if is_tracked {
                world.ask("ann/1", &chat("bob", "1"));
            } else {
                world.preload_untracked("1", Some("bob/2"));
            }
            world.declare_dead(2);
            world.send("ann/1", &chat("bob", "2"));
            world.release();
            world.log_in("bob/1");
            has_whole_archive(&mut world, "bob/1");
        }
    });
}

#[test]
fn an_old_offline_list_has_only_the_newest_mebibyte_and_the_archive_keeps_the_rest() {
    let mut world = World::with(&["ann/1"]);
    for digit in ["1", "2", "3"] {
        world.preload_untracked(&digit.repeat(400 * 1024), None);
    }

    world.log_in("bob/1");
    assert_eq!(bodies(&world.read("bob/1")).iter().map(|body| &body[..1]).collect::<String>(), "23");
    assert_eq!(world.archive("bob").len(), 3);
}

#[test]
fn a_message_that_the_archive_has_lost_becomes_a_notice() {
    let mut world = fetching();
    world.homes[1].archives.pop_first();
    world.release();

    let got = bodies(&world.read("bob/2"));
    has(&got[0], "may have been deleted");
    assert_eq!(got[1..], ["2", "3"]);
}

#[test]
fn a_burst_during_a_fetch_evicts_nothing() {
    let mut world = fetching();
    world.send_all("ann/1", ["4", "5", "6"].map(|digit| chat("bob", &digit.repeat(400 * 1024))));
    world.settle();
    has_whole_archive(&mut world, "bob/2");
}

#[test]
fn a_chat_state_waits_only_with_the_hint_to_store_it() {
    let mut world = World::with(&["ann/1"]);
    for (hint, waiting) in [("", 0), ("<store xmlns='urn:xmpp:hints'/>", 1)] {
        assert_eq!(world.ask("ann/1", &chat_state("bob", hint)), "");
        assert_eq!(world.data("bob").pending.entries().len(), waiting);
    }
}

#[test]
fn beyond_four_mebibytes_a_minute_offline_messages_wait_for_a_later_login() {
    let mut world = World::with(&["ann/1"]);
    std::sync::Arc::make_mut(&mut world.context.service).budgets.bytes_per_minute = 0;
    let visit = |world: &mut World, messages| {
        world.send_all("ann/1", vec![chat("bob", &"x".repeat(400 * 1024)); messages]);
        world.settle();
        world.log_in("bob/1");
        let got = bodies(&world.read("bob/1")).len();
        world.log_out("bob/1");
        world.settle();
        got
    };
    assert_eq!([2; 7].map(|messages| visit(&mut world, messages)), [2, 2, 2, 2, 2, 2, 0]);
    (0..15).for_each(|_| {
        world.tick(1000);
        world.settle()
    });
    assert_eq!(visit(&mut world, 0), 2);
}

#[test]
fn a_stalled_disk_collects_a_bounded_number_of_queries() {
    let mut world = World::with(&["ann/1"]);
    world.ask("ann/1", &chat("ann", "1"));
    world.held.push((0, Lane::Disk));
    let query = set("<query xmlns='urn:xmpp:mam:2'/>");
    assert_eq!((0..5000).position(|_| world.ask("ann/1", &query).contains("type='wait'")), Some(4096));
    has(&world.ask("ann/1", &iq("get", "ann", "<query xmlns='jabber:iq:roster'/>")), "type='result'");
    world.release();
    world.read("ann/1");
    has(&world.ask("ann/1", &query), "<fin");
}
