//! Bans, with a model of the gateway's tasks around the real rule, homes and edges.

use std::collections::BTreeSet;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::bans;
use conclave_meta::{Ban, Meta, MetaChange, UnixSeconds};
use conclave_xmpp::access::{DomainLists, Grant, Sanctions};
use conclave_xmpp::{BareJid, Jid, Stanza};

use super::with_light_faults;
use crate::simulation::stanzas::{self, ROOM};
use crate::simulation::{World, WorldSettings};

const USERS: [&str; 4] = ["a", "b", "c", "d"];
const GRACE_MS: u64 = 2000;

struct Gateway {
    node: u32,
    /// The session of each of `USERS`.
    clients: [usize; 4],
    /// Its copy of meta, which may be old.
    meta: Meta,
}

impl Gateway {
    fn take_over(world: &mut World, node: u32, meta: Meta) -> Gateway {
        Gateway { node, clients: USERS.map(|name| world.connect(name, node)), meta }
    }

    fn sanctions(&self) -> Sanctions {
        self.meta.sanctions(DomainLists::default())
    }

    /// Every user without a seat tries to join.
    fn pass_joins(&self, world: &mut World) {
        for (name, at) in USERS.into_iter().zip(self.clients) {
            let client = &world.clients[at];
            let join = stanzas::join(ROOM, name, None);
            let stanza = Stanza::from_element(join.clone()).expect("it is a stanza");
            let mut remote = RemoteStanza::new(client.session.jid.clone().into(), Jid::from_stored(ROOM), stanza);

            if !client.is_in(ROOM) && client.pending.is_empty() && bans::inwards(&self.sanctions(), &mut remote).is_ok() {
                world.send(at, join);
            }
        }
    }

    fn end_banned_sessions(&mut self, world: &mut World) {
        let sanctions = self.sanctions();
        for (name, at) in USERS.into_iter().zip(&mut self.clients) {
            if world.clients[*at].is_in(ROOM) && !sanctions.allows(&address(name), Grant::Session) {
                world.disconnect(*at);
                *at = world.connect(name, self.node);
            }
        }
    }
}

/// Bans come and go while joins are in flight, homes move, and the gateway passes to a node with an older meta.
pub fn at_rest_exactly_the_addresses_without_a_ban_have_a_seat(seed: u64) {
    let (mut world, crowd) = World::with_crowd(seed, WorldSettings { grace_ms: GRACE_MS, ..WorldSettings::default() }, 1);
    let mut nodes = world.living();
    nodes.retain(|node| *node != world.clients[crowd.members[0]].node);
    let mut expected: BTreeSet<String> = world.oracle().nicks(ROOM);

    let mut meta = Meta::default();
    let mut gateway = Gateway::take_over(&mut world, nodes[0], meta.clone());
    let failover_round = world.up_to(7);
    for round in 0..8 {
        let jid = address(USERS[world.up_to(3) as usize]);
        let ban = meta.bans().of(&jid).is_none().then(|| Ban { reason: None, actor: String::new(), time: UnixSeconds(round) });
        meta.apply(&MetaChange::Ban(jid, ban));

        gateway.pass_joins(&mut world);
        world.run_up_to(40);
        if world.up_to(1) == 0 {
            gateway.meta = meta.clone();
        }
        gateway.end_banned_sessions(&mut world);
        with_light_faults(&mut world);

        if round == failover_round {
            world.kill(gateway.node);
            world.declare_dead(gateway.node);
            world.elect_any();
            gateway = Gateway::take_over(&mut world, nodes[1], Meta::default());
        }
    }

    world.settle();
    gateway.meta = meta.clone();
    gateway.end_banned_sessions(&mut world);
    gateway.pass_joins(&mut world);
    world.run(3 * GRACE_MS);
    world.settle_and_check();

    expected.extend(USERS.into_iter().filter(|name| meta.bans().of(&address(name)).is_none()).map(str::to_owned));
    assert_eq!(world.oracle().nicks(ROOM), expected);
}

fn address(name: &str) -> BareJid {
    BareJid::from_stored(&format!("{name}@example.org"))
}
