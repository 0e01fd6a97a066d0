//! Edges that cannot hear their home.

use super::nobody_has_left;
use crate::simulation::stanzas::{self, ROOM, codes};
use crate::simulation::{SimulatedCrowd, World, WorldSettings};

/// Tests the invariants I2 and I15.
pub fn an_edge_that_is_cut_off_from_the_home_alone_hears_by_way_of_another_replica(seed: u64) {
    let nodes = if seed.is_multiple_of(2) { 3 } else { 4 };
    let (mut world, crowd) =
        World::with_crowd(seed, WorldSettings { nodes, grace_ms: 60_000, ..WorldSettings::default() }, nodes);
    let home = world.leader().expect("there is one");
    // The last node has no replica if there are four.
    let (deaf, talker) = (if home == nodes { 1 } else { nodes }, home);
    let (deaf_one, talking) = (member_on(&world, &crowd, deaf), member_on(&world, &crowd, talker));
    world.cut(home, deaf, true);
    if !seed.is_multiple_of(3) {
        world.cut(deaf, home, true);
    }
    for number in 0..20 {
        world.send(talking, stanzas::say(ROOM, &format!("m{number}")));
        world.run(300);
    }
    let heard = |world: &World| world.clients[deaf_one].count(|stanza| stanza.attribute("id") == Some("m19")) == 1;
    assert!(world.run_until(8000, heard), "I2: it hears nothing: {}", world.unrest());
    world.cut(home, deaf, false);
    world.cut(deaf, home, false);
    world.settle_and_check();
    nobody_has_left(&world);
}

/// Tests the invariant I20.
pub fn an_edge_without_a_replica_leaves_a_silent_home_for_the_announced_one(seed: u64) {
    let edge = 4;
    let (mut world, crowd) = World::with_crowd(seed, WorldSettings { nodes: edge, ..WorldSettings::default() }, edge);
    let former = world.leader().and_then(|node| world.home_at(node)).expect("there is one");
    let talking = member_on(&world, &crowd, edge);

    world.cut(former.node, edge, true);
    world.elect(former.node % 3 + 1);
    world.send(talking, stanzas::say(ROOM, "m"));
    let heard = |world: &World| world.clients[talking].count(|stanza| stanza.attribute("id") == Some("m")) == 1;
    assert!(world.run_until(1000, heard), "I20: it waits for the former home: {}", world.unrest());

    world.cut(former.node, edge, false);
    world.hear_announcement(edge, former);
    assert!(world.with_edge(edge, |edge, _| edge.is_subscribed()), "I20: it follows an outdated announcement");
    world.settle_and_check();
    nobody_has_left(&world);
}

/// Tests the invariants I2 and I15.
pub fn what_a_new_home_lacks_comes_from_another_replica(seed: u64) {
    let (mut world, crowd) = World::with_crowd(seed, WorldSettings { grace_ms: 60_000, ..WorldSettings::default() }, 6);
    let (talking, deaf) = (member_on(&world, &crowd, 1), member_on(&world, &crowd, 3));
    isolate_third(&mut world);
    for number in 0..10 {
        world.send(talking, stanzas::say(ROOM, &format!("m{number}")));
        world.run(50);
    }
    world.run(2000);
    // Node 2 becomes the home without the frames that it kept. Node 1 still has them.
    world.reload(2);
    world.elect(2);
    world.run(3000);
    cut_third(&mut world, false);
    let heard = |world: &World| world.clients[deaf].count(|stanza| stanza.attribute("id") == Some("m9")) == 1;
    assert!(world.run_until(8000, heard), "I2: it hears nothing: {}", world.unrest());
    world.lag(3, false);
    world.settle_and_check();
    nobody_has_left(&world);
}

/// I15: the sessions of an edge that has missed frames for good end, so that their clients log in anew.
pub fn an_edge_that_missed_frames_for_good_is_told_so(seed: u64) {
    told_when_all_is_forgotten(seed, 60_000, false);
}

/// I15: the same for sessions that have lost their seats by then, so that no list of the room names them.
pub fn whoever_lost_the_seat_while_its_node_was_taken_for_dead_is_told_so(seed: u64) {
    told_when_all_is_forgotten(seed, 2000, true);
}

fn told_when_all_is_forgotten(seed: u64, grace_ms: u64, taken_for_dead: bool) {
    let (mut world, crowd) = World::with_crowd(seed, WorldSettings { grace_ms, ..WorldSettings::default() }, 6);
    let (talking, deaf) = (member_on(&world, &crowd, 1), members_on(&world, &crowd, 3));
    isolate_third(&mut world);
    if taken_for_dead {
        world.declare_dead(3);
    }
    for number in 0..10 {
        world.send(talking, stanzas::say(ROOM, &format!("m{number}")));
        world.run(50);
    }
    world.run(2000 + if taken_for_dead { 2 * grace_ms } else { 0 });
    // The replicas lose all frames that they kept.
    world.reload(1);
    world.reload(2);
    world.elect(2);
    world.run(3000);
    world.install(3, 2);
    world.lag(3, false);
    cut_third(&mut world, false);
    // Another home may take over while the edge begins again.
    if seed.is_multiple_of(2) {
        world.run_up_to(600);
        world.elect(1);
    }
    world.settle_and_check();
    for member in deaf {
        let client = &world.clients[member];
        assert!(client.is_reset.get(), "I15: {} is not told to log in anew", client.label());
        assert_eq!(client.count(|stanza| codes(stanza).contains(&333)), 0, "I15: {} would not rejoin", client.label());
    }
}

/// The members of a crowd that are connected to a node.
fn members_on(world: &World, crowd: &SimulatedCrowd, node: u32) -> Vec<usize> {
    crowd.members.iter().copied().filter(|member| world.clients[*member].node == node).collect()
}

fn member_on(world: &World, crowd: &SimulatedCrowd, node: u32) -> usize {
    members_on(world, crowd, node)[0]
}

/// Makes node 1 the home. Then node 3 gets neither frames nor entries.
fn isolate_third(world: &mut World) {
    world.elect(1);
    world.run(3000);
    cut_third(world, true);
    world.lag(3, true);
}

fn cut_third(world: &mut World, cut: bool) {
    for other in [1, 2] {
        world.cut(other, 3, cut);
        world.cut(3, other, cut);
    }
}
