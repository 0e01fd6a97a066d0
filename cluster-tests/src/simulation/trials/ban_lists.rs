//! Shared block lists that change while homes fail over, some of them with old meta.

use conclave_cluster::home::Directory;
use conclave_muc::OwnDomains;
use conclave_muc::ban_lists::{BanLists, hash_of};
use conclave_xmpp::BareJid;

use crate::simulation::{World, WorldSettings, stanzas};

const ROOM: &str = "open@rooms.example.org";
const MEMBER: &str = "friend@far.example";
const FOREIGNERS: [&str; 3] = [MEMBER, "eve@far.example", "mal@spam.example"];
const LISTABLE: [&str; 4] = [MEMBER, "eve@far.example", "far.example", "spam.example"];

/// The clients' node. It has no replica, and never fails.
pub(super) const EDGE: u32 = 4;

/// The room is temporary and has only foreign occupants, so it would end if a list removed them.
pub fn a_list_silences_and_changes_no_room(seed: u64) {
    let mut world = World::new(seed, settings());
    let clients = fill_room(&mut world);
    let before = describe_room(&world);

    for round in 0..12 {
        let listed: Vec<&str> = LISTABLE.into_iter().filter(|_| world.net.once_in(2)).collect();
        let informed: Vec<u32> = world.replica_nodes().into_iter().filter(|_| world.net.once_in(2)).collect();
        world.change_service(&informed, |service| service.ban_lists = list_of(&listed));

        let [member, ..] = speak(&mut world, clients, &format!("round{round}"));
        assert!(member, "a list has silenced a member");
    }

    let all = world.replica_nodes();
    world.change_service(&all, |service| service.ban_lists = list_of(&LISTABLE));
    assert_eq!(speak(&mut world, clients, "listed"), [true, false, false]);
    assert_eq!(describe_room(&world), before, "a list has changed the room");

    world.change_service(&all, |service| service.ban_lists = list_of(&[]));
    assert_eq!(speak(&mut world, clients, "free"), [true; 3]);
}

pub(super) fn settings() -> WorldSettings {
    let [accounts, rooms] = ["example.org", "rooms.example.org"].map(BareJid::from_stored);
    let directory = Directory { domains: OwnDomains { accounts, rooms, ..OwnDomains::default() }, ..Directory::default() };
    WorldSettings { nodes: EDGE, grace_ms: 60_000, directory, ..WorldSettings::default() }
}

fn list_of(addresses: &[&str]) -> BanLists {
    BanLists::from_iter([("lists.example/spam".into(), addresses.iter().copied().map(hash_of).collect())])
}

pub(super) fn settle(world: &mut World) {
    assert!(world.run_until(30_000, World::is_quiet), "the clients get no answers: {}", world.unrest());
}

fn fill_room(world: &mut World) -> [usize; 3] {
    let owner = world.connect("owner", EDGE);
    world.send(owner, stanzas::join(ROOM, "owner", None));
    world.send(owner, stanzas::configure(ROOM, "open", &[]));
    world.send(owner, stanzas::affiliate(ROOM, "member", MEMBER, "member"));
    settle(world);

    let clients = FOREIGNERS.map(|jid| world.connect_jid(&format!("{jid}/r"), EDGE));
    for client in clients {
        world.send(client, stanzas::join(ROOM, &format!("nick{client}"), None));
    }
    settle(world);

    world.send(owner, stanzas::leave(ROOM, "owner"));
    settle(world);
    clients
}

/// Each client says a line during a failover. Returns whose line the member has got.
fn speak(world: &mut World, clients: [usize; 3], round: &str) -> [bool; 3] {
    for client in clients {
        world.send(client, stanzas::say(ROOM, &format!("{round}-{client}")));
    }
    fail_over(world);

    clients.map(|client| {
        let id = format!("{round}-{client}");
        let copies = |reader: usize, kind: &str| {
            world.clients[reader].count(|stanza| stanza.attribute("id") == Some(&id) && stanza.attribute("type") == Some(kind))
        };

        let heard = copies(clients[0], "groupchat");
        assert_eq!(heard + copies(client, "error"), 1, "{id} must either arrive or be refused");
        heard == 1
    })
}

pub(super) fn fail_over(world: &mut World) {
    let pause = world.up_to(100);
    world.run(pause);

    let home = world.leader().expect("the world was quiet");
    if world.net.once_in(2) {
        world.kill(home);
    }
    world.elect(home % 3 + 1);
    world.run(1000);
    world.heal();
    settle(world);
}

/// The seats and the affiliations.
fn describe_room(world: &World) -> Vec<String> {
    let oracle = world.oracle();
    let room = oracle.replica.shard().room(&BareJid::from_stored(ROOM)).expect("the room has ended");
    let state = room.state().expect("the room has ended");

    let seats = room.seats().map(|(nick, seat)| format!("{nick}: {}", seat.session.jid));
    seats.chain(state.affiliates.iter().map(|(jid, record)| format!("{jid}: {:?}", record.affiliation))).collect()
}
