//! Each profile of traffic plays for a moment, without faults. Everything works, and each room keeps exactly what was said in it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use cluster_tests::judge::Phase;
use cluster_tests::traffic::client::{SERVICE, is_subject};
use cluster_tests::traffic::speaker::spoken;
use cluster_tests::traffic::{Manner, Profile, Traffic};
use cluster_tests::{
    Act, ActResult, CHECKERS, Committed, Event, History, HistoryLine, InvariantVerdict, ProcessCluster, Recorder,
};
use tokio::sync::watch;

use super::talk::HISTORY_MAX;
use super::{number, three};

/// How long each profile plays.
const PLAY: Duration = Duration::from_millis(700);

/// How long the clients may take to reach each phase. In the last one they read the growing archives, two at a time, which takes a
/// slow machine over half a minute.
const LIMIT: Duration = Duration::from_secs(120);

/// The seed, unless `CONCLAVE_SEED` gives another.
const SEED: u64 = 45;

/// Errors that the rules of a room allow. Any other error means that the server or the client is at fault.
const RULES: [&str; 8] = [
    "auth forbidden",
    "auth not-authorized",
    "auth registration-required",
    "cancel conflict",
    "cancel item-not-found",
    "cancel not-acceptable",
    "cancel not-allowed",
    "cancel gone",
];

