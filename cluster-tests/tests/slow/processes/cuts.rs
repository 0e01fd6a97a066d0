//! The connection between two nodes is cut while the third node reaches both. I2, I15: an occupant on the far side goes on
//! receiving, or is told that it is out.

use std::time::Duration;

use cluster_tests::arena::passage::Passage;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::client::{SERVICE, codes, error_of, is_groupchat, is_presence_of, is_unavailable};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_xmpp::{Element, ns};
use tokio::time::Instant;

use super::three;

/// Long enough for a node to count as dead, which takes 5 s, and for its occupants to lose their seats afterwards.
const CUT_FOR: Duration = Duration::from_secs(12);

/// How long occupants of a node that counts as dead keep their seats.
const GRACE_MS: &str = "2000";

/// Between two rounds of messages.
const BETWEEN: Duration = Duration::from_millis(200);

/// Within this time an occupant receives each message, or is told that it is out of the room. A node gives up a home after 5 s.
const NO_SILENCE_FOR: Duration = LIMIT;

/// The nicks of the occupants at the home, at the third node and at the edge.
const NEAR: &str = "Near";
const MIDDLE: &str = "Middle";
const FAR: &str = "Far";

/// The test looks through this many rooms for one with the home that it needs. With six shards over three nodes, one of them has
/// that home.
const ROOMS_MAX: usize = 100;

/// Which node leads meta. That node declares another node dead if it does not hear from it.
#[derive(Clone, Copy, Debug)]
enum Meta {
    AtHome,
    AtEdge,
    Elsewhere,
}

/// What happens to an occupant that waits for a message.
#[derive(PartialEq, Eq, Debug)]
enum Outcome {
    /// The message came.
    Heard,
    /// The occupant had sent the message itself, and it came back as an error of type `wait`.
    Wait,
    /// The occupant was removed from the room, and was told so.
    Told(String),
}

