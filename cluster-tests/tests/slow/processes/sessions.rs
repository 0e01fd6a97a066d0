//! Sessions of accounts over several nodes. A resource has one holder, every node finds it, and it ends with its node.

use std::time::{Duration, Instant};

use cluster_tests::ClusterClient;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::client::{error_of, is_error, stanza};
use conclave_daemon::admin::cluster::NodeStands;
use conclave_xmpp::{Element, ns};

use super::three;

/// For steps that must not wait until a silent node counts as dead. The limit is wide because machines can be slow.
const AT_ONCE: Duration = LIMIT;

/// In milliseconds. No test waits as long as this.
const SILENT: (&str, &str) = ("CONCLAVE_NODE_SILENT_MS", "60000");

/// How long the test waits for an answer before it asks again.
const AGAIN: Duration = Duration::from_secs(1);

/// RFC 6120 §7.7.2.2.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resource_has_one_holder_whatever_the_nodes() {
    let cluster = three(&[]);
    let mut sender = cluster.client(3, "user2", "sender").await;
    let mut older = cluster.client(1, "user", "same").await;
    for node in [2, 3, 1] {
        let mut newer = cluster.client(node, "user", "same").await;
        older.until_ended_by("conflict").await;
        let id = format!("to node {node}");
        sender.send(&chat("user@localhost/same", &id)).await;
        let came = newer.until(&id, |stanza| is_chat(stanza, &id)).await;
        assert_eq!(came.attribute("from"), Some("user2@localhost/sender"), "{came}");
        older = newer;
    }
    // Only errors could still be unread here, and there must be none.
    sender.ask("localhost", "get", &ping()).await;
    let errors = sender.passed();
    assert!(errors.is_empty(), "{errors:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stanzas_find_their_way_between_all_nodes() {
    let cluster = three(&[]);
    let mut clients = Vec::new();
    for (user, node) in [("user", 1), ("user2", 2), ("user3", 3)] {
        let mut client = cluster.client(node, user, "way").await;
        client.send("<presence/>").await;
        // The presence holds once a later question is answered.
        client.ask("localhost", "get", &ping()).await;
        clients.push(client);
    }
    for (from, to) in [(0, 1), (1, 0), (1, 2), (2, 1), (2, 0), (0, 2)] {
        let [sender, receiver] = clients.get_disjoint_mut([from, to]).unwrap();
        between(sender, receiver).await;
    }
}

/// Sends a message to the account, one to the session, and a question that the receiver answers.
async fn between(sender: &mut ClusterClient, receiver: &mut ClusterClient) {
    let (mine, theirs) = (sender.jid().to_owned(), receiver.jid().to_owned());
    let account = theirs.split('/').next().unwrap();
    for to in [account, &theirs] {
        let id = format!("from {mine} to {to}");
        sender.send(&chat(to, &id)).await;
        let came = receiver.until(&id, |stanza| is_chat(stanza, &id)).await;
        assert_eq!((came.attribute("from"), came.attribute("to")), (Some(mine.as_str()), Some(to)), "{came}");
    }
    sender.send(&format!("<iq type='get' id='{mine}' to='{theirs}'>{}</iq>", ping())).await;
    let is_iq = |kind| move |stanza: &Element| stanza.is("iq", ns::CLIENT) && stanza.attribute("type") == Some(kind);
    let asked = receiver.until("the question", is_iq("get")).await;
    assert_eq!((asked.attribute("from"), asked.attribute("id")), (Some(mine.as_str()), Some(mine.as_str())), "{asked}");
    receiver.send(&format!("<iq type='result' id='{mine}' to='{mine}'><pong xmlns='urn:test'/></iq>")).await;
    let answer = sender.until("the answer", is_iq("result")).await;
    assert_eq!((answer.attribute("from"), answer.attribute("id")), (Some(theirs.as_str()), Some(mine.as_str())), "{answer}");
    assert!(answer.child("pong", "urn:test").is_some(), "{answer}");
}

