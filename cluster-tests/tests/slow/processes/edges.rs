//! The node of an occupant dies, freezes or starts again.

use std::time::{Duration, Instant};

use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::client::{SERVICE, is_error, is_presence_of, is_unavailable};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_xmpp::{Element, ns};

use super::three;

const ROOM: &str = "edges";

/// A replica keeps fewer messages than this. It keeps the newest of those that all living edges have acknowledged, and those that
/// the edges have yet to acknowledge.
const FORGOTTEN_AFTER: usize = 400;

/// An occupant on a node that will die, and two observers on the other nodes.
struct Scene {
    cluster: ProcessCluster,
    victim: u32,
    others: [u32; 2],
    one: ClusterClient,
    two: ClusterClient,
}

impl Scene {
    /// `victim_is_home` says whether the node that dies is the home of the room.
    async fn set(grace: Duration, victim_is_home: bool) -> Scene {
        let cluster = three(&[("CONCLAVE_DETACH_GRACE_MS", &grace.as_millis().to_string())]);
        let home = cluster.home(&format!("{ROOM}@{SERVICE}"));
        let victim = cluster.nodes().into_iter().find(|node| (*node == home) == victim_is_home).expect("there are three");
        let others: Vec<u32> = cluster.nodes().into_iter().filter(|node| *node != victim).collect();
        let others: [u32; 2] = others.try_into().expect("there are three");
        let mut one = cluster.client(others[0], "user", "edge").await;
        one.create(ROOM, "One", &[]).await;
        let mut two = cluster.client(others[1], "user2", "edge").await;
        two.enter(ROOM, "Two").await;
        Scene { cluster, victim, others, one, two }
    }

    /// The occupant enters, and both observers have seen it.
    async fn enter(&mut self, node: u32) -> ClusterClient {
        let mut client = self.cluster.client(node, "user3", "edge").await;
        client.enter(ROOM, "Victim").await;
        client
    }

    async fn everybody_hears(&mut self, id: &str) {
        self.one.say_and_hear(ROOM, id).await;
        self.two.hear(id).await;
    }

    /// The occupant's presences that both observers received since the last call.
    fn seen_of_victim(&mut self) -> [Vec<Element>; 2] {
        [&mut self.one, &mut self.two].map(|client| {
            let passed = client.passed().into_iter();
            passed.filter(|stanza| is_presence_of(stanza, ROOM, "Victim")).collect()
        })
    }
}

