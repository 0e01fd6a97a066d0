//! A writer that is faster than the state store.

use conclave_cluster::unsaved::BUSY_TEXT;

use super::{LIGHT, is_result};
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{Chaos, World, WorldSettings};

/// How many new members of a lone writer may be unsaved.
const SHARE: usize = 4;

/// Whatever the edges retry, a confirmed write takes effect, and a refused one does not.
pub fn a_crowd_talks_while_a_writer_outruns_the_store(seed: u64) {
    let settings = WorldSettings { unsaved_bytes_max: 2 * SHARE * 1024, ..WorldSettings::default() };
    let (mut world, mut crowd) = World::with_crowd(seed, settings, 3);
    let owner = crowd.members[0];
    let names: Vec<String> = (0..6 * SHARE).map(|number| format!("member{number:02}")).collect();
    let add = |world: &mut World, name: &str| world.send(owner, stanzas::affiliate(ROOM, name, &format!("{name}@far"), "member"));
    let (burst, rest) = names.split_at(2 * SHARE);

    world.stall_stores(true);
    for name in burst {
        add(&mut world, name);
    }
    world.send(owner, stanzas::say(ROOM, "behind-the-burst"));
    world.settle();
    let state = state_text(&world);
    assert_eq!(burst.iter().filter(|name| state.contains(name.as_str())).count(), SHARE);
    assert!(state.contains("behind-the-burst"));

    world.stall_stores(false);
    let mut chaos = Chaos::of(&LIGHT);
    for name in rest {
        add(&mut world, name);
        crowd.talk(&mut world, 60, &mut chaos);
    }
    world.settle_and_check();

    let state = state_text(&world);
    for name in &names {
        let client = &world.clients[owner];
        let results = client.count(|stanza| is_result(stanza, name));
        let refusals =
            client.count(|stanza| stanza.attribute("id") == Some(name.as_str()) && stanzas::error_text(stanza) == BUSY_TEXT);
        let wrong_answers = if state.contains(name.as_str()) { refusals } else { results };
        assert_eq!(wrong_answers, 0, "{name} has {results} results and {refusals} refusals");
    }

    // The final check has written a checkpoint.
    add(&mut world, "latecomer");
    assert!(world.run_until(5000, |world| world.clients[owner].count(|stanza| is_result(stanza, "latecomer")) == 1));
}

/// The values of all records of the first node.
fn state_text(world: &World) -> String {
    let task = world.nodes[&1].replica.as_ref().expect("the first node has a replica");
    let bytes: Vec<u8> = task.replica().shard().freeze().flat_map(|(_, value)| value).collect();
    String::from_utf8_lossy(&bytes).into_owned()
}
