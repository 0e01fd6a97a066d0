//! Crowds that talk while things go wrong.

use std::collections::BTreeMap;

use conclave_xmpp::ns;

use crate::simulation::SimulatedFault::{Break, Cut, Install, KillHome, KillNode, Lag, Move, Stall};
use crate::simulation::{ALL, Chaos, World, WorldSettings};

/// I1-I4, I13-I15: in spite of the faults, messages have one order without gaps, and rosters are true in the end.
pub fn a_crowd_talks_while_the_home_changes_and_streams_break(seed: u64) {
    let (mut world, mut crowd) = World::with_crowd(seed, WorldSettings::default(), 4);
    let mut chaos = Chaos::of(&[Move, Cut, Break, Stall, Lag]);
    crowd.talk(&mut world, 4000, &mut chaos);
    world.settle_and_check();
    assert!(chaos.count > 0);
}

/// The same with all kinds of faults.
pub fn a_crowd_talks_while_everything_goes_wrong(seed: u64) {
    let (mut world, mut crowd) = World::with_crowd(seed, WorldSettings::default(), 4);
    crowd.restless = true;
    let mut chaos = Chaos::of(&ALL);
    crowd.talk(&mut world, 5000, &mut chaos);
    world.settle_and_check();
    assert!(chaos.count > 0);
}

/// The same with more nodes than replicas, and with one.
pub fn a_crowd_talks_on_one_node_and_on_five(seed: u64) {
    let nodes = if seed.is_multiple_of(2) { 1 } else { 5 };
    let (mut world, mut crowd) = World::with_crowd(seed, WorldSettings { nodes, ..WorldSettings::default() }, nodes.max(2));
    crowd.restless = true;
    let mut chaos = Chaos::of(&ALL);
    crowd.talk(&mut world, 4000, &mut chaos);
    world.settle_and_check();
}

/// I1, I4: a marker that waits for a beat is neither overtaken nor repeated.
pub fn markers_keep_their_place_among_the_messages_of_their_sender(seed: u64) {
    let (mut world, mut crowd) = World::with_crowd(seed, WorldSettings::default(), 4);
    crowd.sends_signals = true;
    crowd.talk(&mut world, 1000, &mut Chaos::of(&[]));
    crowd.talk(&mut world, 4000, &mut Chaos::of(&[Move, Cut, Break, Stall, Lag]));
    world.settle_and_check();

    let mut markers = 0;
    for client in &world.clients {
        let mut newest = BTreeMap::new();
        for (_, stanza) in &client.seen {
            let is_live = stanza.attribute("type") == Some("groupchat") && stanza.child("delay", ns::DELAY).is_none();
            let marker = stanza.child("displayed", ns::CHAT_MARKERS);
            let id = marker.unwrap_or(stanza).attribute("id").filter(|_| is_live);
            let Some(number) = id.and_then(|id| id.strip_prefix('m')?.parse::<u64>().ok()) else { continue };

            let previous = newest.insert(stanza.attribute("from"), number);
            assert!(previous < Some(number), "I1: {} gets {stanza} after number {previous:?}", client.label());
            markers += usize::from(marker.is_some());
        }
    }
    assert!(markers > 0);
}

/// Tests the invariant I21.
pub fn replicas_agree_byte_by_byte_whatever_they_were_restored_from(seed: u64) {
    let (mut world, mut crowd) = World::with_crowd(seed, WorldSettings::default(), 3);
    crowd.restless = true;
    let mut chaos = Chaos::of(&[Move, KillHome, KillNode, Lag, Install]);
    for _ in 0..8 {
        crowd.talk(&mut world, 400, &mut chaos);
        world.replica_nodes().into_iter().for_each(|node| world.checkpoint(node));
    }
    // This compares every earlier checkpoint with what follows from the whole log.
    world.settle_and_check();
    assert!(world.checkpoints() > 3, "nothing to compare");
}
