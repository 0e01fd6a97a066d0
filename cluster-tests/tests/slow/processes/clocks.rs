//! Wall clocks that are wrong.

use std::time::Duration;

use cluster_tests::ClusterClient;
use cluster_tests::arena::wait::awaited;
use cluster_tests::arena::{Arena, Ground};
use cluster_tests::traffic::client::SERVICE;
use conclave_node::shards::probes::TIME_FILE;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::Timestamp;

use super::PROGRAM;

const DAY_MS: i64 = 86_400_000;
const YEAR_MS: i64 = 365 * DAY_MS;
const BACK_MAX: Duration = Duration::from_secs(60);

fn jid(room: &str) -> String {
    format!("{room}@{SERVICE}")
}

/// Waits until the status at `node` has exactly these alarms of that node. Returns its reasons.
fn await_alarms(arena: &Arena, node: u32, names: &[&str]) -> String {
    awaited(&format!("the alarms {names:?} of node {node}"), || {
        let status = arena.status_at(node).ok()?;
        let figures = status.nodes.iter().find(|line| line.node == node)?.figures.as_ref()?;
        figures.alarms.keys().eq(names).then(|| status.reasons.join("; "))
    })
}

/// Waits until node 1 has saved a time that is about `ahead_ms` ahead.
fn await_saved(arena: &Arena, ahead_ms: i64) {
    awaited("the new time in the data directory", || {
        let saved = Timestamp::parse(std::fs::read_to_string(arena.node_dir(1).join(TIME_FILE)).ok()?.lines().next()?)?;
        (saved.0.abs_diff(wall_clock().0 + ahead_ms as u64) < 3_600_000).then_some(())
    });
}

/// A client in a new persistent room, whose first message is in the archive.
async fn room_at(arena: &Arena, node: u32) -> (ClusterClient, String) {
    let room = (0..).map(|number| format!("dated{number}")).find(|room| arena.home(&jid(room)) == Some(node)).unwrap();
    let mut client = ClusterClient::must_open(&arena.doors().of(node).unwrap(), "user", "clocks").await;
    client.create(&room, "Ann", &[("persistentroom", "1")]).await;
    client.say_and_hear(&room, "first").await;
    (client, room)
}

