//! Adopted sessions, whose clients resume late or bind a new session.

use cluster_tests::ProcessCluster;
use cluster_tests::arena::passage::Passage;
use cluster_tests::arena::wait::{LIMIT, awaited_while};
use cluster_tests::traffic::client::{SERVICE, error_of, is_presence_of, is_unavailable};
use conclave_daemon::admin::cluster::NodeStands;
use conclave_testkit::net;
use conclave_xmpp::ns;

use super::{LOST_AFTER, ROOM, Train, ids};

/// Long enough for an adoption or a new login on a busy machine.
const GRACE: (&str, &str) = ("CONCLAVE_DETACH_GRACE_MS", "5000");

impl Train {
    async fn await_leave(&mut self, nick: &str) {
        self.desk.until("the end of the grace", |stanza| is_presence_of(stanza, ROOM, nick) && is_unavailable(stanza)).await;
    }

    async fn whisper(&mut self, id: &str) {
        self.desk.send(&format!("<message type='chat' id='{id}' to='{ROOM}@{SERVICE}/Phone'><body>psst</body></message>")).await;
    }

    async fn await_bounce(&mut self, id: &str) {
        let returned = self.desk.until("the error", |stanza| stanza.attribute("id") == Some(id)).await;
        assert_eq!(error_of(&returned), "cancel service-unavailable");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_client_of_a_frozen_node_resumes_after_the_grace_although_the_node_is_back() {
    resumes_after_an_absence(ProcessCluster::freeze, async |_| {}, ProcessCluster::thaw).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_client_of_an_isolated_node_resumes_after_the_grace_although_the_node_is_back() {
    let isolate = |cluster: &ProcessCluster, node| {
        (1..=3).filter(|other| *other != node).for_each(|other| cluster.cut(node, other, Passage::closed()));
    };
    let get_unmirrored_error = async |train: &mut Train| {
        train
            .phone
            .send(&format!("<iq type='get' id='ping' to='{ROOM}@{SERVICE}/Phone'><ping xmlns='urn:xmpp:ping'/></iq>"))
            .await;
        let answer = train.phone.until("the error", |stanza| stanza.attribute("id") == Some("ping")).await;
        assert!(error_of(&answer).starts_with("wait"), "{answer}");
    };
    resumes_after_an_absence(isolate, get_unmirrored_error, |cluster, _| cluster.mend()).await;
}

async fn resumes_after_an_absence(
    begin: fn(&ProcessCluster, u32),
    meanwhile: impl AsyncFnOnce(&mut Train),
    end: fn(&ProcessCluster, u32),
) {
    let mut train = Train::start(&[GRACE, ("CONCLAVE_NODE_SILENT_MS", "3000")]).await;
    let [absent, _, last] = train.nodes;
    let mut plain = train.cluster.client(absent, "user3", "r").await;
    plain.enter(ROOM, "Plain").await;
    train.phone.until("the newcomer", |stanza| is_presence_of(stanza, ROOM, "Plain")).await;

    begin(&train.cluster, absent);
    meanwhile(&mut train).await;
    train.await_death(absent);
    train.desk.say_and_hear(ROOM, "early").await;
    train.await_leave("Plain").await;
    train.whisper("to the adopter").await;
    train.desk.say_and_hear(ROOM, "late").await;

    end(&train.cluster, absent);
    let mut heard = Vec::new();
    while let Ok(stanza) = train.phone.next(LOST_AFTER).await {
        heard.push(stanza.expect("the former holder closes the connection"));
    }
    assert!(!heard.iter().any(|stanza| stanza.is("error", ns::STREAM)), "a client would not resume: {heard:?}");

    train.resume_at(last).await;
    heard.extend(train.goes_on().await);
    assert_eq!(ids(&heard), ["early", "to the adopter", "late"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_logs_in_anew_after_a_stop_leaves_only_the_rooms_that_it_does_not_rejoin() {
    let mut train = Train::start(&[GRACE]).await;
    let [stopped, _, last] = train.nodes;
    train.desk.create("forgotten", "Desk", &[]).await;
    train.phone.enter("forgotten", "Phone").await;

    train.cluster.tell_to_end(stopped);
    train.cluster.await_end(stopped);
    train.whisper("unread").await;
    train.desk.say_and_hear(ROOM, "whispered").await;

    train.phone = train.cluster.client(last, "user", "phone").await;
    train.await_bounce("unread").await;
    train.whisper("to the waiting seat").await;
    train.await_bounce("to the waiting seat").await;

    train.phone.enter(ROOM, "Phone").await;
    train.desk.until("the late leave", |stanza| is_presence_of(stanza, "forgotten", "Phone") && is_unavailable(stanza)).await;
    train.goes_on().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_is_not_safe_to_stop_before_it_has_adopted_the_sessions_of_a_restarted_node() {
    let mut train = Train::start(&[]).await;
    let [crashed, standby, last] = train.nodes;
    train.cluster.kill(crashed);
    train.cluster.restart(crashed);
    train.cluster.await_stands(last, crashed, NodeStands::Serving);

    train.cluster.await_status(last, "a safe stop", |status| status.against_stopping(standby).is_empty());
    train.cluster.tell_to_end(standby);
    train.cluster.await_end(standby);

    train.resume_at(last).await;
    train.goes_on().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_survives_the_crash_of_its_standby_once_its_crashed_node_is_ready_again() {
    let mut train = Train::start(&[]).await;
    let [crashed, standby, last] = train.nodes;
    train.cluster.kill(crashed);
    train.cluster.restart(crashed);
    awaited_while("the readiness of the restarted node", || {
        let said = net::get(train.cluster.http(crashed), "/readyz", Some(LIMIT));
        if said.contains(" 200 ") { Ok(()) } else { Err(said) }
    });

    train.cluster.kill(standby);
    train.await_death(standby);

    train.resume_at(last).await;
    train.goes_on().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_adopted_session_gives_way_to_a_login_at_any_node() {
    let mut train = Train::start(&[("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "1")]).await;
    let [stopped, _, last] = train.nodes;
    train.cluster.tell_to_end(stopped);
    train.cluster.await_end(stopped);

    let mut successor = train.cluster.client(last, "user", "another").await;
    successor.enter(ROOM, "Phone").await;
    successor.say(ROOM, "back").await;

    train.desk.hear("back").await;
    assert!(!train.desk.passed().iter().any(is_unavailable));
}