/// RFC 6121 §8.5.3.2: stanzas to a session that is gone. The node that dies is also the home of as many accounts as any other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_end_with_their_node() {
    let cluster = three(&[SILENT]);
    let mut lost = Vec::new();
    for (user, resource) in [("user", "lost"), ("user2", "lost"), ("user3", "again")] {
        let mut client = cluster.client(3, user, resource).await;
        client.send("<presence/>").await;
        client.ask("localhost", "get", &ping()).await;
        lost.push(client);
    }
    let mut other = cluster.client(1, "user", "other").await;
    other.send("<presence/>").await;
    let mut sender = cluster.client(2, "user4", "sender").await;
    sender.subscribe_to(&mut lost[1]).await;
    cluster.kill(3);

    let start = Instant::now();
    let mut again = cluster.client(1, "user3", "again").await;
    assert!(start.elapsed() < AT_ONCE, "a resource of a node that died is free after {:?}", start.elapsed());
    sender.send(&chat("user3@localhost/again", "again")).await;
    again.until("a message to the session that is back", |stanza| is_chat(stanza, "again")).await;

    cluster.await_stands(1, 3, NodeStands::Down);
    // §8.5.3.2.1: the account has no other session.
    let unarchived = |id: &str| chat("user2@localhost/lost", id).replace("</body>", "</body><no-store xmlns='urn:xmpp:hints'/>");
    let refused = refused(&mut sender, unarchived).await;
    assert_eq!(error_of(&refused), "cancel service-unavailable", "{refused}");
    let normal = refused_once(&mut sender, "<message id='normal' to='user2@localhost/lost'><body>normal</body></message>").await;
    assert_eq!(error_of(&normal), "cancel service-unavailable", "{normal}");
    let question = refused_once(&mut sender, &format!("<iq type='get' id='iq' to='user2@localhost/lost'>{}</iq>", ping())).await;
    assert_eq!(error_of(&question), "cancel service-unavailable", "{question}");
    sender.send(&chat("user2@localhost/lost", "offline")).await;
    let mut next = cluster.client(1, "user2", "next").await;
    next.send("<presence/>").await;
    next.until("the offline message", |stanza| is_chat(stanza, "offline")).await;
    // This account has another session.
    redirected(&mut sender, &mut other, "user@localhost/lost").await;
}

/// Sends messages until the first error comes back. The homes of accounts hear that a node is dead a moment after meta has
/// recorded it.
async fn refused(sender: &mut ClusterClient, message: impl Fn(&str) -> String) -> Element {
    let start = Instant::now();
    for attempt in 0.. {
        let id = format!("attempt-{attempt}");
        sender.send(&message(&id)).await;
        match sender.next(AGAIN).await.unwrap() {
            Some(answer) if is_error(&answer) => return answer,
            _ => assert!(start.elapsed() < LIMIT, "no error comes back from a session that is gone"),
        }
    }
    unreachable!("there are always more numbers")
}

async fn refused_once(sender: &mut ClusterClient, text: &str) -> Element {
    sender.send(text).await;
    let id = stanza(text).attribute("id").map(str::to_owned);
    sender.until("the refusal", |answer| is_error(answer) && answer.attribute("id") == id.as_deref()).await
}

/// Sends messages until one reaches another session of the account.
async fn redirected(sender: &mut ClusterClient, other: &mut ClusterClient, to: &str) {
    let start = Instant::now();
    for attempt in 0.. {
        let id = format!("redirected-{attempt}");
        sender.send(&chat(to, &id)).await;
        match other.next(AGAIN).await.unwrap() {
            // An earlier message counts too: on a slow machine it comes late.
            Some(stanza) if (0..=attempt).any(|attempt| is_chat(&stanza, &format!("redirected-{attempt}"))) => return,
            _ => assert!(start.elapsed() < LIMIT, "no message to {to} reaches a session"),
        }
    }
}

fn chat(to: &str, id: &str) -> String {
    format!("<message type='chat' id='{id}' to='{to}'><body>{id}</body></message>")
}

fn is_chat(stanza: &Element, id: &str) -> bool {
    stanza.is("message", ns::CLIENT) && stanza.attribute("type") == Some("chat") && stanza.attribute("id") == Some(id)
}

fn ping() -> String {
    format!("<ping xmlns='{}'/>", ns::PING)
}
