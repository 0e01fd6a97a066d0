//! An owner talks and admits members without waiting for answers, while homes change.

use conclave_xmpp::{Element, ns};

use super::{is_result, with_light_faults};
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{World, WorldSettings};

const MEMBERS: usize = 4;

const MESSAGES_PER_ROUND: usize = 3;

/// A member's archive has exactly the messages after its admission, although they share milliseconds with it.
pub fn a_member_reads_exactly_what_follows_its_admission(seed: u64) {
    let mut world = World::new(seed, WorldSettings::default());
    let owner = world.connect("owner", 1);
    world.send(owner, stanzas::join(ROOM, "Owner", None));
    world.send(owner, stanzas::configure(ROOM, "open", &[("membersonly", "1"), ("archivesincemembership", "1")]));
    world.settle();

    let members: Vec<usize> = (0..MEMBERS).map(|number| world.connect_jid(&format!("{}/r", jid(number)), 2)).collect();
    for round in 0..MEMBERS {
        world.send(owner, stanzas::say(ROOM, &format!("before{round}")));
        world.send(owner, stanzas::affiliate(ROOM, &format!("admit{round}"), &jid(round), "member"));
        (0..MESSAGES_PER_ROUND).for_each(|number| world.send(owner, stanzas::say(ROOM, &format!("after{round}.{number}"))));

        with_light_faults(&mut world);
        world.settle();
    }

    for (round, member) in members.into_iter().enumerate() {
        world.send(member, stanzas::iq(ROOM, "page", Element::new("query", ns::MAM)));
        world.settle();

        let seen = |client: usize| world.clients[client].seen.iter().map(|(_, stanza)| stanza);
        let later = seen(owner).skip_while(|stanza| !is_result(stanza, &format!("admit{round}")));
        let said = Vec::from_iter(later.filter_map(|stanza| stanza.child("stanza-id", ns::STANZA_ID)?.attribute("id")));
        let read = Vec::from_iter(seen(member).filter_map(|stanza| stanza.child("result", ns::MAM)?.attribute("id")));

        assert!(!said.is_empty(), "the play has admitted nobody");
        assert_eq!(read, said, "the archive of member {round}");
    }
}

fn jid(number: usize) -> String {
    format!("member{number}@example.org")
}
