//! Direct messages with hints and preferences, to devices that never read their archives and often vanish (I34).

use std::collections::BTreeSet;

use conclave_accounts::BindOptions;
use conclave_xmpp::{Element, Session, ns};

use super::client_stream::{ClientStream, State};
use super::cluster::Cluster;
use super::lifetime::Login;
use super::meta::account;
use super::play::{Play, WAIT_MAX};
use crate::simulation::World;
use crate::traffic::client::{is_error, stanza};

/// The first two are contacts, and the third is a stranger to both. The second archives nothing.
const NAMES: [&str; 3] = ["ann", "bob", "cat"];
const RESOURCES: [&str; 2] = ["phone", "tablet"];
/// No device binds this resource.
const ABSENT: &str = "/attic";
const HINTS: [Option<&str>; 5] = [None, None, Some("no-permanent-store"), Some("no-store"), Some("no-copy")];

/// The grace period, and how long a session stays parked, in milliseconds. Some rests are longer.
const GRACE_MS: u64 = 1000;
const RESTS_MS: [u64; 4] = [0, 100, 600, 2500];

/// The longest pause between two actions of a device, in milliseconds.
const PAUSE_MS_MAX: u64 = 200;

/// How many faults a play has, and the longest time between two of them, in milliseconds.
const FAULTS: usize = 5;
const FAULT_PAUSE_MAX: u64 = 1200;

/// Long enough for a vanished session to expire, and for its messages to come again, in milliseconds.
const EXPIRY_MS: u64 = 2500;

pub struct Mailboxes {
    pub play: Play,
    devices: Vec<Device>,
    messages: Vec<SentMessage>,
    is_lively: bool,
    last_session: u64,
    /// How many messages have arrived, counting duplicates.
    arrivals: usize,
}

struct Device {
    name: &'static str,
    resource: &'static str,
    session: u64,
    stream: Option<ClientStream>,
    rests_until: u64,
}

/// Its id is its position among the play's messages.
#[derive(Debug)]
struct SentMessage {
    session: u64,
    /// Its number among the session's stanzas.
    number: u64,
    to: &'static str,
    hint: Option<&'static str>,
    /// The resource of a `normal` message, which is for that resource alone.
    only_for: Option<&'static str>,
    is_of_stranger: bool,
    is_acknowledged: bool,
    is_taken: bool,
    is_returned: bool,
}

impl Mailboxes {
    pub fn start(seed: u64) -> Mailboxes {
        let devices_of = |name| RESOURCES.map(|resource| Device { name, resource, session: 0, stream: None, rests_until: 0 });
        let mut boxes = Mailboxes {
            play: Play::without_phones(Cluster::start(seed, &NAMES, GRACE_MS)),
            devices: NAMES.into_iter().flat_map(devices_of).collect(),
            messages: Vec::new(),
            is_lively: false,
            last_session: 0,
            arrivals: 0,
        };
        boxes.settle();

        boxes.send_as("bob", &format!("<iq type='set' id='prefs'><prefs xmlns='{}' default='never'/></iq>", ns::MAM));
        for kind in ["subscribe", "subscribed"] {
            for (name, contact) in [("ann", "bob"), ("bob", "ann")] {
                boxes.send_as(name, &format!("<presence type='{kind}' to='{}'/>", account(contact)));
            }
            boxes.settle();
        }
        boxes
    }

    /// Lets the devices talk and vanish under these faults. Then ends all faults.
    pub fn endure(&mut self, faults: &[fn(&Play)]) {
        self.is_lively = true;
        for _ in 0..FAULTS {
            self.run(self.play.cluster.up_to(FAULT_PAUSE_MAX));
            self.play.cluster.pick(faults)(&self.play);
        }

        self.run_until(|boxes| boxes.play.has_recovered());
        self.is_lively = false;
        self.play.cluster.each_shard(World::heal);
        self.settle();
    }

    pub fn check(mut self) {
        assert!(self.messages.iter().any(|message| message.is_taken), "no verdict on I34: no message has arrived");
        self.run_until(|boxes| boxes.missing().is_none());
        if let Some((id, message)) = self.missing() {
            panic!("I34: message {id} has neither arrived nor gone back: {message:?}");
        }

        // What all devices have acknowledged must not come again at their next logins.
        self.run(EXPIRY_MS);
        self.settle();
        let arrivals = self.arrivals;
        self.devices.iter_mut().filter_map(|device| device.stream.take()).for_each(ClientStream::log_out);
        self.settle();
        self.run(GRACE_MS);
        assert_eq!(self.arrivals, arrivals, "I34: a message that was taken comes again");
    }

    fn missing(&self) -> Option<(usize, &SentMessage)> {
        let living: BTreeSet<u64> = self.devices.iter().map(|device| device.session).collect();
        self.messages.iter().enumerate().find(|(_, message)| {
            let may_be_refused = message.hint == Some("no-store") || message.only_for.is_some();
            // A stranger gets no error, and an error reaches only a session that is still there.
            let may_vanish = may_be_refused && (message.is_of_stranger || !living.contains(&message.session));
            message.is_acknowledged && !message.is_taken && !message.is_returned && !may_vanish
        })
    }

    fn send_as(&mut self, name: &str, xml: &str) {
        let device = self.devices.iter_mut().find(|device| device.name == name);
        device.and_then(|device| device.stream.as_mut()).expect("the account is online").send(stanza(xml));
    }

