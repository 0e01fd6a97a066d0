//! An account that takes all that it can. `CONCLAVE_GREEDY_SECONDS=600` makes the long run.

use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use Greed::*;
use conclave_testkit::Dev;

use crate::common::{CONCLAVE, RawClient};

const SHORT_SECONDS: u64 = 12;
const SHORT_MIB_MAX: u64 = 512;
const LONG_MIB_MAX: u64 = 1024;

/// How often a bystander sends a message that gets an error.
const TRIES: usize = 3;

/// The default limits.
const SESSIONS: usize = 32;
const ROOMS_PER_SESSION: usize = 1000;

/// Bytes of a text that just fits into a message, and of one that just fits into a presence.
const LONG: usize = 60_000;
const LONG_STATUS: usize = 8000;

/// How long a session that parks itself has a connection, and then has none.
const PARKING: Duration = Duration::from_secs(3);

/// What one session does.
#[derive(Clone, Copy, PartialEq)]
enum Greed {
    /// Creates persistent rooms, and fills their histories.
    Rooms,
    /// Fills the histories of the rooms of others.
    Histories,
    /// Enters rooms, with long presences and with short ones.
    Seats,
    /// Fills the lists of members, and asks for them.
    Members,
    /// Sends stanzas that take much memory once they are parsed.
    Elements,
    /// These ask for a long history again and again.
    NeverReads,
    NeverAcknowledges,
    Parks,
}

const GREEDS: [Greed; 8] = [Rooms, Histories, Seats, Members, Elements, NeverReads, NeverAcknowledges, Parks];

fn join(room: &str, nick: usize, status_bytes: usize) -> String {
    let status = "x".repeat(status_bytes);
    format!(
        "<presence to='{room}@conference.localhost/{nick}'><status>{status}</status>\
         <x xmlns='http://jabber.org/protocol/muc'/></presence>"
    )
}

fn iq(room: &str, kind: &str, namespace: &str, content: &str) -> String {
    format!(
        "<iq type='{kind}' id='i' to='{room}@conference.localhost'>\
         <query xmlns='http://jabber.org/protocol/muc#{namespace}'>{content}</query></iq>"
    )
}

fn create(room: &str, nick: usize) -> String {
    let form = "<x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_persistentroom'><value>1</value></field></x>";
    join(room, nick, 0) + &iq(room, "set", "owner", form)
}

fn talk(room: &str, content: &str) -> String {
    format!("<message type='groupchat' to='{room}@conference.localhost'><body>.</body><x xmlns='x'>{content}</x></message>")
}

fn fill_history(room: &str) -> String {
    talk(room, &"x".repeat(LONG)).repeat(8)
}

impl Greed {
    /// The next stanzas of a session. The admin has made `open_rooms`.
    fn stanzas(self, session: usize, step: usize, open_rooms: usize) -> String {
        let (own, open) = (format!("own{session}-{step}"), format!("open{}", (session * 31 + step) % open_rooms));
        match self {
            Rooms => create(&own, session) + &fill_history(&own),
            Histories => join(&open, session, 0) + &fill_history(&open),
            Seats => join(&open, session, if step.is_multiple_of(2) { LONG_STATUS } else { 0 }),
            Members => {
                let room = format!("members{session}-{}", step / 100);
                let items: String = (0..200).map(|item| format!("<item jid='{step}-{item}@h' affiliation='member'/>")).collect();
                let list = iq(&room, "get", "admin", "<item affiliation='member'/>");
                create(&room, session) + &iq(&room, "set", "admin", &items) + &list
            }
            Elements => join(&open, session, 0) + &talk(&open, &"<a/>".repeat(LONG / 4)),
            NeverReads | NeverAcknowledges | Parks => join("history", session, 0),
        }
    }

    /// Logs in again whenever the server ends the session.
    fn run(self, session: usize, node: SocketAddr, open_rooms: usize, is_over: &AtomicBool) {
        let mut stanzas = (0..).map(|step| self.stanzas(session, step, open_rooms));
        while !is_over.load(Ordering::Relaxed) {
            let Some(mut client) = try_to_bind(node, session) else { continue };
            if matches!(self, NeverReads | NeverAcknowledges | Parks) {
                client.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>");
            }
            let since = Instant::now();
            let stays = || !is_over.load(Ordering::Relaxed) && (self != Parks || since.elapsed() < PARKING);
            while stanzas.next().is_some_and(|stanzas| self.write(&mut client, stanzas.as_bytes(), stays)) {}
            drop(client);
            if self == Parks {
                thread::sleep(PARKING);
            }
        }
    }

    /// Writes as fast as the server reads. Returns whether the connection goes on.
    fn write(self, client: &mut RawClient, mut rest: &[u8], stays: impl Fn() -> bool) -> bool {
        let (tcp, mut buffer) = (&mut client.tcp, vec![0; 256 * 1024]);
        tcp.set_write_timeout(Some(Duration::from_millis(20))).unwrap();
        tcp.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
        while !rest.is_empty() && stays() {
            match tcp.write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(_) => return false,
            }
            while self != NeverReads && stays() && tcp.read(&mut buffer).is_ok_and(|read| read > 0) {}
        }
        rest.is_empty()
    }
}

/// A busy cluster may tell the account to wait.
fn try_to_bind(node: SocketAddr, session: usize) -> Option<RawClient> {
    let mut client = RawClient::after(node, 3, "user", "unbound");
    let bind = format!("<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{session}</resource></bind>");
    client.ask(&format!("<iq type='set' id='b'>{bind}</iq>"), "</iq>").contains("</bind>").then_some(client)
}

