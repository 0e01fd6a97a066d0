//! Nodes that die or end, and living nodes that are taken for dead.

use conclave_xmpp::{Element, ns};

use super::{nobody_has_left, with_light_faults};
use crate::simulation::SimulatedFault::{Break, DeclareDead, Move};
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{Chaos, World, WorldSettings};

/// I14: the occupants of a node that died leave once, when their grace is over. I15: they do not leave if they come back in time.
pub fn an_edge_dies_and_its_occupants_leave_once_or_come_back_unseen(seed: u64) {
    let settings = WorldSettings { grace_ms: 8000, ..WorldSettings::default() };
    let (mut world, crowd) = World::with_crowd(seed, settings, 3);
    // Neither member is on the owner's node.
    let (dead, alive) = if seed.is_multiple_of(2) { (2, 1) } else { (1, 2) };
    let lost = crowd.members[dead];
    let nick = format!("C{dead}");
    let watchers = [crowd.members[0], crowd.members[alive]];
    let node = world.clients[lost].node;
    world.kill(node);
    let noticed = 100 + world.up_to(1500);
    world.run(noticed);
    world.declare_dead(node);
    world.elect_any();
    with_light_faults(&mut world);
    world.run(500);
    let comes_back = !seed.is_multiple_of(3);
    if comes_back {
        let elsewhere = world.clients[watchers[1]].node;
        let again = world.connect(&format!("c{dead}"), elsewhere);
        world.send(again, stanzas::join(ROOM, &nick, None));
        assert!(world.run_until(4000, |world| world.clients[again].is_in(ROOM)), "it does not get in again");
    }
    if seed.is_multiple_of(4) {
        world.restart(node);
    }
    world.run(12_000);
    world.settle_and_check();
    for watcher in watchers {
        let left = world.clients[watcher].count(|stanza| leaves(stanza, &nick));
        let came = world.clients[watcher].count(|stanza| comes(stanza, &nick));
        assert_eq!(left, usize::from(!comes_back), "I14: times that {} sees it leave", world.clients[watcher].label());
        assert_eq!(came, 1, "I15: times that {} sees it come", world.clients[watcher].label());
    }
}

/// I15: the clients of a node that ends are back before any other node knows that it has ended. They have another resource, and
/// share their nicks with the detached seats until those expire.
pub fn a_node_that_ends_on_purpose_says_so_first_and_its_clients_come_back_unseen(seed: u64) {
    let settings = WorldSettings { grace_ms: 8000, ..WorldSettings::default() };
    let (mut world, crowd) = World::with_crowd(seed, settings, 3);
    let (ending, alive) = if seed.is_multiple_of(2) { (2, 1) } else { (1, 2) };
    let (moves, watcher) = (crowd.members[ending], crowd.members[alive]);
    let nick = format!("C{ending}");
    let (node, elsewhere) = (world.clients[moves].node, world.clients[watcher].node);
    if world.leader() == Some(node) {
        world.elect(elsewhere);
    }
    with_light_faults(&mut world);
    let own = world.edge_ends(node);
    with_light_faults(&mut world);
    assert!(world.run_until(4000, |world| !world.clients[own].answers.is_empty()), "the home does not know that the node ends");
    world.kill(node);
    world.elect_any();
    let again = world.connect_as(&format!("c{ending}"), "another", elsewhere);
    world.send(again, stanzas::join(ROOM, &nick, None));
    assert!(world.run_until(4000, |world| world.clients[again].is_in(ROOM)), "it does not get in again");
    world.run_up_to(1500);
    world.declare_dead(node);
    world.run(12_000);
    world.settle_and_check();
    for watcher in [crowd.members[0], watcher] {
        let seen = world.clients[watcher].count(|stanza| leaves(stanza, &nick));
        assert_eq!(seen, 0, "I15: times that {} sees it leave", world.clients[watcher].label());
    }
    // After the first join, one presence tells of the second seat, and one of the end of the first.
    let came = world.clients[watcher].count(|stanza| comes(stanza, &nick));
    assert_eq!(came, 3, "I15: times that {} sees its presence", world.clients[watcher].label());
}

/// Tests the invariant I15.
pub fn a_node_that_is_taken_for_dead_by_mistake_goes_on_without_a_gap(seed: u64) {
    let settings = WorldSettings { grace_ms: 10_000, ..WorldSettings::default() };
    let (mut world, mut crowd) = World::with_crowd(seed, settings, 4);
    let mut chaos = Chaos::of(&[DeclareDead, DeclareDead, Move, Break]);
    crowd.talk(&mut world, 4000, &mut chaos);
    // This is longer than any grace, and nobody may lose a seat whose connection is there.
    world.run(15_000);
    world.settle_and_check();
    nobody_has_left(&world);
}

fn leaves(stanza: &Element, nick: &str) -> bool {
    stanza.is("presence", ns::CLIENT) && stanza.attribute("type") == Some("unavailable") && stanzas::nick(stanza) == Some(nick)
}

fn comes(stanza: &Element, nick: &str) -> bool {
    stanza.is("presence", ns::CLIENT) && stanza.attribute("type").is_none() && stanzas::nick(stanza) == Some(nick)
}
