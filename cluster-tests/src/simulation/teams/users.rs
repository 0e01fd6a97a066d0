//! Users who log in, join, and edit the very contacts, bookmarks and affiliations that groups give.

use std::collections::BTreeMap;

use conclave_accounts::{BindOptions, SessionRequest};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{Attachment, Element, Stanza, ns};

use super::{OWN_NICK, OWNER, ROOMS, USERS, account, marks};
use crate::simulation::{World, stanzas};

/// The newest client of each account.
#[derive(Default)]
pub struct Users(BTreeMap<&'static str, usize>);

impl Users {
    pub fn settle_in(world: &mut World) -> Users {
        // Only an admin can create a room at the address of a destroyed one.
        world.appoint_admin(account(OWNER));

        let mut users = Users::default();
        for room in ROOMS {
            let owner = users.client(world, OWNER);
            create_room(world, owner, room);
        }
        for name in USERS {
            users.edit_lists(world, name);
        }
        assert!(world.run_until(10_000, World::is_quiet), "the users get no answers: {}", world.unrest());

        let oracle = world.oracle();
        assert_eq!(marks::suitable_rooms(oracle.replica.shard()).len(), ROOMS.len(), "the rooms are not created");
        users
    }

    pub fn act(&mut self, world: &mut World) {
        let name = *world.net.dice.pick(&USERS);
        let room = *world.net.dice.pick(&ROOMS);
        let client = self.client(world, name);

        match world.up_to(9) {
            0 => world.disconnect(client),
            1 | 2 => self.moderate(world, room, name),
            3..=5 => world.send(client, stanzas::join(room, name, None)),
            _ => self.edit_lists(world, name),
        }
    }

    fn moderate(&mut self, world: &mut World, room: &str, name: &str) {
        let owner = self.client(world, OWNER);
        if !exists(world, room) {
            create_room(world, owner, room);
        } else if world.net.once_in(12) {
            let query = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
            world.send(owner, stanzas::iq(room, "destroy", query));
            create_room(world, owner, room);
        } else {
            let affiliation = *world.net.dice.pick(&["none", "none", "none", "none", "member", "admin", "outcast"]);
            world.send(owner, stanzas::affiliate(room, "affiliate", account(name).as_str(), affiliation));
        }
    }

    fn edit_lists(&mut self, world: &mut World, name: &'static str) {
        let contact = account(USERS[world.net.dice.below(USERS.len())]);
        let room = *world.net.dice.pick(&ROOMS);
        let roster =
            |attributes: &str| set(&format!("<query xmlns='{}'><item jid='{contact}' {attributes}/></query>", ns::ROSTER));
        let bookmark = |verb: &str, payload: &str| {
            let request = format!("<{verb} node='{}'><item id='{room}'>{payload}</item></{verb}>", ns::BOOKMARKS);
            set(&format!("<pubsub xmlns='{}'>{request}</pubsub>", ns::PUBSUB))
        };

        let xml = match world.up_to(8) {
            0 => roster(""),
            1 => roster("name='Friend'"),
            2..=4 => roster("subscription='remove'"),
            5 => format!("<presence to='{contact}' type='subscribed'/>"),
            6 => bookmark("publish", &format!("<conference xmlns='{}'><nick>{OWN_NICK}</nick></conference>", ns::BOOKMARKS)),
            7 => bookmark("retract", ""),
            _ => set(&format!("<query xmlns='{}'><storage xmlns='{}'/></query>", ns::PRIVATE, ns::BOOKMARKS_OLD)),
        };
        let stanza = Stanza::from_element(stanzas::parse(xml.as_bytes())).unwrap_or_else(|error| panic!("{xml}: {error:?}"));
        let client = self.client(world, name);
        world.ask(client, RequestKind::AccountStanza(stanza));
    }

    /// Logs in, unless the account has a connection.
    fn client(&mut self, world: &mut World, name: &'static str) -> usize {
        if let Some(client) = self.0.get(name).copied().filter(|client| world.clients[*client].connected) {
            return client;
        }

        let nodes = world.living();
        let node = *world.net.dice.pick(&nodes);
        let client = world.connect(name, node);
        self.0.insert(name, client);

        let session = world.clients[client].session.clone();
        let bind = SessionRequest::Bind { session, attachment: Attachment::default(), options: Some(BindOptions::default()) };
        world.ask(client, RequestKind::Session(bind));
        client
    }
}

fn set(payload: &str) -> String {
    format!("<iq type='set' id='edit'>{payload}</iq>")
}

fn exists(world: &World, room: &str) -> bool {
    let leader = world.leader().and_then(|node| world.replica_task(node));
    leader.is_some_and(|task| marks::suitable_rooms(task.replica().shard()).iter().any(|(jid, _)| jid.as_str() == room))
}

fn create_room(world: &mut World, owner: usize, room: &str) {
    world.send(owner, stanzas::join(room, OWNER, None));
    world.send(owner, stanzas::configure(room, "close", &[("persistentroom", "1"), ("membersonly", "1")]));
}
