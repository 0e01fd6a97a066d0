//! I17: a session goes on at another node, whether its former node lives, is drained, is cut off or is killed.

mod adoption;

use std::time::{Duration, Instant};

use cluster_tests::arena::passage::Passage;
use cluster_tests::traffic::client::{
    SERVER, SERVICE, error_of, groupchat, is_error, is_groupchat, is_presence_of, is_unavailable,
};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_client::ConnectionError;
use conclave_daemon::admin::cluster::{NodeRow, NodeStands};
use conclave_node::ticks::wall_clock;
use conclave_testkit::assert_fails_with;
use conclave_xmpp::{Element, Timestamp, ns};
use tokio::runtime::{Handle, Runtime};
use tokio::task::block_in_place;

use super::three;

const ROOM: &str = "train";

/// How long a test with a planted bug waits for a stanza that the bug has lost.
const LOST_AFTER: Duration = Duration::from_secs(8);

/// A room whose home has the phone's connection. The desk is on the node after the next, which is neither standby nor target
/// node.
struct Train {
    cluster: ProcessCluster,
    /// The home, the next node, and the node of the desk.
    nodes: [u32; 3],
    desk: ClusterClient,
    phone: ClusterClient,
}

impl Train {
    async fn start(settings: &[(&str, &str)]) -> Train {
        let mut train = Train::without_resumption(settings).await;
        train.phone.enable().await;
        drop((train.desk.passed(), train.phone.passed()));
        train
    }

    async fn without_resumption(settings: &[(&str, &str)]) -> Train {
        let cluster = three(
            &[settings, &[("CONCLAVE_SESSION_STANZAS_PER_SECOND", "0"), ("CONCLAVE_ROOM_MESSAGES_PER_SECOND", "0")]].concat(),
        );
        let home = cluster.home(&format!("{ROOM}@{SERVICE}"));
        let nodes = [home, home % 3 + 1, (home + 1) % 3 + 1];
        let mut desk = cluster.client(nodes[2], "user2", "desk").await;
        desk.create(ROOM, "Desk", &[("whois", "anyone")]).await;
        let mut phone = cluster.client(home, "user", "phone").await;
        phone.enter(ROOM, "Phone").await;
        desk.until("the phone", |stanza| is_presence_of(stanza, ROOM, "Phone")).await;
        Train { cluster, nodes, desk, phone }
    }

    /// Returns the client of the former connection.
    async fn resume_at(&mut self, node: u32) -> ClusterClient {
        let resumed = self.phone.resume(&self.cluster.door(node)).await.unwrap();
        std::mem::replace(&mut self.phone, resumed)
    }

    /// The phone is in the room, and the desk has never seen it leave. Returns all that the phone has got meanwhile.
    async fn goes_on(&mut self) -> Vec<Element> {
        self.phone.say(ROOM, "last").await;
        for client in [&mut self.phone, &mut self.desk] {
            client
                .until_within(LOST_AFTER, "the last message", |stanza| {
                    stanza.attribute("id") == Some("last") && !is_error(stanza)
                })
                .await;
        }
        assert!(!self.desk.passed().iter().any(|stanza| is_presence_of(stanza, ROOM, "Phone")));
        self.phone.passed()
    }

    /// The phone sends the desk an IQ. Returns it as the desk has got it.
    async fn question(&mut self, id: &str) -> Element {
        self.phone.send(&format!("<iq type='get' id='{id}' to='{ROOM}@{SERVICE}/Desk'><q xmlns='urn:example'/></iq>")).await;
        self.desk.until("the question", |stanza| stanza.child("q", "urn:example").is_some()).await
    }

    /// A client at a node, of a new account whose home is the node of the desk.
    async fn guest(&self, node: u32) -> ClusterClient {
        let last = self.nodes[2];
        let mut names = (0..).map(|number| format!("guest{number}"));
        let name = names.find(|name| self.cluster.home_of_account(last, name) == last).unwrap();
        self.cluster.add_account(node, &name);
        self.cluster.client(node, &name, "r").await
    }