    fn settle(&mut self) {
        let is_settled =
            |device: &Device| device.stream.as_ref().is_some_and(|stream| stream.state == State::Online && stream.is_settled());
        self.run(PAUSE_MS_MAX);
        assert!(self.run_until(|boxes| boxes.devices.iter().all(is_settled)), "I20: no rest:\n{}", self.play.unrest());
        self.run(PAUSE_MS_MAX);
    }

    fn now(&self) -> u64 {
        self.play.cluster.tasks.now()
    }

    fn run(&mut self, milliseconds: u64) {
        let end = self.now() + milliseconds;
        self.run_until(|boxes| boxes.now() >= end);
    }

    /// Returns false after a timeout.
    fn run_until(&mut self, holds: impl Fn(&Mailboxes) -> bool) -> bool {
        let end = self.now() + WAIT_MAX;
        while !holds(self) && self.now() < end {
            self.play.cluster.step();
            (0..self.devices.len()).for_each(|device| self.step(device));
        }
        holds(self)
    }

    /// A resting device reads nothing, so stanzas collect in its connection.
    fn step(&mut self, at: usize) {
        if self.is_lively && self.now() < self.devices[at].rests_until {
            return;
        }
        // An app that quits closes its stream, and reads no more.
        if self.is_lively && self.play.cluster.once_in(40) {
            return self.devices[at].stream.take().into_iter().for_each(ClientStream::log_out);
        }
        self.read(at);

        let device = &mut self.devices[at];
        let Some(stream) = &mut device.stream else { return self.log_in(at) };
        match stream.state {
            State::Away if stream.is_bound() => self.play.cluster.pick_serving().iter().for_each(|node| stream.connect(node)),
            State::Away | State::Refused => device.stream.take().into_iter().for_each(ClientStream::abandon),
            State::Online if self.is_lively => self.act(at),
            State::Online | State::Resuming => {}
        }
    }

    fn log_in(&mut self, at: usize) {
        let Some(process) = self.play.cluster.pick_serving() else { return };
        self.last_session += 1;

        let device = &mut self.devices[at];
        device.session = self.last_session;
        let jid = account(device.name).with_resource(device.resource).expect("it is a resource");
        let options = BindOptions { syncs: false, carbons: self.play.cluster.once_in(2) };

        let mut stream = ClientStream::new(Login { session: Session { jid, id: device.session }, options, is_resumable: true });
        stream.send(stanza("<presence/>"));
        stream.connect(&process);
        device.stream = Some(stream);
    }

    fn read(&mut self, at: usize) {
        let Device { name, session, stream: Some(stream), .. } = &mut self.devices[at] else { return };
        let stanzas = stream.read();
        if !stanzas.is_empty() {
            stream.acknowledge();
        }

        for arrived in stanzas.iter().map(without_carbon).filter(|stanza| stanza.name() == "message") {
            let Some(id) = arrived.attribute("id").and_then(|id| id.parse::<usize>().ok()) else { continue };
            let message = &mut self.messages[id];
            message.is_returned |= is_error(arrived);
            message.is_taken |= message.to == *name;
            self.arrivals += 1;
            assert!(!message.is_taken || message.only_for != Some(ABSENT), "I34: message {id} has reached the wrong device");
        }

        // Not earlier: after a resumption, the error for a stanza follows its acknowledgement.
        if stream.has_read_all() {
            for message in self.messages.iter_mut().filter(|message| message.session == *session) {
                message.is_acknowledged = message.number <= stream.acknowledged;
            }
        }
    }

    fn act(&mut self, at: usize) {
        let cluster = &self.play.cluster;
        let device = &mut self.devices[at];
        let Some(mut stream) = device.stream.take() else { return };

        if cluster.once_in(8) {
            device.rests_until = cluster.tasks.now() + cluster.pick(&RESTS_MS);
            if cluster.once_in(2) {
                stream.abandon();
            } else {
                stream.disconnect(cluster.once_in(2));
                device.stream = Some(stream);
            }
            return;
        }

        let others: Vec<&str> = NAMES.into_iter().filter(|name| *name != device.name).collect();
        let to = *cluster.pick(&others);
        let resource = *cluster.pick(&["", "/phone"]);
        let hint = *cluster.pick(&HINTS);

        let id = self.messages.len();
        let only_for = match id % 10 {
            4 => Some("/phone"),
            9 => Some(ABSENT),
            _ => None,
        };
        let kind = if only_for.is_some() { "normal" } else { "chat" };
        let address = format!("{}{}", account(to), only_for.unwrap_or(resource));
        let text = format!("<message type='{kind}' id='{id}' to='{address}'><body>Hello</body></message>");
        stream.send(stanza(&text).with_children(hint.map(|hint| Element::new(hint, ns::HINTS))));

        self.messages.push(SentMessage {
            session: device.session,
            number: stream.sent() as u64,
            to,
            hint,
            only_for,
            is_of_stranger: [device.name, to].contains(&"cat"),
            is_acknowledged: false,
            is_taken: false,
            is_returned: false,
        });
        device.rests_until = cluster.tasks.now() + cluster.up_to(PAUSE_MS_MAX);
        device.stream = Some(stream);
    }
}

/// The message inside the carbon of a received message, or else `stanza`.
fn without_carbon(stanza: &Element) -> &Element {
    let inner = || stanza.child("received", ns::CARBONS)?.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT);
    inner().unwrap_or(stanza)
}