/// For each message that the archive shows, by how many whole days its date is ahead or behind.
async fn days_off(arena: &Arena, room: &str) -> Vec<i64> {
    let mut reader = ClusterClient::must_open(&arena.doors().of(1).unwrap(), "user", "reader").await;
    reader.ask(&jid(room), "set", "<query xmlns='urn:xmpp:mam:2'/>").await;
    let stamp = |result: &str| Timestamp::parse(result.split_once(" stamp='")?.1.split_once('\'')?.0);
    let stamps: Vec<Timestamp> = reader.passed().iter().filter_map(|result| stamp(&result.to_string())).collect();
    stamps.into_iter().map(|stamp| ((stamp.0 as f64 - wall_clock().0 as f64) / 86_400_000.0).round() as i64).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_starts_a_year_off_dates_by_the_majority() {
    let arena = Arena::start(Ground::new(PROGRAM, 3)).unwrap();
    let (_first, room) = room_at(&arena, 2).await;
    for (messages, off, side) in [(2, YEAR_MS, "ahead"), (3, -YEAR_MS, "behind")] {
        arena.kill(2).unwrap();
        std::fs::remove_file(arena.node_dir(2).join(TIME_FILE)).unwrap();
        arena.set_clock(2, off, 0).unwrap();
        arena.restart(2, BACK_MAX).unwrap();
        assert!(await_alarms(&arena, 2, &["clock_wrong"]).contains(&format!("node 2: the system clock is 365 days {side}")));
        awaited("the home back at node 2", || (arena.home(&jid(&room)) == Some(2)).then_some(()));
        let mut client = ClusterClient::must_open(&arena.doors().of(2).unwrap(), "user2", side).await;
        client.enter(&room, side).await;
        client.say_and_hear(&room, side).await;
        assert_eq!(days_off(&arena, &room).await, vec![0; messages]);
    }
    assert!(arena.said(2).contains("clock_wrong"));
    arena.set_clock(2, 0, 0).unwrap();
    arena.await_whole(BACK_MAX).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_follows_no_jump_and_a_command_takes_the_time_back() {
    let arena = Arena::start(Ground::new(PROGRAM, 1)).unwrap();
    arena.tell(1, &["settings", "set", "archive_days", "90"]).unwrap();
    let repair = |more: &[&str]| arena.tell(1, &[&["cluster", "repair-time"], more].concat());
    let (_first, room) = room_at(&arena, 1).await;
    arena.set_clock(1, YEAR_MS, 0).unwrap();
    assert_eq!(days_off(&arena, &room).await, [0], "hidden by the jump");
    arena.kill(1).unwrap();
    arena.restart(1, BACK_MAX).unwrap();
    await_alarms(&arena, 1, &["clock_wrong"]);
    assert_eq!(days_off(&arena, &room).await, [0], "hidden by the restart");
    assert!(repair(&[]).unwrap_err().contains("has jumped"));

    // By the system clock, this time has passed. The node dates all new messages before it.
    let tomorrow = wall_clock().plus(DAY_MS as u64).to_string();
    let refusal = arena.tell(1, &["room", "purge", "--sender", "user", "--since", &tomorrow]).unwrap_err();
    assert!(refusal.contains("ignores this system clock"), "{refusal}");

    // The operator believes the wrong clock, and notices it later.
    repair(&["--accept-clocks"]).unwrap();
    let mut client = ClusterClient::must_open(&arena.doors().of(1).unwrap(), "user2", "later").await;
    client.enter(&room, "Bob").await;
    client.say_and_hear(&room, "ahead").await;
    await_alarms(&arena, 1, &["erasure_pending"]);
    arena.set_clock(1, 0, 0).unwrap();
    await_alarms(&arena, 1, &["clock_wrong", "erasure_pending"]);
    repair(&["--accept-clocks"]).unwrap();
    await_saved(&arena, 0);
    arena.kill(1).unwrap();
    arena.restart(1, BACK_MAX).unwrap();
    await_alarms(&arena, 1, &["time_ahead"]);
    assert!(repair(&[]).unwrap().contains(" back to "));
    await_alarms(&arena, 1, &[]);
    let mut client = ClusterClient::must_open(&arena.doors().of(1).unwrap(), "user2", "last").await;
    client.enter(&room, "Cid").await;
    client.say_and_hear(&room, "right").await;
    assert!(days_off(&arena, &room).await.ends_with(&[365, 0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_step_that_a_lone_node_follows_expires_nothing_until_the_operator_confirms_it() {
    let arena = Arena::start(Ground::new(PROGRAM, 1)).unwrap();
    arena.tell(1, &["settings", "set", "archive_days", "1"]).unwrap();
    let (_first, room) = room_at(&arena, 1).await;
    for ahead_ms in [DAY_MS * 3 / 4, DAY_MS * 3 / 2] {
        arena.set_clock(1, ahead_ms, 0).unwrap();
        await_saved(&arena, ahead_ms);
    }
    assert_eq!(days_off(&arena, &room).await, [0], "hidden by two steps");
    arena.kill(1).unwrap();
    arena.set_clock(1, 6 * DAY_MS, 0).unwrap();
    arena.restart(1, BACK_MAX).unwrap();
    let mut client = ClusterClient::must_open(&arena.doors().of(1).unwrap(), "user2", "later").await;
    client.enter(&room, "Bob").await;
    client.say_and_hear(&room, "ahead").await;
    assert_eq!(days_off(&arena, &room).await, [0, 6], "hidden by a step across a restart");
    assert!(arena.tell(1, &["cluster", "repair-time", "--accept-clocks"]).unwrap().contains("accepted"));
    assert_eq!(days_off(&arena, &room).await, [6]);
}