/// I14: the occupant does not come back.
async fn one_unavailable_comes_after_the_grace(victim_is_home: bool) {
    let grace = Duration::from_secs(2);
    let mut scene = Scene::set(grace, victim_is_home).await;
    let _victim = scene.enter(scene.victim).await;
    scene.everybody_hears("before").await;
    scene.seen_of_victim();
    let start = Instant::now();
    scene.cluster.kill(scene.victim);
    let left = |stanza: &Element| is_presence_of(stanza, ROOM, "Victim") && is_unavailable(stanza);
    scene.one.until("the leave of the one who does not come back", left).await;
    assert!(start.elapsed() >= grace, "it comes after {:?}, within the grace", start.elapsed());
    scene.two.until("the leave of the one who does not come back", left).await;
    scene.everybody_hears("after").await;
    assert_eq!(scene.seen_of_victim(), [Vec::new(), Vec::new()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_unavailable_comes_after_the_grace_of_an_edge() {
    one_unavailable_comes_after_the_grace(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_unavailable_comes_after_the_grace_of_an_edge_that_is_home() {
    one_unavailable_comes_after_the_grace(true).await;
}

/// I15: an occupant that comes back through another node within the grace was never away.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_sees_who_comes_back_within_the_grace() {
    let mut scene = Scene::set(Duration::from_secs(60), false).await;
    let _cut = scene.enter(scene.victim).await;
    scene.everybody_hears("before").await;
    scene.seen_of_victim();
    scene.cluster.kill(scene.victim);
    let mut back = scene.enter(scene.others[0]).await;
    back.say_and_hear(ROOM, "back").await;
    for client in [&mut scene.one, &mut scene.two] {
        client.hear("back").await;
    }
    scene.everybody_hears("after").await;
    assert_eq!(scene.seen_of_victim(), [Vec::new(), Vec::new()]);
}

/// The node starts again at once, as a new incarnation. The occupants of the old one are detached until they come back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_edge_that_is_back_at_once_is_not_noticed_but_by_those_who_stay_away() {
    // A slow machine can start a node within this time. The test waits until the grace is over.
    let grace = Duration::from_secs(16);
    let mut scene = Scene::set(grace, false).await;
    let _cut = scene.enter(scene.victim).await;
    let mut lost = scene.cluster.client(scene.victim, "user4", "edge").await;
    lost.enter(ROOM, "Lost").await;
    scene.everybody_hears("before").await;
    scene.seen_of_victim();
    let start = Instant::now();
    scene.cluster.kill(scene.victim);
    scene.cluster.restart(scene.victim);
    let mut back = scene.enter(scene.victim).await;
    assert!(start.elapsed() < grace, "the machine is too slow for this test: it took {:?}", start.elapsed());
    back.say_and_hear(ROOM, "back").await;
    let left = |stanza: &Element| is_presence_of(stanza, ROOM, "Lost") && is_unavailable(stanza);
    scene.one.until_within(grace + LIMIT, "the leave of the one who stays away", left).await;
    assert!(start.elapsed() >= grace, "it comes after {:?}, within the grace", start.elapsed());
    scene.two.until("the leave of the one who stays away", left).await;
    scene.everybody_hears("after").await;
    back.hear("after").await;
    for client in [&mut scene.one, &mut scene.two] {
        let passed = client.passed();
        assert_eq!(passed.iter().filter(|stanza| stanza.attribute("id") == Some("back")).count(), 1, "{passed:?}");
        let moved = passed.iter().find(|stanza| ["Victim", "Lost"].iter().any(|nick| is_presence_of(stanza, ROOM, nick)));
        assert!(moved.is_none(), "{} saw {}", client.jid(), moved.unwrap());
    }
}

/// I15: a node is silent until its occupants lose their seats, while their connections live on. Their streams end, because
/// they have also missed the stanzas of their accounts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_was_given_up_with_a_frozen_node_is_told_when_it_is_back() {
    let mut scene = Scene::set(Duration::from_secs(1), false).await;
    let mut victim = scene.enter(scene.victim).await;
    scene.everybody_hears("before").await;
    victim.hear("before").await;
    scene.cluster.freeze(scene.victim);
    let left = |stanza: &Element| is_presence_of(stanza, ROOM, "Victim") && is_unavailable(stanza);
    scene.one.until("the leave of the one whose node is silent", left).await;
    for number in 0..FORGOTTEN_AFTER {
        scene.everybody_hears(&format!("missed{number}")).await;
    }
    scene.cluster.thaw(scene.victim);
    victim.until_ended_by("reset").await;
    let mut victim = scene.enter(scene.victim).await;
    scene.everybody_hears("after").await;
    victim.hear("after").await;
    let passed = victim.passed();
    assert!(!passed.iter().any(|stanza| left(stanza) || stanza.is("error", ns::STREAM)), "it is told once: {passed:?}");
}

/// The history of a room has no private messages. If one does not arrive, its sender gets it back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_said_to_one_person_whose_node_has_just_died_goes_back() {
    for victim_is_home in [false, true] {
        let mut scene = Scene::set(Duration::from_secs(60), victim_is_home).await;
        let mut cut = scene.enter(scene.victim).await;
        scene.one.subscribe_to(&mut cut).await;
        scene.everybody_hears("before").await;
        scene.cluster.kill(scene.victim);
        let addresses = [format!("{ROOM}@{SERVICE}/Victim"), "user3@localhost/edge".to_owned()];
        for (number, to) in addresses.iter().enumerate() {
            let (id, hint) = (format!("psst{number}"), "<no-store xmlns='urn:xmpp:hints'/>");
            scene.one.send(&format!("<message type='chat' id='{id}' to='{to}'><body>{id}</body>{hint}</message>")).await;
            let back = |stanza: &Element| is_error(stanza) && stanza.attribute("id") == Some(&id);
            scene.one.until(&format!("what was said to {to}"), back).await;
        }
    }
}