    fn await_death(&self, node: u32) {
        let is_dead = |line: &NodeRow| line.node == node && matches!(line.stands, NodeStands::Drained | NodeStands::Down);
        self.cluster.await_status(self.nodes[2], "the end of the node", |status| status.nodes.iter().any(is_dead));
    }
}

fn ids(stanzas: &[Element]) -> Vec<&str> {
    stanzas.iter().filter_map(|stanza| stanza.attribute("id")).collect()
}

/// When a stanza was sent, if the server says that it has waited.
#[track_caller]
fn delayed_since(stanza: &Element) -> Option<Timestamp> {
    let delays: Vec<&Element> = stanza.children().filter(|child| child.is("delay", ns::DELAY)).collect();
    assert!(delays.len() <= 1 && delays.iter().all(|delay| delay.attribute("from") == Some(SERVER)), "{stanza}");
    delays.first().map(|delay| Timestamp::parse(delay.attribute("stamp").unwrap()).unwrap())
}

async fn moves_while_everybody_talks(settings: &[(&str, &str)]) {
    let mut train = Train::start(settings).await;
    let (mut said, mut heard) = (0, Vec::new());
    for round in 0..15 {
        for client in [&mut train.desk, &mut train.phone] {
            for _ in 0..5 {
                client.say(ROOM, &said.to_string()).await;
                said += 1;
            }
        }
        heard.push(train.phone.until_within(LOST_AFTER, "a message", is_groupchat).await);
        let mut former = train.resume_at(train.nodes[(round + 1 + round / 5) % 3]).await;
        former.until_ended_by("conflict").await;
    }
    let mut order = Vec::new();
    for _ in 0..said {
        order.push(train.desk.until_within(LOST_AFTER, "a message", is_groupchat).await);
    }
    train.desk.send(&format!("<presence id='away' to='{ROOM}@{SERVICE}/Desk'><show>away</show></presence>")).await;
    train.desk.until("its presence", |stanza| is_presence_of(stanza, ROOM, "Desk")).await;
    heard.extend(train.goes_on().await);
    let presence = heard.pop().unwrap().to_string();
    assert!(presence.contains("jid='user2@localhost/desk'"), "the new node knows who sees real JIDs: {presence}");
    assert_eq!(ids(&heard), ids(&order));
    assert!(heard.iter().filter_map(delayed_since).count() > 0);
    let mut numbers: Vec<usize> = ids(&order).iter().map(|id| id.parse().unwrap()).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (0..said).collect::<Vec<_>>());
}

