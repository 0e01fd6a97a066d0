//! All nodes die at once and come back.

use cluster_tests::arena::wait::awaited;
use cluster_tests::traffic::client::{SERVICE, codes, error_of, is_error, is_presence_of, is_subject};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_xmpp::{Element, ns};

use super::{PROGRAM, three};

const ROOM: &str = "lasting";
const TEMPORARY: &str = "passing";

/// I3, I9: the configuration, affiliations, reserved nicks and subject of a persistent room are on disk.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_persistent_room_is_as_it_was_when_all_nodes_were_killed() {
    let cluster = three(&[]);
    let room = format!("{ROOM}@{SERVICE}");
    let mut owner = cluster.client(1, "user", "restart").await;
    owner.create(ROOM, "Owner", &[("persistentroom", "1"), ("membersonly", "1"), ("roomname", "A lasting room")]).await;
    for (affiliation, user) in [("member", "user2"), ("member", "user4"), ("admin", "user5"), ("outcast", "user6")] {
        owner.ask(&room, "set", &admin(&format!("affiliation='{affiliation}' jid='{user}@localhost'"))).await;
    }
    let mut member = cluster.client(2, "user2", "restart").await;
    member.ask(&room, "set", &registration("Reserved")).await;
    owner.send(&format!("<message type='groupchat' to='{room}'><subject>What lasts</subject></message>")).await;
    owner.until("the new subject", |stanza| is_subject(stanza) && subject(stanza) == "What lasts").await;
    owner.say_and_hear(ROOM, "said before").await;
    let before = kept(&mut owner, &room).await;
    assert!(before.iter().any(|text| text.contains("A lasting room")), "{before:?}");

    kill_and_restart_all(&cluster);

    let mut other = cluster.client(1, "user4", "restart").await;
    assert_eq!(refusal(&mut other, "Reserved").await, "cancel conflict");
    let mut member = cluster.client(2, "user2", "restart").await;
    let form = member.ask(&room, "get", &format!("<query xmlns='{}'/>", ns::REGISTER)).await.to_string();
    assert!(form.contains("<registered") && form.contains("Reserved"), "{form}");
    member.ask_to_enter(ROOM, "Reserved", "").await;
    member.hear("said before").await;
    member.until("the subject", |stanza| is_subject(stanza) && subject(stanza) == "What lasts").await;
    let mut stranger = cluster.client(3, "user3", "restart").await;
    assert_eq!(refusal(&mut stranger, "Stranger").await, "auth registration-required");
    let mut outcast = cluster.client(3, "user6", "restart").await;
    // The room is members-only, so this one learns of its ban when it asks for membership (§7.10).
    assert_eq!(refusal(&mut outcast, "Outcast").await, "auth registration-required");
    let mut owner = cluster.client(1, "user", "restart").await;
    owner.enter(ROOM, "Owner").await;
    assert_eq!(kept(&mut owner, &room).await, before);
}

/// I9: a room that is not persistent ends when nobody has come back within the grace. The next client that enters creates a new
/// room.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_temporary_room_ends_when_all_nodes_were_killed_and_nobody_came_back() {
    let cluster = three(&[("CONCLAVE_DETACH_GRACE_MS", "2000")]);
    let room = format!("{TEMPORARY}@{SERVICE}");
    let mut owner = cluster.client(1, "user", "restart").await;
    owner.create(TEMPORARY, "Owner", &[("membersonly", "1"), ("roomname", "A passing room")]).await;
    owner.say_and_hear(TEMPORARY, "said before").await;
    assert!(cluster.has_room(&room));

    kill_and_restart_all(&cluster);

    awaited("the end of the room", || (!cluster.has_room(&room)).then_some(()));
    let mut stranger = cluster.client(2, "user2", "restart").await;
    stranger.ask_to_enter(TEMPORARY, "Stranger", "").await;
    let answer = stranger.until("the answer", |stanza| is_presence_of(stanza, TEMPORARY, "Stranger")).await;
    assert!(codes(&answer).contains(&"201"), "{answer}");
    stranger.until("the subject of the room", is_subject).await;
    let form = stranger.ask(&room, "get", &format!("<query xmlns='{}'/>", ns::MUC_OWNER)).await.to_string();
    assert!(!form.contains("A passing room"), "{form}");
    let old = stranger.passed().into_iter().find(|stanza| stanza.attribute("id") == Some("said before"));
    assert!(old.is_none(), "a new room has {}", old.unwrap());
}

