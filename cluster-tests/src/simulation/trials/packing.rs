//! A shard has the lists of an old release, and is too large to be packed at once.

use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::shard::packing::PackCursor;

use super::is_result;
use crate::simulation::SimulatedFault::{Install, KillHome, KillNode, Lag, Move};
use crate::simulation::crowd::SimulatedCrowd;
use crate::simulation::log::BEFORE_ALL_OWNERS;
use crate::simulation::{Chaos, World, WorldSettings, stanzas};

/// With their moderation logs, these rooms make three batches.
const ROOMS: u64 = 11;
const BATCHES: usize = 3;

/// A list of affiliations fits one record with half of these members, but not with all.
const MEMBERS: usize = 100;
const NAME_BYTES: usize = 200;

/// I21: each checkpoint compares the stored records with a snapshot, and with the other replicas.
pub fn a_crowd_talks_while_its_shard_is_packed(seed: u64) {
    let mut world = World::new(seed, WorldSettings { holds_packing: true, ..WorldSettings::default() });
    let members: Vec<String> = (0..MEMBERS).map(|number| format!("{number:0NAME_BYTES$}@far")).collect();
    create_rooms(&mut world, &members);

    let mut crowd = SimulatedCrowd::gather(&mut world, 3);
    world.log.holds_packing = false;

    let mut chaos = Chaos::of(&[Move, KillHome, KillNode, Lag, Install]);
    for round in 0..3 {
        for node in world.replica_nodes() {
            let owner = crowd.members[0];
            let affiliation = if round == 1 { "member" } else { "none" };
            if world.clients[owner].connected {
                let room = room(u64::from(node) * 3);
                world.send(owner, stanzas::affiliate_all(&room, "half", &members[..MEMBERS / 2], affiliation));
            }

            crowd.talk(&mut world, 300, &mut chaos);
            world.checkpoint(node);
        }
    }

    // The faults may have held up every batch.
    world.settle();
    for _ in 0..BATCHES {
        let home = world.leader().expect("a settled shard has a leader");
        world.checkpoint(home);
        world.run(1500);
    }
    world.settle_and_check();

    let oracle = world.oracle();
    let packs_a_part =
        |change: &ShardChange| matches!(change, ShardChange::Pack { up_to: Some(last) } if last.as_str() != BEFORE_ALL_OWNERS);
    assert!(oracle.entries.iter().any(|(_, entry)| packs_a_part(&entry.change)));
    assert_eq!(*oracle.replica.shard().pack_cursor(), PackCursor::Done);
}

fn room(number: u64) -> String {
    format!("old{number:02}@rooms.example.org")
}

/// The first account of the crowd owns the rooms.
fn create_rooms(world: &mut World, members: &[String]) {
    let owner = world.connect("c0", 1);
    for room in (0..ROOMS).map(room) {
        world.send(owner, stanzas::join(&room, "C0", None));
        assert!(world.run_until(5000, |world| world.clients[owner].is_in(&room)), "{room} is not created");

        world.send(owner, stanzas::configure(&room, "open", &[("persistentroom", "1")]));
        world.send(owner, stanzas::leave(&room, "C0"));
        world.send(owner, stanzas::affiliate_all(&room, "fill", members, "member"));
    }
    world.settle();
    assert_eq!(world.clients[owner].count(|stanza| is_result(stanza, "fill")) as u64, ROOMS);

    world.disconnect(owner);
    // The final check knows only the room of the crowd.
    world.history.lines.clear();
}