#[tokio::test(flavor = "multi_thread")]
async fn of_every_profile_works_while_nothing_is_broken() {
    // The admin of the service is one of the talkers, and must be judged by the same rules as the others.
    let cluster = three(&[HISTORY_MAX, ("CONCLAVE_ADMINS_IN_ROOMS", "anyone")]);
    let seed = number("CONCLAVE_SEED").unwrap_or(SEED);
    let only = std::env::var("CONCLAVE_TRAFFIC").map(|name| Profile::parse(&name).unwrap());
    let profiles = only.map_or(Profile::BY_SEED.to_vec(), |only| vec![only]);
    let mut failed = Vec::new();
    for profile in profiles {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("traffic-{}.jsonl", profile.name()));
        let recorder = Recorder::to(&path).unwrap();
        let manner = Manner { profile, seed, rate: 120, kept: Some(5000), resumes: false, has_backend: false };
        let played = play(&cluster, manner, &recorder).await;
        let complaints = played.map_or_else(|error| vec![error], |rooms| complaints(&recorder.history(), &rooms, profile));
        if !complaints.is_empty() {
            failed.push(format!("{}, {}:\n{}", profile.name(), path.display(), complaints.join("\n")));
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// Returns the rooms.
async fn play(cluster: &ProcessCluster, manner: Manner, recorder: &Recorder) -> Result<Vec<String>, String> {
    let phase = watch::Sender::new(Phase::Setting);
    let enter = |next| {
        recorder.record("runner", 0, "", Event::Phase { phase: next });
        phase.send_replace(next);
    };
    let traffic = Traffic::begin(manner, cluster.doors(), recorder.clone(), phase.subscribe());
    traffic.arrived(LIMIT).await?;
    enter(Phase::Safety);
    tokio::time::sleep(PLAY).await;
    enter(Phase::Liveness);
    traffic.proved(LIMIT).await?;
    enter(Phase::Looking);
    traffic.quiet(LIMIT).await?;
    traffic.look().await?;
    let rooms = traffic.rooms();
    witness(cluster, &rooms, recorder).await;
    enter(Phase::Over);
    traffic.ended(LIMIT).await?;
    destroy(cluster, &rooms).await;
    Ok(rooms)
}

/// A witness enters each room, and records its whole history.
async fn witness(cluster: &ProcessCluster, rooms: &[String], recorder: &Recorder) {
    let mut witness = cluster.client(1, "looker", "witness").await;
    for room in judged(rooms) {
        let local = room.strip_suffix(&format!("@{SERVICE}")).unwrap();
        witness.ask_to_enter(local, "witness", "<history maxstanzas='5000'/>").await;
        witness.until("the subject of the room", is_subject).await;
        for (stanza_id, send, delayed) in witness.passed().iter().filter_map(spoken) {
            recorder.record("witness", 1, room, Event::received(stanza_id, send, delayed));
        }
    }
    witness.close().await;
}

/// All rooms but those that the traffic makes and destroys again.
fn judged(rooms: &[String]) -> impl Iterator<Item = &String> {
    rooms.iter().filter(|room| !room.starts_with("race") && !room.starts_with("fresh"))
}

/// The next profile may use the same names of rooms. So each room is made temporary first: the address of a persistent one would be
/// taken for a month.
async fn destroy(cluster: &ProcessCluster, rooms: &[String]) {
    const TEMPORARY: &str = "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'>\
        <value>http://jabber.org/protocol/muc#roomconfig</value></field>\
        <field var='muc#roomconfig_persistentroom'><value>0</value></field></x>";
    let mut owner = cluster.client(1, "looker", "end").await;
    for (room, content) in rooms.iter().flat_map(|room| [(room, TEMPORARY), (room, "<destroy/>")]) {
        let payload = format!("<query xmlns='http://jabber.org/protocol/muc#owner'>{content}</query>");
        owner.send(&format!("<iq type='set' id='end' to='{room}'>{payload}</iq>")).await;
        owner.until("the end of a room", |stanza| stanza.attribute("id") == Some("end")).await;
    }
    owner.close().await;
}

fn complaints(history: &History, rooms: &[String], profile: Profile) -> Vec<String> {
    let wrong = history.lines.iter().filter(|line| match &line.event {
        Event::Refused { error, .. } => !RULES.contains(&error.as_str()) || is_all_allowed(profile),
        Event::Unknown { .. } => may_not_break(profile),
        Event::Left { why } => may_not_break(profile) && why.starts_with("cut off"),
        _ => false,
    });
    let mut complaints: Vec<String> = wrong.map(ToString::to_string).collect();
    complaints.extend(unsettled(history));
    let history = &of_messages(history);
    let mut checked = 0;
    for room in judged(rooms) {
        let committed = Committed::shown_to("witness", history, room);
        for (promise, check) in CHECKERS {
            match check(history, &committed) {
                InvariantVerdict::Pass { checked: more } => checked += more,
                other => complaints.push(format!("{room}: {promise}: {other}")),
            }
        }
    }
    if checked == 0 && profile != Profile::Rooms {
        complaints.push("nothing was checked".to_owned());
    }
    complaints
}

/// The history without the acknowledgements of subjects, and without messages that somebody wanted to retract. A client that enters
/// is shown neither earlier subjects nor retracted messages, so the witness cannot confirm them.
fn of_messages(history: &History) -> History {
    let retracted = history.lines.iter().filter_map(|line| match &line.event {
        Event::Invoke { act: Act::Retract { id } | Act::Moderate { id }, .. } => Some(id),
        _ => None,
    });
    let retracted: BTreeSet<&String> = retracted.collect();
    let subjects = history.lines.iter().filter_map(|line| match &line.event {
        Event::Invoke { send, act: Act::Subject { .. } } => Some(send.as_str()),
        _ => None,
    });
    let subjects: BTreeSet<&str> = subjects.collect();
    let is_kept = |line: &&HistoryLine| match &line.event {
        Event::Ok { send, .. } if subjects.contains(send.as_str()) => false,
        Event::Received { stanza_id, .. } | Event::Ok { answer: ActResult::Reflected { stanza_id }, .. } => {
            !retracted.contains(stanza_id)
        }
        _ => true,
    };
    History { lines: history.lines.iter().filter(is_kept).cloned().collect() }
}

/// Whether the server may refuse nothing in this profile.
fn is_all_allowed(profile: Profile) -> bool {
    matches!(profile, Profile::Chat | Profile::Presence | Profile::SlowReaders | Profile::BusyReaders | Profile::Churn)
}

/// Whether no client of this profile breaks its own connection.
fn may_not_break(profile: Profile) -> bool {
    !matches!(profile, Profile::Churn | Profile::Rooms | Profile::ReconnectStorm | Profile::Mixed)
}

/// Messages that do not have exactly one beginning and one outcome.
fn unsettled(history: &History) -> Vec<String> {
    let mut sends = BTreeMap::new();
    for line in &history.lines {
        match &line.event {
            Event::Invoke { send, .. } => sends.entry(send).or_insert((0, 0)).0 += 1,
            Event::Ok { send, .. } | Event::Refused { send, .. } | Event::Unknown { send } => {
                sends.entry(send).or_insert((0, 0)).1 += 1;
            }
            _ => {}
        }
    }
    sends
        .into_iter()
        .filter(|(_, times)| *times != (1, 1))
        .map(|(send, times)| format!("{send}: begun and ended {times:?}"))
        .collect()
}