/// I8: after a checkpoint the log does not bring the messages again, so the archive must have them on disk by then.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_archive_is_on_disk_before_a_checkpoint() {
    assert!(archive_after_a_power_loss(&[]).await.contains("<body>0</body>"));
    assert!(!archive_after_a_power_loss(&[("CONCLAVE_PLANTED", "checkpoint-ahead")]).await.contains("<body>0</body>"));
}

/// The first page, after more messages than a node ever applies again.
async fn archive_after_a_power_loss(settings: &[(&str, &str)]) -> String {
    let unpaced = [("CONCLAVE_SESSION_STANZAS_PER_SECOND", "0"), ("CONCLAVE_ROOM_MESSAGES_PER_SECOND", "0")];
    let short_log = [("CONCLAVE_LOG_ENTRIES_KEPT", "20")];
    let cluster = ProcessCluster::start(PROGRAM, 1, &[settings, &unpaced, &short_log].concat());
    let mut owner = cluster.client(1, "user", "restart").await;
    owner.create(ROOM, "Owner", &[("persistentroom", "1")]).await;
    for number in 0..2500 {
        owner.say(ROOM, &number.to_string()).await;
        if number % 50 == 49 {
            owner.until("its message", |stanza| stanza.attribute("id") == Some(&number.to_string())).await;
        }
    }
    cluster.lose_power(1);
    cluster.restart(1);
    let mut owner = cluster.client(1, "user", "again").await;
    owner.send(&format!("<iq type='set' id='page' to='{ROOM}@{SERVICE}'><query xmlns='{}'/></iq>", ns::MAM)).await;
    owner.until("the end of the page", |stanza| stanza.attribute("id") == Some("page")).await;
    owner.passed().iter().map(Element::to_string).collect()
}

pub fn kill_and_restart_all(cluster: &ProcessCluster) {
    let nodes = cluster.nodes();
    nodes.iter().for_each(|node| cluster.kill(*node));
    cluster.restart_all(&nodes);
    cluster.await_whole();
}

/// Everything about the room that its owner can read: its configuration, and the list of each affiliation.
async fn kept(owner: &mut ClusterClient, room: &str) -> Vec<String> {
    let mut kept = vec![owner.ask(room, "get", &format!("<query xmlns='{}'/>", ns::MUC_OWNER)).await.to_string()];
    for affiliation in ["owner", "admin", "member", "outcast"] {
        kept.push(owner.ask(room, "get", &admin(&format!("affiliation='{affiliation}'"))).await.to_string());
    }
    kept
}

pub fn admin(item: &str) -> String {
    format!("<query xmlns='{}'><item {item}/></query>", ns::MUC_ADMIN)
}

/// XEP-0045 §7.10.
fn registration(nick: &str) -> String {
    let field = |var: &str, value: &str| format!("<field var='{var}'><value>{value}</value></field>");
    let fields = field("FORM_TYPE", "http://jabber.org/protocol/muc#register") + &field("muc#register_roomnick", nick);
    format!("<query xmlns='{}'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>", ns::REGISTER)
}

/// Asks to enter, and returns the error.
async fn refusal(client: &mut ClusterClient, nick: &str) -> String {
    client.ask_to_enter(ROOM, nick, "").await;
    let answer = client.until("the answer", |stanza| is_presence_of(stanza, ROOM, nick)).await;
    assert!(is_error(&answer), "{answer}");
    error_of(&answer)
}

fn subject(stanza: &Element) -> String {
    stanza.child("subject", ns::CLIENT).map(Element::text).unwrap_or_default()
}
