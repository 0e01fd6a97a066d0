//! Old text leaves the files of the Raft log and of the archives, also on nodes that are idle or restart often.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use conclave_preload::Clock;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, assert_fails_with, within};
use conclave_xmpp::Timestamp;

use crate::archive::{log_in, make_room, texts};
use crate::common::{CONCLAVE, plant};

const HOUR_MS: u64 = 3_600_000;

/// A checkpoint comes every 10 s, and a round of the log takes a few more.
const ROUND_LIMIT: Duration = Duration::from_secs(25);

const SECRET: &str = "the door code";

/// A cluster with one shard, whose calendar the test sets.
struct Site {
    cluster: Cluster,
    clock: Clock,
}

impl Site {
    /// The room `annals` has the message [`SECRET`].
    fn start(nodes: usize, settings: &str, bug: Option<&'static str>) -> Site {
        let mut cluster = Cluster::new(CONCLAVE, nodes, &format!("shards = 1\n{settings}"));
        plant(&mut cluster, bug);

        let clock = Clock::new(&cluster.root().join("clock")).unwrap();
        for machine in cluster.all() {
            let clock = clock.clone();
            cluster[machine].on_start(move |command| clock.preload(command));
        }
        cluster.grow(cluster.all());

        make_room(cluster.node(1)).say("annals", SECRET);
        Site { cluster, clock }
    }

    /// Restarts the running nodes this many hours after the test began.
    fn restart_at(&mut self, hour: u64) {
        let running = self.cluster.running();
        self.cluster.crash(running.clone());

        // Otherwise a node would take the hours for downtime, in which no message ages.
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 + hour * HOUR_MS;
        for machine in self.cluster.all() {
            fs::write(self.cluster[machine].data.join("time"), Timestamp(now_ms).to_string()).unwrap();
        }

        self.clock.set((hour * HOUR_MS) as i64, 0).unwrap();
        self.cluster.start_unbalanced(running);
    }

    fn has_secret(&self, machine: usize, folder: &str, extension: &str) -> bool {
        // The node may have deleted a file meanwhile.
        let mut files = self.cluster[machine].files(folder, extension).into_iter().filter_map(|path| fs::read(path).ok());
        files.any(|bytes| String::from_utf8_lossy(&bytes).contains(SECRET))
    }

    fn await_log_without_secret(&self, machine: usize) {
        within(ROUND_LIMIT, "the expiry of the log", || (!self.has_secret(machine, "raft/log", "segment")).then_some(()));
    }
}

#[test]
fn the_log_of_a_node_that_restarts_loses_its_text_within_two_days() {
    fn story(bug: Option<&'static str>) {
        let mut site = Site::start(1, "", bug);
        let first_segment = site.cluster[1].files("raft/log", "segment").remove(0);

        site.restart_at(12);
        site.restart_at(25);
        within(ROUND_LIMIT, "the first round", || (!first_segment.exists()).then_some(()));
        assert!(site.has_secret(1, "raft/log", "segment"), "the entry may be new at the first round");

        site.restart_at(37);
        site.restart_at(50);
        site.await_log_without_secret(1);

        site.restart_at(51);
        assert_eq!(texts(&mut log_in(site.cluster.node(1))), SECRET);
    }

    story(None);
    assert_fails_with(&["the first round"], || story(Some("log-age-reset")));
}

#[test]
fn a_node_that_missed_expired_entries_catches_up_by_a_snapshot() {
    let mut site = Site::start(3, "", None);
    site.cluster.stop([3]);
    site.cluster.run(1, "room say annals missed").success();

    site.restart_at(49);
    (1..=2).for_each(|machine| site.await_log_without_secret(machine));

    site.cluster.start([3]);
    site.await_log_without_secret(3);
    site.cluster.run(3, "cluster wait --timeout 90").success();

    site.cluster.crash([1]);
    site.cluster.admin(3).await_status_with("is down");
    assert_eq!(texts(&mut log_in(site.cluster.node(3))), format!("{SECRET} missed"));
}

#[test]
fn expired_messages_leave_the_archive_soon_after_a_start() {
    let mut site = Site::start(1, "limits.archive_days = 1\nlimits.undo_hours = 0", None);
    within(CLUSTER_LIMIT, "the message", || site.has_secret(1, "archive/0", "seg").then_some(()));

    site.restart_at(4 * 24);
    within(CLUSTER_LIMIT, "the erasure", || (!site.has_secret(1, "archive/0", "seg")).then_some(()));
}
