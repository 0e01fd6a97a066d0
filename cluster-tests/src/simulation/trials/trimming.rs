//! An owner raises and lowers a room's limit while it talks, and homes change. Nothing waits, so the limit erases at once.

use conclave_xmpp::{Element, ns};

use super::{is_result, with_light_faults};
use crate::simulation::job_faults::JobFaults;
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{World, WorldSettings};

const ROUNDS: usize = 8;

const MESSAGES_PER_ROUND: usize = 4;

/// No limit of the play is lower.
const LIMIT_MIN: usize = 3;

/// The home or the edge answers each request within this time, in milliseconds.
const ANSWER_MS_MAX: u64 = 20_000;

/// How long the last limit may take to erase, in milliseconds. The home begins at its next tick.
const ERASURE_MS_MAX: u64 = 5_000;

/// Every replica ends with the messages that the last limit shows, and with no other.
pub fn play(seed: u64, faults: &JobFaults) {
    let mut world = World::new(seed, WorldSettings::default());
    world.net.job_faults = Some(faults.clone());

    let owner = world.connect("owner", 1);
    world.send(owner, stanzas::join(ROOM, "Owner", None));
    for round in 0..ROUNDS {
        let limit = LIMIT_MIN + 1 + world.up_to(5) as usize;
        set_limit(&mut world, owner, &format!("limit{round}"), limit);

        for number in 0..MESSAGES_PER_ROUND {
            world.send(owner, stanzas::say(ROOM, &format!("m{round}.{number}")));
            world.send(owner, stanzas::iq(ROOM, &format!("page{round}.{number}"), Element::new("query", ns::MAM)));
        }
        with_light_faults(&mut world);
        await_answers(&mut world);
    }

    // A failed read would be repeated only after an hour.
    world.net.job_faults = None;
    world.settle();
    set_limit(&mut world, owner, "last", LIMIT_MIN);
    await_answers(&mut world);
    assert_eq!(world.clients[owner].count(|stanza| is_result(stanza, "last")), 1, "the last limit is not set");

    let seen = world.clients[owner].seen.iter().map(|(_, stanza)| stanza);
    let said = Vec::from_iter(seen.filter_map(|stanza| stanza.child("stanza-id", ns::STANZA_ID)?.attribute("id")));
    let shown = Vec::from_iter(said.iter().skip(said.len().saturating_sub(LIMIT_MIN)).map(|id| (*id).to_owned()));
    assert!(said.len() > LIMIT_MIN, "the play has hidden no message");

    let is_trimmed = world.run_until(ERASURE_MS_MAX, |world| copies(world).iter().all(|copy| *copy == shown));
    assert!(is_trimmed, "I38: the limit shows {shown:?}, and the replicas keep {:?}", copies(&world));
}

fn set_limit(world: &mut World, owner: usize, id: &str, limit: usize) {
    world.send(owner, stanzas::configure(ROOM, id, &[("persistentroom", "1"), ("archivemessages", &limit.to_string())]));
}

fn await_answers(world: &mut World) {
    let answered = world.run_until(ANSWER_MS_MAX, |world| world.clients.iter().all(|client| client.pending.is_empty()));
    assert!(answered, "I20: a request is not answered: {}", world.unrest());
}

/// The stanza ids in the archive and in the history of each replica.
fn copies(world: &World) -> Vec<Vec<String>> {
    let mut copies = Vec::new();
    for task in world.nodes.values().filter(|node| node.alive).filter_map(|node| node.replica.as_ref()) {
        let archived = task.store.archives.values().flatten();
        copies.push(archived.map(|kept| kept.message.stanza_id.to_string()).collect());

        let room = task.replica().shard().room(&conclave_xmpp::BareJid::from_stored(ROOM)).and_then(|room| room.state());
        copies.push(room.iter().flat_map(|state| state.history.iter()).map(|line| line.stanza_id.to_string()).collect());
    }
    copies
}