/// Has a bystander's message committed. On a busy machine, an unoptimised program may run into the timeout of an edge.
fn say(bystander: &mut RawClient, text: &str) {
    let is_committed = (0..TRIES).any(|attempt| {
        let id = format!("id='{text} {attempt}'");
        bystander.send(&format!("<message type='groupchat' to='talk@conference.localhost' {id}><body>{text}</body></message>"));
        bystander.until(&id);
        bystander.until("</message>").contains(text)
    });
    assert!(is_committed, "a bystander was refused {TRIES} times");
}

fn addresses(dev: &Dev) -> Vec<SocketAddr> {
    dev.nodes().as_array().unwrap().iter().map(|node| node["c2s"].as_str().unwrap().parse().unwrap()).collect()
}

/// A process that has ended has no such figure.
fn peak_mib(process: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse::<u64>().ok());
    peak.expect("a node has ended") / 1024
}

/// Each session creates only as many rooms as fit into its burst of stanzas.
fn prepare_rooms(node: SocketAddr, open_rooms: usize) {
    for rooms in (0..open_rooms).collect::<Vec<_>>().chunks(50) {
        let mut admin = RawClient::after(node, 4, "admin", "rooms");
        rooms.iter().for_each(|room| admin.send(&create(&format!("open{room}"), SESSIONS)));
        rooms.iter().for_each(|_| drop(admin.until("type='result'/>")));
    }
    let mut admin = RawClient::after(node, 4, "admin", "rooms");
    admin.send(&(create("history", SESSIONS) + &fill_history("history")));
    admin.say("history", "full");
}

/// Ends the greedy sessions, also if a check fails.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn an_account_that_sends_all_that_its_limits_allow_fills_no_node_and_silences_nobody() {
    let seconds = std::env::var("CONCLAVE_GREEDY_SECONDS").map_or(SHORT_SECONDS, |seconds| seconds.parse().unwrap());
    let mib_max = if seconds > SHORT_SECONDS { LONG_MIB_MAX } else { SHORT_MIB_MAX };
    let dev = CONCLAVE.dev(&["--nodes", "3", "--limits"]);
    let (nodes, processes) = (addresses(&dev), [0, 1, 2].map(|node| dev.process_of(node)));
    let open_rooms = ROOMS_PER_SESSION.min(4 * seconds as usize);
    prepare_rooms(nodes[0], open_rooms);
    let mut bystanders = [("user2", 0), ("user3", 1), ("user3", 2)].map(|(user, node)| {
        let mut bystander = RawClient::after(nodes[node], 4, user, &node.to_string());
        bystander.enter("talk", &node.to_string());
        if node == 0 {
            bystander.open_room("talk");
        }
        bystander
    });

    let (is_over, end) = (&AtomicBool::new(false), Instant::now() + Duration::from_secs(seconds));
    thread::scope(|scope| {
        let _stop = Stop(is_over);
        for session in 0..SESSIONS {
            let node = nodes[session % nodes.len()];
            scope.spawn(move || GREEDS[session % GREEDS.len()].run(session, node, open_rooms, is_over));
        }
        for round in (0..).take_while(|_| Instant::now() < end) {
            let text = format!("word {round}");
            bystanders.rotate_left(1);
            say(&mut bystanders[0], &text);
            bystanders[1..].iter_mut().for_each(|bystander| drop(bystander.until(&text)));
            let peaks = processes.map(peak_mib);
            assert!(peaks.iter().all(|peak| *peak < mib_max), "the nodes took {peaks:?} MiB");
        }
    });
    println!("the nodes took at most {:?} MiB", processes.map(peak_mib));
}

/// With five nodes, none has replicas of all shards.
#[test]
fn bursts_at_five_nodes_exceed_no_limit_on_rooms() {
    const ROOMS_MAX: usize = 30;
    let dev = CONCLAVE.dev(&["--nodes", "5"]);
    let mut stayers = Vec::new();
    for (user, setting, value) in [("user", "rooms_per_account_max", ROOMS_MAX), ("user2", "rooms_max", ROOMS_MAX + 10)] {
        // The command returns when the node at which it runs knows the value.
        (1..=5).for_each(|node| drop(dev.on(node, &["settings", "set", setting, &value.to_string()])));
        let log_in = |(node, address): (usize, SocketAddr)| RawClient::after(address, 4, user, &node.to_string());
        let mut clients: Vec<_> = addresses(&dev).into_iter().enumerate().map(log_in).collect();
        for (node, client) in clients.iter_mut().enumerate() {
            (0..ROOMS_MAX).for_each(|room| client.send(&join(&format!("{user}-{node}-{room}"), 0, 0)));
        }
        let created =
            |client: &mut RawClient| (0..ROOMS_MAX).filter(|_| client.until("</presence>").contains("code='201'")).count();
        let created: usize = clients.iter_mut().map(created).sum();

        // The limits are exact only while each node answers in time.
        let allowed = if stayers.is_empty() { ROOMS_MAX } else { 10 };
        let said = dev.said();
        assert!(created <= allowed || !said.contains("a count of rooms timed out"), "the machine was too slow:\n{said}");
        assert_eq!(created, allowed, "{setting}\n{said}");
        stayers.push(clients);
    }
}