/// A room with three occupants. The connection between the room's home and the edge of the far occupant will be cut.
struct Scene {
    cluster: ProcessCluster,
    room: String,
    home: u32,
    edge: u32,
    third: u32,
    /// The occupant at the home.
    near: ClusterClient,
    /// The occupant at the third node.
    middle: ClusterClient,
    /// The occupant at the edge.
    far: ClusterClient,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_is_left_in_silence_behind_a_silent_wire() {
    for meta in cases(&[Meta::AtHome]) {
        never_in_silence(Passage::held(), meta).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_is_left_in_silence_behind_a_wire_that_closes() {
    for meta in cases(&[Meta::AtEdge]) {
        never_in_silence(Passage::closed(), meta).await;
    }
}

/// All places of meta with `CONCLAVE_EVERY_CUT`, and otherwise only `few`.
fn cases(few: &[Meta]) -> Vec<Meta> {
    let every = std::env::var_os("CONCLAVE_EVERY_CUT").is_some();
    if every { vec![Meta::AtHome, Meta::AtEdge, Meta::Elsewhere] } else { few.to_vec() }
}

async fn never_in_silence(passage: Passage, meta: Meta) {
    let mut scene = Scene::set(meta).await;
    let what = format!("{passage:?}, meta {meta:?}: home {}, edge {}, third {}", scene.home, scene.edge, scene.third);
    scene.cluster.cut(scene.home, scene.edge, passage);
    let mut told = Vec::from_iter(scene.talk_while_cut(&what).await);
    scene.cluster.mend();
    scene.all_hear_each_other_again(&mut told).await;
    // I15: an occupant that was not told that it is out never left for the others. An occupant that was told leaves once.
    for client in [&mut scene.near, &mut scene.middle, &mut scene.far] {
        let passed = client.passed();
        for nick in [NEAR, MIDDLE, FAR] {
            let left = passed.iter().filter(|stanza| is_presence_of(stanza, &scene.room, nick) && is_unavailable(stanza)).count();
            let may = usize::from(told.iter().any(|(told, _)| *told == nick));
            assert!(left <= may, "{what}: {} saw {nick} leave {left} times; told: {told:?}", client.jid());
        }
    }
}

impl Scene {
    async fn set(meta: Meta) -> Scene {
        let cluster = three(&[("CONCLAVE_DETACH_GRACE_MS", GRACE_MS)]);
        let (room, [home, edge, third]) = place(&cluster, meta);
        let mut near = cluster.client(home, "user", "cut").await;
        near.create(&room, NEAR, &[]).await;
        let mut middle = cluster.client(third, "user2", "cut").await;
        middle.enter(&room, MIDDLE).await;
        let mut far = cluster.client(edge, "user3", "cut").await;
        far.enter(&room, FAR).await;
        let mut scene = Scene { cluster, room, home, edge, third, near, middle, far };
        assert_eq!(scene.said(NEAR, "before").await, Ok((NEAR, Outcome::Heard)));
        for client in [&mut scene.near, &mut scene.middle, &mut scene.far] {
            drop(client.passed());
        }
        scene
    }

    /// The near and the far occupant speak in turn until [`CUT_FOR`] is over, and wait for each message. If an occupant is told
    /// that it is out, the talk ends, and its nick and the stanza that told it are returned.
    async fn talk_while_cut(&mut self, what: &str) -> Option<(&'static str, String)> {
        let (start, mut heard) = (Instant::now(), 0);
        for round in 0.. {
            for nick in [NEAR, FAR] {
                let outcome = self.said(nick, &format!("{nick}-{round}")).await;
                match outcome.unwrap_or_else(|why| panic!("{what}, {:?} after the cut: {why}", start.elapsed())) {
                    (who, Outcome::Told(why)) => return Some((who, why)),
                    (_, Outcome::Heard) => heard += 1,
                    (_, Outcome::Wait) => {}
                }
            }
            if start.elapsed() > CUT_FOR {
                break;
            }
            tokio::time::sleep(BETWEEN).await;
        }
        assert!(heard > 0, "{what}: there is a majority, but it commits no message");
        None
    }

    /// One occupant sends a message. When the sender receives it, it is committed: all others must receive it too, or be told
    /// that they are out. Returns the outcome, and the nick of the occupant that it concerns.
    async fn said(&mut self, nick: &'static str, id: &str) -> Result<(&'static str, Outcome), String> {
        let room = self.room.clone();
        let mut clients = [(NEAR, &mut self.near), (MIDDLE, &mut self.middle), (FAR, &mut self.far)];
        clients.sort_by_key(|(other, _)| *other != nick);
        clients[0].1.say(&room, id).await;
        for (at, (other, client)) in clients.into_iter().enumerate() {
            let outcome = outcome(client, &room, other, id).await.map_err(|why| format!("{other}, {id}: {why}"))?;
            match outcome {
                Outcome::Heard => {}
                Outcome::Wait if at > 0 => return Err(format!("{other} has the error of {nick}, {id}")),
                Outcome::Wait | Outcome::Told(_) => return Ok((other, outcome)),
            }
        }
        Ok((nick, Outcome::Heard))
    }

    /// The connection between the nodes is whole again. The occupant that was told that it is out enters again. The others have
    /// missed nothing. A node may learn only now that it was declared dead, and then resets the sessions that have expired.
    async fn all_hear_each_other_again(&mut self, told: &mut Vec<(&'static str, String)>) {
        for (nick, _) in told.iter() {
            self.enter_again(nick).await;
        }
        let start = Instant::now();
        for nick in [NEAR, MIDDLE, FAR] {
            for attempt in 0.. {
                match self.said(nick, &format!("{nick}-after-{attempt}")).await.unwrap() {
                    (_, Outcome::Heard) => break,
                    (who, Outcome::Told(why)) => {
                        let may = who != MIDDLE && why.contains("has missed stanzas") && told.iter().all(|(out, _)| *out != who);
                        assert!(may, "the wire is whole, and {who} is told {why}; before: {told:?}");
                        told.push((who, why));
                        self.enter_again(who).await;
                    }
                    (who, Outcome::Wait) => assert!(start.elapsed() < LIMIT, "timed out waiting for service to {who}"),
                }
            }
        }
    }

    async fn enter_again(&mut self, nick: &str) {
        let (node, user, client) = match nick {
            NEAR => (self.home, "user", &mut self.near),
            MIDDLE => (self.third, "user2", &mut self.middle),
            _ => (self.edge, "user3", &mut self.far),
        };
        *client = let_in_again(&self.cluster.door(node), user).await;
        client.enter(&self.room, nick).await;
    }
}

/// Logs in, for as long as the node answers `wait`. A node that has just found the others again may do that.
async fn let_in_again(door: &str, user: &str) -> ClusterClient {
    let start = Instant::now();
    loop {
        match ClusterClient::open(door, user, "again").await {
            Ok(client) => return client,
            Err(error) => {
                let waits = error.to_string().contains("type='wait'") && start.elapsed() < LIMIT;
                assert!(waits, "{user} does not get in {:?} after the wire is whole: {error}", start.elapsed());
            }
        }
    }
}

/// Returns a room, and its home, edge and third node, so that meta is led where the test wants it. First waits until leadership
/// is spread over the nodes, because it would move later otherwise.
fn place(cluster: &ProcessCluster, meta: Meta) -> (String, [u32; 3]) {
    let nodes = cluster.nodes();
    let status = cluster.await_status(1, "leaders that are spread", |status| {
        let led = nodes
            .iter()
            .map(|node| status.groups.iter().filter(|group| group.shard.is_some() && group.leader == Some(*node)).count());
        led.min() >= Some(status.groups.len() / nodes.len())
    });
    let leader = status.groups.iter().find(|group| group.shard.is_none()).and_then(|group| group.leader).expect("meta has one");
    let at_home = matches!(meta, Meta::AtHome);
    let found = (0..ROOMS_MAX).map(|number| format!("cut{number}")).find_map(|room| {
        let home = cluster.home(&format!("{room}@{SERVICE}"));
        ((home == leader) == at_home).then_some((room, home))
    });
    let (room, home) = found.expect("a room with such a home");
    let others: Vec<u32> = nodes.iter().copied().filter(|node| *node != home).collect();
    // If there is a choice, the edge is not the first node. An edge tries the replicas one by one, and then comes to that of its
    // own node before that of the third node.
    let is_edge = |node: &u32| if at_home { *node != nodes[0] } else { matches!(meta, Meta::AtEdge) == (*node == leader) };
    let edge = *others.iter().find(|node| is_edge(node)).expect("there are three");
    let third = *others.iter().find(|node| **node != edge).expect("there are three");
    (room, [home, edge, third])
}

/// An error means that the occupant heard nothing in time, or received something that it must not receive.
async fn outcome(client: &mut ClusterClient, room: &str, nick: &str, id: &str) -> Result<Outcome, String> {
    let is_it = |stanza: &Element| stanza.is("message", ns::CLIENT) && stanza.attribute("id") == Some(id);
    let own = |stanza: &Element| codes(stanza).contains(&"110") && codes(stanza).contains(&"333");
    let out = |stanza: &Element| is_presence_of(stanza, room, nick) && is_unavailable(stanza) && own(stanza);
    let ends = |stanza: &Element| is_it(stanza) || out(stanza) || stanza.is("error", ns::STREAM);
    match client.try_until(NO_SILENCE_FOR, ends).await {
        Ok(Some(stanza)) if is_it(&stanza) && is_groupchat(&stanza) => Ok(Outcome::Heard),
        Ok(Some(stanza)) if is_it(&stanza) && error_of(&stanza).starts_with("wait ") => Ok(Outcome::Wait),
        Ok(Some(stanza)) if is_it(&stanza) => Err(stanza.to_string()),
        Ok(Some(stanza)) => Ok(Outcome::Told(stanza.to_string())),
        Ok(None) => Err(format!("silence for {NO_SILENCE_FOR:?}")),
        Err(closed) => Err(format!("its connection ended without a word: {closed}")),
    }
}
