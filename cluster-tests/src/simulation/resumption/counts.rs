//! Guards the work between nodes that each kind of stanza causes. At everyday rates, that work decides the CPU time.
//!
//! Four contacts with two devices each share two rooms, on three nodes and without faults.

use std::array::from_fn;

use conclave_accounts::BindOptions;
use conclave_xmpp::Session;

use super::client_stream::ClientStream;
use super::cluster::Cluster;
use super::lifetime::Login;
use super::meta::account;
use super::{Play, ROOMS};
use crate::simulation::stanzas;
use crate::traffic::client::{is_error, stanza};

const COLUMNS: [&str; 6] = ["deliveries", "entries", "barriers", "journal batches", "frames", "positions"];

type Counts = [u64; COLUMNS.len()];

/// The totals of all nodes for `ACTIONS` actions. A failure prints the measured table.
const EXPECTED: [(Kind, Counts); 11] = [
    (Kind::Idle, [0, 0, 0, 0, 0, 0]),
    (Kind::RoomMessage, [192, 24, 0, 78, 48, 0]),
    (Kind::RoomMarker, [192, 24, 0, 76, 48, 0]),
    (Kind::RoomChatState, [192, 0, 24, 79, 48, 0]),
    (Kind::DirectMessage, [72, 50, 0, 107, 60, 6]),
    (Kind::TwoReceipts, [144, 98, 0, 162, 120, 5]),
    (Kind::DirectMarker, [72, 50, 0, 103, 60, 6]),
    (Kind::DirectChatState, [48, 0, 24, 67, 37, 0]),
    (Kind::Presence, [192, 65, 0, 158, 98, 2]),
    (Kind::LogoutAndLogin, [1464, 386, 96, 723, 520, 6]),
    (Kind::Resumption, [0, 48, 24, 102, 112, 2]),
];

const ACTIONS: usize = 24;

/// An unrelated change shifts the random delays, and so what shares a batch. A count that falls further fails too, so that the
/// table keeps each gain.
const TOLERANCE_PERCENT: u64 = 15;
const TOLERANCE_MIN: u64 = 3;

/// The time between two actions, as for most kinds in `load day`.
const PAUSE_MS: u64 = 100;

/// All contacts hear of a login or a logout within this time.
const LOGIN_MS: u64 = 700;

/// Homes log their bookkeeping within this time after the last stanza.
const BOOKKEEPING_MS: u64 = 6000;

const GRACE_MS: u64 = 120_000;

/// This seed gives three nodes, and the fastest network.
const SEED: u64 = 609;

/// Each shard has every second one.
const PEOPLE: [&str; 4] = ["ann", "bob", "don", "cat"];
const RESOURCES: [&str; 2] = ["desktop", "phone"];
const NODES: u32 = 3;

const TEXT: &str = "<body>Lunch at one?</body><active xmlns='http://jabber.org/protocol/chatstates'/>";
const MARKER: &str = "<displayed xmlns='urn:xmpp:chat-markers:0' id='read'/><store xmlns='urn:xmpp:hints'/>";
const RECEIPT: &str = "<received xmlns='urn:xmpp:receipts' id='read'/><store xmlns='urn:xmpp:hints'/>";
const CHAT_STATE: &str = "<composing xmlns='http://jabber.org/protocol/chatstates'/><no-store xmlns='urn:xmpp:hints'/>";

#[derive(Clone, Copy, Debug)]
enum Kind {
    Idle,
    RoomMessage,
    RoomMarker,
    RoomChatState,
    DirectMessage,
    TwoReceipts,
    DirectMarker,
    DirectChatState,
    Presence,
    LogoutAndLogin,
    Resumption,
}

