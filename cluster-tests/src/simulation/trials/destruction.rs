//! Owners destroy their rooms while the home reads the archives. Each query must get a whole page or an error (I24).

use conclave_xmpp::{Element, ns};

use super::{is_result, with_light_faults};
use crate::simulation::job_faults::JobFaults;
use crate::simulation::{World, WorldSettings, stanzas};

const ROUNDS: u32 = 4;

/// How many messages an owner sends. They fit one page.
const MESSAGES: usize = 3;

/// The longest pause between two requests, in milliseconds. Many reads take longer.
const PAUSE_MS_MAX: u64 = 40;

/// The home or the edge answers each request within this time, in milliseconds.
const ANSWER_MS_MAX: u64 = 20_000;

struct Room {
    jid: String,
    owner: usize,
}

struct Query {
    /// A client that asks nothing else.
    reader: usize,
    /// How many messages the room had acknowledged before the query.
    messages: usize,
}

pub fn play(seed: u64, faults: &JobFaults) {
    let mut world = World::new(seed, WorldSettings::default());
    world.net.job_faults = Some(faults.clone());

    play_rounds(&mut world, &[]);
}

/// Each replica has each destroyed room once, and readers still get a whole page or an error.
pub fn destroyed_rooms_wait_in_the_trash(seed: u64) {
    let mut world = World::new(seed, WorldSettings { has_trash: true, ..WorldSettings::default() });
    play_rounds(&mut world, &[("persistentroom", "1")]);

    let has_result = |client: usize, id: &str| world.clients[client].count(|stanza| is_result(stanza, id)) == 1;
    let has_destroyed =
        |name: &str| (0..world.clients.len()).any(|at| world.clients[at].name == name && has_result(at, "destroy"));
    let owners = (0..world.clients.len()).filter(|at| has_result(*at, "open") && has_destroyed(&world.clients[*at].name));
    let destroyed: Vec<String> = owners.map(address_of).collect();
    assert!(!destroyed.is_empty(), "the play has destroyed no room");

    for (node, task) in
        world.nodes.iter().filter(|(_, node)| node.alive).filter_map(|(id, node)| Some((id, node.replica.as_ref()?)))
    {
        for room in &destroyed {
            let copies = task.replica().shard().trash().after(0).filter(|(_, trashed)| trashed.room.jid().as_str() == room);
            assert_eq!(copies.count(), 1, "I38: the copies of {room} in the trash of node {node}");
        }
    }
}

fn play_rounds(world: &mut World, options: &[(&str, &str)]) {
    let mut queries = Vec::new();
    for _ in 0..ROUNDS {
        let rooms: Vec<Room> = world.living().into_iter().map(|node| Room::create(world, node, options)).collect();
        await_answers(world);

        for room in rooms {
            queries.extend(room.read(world));
            room.destroy(world);
        }
        with_light_faults(world);
        await_answers(world);
    }

    world.settle();
    queries.iter().for_each(|query| query.check(world));
}

fn address_of(owner: usize) -> String {
    format!("room{owner}@rooms.example.org")
}

fn await_answers(world: &mut World) {
    let answered = world.run_until(ANSWER_MS_MAX, |world| world.clients.iter().all(|client| client.pending.is_empty()));
    assert!(answered, "I20: a request is not answered: {}", world.unrest());
}

fn connect(world: &mut World, node: u32) -> usize {
    world.connect(&format!("user{}", world.clients.len()), node)
}

impl Room {
    fn create(world: &mut World, node: u32, options: &[(&str, &str)]) -> Room {
        let owner = connect(world, node);
        let jid = address_of(owner);

        world.send(owner, stanzas::join(&jid, "Owner", None));
        world.send(owner, stanzas::configure(&jid, "open", options));
        for number in 0..MESSAGES {
            world.send(owner, stanzas::say(&jid, &format!("m{number}")));
        }
        Room { jid, owner }
    }

    /// The stanza ids of the messages that have come back to the owner.
    fn acknowledged(&self, world: &World) -> Vec<String> {
        let seen = world.clients[self.owner].seen.iter().map(|(_, stanza)| stanza);
        let messages = seen.filter(|stanza| stanza.child("body", ns::CLIENT).is_some());
        messages.filter_map(|message| message.child("stanza-id", ns::STANZA_ID)?.attribute("id")).map(str::to_owned).collect()
    }

    /// Begins a lookup for a retraction, and a query at each node. The retracted message keeps its place in the archive.
    fn read(&self, world: &mut World) -> Vec<Query> {
        let acknowledged = self.acknowledged(world);
        if let Some(id) = acknowledged.first() {
            let retract = Element::new("retract", ns::RETRACT).with("id", id);
            world.send(self.owner, stanzas::say(&self.jid, "retraction").with_child(retract));
        }

        let mut queries = Vec::new();
        for node in world.living() {
            let reader = connect(world, node);
            world.send(reader, stanzas::iq(&self.jid, "page", Element::new("query", ns::MAM)));
            queries.push(Query { reader, messages: acknowledged.len() });
            world.run_up_to(PAUSE_MS_MAX);
        }
        queries
    }

    /// Uses another session of the owner, because the first one's requests wait behind its lookup.
    fn destroy(&self, world: &mut World) {
        let name = world.clients[self.owner].name.clone();
        let session = world.connect_as(&name, "other", 1);
        let destroy = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
        world.send(session, stanzas::iq(&self.jid, "destroy", destroy));

        // The new room of this name stays locked, so no reader may get its empty archive.
        if world.net.once_in(2) {
            world.send(session, stanzas::join(&self.jid, "Owner", None));
        }
    }
}

impl Query {
    fn check(&self, world: &World) {
        let reader = &world.clients[self.reader];
        let answers = reader.count(|stanza| stanza.is("iq", ns::CLIENT));
        assert_eq!(answers, 1, "I24: the answers to the query of {}", reader.label());

        let got = reader.count(|stanza| stanza.child("result", ns::MAM).is_some());
        if reader.count(|stanza| is_result(stanza, "page")) == 1 {
            assert!(got >= self.messages, "I24: the page of {} has {got} of {} messages", reader.label(), self.messages);
        } else {
            assert_eq!(got, 0, "I24: {} gets messages and an error", reader.label());
        }
    }
}
