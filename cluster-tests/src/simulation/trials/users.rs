//! Questions from one occupant to another.

use conclave_xmpp::{Element, ns};

use crate::simulation::SimulatedFault::{Break, Move, Stall};
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{Chaos, World, WorldSettings};

/// XEP-0045 §17.4, and I13: every question is answered once.
pub fn a_question_between_occupants_is_answered_once(seed: u64) {
    let (mut world, crowd) = World::with_crowd(seed, WorldSettings { grace_ms: 60_000, ..WorldSettings::default() }, 3);
    let (asker, asked) = (crowd.members[1], crowd.members[2]);
    let mut chaos = Chaos::of(&[Move, Break, Stall]);
    let mut read = 0;
    for step in 0..40 {
        if step % 4 == 0 {
            world.send(asker, stanzas::ask_version(ROOM, "C2", &format!("q{step:02}")));
        }
        if step % 5 == 0 {
            chaos.strike(&mut world);
        }
        world.run_up_to(80);
        answer(&mut world, asked, &mut read);
    }
    for _ in 0..40 {
        world.run(200);
        answer(&mut world, asked, &mut read);
    }
    world.settle_and_check();
    for step in (0..40).step_by(4) {
        let id = format!("q{step:02}");
        assert_eq!(ids(&world, asker, &id).len(), 1, "I13: answers to {id}");
    }
}

fn ids(world: &World, client: usize, prefix: &str) -> Vec<String> {
    let of = |stanza: &Element| stanza.attribute("id").filter(|id| id.starts_with(prefix)).map(str::to_owned);
    world.clients[client].seen.iter().filter_map(|(_, stanza)| of(stanza)).collect()
}

fn answer(world: &mut World, asked: usize, read: &mut usize) {
    let questions: Vec<Element> = world.clients[asked].seen[*read..].iter().map(|(_, stanza)| stanza.clone()).collect();
    *read = world.clients[asked].seen.len();
    for question in questions.iter().filter(|stanza| stanza.is("iq", ns::CLIENT) && stanza.attribute("type") == Some("get")) {
        if let Some(version) = stanzas::version(question) {
            world.send(asked, version);
        }
    }
}