#[test]
fn each_kind_of_stanza_costs_what_the_table_says() {
    let mut office = Office::start();
    let mut table = String::new();
    let mut differences = Vec::new();

    for (kind, expected) in EXPECTED {
        let measured = office.measure(kind);
        table += &format!("    (Kind::{kind:?}, {measured:?}),\n");

        for ((column, measured), expected) in COLUMNS.into_iter().zip(measured).zip(expected) {
            let is_exact = column == "deliveries" || expected == 0;
            let tolerance = if is_exact { 0 } else { TOLERANCE_MIN.max(expected * TOLERANCE_PERCENT / 100) };
            if measured.abs_diff(expected) > tolerance {
                differences.push(format!("{kind:?}: {measured} {column} instead of {expected}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}\n\n{table}", differences.join("\n"));
}

struct Office {
    play: Play,
    /// The desktops of all people, and then their phones.
    devices: Vec<ClientStream>,
    last_session: u64,
    deliveries: u64,
}

impl Office {
    fn start() -> Office {
        let mut play = Play::without_phones(Cluster::start(SEED, &PEOPLE, GRACE_MS));
        assert_eq!(play.cluster.running().len(), NODES as usize);
        play.run_until("the nodes", |play| play.cluster.running().iter().all(|process| process.is_serving()));

        let mut office = Office { play, devices: Vec::new(), last_session: 0, deliveries: 0 };
        for device in 0..PEOPLE.len() * RESOURCES.len() {
            office.log_in(device, 1 + device as u32 % NODES);
        }

        for kind in ["subscribe", "subscribed"] {
            for (desktop, name) in office.devices.iter_mut().zip(PEOPLE) {
                for contact in PEOPLE.into_iter().filter(|contact| *contact != name) {
                    desktop.send(stanza(&format!("<presence type='{kind}' to='{}'/>", account(contact))));
                }
            }
            office.run(BOOKKEEPING_MS);
        }
        office
    }

    fn measure(&mut self, kind: Kind) -> Counts {
        let before = self.totals();
        for number in 0..ACTIONS {
            self.act(kind, number);
            self.run(PAUSE_MS);
        }
        self.run(BOOKKEEPING_MS);
        assert!(self.devices.iter().all(ClientStream::is_settled), "{kind:?}: a device still waits");

        let after = self.totals();
        from_fn(|column| after[column] - before[column])
    }

    /// The devices act in turn, and each writes to all its contacts and to both rooms.
    fn act(&mut self, kind: Kind, number: usize) {
        let device = number % self.devices.len();
        let lap = number / self.devices.len();
        let next_node = 1 + self.devices[device].node % NODES;

        let room = ROOMS[(device + lap) % ROOMS.len()];
        let contact = account(PEOPLE[(device + 1 + lap % (PEOPLE.len() - 1)) % PEOPLE.len()]);
        let id = format!("{kind:?}-{number}");
        let to_room = |content| stanza(&format!("<message type='groupchat' to='{room}' id='{id}'>{content}</message>"));
        let to_contact = |content| stanza(&format!("<message type='chat' to='{contact}' id='{id}'>{content}</message>"));

        match kind {
            Kind::Idle => {}
            Kind::RoomMessage => self.devices[device].send(to_room(TEXT)),
            Kind::RoomMarker => self.devices[device].send(to_room(MARKER)),
            Kind::RoomChatState => self.devices[device].send(to_room(CHAT_STATE)),
            Kind::DirectMessage => self.devices[device].send(to_contact(TEXT)),
            Kind::TwoReceipts => {
                let both = self.devices.iter_mut().skip(device % PEOPLE.len()).step_by(PEOPLE.len());
                both.for_each(|stream| stream.send(to_contact(RECEIPT)));
            }
            Kind::DirectMarker => self.devices[device].send(to_contact(MARKER)),
            Kind::DirectChatState => self.devices[device].send(to_contact(CHAT_STATE)),
            Kind::Presence => self.devices[device].send(stanza(&format!("<presence><status>{id}</status></presence>"))),
            Kind::LogoutAndLogin => {
                self.devices.remove(device).log_out();
                self.run(LOGIN_MS);
                self.log_in(device, next_node);
            }
            Kind::Resumption => {
                self.devices[device].disconnect(true);
                self.devices[device].connect(&self.play.cluster.process(next_node));
            }
        }
    }

    fn log_in(&mut self, device: usize, node: u32) {
        let name = PEOPLE[device % PEOPLE.len()];
        let jid = account(name).with_resource(RESOURCES[device / PEOPLE.len()]).expect("it is a resource");
        self.last_session += 1;

        let mut stream = ClientStream::new(Login {
            session: Session { jid, id: self.last_session },
            options: BindOptions { syncs: true, carbons: true },
            is_resumable: true,
        });
        stream.connect(&self.play.cluster.process(node));
        stream.send(stanza("<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>"));
        stream.send(stanza("<presence/>"));
        ROOMS.iter().for_each(|room| stream.send(stanzas::join(room, name, None)));

        self.devices.insert(device, stream);
        self.run(LOGIN_MS);
    }

    /// Each device acknowledges at once what it receives.
    fn run(&mut self, milliseconds: u64) {
        let cluster = &self.play.cluster;
        let end = cluster.tasks.now() + milliseconds;
        while cluster.tasks.now() < end {
            cluster.step();
            for device in &mut self.devices {
                for arrived in device.read() {
                    assert!(!is_error(&arrived), "{arrived}");
                    self.deliveries += 1;
                    device.acknowledge();
                }
            }
        }
    }

    fn totals(&self) -> Counts {
        let cluster = &self.play.cluster;
        let shards = || cluster.shards.iter().map(|world| world.borrow());
        [
            self.deliveries,
            shards().map(|world| world.log.last()).sum(),
            shards().map(|world| world.net.sent.barriers).sum(),
            cluster.running().iter().map(|process| process.journal.made.get()).sum(),
            shards().map(|world| world.net.sent.frames).sum(),
            shards().map(|world| world.net.sent.positions).sum(),
        ]
    }
}