async fn survives_a_kill(settings: &[(&str, &str)]) {
    let (mut train, began) = (Train::start(settings).await, wall_clock());
    train.desk.say(ROOM, "unread").await;
    train.phone.hear("unread").await;
    train.question("open").await;
    train.phone.send("<inactive xmlns='urn:xmpp:csi:0'/>").await;
    train.phone.say(ROOM, "asleep").await;
    train.desk.hear("asleep").await;
    train.desk.send(&format!("<presence to='{ROOM}@{SERVICE}/Desk'><status>held</status></presence>")).await;
    train.desk.until("its presence", |stanza| is_presence_of(stanza, ROOM, "Desk")).await;
    // The node answers this when the standby has the presence: it writes nothing before.
    let mut other = train.cluster.client(train.nodes[0], "user3", "r").await;
    other.enable().await;
    other.ask(&format!("{ROOM}@{SERVICE}"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
    let killed = wall_clock();
    train.cluster.kill(train.nodes[0]);
    drop(train.phone.try_send(&groupchat(ROOM, "unsent")).await);
    train.await_death(train.nodes[0]);
    train.desk.say(ROOM, "meanwhile").await;
    let reflected = train.desk.hear("meanwhile").await;
    let said = wall_clock();
    train.desk.send("<message type='chat' id='private' to='user@localhost/phone'><body>there?</body></message>").await;
    train.resume_at(train.nodes[2]).await;
    train.phone.until_within(LOST_AFTER, "the private message", |stanza| stanza.attribute("id") == Some("private")).await;
    let heard = train.goes_on().await;
    assert_eq!(ids(&heard), ["asleep", "open", "meanwhile", "unsent"]);
    let named = |id| heard.iter().find(|stanza| stanza.attribute("id") == Some(id)).unwrap();
    assert!(error_of(named("open")).starts_with("wait"));
    let archived_as = |message: &Element| message.child("stanza-id", ns::STANZA_ID).unwrap().clone();
    assert_eq!(archived_as(named("meanwhile")), archived_as(&reflected));
    let held: Vec<&Element> = heard.iter().filter(|stanza| stanza.to_string().contains("<status>held")).collect();
    assert_eq!(held.len(), 1, "the held presence must come once: {heard:?}");
    for (stanza, sent) in [(named("asleep"), began..=killed), (held[0], began..=killed), (named("meanwhile"), killed..=said)] {
        assert!(delayed_since(stanza).is_some_and(|stamp| sent.contains(&stamp)), "{stanza} was sent within {sent:?}");
    }
    assert_eq!([named("open"), named("unsent")].map(delayed_since), [None, None]);
}

async fn survives_a_drain_and_the_death_of_the_target(settings: &[(&str, &str)]) {
    let mut train = Train::start(settings).await;
    // The phone reads up to the last moment, and the room is never quiet for as long as a move takes.
    let (mut plain, mut said) = (Vec::new(), Vec::new());
    let cluster = &train.cluster;
    let cut = std::thread::scope(|scope| {
        scope.spawn(|| cluster.drain(train.nodes[2], train.nodes[0]));
        block_in_place(|| {
            Handle::current().block_on(async {
                loop {
                    said.push(said.len().to_string());
                    train.desk.say(ROOM, &said[said.len() - 1]).await;
                    match train.phone.next(LOST_AFTER).await {
                        Ok(Some(stanza)) => plain.push(stanza),
                        other => break other,
                    }
                }
            })
        })
    });
    said.push("after".to_owned());
    assert!(cut.is_err() && !plain.iter().any(|stanza| stanza.is("error", ns::STREAM)), "{cut:?} after {plain:?}");
    train.await_death(train.nodes[0]);
    said.insert(said.len() - 1, "at the target".to_owned());
    train.desk.say_and_hear(ROOM, "at the target").await;
    train.cluster.kill(train.nodes[1]);
    train.desk.say_and_hear(ROOM, "after").await;
    let resumed = wall_clock();
    train.resume_at(train.nodes[2]).await;
    let waited = train.goes_on().await;
    assert!(waited.iter().all(|stanza| delayed_since(stanza).is_some_and(|stamp| stamp <= resumed)), "{waited:?}");
    plain.extend(waited);
    assert_eq!(ids(&plain), said);
}

async fn is_not_ended_by_its_former_node(settings: &[(&str, &str)]) {
    let mut train = Train::start(&[settings, &[("CONCLAVE_NODE_SILENT_MS", "60000")]].concat()).await;
    let [former, next, last] = train.nodes;
    [next, last].into_iter().for_each(|other| train.cluster.cut(former, other, Passage::closed()));
    let old = train.resume_at(last).await;
    // The former node takes this for the end of the session, and tells the homes when it reaches them.
    old.close().await;
    train.cluster.mend();
    train.cluster.await_whole();
    // The edge of that node repeats its requests in order, so this one is answered after the session's end.
    let mut other = train.cluster.client(former, "user3", "r").await;
    other.ask(&format!("{ROOM}@{SERVICE}"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
    train.goes_on().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_attempt_does_not_move_the_session_with_an_outdated_snapshot() {
    let mut train = Train::start(&[("CONCLAVE_NODE_SILENT_MS", "60000")]).await;
    let [holder, next, last] = train.nodes;
    let earlier = train.resume_at(holder).await;

    // The holder is the standby of the last node. So that node needs a slow round trip between its fetch and its move.
    let one_way = Duration::from_millis(400);
    train.cluster.cut(holder, last, Passage::late(one_way, one_way));
    let door = train.cluster.door(last);
    let abandoned = tokio::spawn(async move { earlier.resume(&door).await.is_ok() });

    // The fetch ends the connection at the holder.
    train.phone.until_ended_by("conflict").await;
    train.cluster.freeze(last);
    train.resume_at(holder).await;

    // An acknowledgement follows the reflection, so the phone reads it only with a later one.
    for id in ["first", "second", "third"] {
        train.phone.say_and_hear(ROOM, id).await;
    }

    train.cluster.mend();
    train.cluster.thaw(last);
    abandoned.await.unwrap();

    train.resume_at(next).await;
    train.goes_on().await;
}

/// Each story passes, and fails with the bug that it is there to find, with one of the given messages.
macro_rules! stories {
    ($($story:ident finds $bug:literal by $symptoms:expr;)*) => {$(
        mod $story {
            use super::*;

            #[test]
            fn passes() {
                Runtime::new().unwrap().block_on($story(&[]));
            }

            #[test]
            fn finds_its_bug() {
                assert_fails_with(&$symptoms, || Runtime::new().unwrap().block_on($story(&[("CONCLAVE_PLANTED", $bug)])));
            }
        }
    )*};
}

stories! {
    moves_while_everybody_talks finds "deaf-after-move" by ["phone: a message did not come", "phone: the last message did not"];
    survives_a_kill finds "held-unkept" by ["the held presence must come once"];
    survives_a_drain_and_the_death_of_the_target finds "heir-unkept" by ["NotResumed"];
    is_not_ended_by_its_former_node finds "former-node-heard" by ["<not-acceptable"];
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_target_waits_beyond_the_grace_and_homes_do_not_if_no_standby_adopts() {
    let settings = [("CONCLAVE_DETACH_GRACE_MS", "500"), ("CONCLAVE_PLANTED", "phones-die-with-their-node")];
    let mut train = Train::start(&settings).await;
    let mut plain = train.cluster.client(train.nodes[0], "user3", "r").await;
    plain.enter(ROOM, "Plain").await;
    train.cluster.tell_to_end(train.nodes[0]);
    train.desk.until("the end of the grace", |stanza| is_presence_of(stanza, ROOM, "Plain") && is_unavailable(stanza)).await;
    train.resume_at(train.nodes[1]).await;
    train.goes_on().await;

    train.cluster.await_end(train.nodes[0]);
    train.cluster.restart(train.nodes[0]);
    train.cluster.await_whole();
    train.desk.subscribe_to(&mut train.phone).await;
    train.cluster.kill(train.nodes[1]);
    for (id, hint) in [("archived", ""), ("unread", "<no-store xmlns='urn:xmpp:hints'/>")] {
        let message = format!("<message type='chat' id='{id}' to='user@localhost/phone'><body>there?</body>{hint}</message>");
        train.desk.send(&message).await;
    }
    let returned = train.desk.until("the error", |stanza| stanza.attribute("id") == Some("unread")).await;
    assert_eq!(error_of(&returned), "cancel service-unavailable");
    assert!(matches!(train.phone.resume(&train.cluster.door(train.nodes[2])).await, Err(ConnectionError::NotResumed)));
    let mut next = train.cluster.client(train.nodes[2], "user", "next").await;
    next.send("<presence/>").await;
    next.until("the offline message", |stanza| stanza.attribute("id") == Some("archived")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_question_has_one_answer_although_its_session_moves() {
    let mut train = Train::start(&[]).await;
    let mut answers = Vec::new();
    for (id, moves_first) in [("answered", false), ("open", true)] {
        let question = train.question(id).await;
        // The phone has this when its node has heard that the question is passed on.
        train.phone.ask(&format!("{ROOM}@{SERVICE}/Phone"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
        if moves_first {
            train.resume_at(train.nodes[1]).await;
        }
        let marked = question.attribute("id").unwrap();
        train.desk.send(&format!("<iq type='result' id='{marked}' to='{ROOM}@{SERVICE}/Phone'/>")).await;
        // A later message may overtake the answer, which is not logged. The answer to a later ping does not.
        train.desk.ask(&format!("{ROOM}@{SERVICE}/Desk"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
        train.desk.say(ROOM, "done").await;
        train.phone.hear("done").await;
        answers.extend(train.phone.passed());
    }
    assert_eq!(ids(&answers), ["answered", "open"]);
    assert!(!is_error(&answers[0]) && error_of(&answers[1]).starts_with("wait"), "{answers:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_question_that_is_older_than_the_resumption_has_an_answer_after_a_kill() {
    let mut train = Train::without_resumption(&[]).await;
    train.question("early").await;
    // The phone has this when its node has heard that the question is passed on.
    train.phone.ask(&format!("{ROOM}@{SERVICE}/Phone"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
    train.phone.enable().await;
    drop((train.desk.passed(), train.phone.passed()));
    train.cluster.kill(train.nodes[0]);
    train.resume_at(train.nodes[2]).await;
    let heard = train.goes_on().await;
    assert_eq!(ids(&heard), ["early"]);
    assert!(error_of(&heard[0]).starts_with("wait"), "{heard:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_that_no_count_covers_has_an_answer_although_its_session_moves() {
    let train = Train::start(&[("CONCLAVE_NODE_SILENT_MS", "60000")]).await;
    let [home, next, last] = train.nodes;
    let mut guest = train.guest(next).await;
    guest.enter(ROOM, "Guest").await;
    train.cluster.cut(next, home, Passage::held());
    guest.say(ROOM, "early").await;
    guest.enable().await;
    let mut guest = guest.resume(&train.cluster.door(last)).await.unwrap();
    guest.until_within(LOST_AFTER, "the message or its error", |stanza| stanza.attribute("id") == Some("early")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_moves_all_the_time_is_slowed_down_and_one_that_miscounts_is_ended() {
    let mut train = Train::start(&[]).await;
    let began = Instant::now();
    for round in 1..=22 {
        train.resume_at(train.nodes[round % 3]).await;
    }
    assert!(began.elapsed() >= Duration::from_secs(2), "20 moves are free, and then one a second");
    train.goes_on().await;
    train.phone.miscount(5);
    let refusal = train.phone.resume(&train.cluster.door(train.nodes[0])).await.err().unwrap().to_string();
    assert!(refusal.contains("handled-count-too-high"), "{refusal}");
    let error = train.phone.until("the end of its stream", |stanza| stanza.is("error", ns::STREAM)).await;
    assert!(error.to_string().contains("a wrong count"), "{error}");
    train.desk.until("its end", |stanza| is_presence_of(stanza, ROOM, "Phone") && is_unavailable(stanza)).await;
}

/// The node of the phone dies when it has lost its way to one other node. Without the home of the guest it has not delivered the
/// invitation. Without its standby it has, and nobody knows.
async fn invites_and_is_killed(is_delivered: bool) {
    let mut train = Train::start(&[]).await;
    let [former, standby, last] = train.nodes;
    let mut guest = train.guest(last).await;
    train.cluster.cut(former, if is_delivered { standby } else { last }, Passage::held());
    let invitation = format!("<x xmlns='{}'><invite to='{}'/></x>", ns::MUC_USER, guest.jid());
    let is_invitation = |stanza: &Element| stanza.child("x", ns::MUC_USER).is_some();
    train.phone.send(&format!("<message id='come' to='{ROOM}@{SERVICE}'>{invitation}</message>")).await;
    if is_delivered {
        guest.until("the invitation", is_invitation).await;
    } else {
        train.phone.ask(&format!("{ROOM}@{SERVICE}/Phone"), "get", "<ping xmlns='urn:xmpp:ping'/>").await;
    }
    train.cluster.kill(former);
    train.resume_at(last).await;
    train.phone.send(&format!("<message id='last' to='{ROOM}@{SERVICE}'>{invitation}</message>")).await;
    guest.until("the last invitation", |stanza| stanza.attribute("id") == Some("last")).await;
    // Letters may overtake each other, but not by the time that a message takes.
    train.goes_on().await;
    guest.ask(&format!("{ROOM}@{SERVICE}"), "get", "<query xmlns='http://jabber.org/protocol/disco#info'/>").await;
    assert_eq!(guest.passed().iter().filter(|stanza| is_invitation(stanza)).count(), usize::from(!is_delivered));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_is_not_lost_with_its_node() {
    invites_and_is_killed(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_that_its_client_repeats_at_another_node_comes_once() {
    invites_and_is_killed(true).await;
}
